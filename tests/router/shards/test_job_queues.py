"""`LIMIT … FOR UPDATE SKIP LOCKED` on a table that is spread over three shards."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.router.shards.support import run

NEXT = "SELECT id FROM jobs WHERE runs = 0 ORDER BY id LIMIT {} FOR UPDATE SKIP LOCKED"


@pytest.fixture(params=["PRIMARY KEY (id)", "PRIMARY KEY (name), KEY (runs, id)", "KEY (id)"])
def _jobs(request, client):
    run(client, f"CREATE TABLE jobs (id INT, name CHAR(9), runs INT, {request.param})")
    run(client, "INSERT INTO jobs SELECT seq, seq, 0 FROM seq_1_to_30")


@pytest.mark.usefixtures("_jobs")
def test_a_worker_locks_only_the_rows_that_it_gets(shards, client):
    with shards.node.connect(database="relay") as second, shards.node.connect(database="relay") as third:
        assert run(client, "BEGIN", NEXT.format(2)) == [(1,), (2,)]
        assert run(second, "BEGIN", NEXT.format("1 OFFSET 1")) == [(4,)]
        assert run(third, "BEGIN", NEXT.format(99)) == [(n,) for n in range(5, 31)]
        assert run(client, NEXT.format(9)) == [(1,), (2,)]


@pytest.mark.usefixtures("_jobs")
def test_each_job_runs_once(shards, client):
    def work(_):
        with shards.node.connect(database="relay") as worker:
            run(worker, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
            while run(worker, "ROLLBACK", "SELECT 1 FROM jobs WHERE runs = 0"):
                try:
                    for (job,) in run(worker, "BEGIN", NEXT.format(2)):
                        run(worker, f"UPDATE jobs SET runs = runs + 1 WHERE id = {job} AND name = '{job}'")
                    run(worker, "COMMIT")
                except pymysql.MySQLError as problem:
                    assert problem.args[0] == 1213

    with ThreadPoolExecutor() as threads:
        list(threads.map(work, range(3)))
    assert run(client, "SELECT runs, COUNT(*) FROM jobs GROUP BY runs") == [(1, 30)]


def test_a_large_batch_leaves_the_other_jobs_free(shards, client):
    run(client, "CREATE TABLE q (id BIGINT PRIMARY KEY, s INT NOT NULL, worker VARCHAR(20), KEY (worker, s, id))")
    run(client, "INSERT INTO q (id, s) SELECT seq, 0 FROM seq_1_to_40", "BEGIN")
    try:
        assert len(run(client, "SELECT id FROM q WHERE worker IS NULL ORDER BY s, id LIMIT 20 FOR UPDATE SKIP LOCKED")) == 20
        assert len(shards.node.query("SELECT id FROM relay.q FOR UPDATE SKIP LOCKED")) == 20
    finally:
        run(client, "ROLLBACK")


@pytest.mark.parametrize("placement", ["SINGLE", "PARTITION BY KEY (id)"])
def test_a_search_for_null_locks_only_the_first_rows(shards, client, placement):
    run(client, f"CREATE TABLE jobs (id INT PRIMARY KEY, priority INT, worker CHAR(9), KEY (worker, priority, id)) {placement}")
    run(client, "INSERT INTO jobs SELECT seq, -seq, IF(seq % 10, NULL, 'w') FROM seq_1_to_200")
    claim = "SELECT id FROM jobs WHERE worker IS NULL ORDER BY priority, id LIMIT 2 FOR UPDATE"
    with shards.node.connect(database="relay") as second:
        assert run(client, "BEGIN", claim) == [(199,), (198,)]
        assert len(run(second, "SELECT id FROM jobs FOR UPDATE SKIP LOCKED")) >= 190
        assert len(run(second, f"{claim} SKIP LOCKED")) == 2
