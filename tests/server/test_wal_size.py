"""The write-ahead log restarts even while transactions overlap continuously."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.compliance.engine.log_file import LogFile
from tests.harness import faunadb

CLIENTS = 6
ROWS = 40  # of a page each, which a transaction changes
ROUNDS_MAX = 600  # of 1 MB: 32 are enough for each time, unless the machine holds a transaction up
TIMES = 3


@pytest.mark.parametrize("shards", [1, pytest.param(2, marks=pytest.mark.long)])
def test_snapshots_that_wait_for_the_write_lock(tmp_path, shards):
    with faunadb.start("--shards", str(shards), data=tmp_path / "data") as server:
        server.query("CREATE DATABASE d")
        server.query("CREATE TABLE d.t (id INT PRIMARY KEY, n INT NOT NULL, wide VARCHAR(3000))")
        server.query(f"INSERT INTO d.t SELECT seq, 0, REPEAT('x', 3000) FROM d.seq_0_to_{CLIENTS * ROWS - 1}")
        logs = [LogFile(tmp_path / "data" / f"shard-{number}.db-wal") for number in range(shards)]

        def times_started_over():
            return min(log.times_started_over for log in logs)

        def work(client):
            own = f"id BETWEEN {client * ROWS} AND {client * ROWS + ROWS - 1}"
            with server.connect(database="d", autocommit=False) as connection, connection.cursor() as cursor:
                for turn in range(ROUNDS_MAX * shards):
                    cursor.execute(f"SELECT MIN(n), MAX(n) FROM t WHERE {own}")
                    assert cursor.fetchall() == ((turn, turn),)
                    cursor.execute(f"UPDATE t SET n = n + 1 WHERE {own}")
                    connection.commit()
                    if times_started_over() >= TIMES:
                        return True
            return False

        with ThreadPoolExecutor(CLIENTS) as threads:
            assert all(threads.map(work, range(CLIENTS))), f"started over {times_started_over()} times"
