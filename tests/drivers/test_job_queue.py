"""A job queue table as web frameworks use it: each worker locks the next unlocked job."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.harness import Server, faunadb

pytestmark = pytest.mark.configurations("shards")

WORKERS = 8
BATCH = 70
TAKE = "SELECT id FROM jobs WHERE done = 0 ORDER BY prio, id LIMIT 1 FOR UPDATE SKIP LOCKED"


@pytest.mark.parametrize(("shards", "jobs"), [("1", 400), ("4", 80), pytest.param("1", 10_000, marks=pytest.mark.long)])
def test_each_job_is_done_once(shards: str, jobs: int) -> None:
    with faunadb.start("--shards", shards) as server:
        server.query("CREATE DATABASE queue")
        server.query("CREATE TABLE queue.jobs (id INT PRIMARY KEY, prio INT, done INT NOT NULL DEFAULT 0, KEY (done, prio, id))")
        server.query(f"INSERT INTO queue.jobs (id, prio) SELECT seq, seq % 7 FROM seq_1_to_{jobs}", database="queue")
        done: list[list[int]] = [[] for _ in range(WORKERS)]
        all_have_one = threading.Barrier(WORKERS)
        workers = [threading.Thread(target=_work, args=(server, mine, all_have_one)) for mine in done]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join(600)
        assert sorted(job for mine in done for job in mine) == list(range(1, jobs + 1))
        assert all(done)
        assert server.query("SELECT COUNT(*), MIN(done), MAX(done) FROM queue.jobs") == ((jobs, 1, 1),)


@pytest.mark.parametrize(("shards", "isolation"), [("1", "REPEATABLE READ"), ("1", "SERIALIZABLE"), ("4", "READ COMMITTED")])
def test_batches_are_held_at_the_same_time(shards: str, isolation: str) -> None:
    with faunadb.start("--shards", shards) as server:
        server.query("CREATE DATABASE queue")
        server.query("CREATE TABLE queue.jobs (id INT PRIMARY KEY, done INT NOT NULL DEFAULT 0)")
        server.query("CREATE TABLE queue.log (id INT AUTO_INCREMENT PRIMARY KEY, job INT UNIQUE)")
        server.query(f"INSERT INTO queue.jobs (id) SELECT seq FROM seq_1_to_{4 * BATCH}", database="queue")
        all_have_written = threading.Barrier(4)
        with ThreadPoolExecutor(4) as pool:
            for worker in [pool.submit(_work_on_batch, server, isolation, all_have_written) for _ in range(4)]:
                worker.result()
        done = "SELECT MIN(done), MAX(done), (SELECT COUNT(*) FROM queue.log) FROM queue.jobs"
        assert server.query(done) == ((1, 1, 4 * BATCH),)


def _work_on_batch(server: Server, isolation: str, all_have_written: threading.Barrier) -> None:
    with server.connect(database="queue", autocommit=False) as connection, connection.cursor() as cursor:
        cursor.execute(f"SET TRANSACTION ISOLATION LEVEL {isolation}")
        cursor.execute(f"SELECT id FROM jobs WHERE done = 0 ORDER BY id LIMIT {BATCH} FOR UPDATE SKIP LOCKED")
        for job in cursor.fetchall():
            cursor.execute("UPDATE jobs SET done = done + 1 WHERE id = %s", job)
            cursor.execute("INSERT INTO log (job) VALUES (%s)", job)
        all_have_written.wait(30)
        connection.commit()


def _work(server: Server, mine: list[int], all_have_one: threading.Barrier) -> None:
    with server.connect(database="queue", autocommit=False) as connection, connection.cursor() as cursor:
        while True:
            cursor.execute(TAKE)
            found = cursor.fetchone()
            if found is None:
                return
            if not mine:
                all_have_one.wait(30)  # nobody commits before everybody has locked one
            cursor.execute("UPDATE jobs SET done = done + 1 WHERE id = %s", found)
            connection.commit()
            mine.append(found[0])
