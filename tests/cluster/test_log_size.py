"""The write-ahead log is started over while transactions overlap without a pause."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.servers import faunadb

CLIENTS = 6
ROWS = 40  # of a page each, which a transaction changes
ROUNDS = 160


@pytest.mark.parametrize("shards", [1, pytest.param(2, marks=pytest.mark.long)])
def test_snapshots_that_wait_for_the_write_lock(tmp_path, shards):
    with faunadb.start("--shards", str(shards), data=tmp_path / "data") as server:
        server.query("CREATE DATABASE d")
        server.query("CREATE TABLE d.t (id INT PRIMARY KEY, n INT NOT NULL, wide VARCHAR(3000))")
        server.query(f"INSERT INTO d.t SELECT seq, 0, REPEAT('x', 3000) FROM d.seq_0_to_{CLIENTS * ROWS - 1}")

        def work(client):
            own = f"id BETWEEN {client * ROWS} AND {client * ROWS + ROWS - 1}"
            with server.connect(database="d", autocommit=False) as connection, connection.cursor() as cursor:
                for turn in range(ROUNDS * shards):
                    cursor.execute(f"SELECT MIN(n), MAX(n) FROM t WHERE {own}")
                    assert cursor.fetchall() == ((turn, turn),)
                    cursor.execute(f"UPDATE t SET n = n + 1 WHERE {own}")
                    connection.commit()

        with ThreadPoolExecutor(CLIENTS) as threads:
            list(threads.map(work, range(CLIENTS)))
        written = CLIENTS * ROWS * ROUNDS * 4096
        assert max(log.stat().st_size for log in (tmp_path / "data").glob("shard-*-wal")) < written * 0.7
