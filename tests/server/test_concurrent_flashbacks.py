"""Clients that undo their own transactions, on different rows of one table, do not fail one another."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.harness import faunadb

CLIENTS = 6


@pytest.mark.parametrize("shards", ["1", "3"])
def test_flashbacks_of_different_rows_do_not_deadlock(shards):
    def play(row):
        with server.connect() as connection, connection.cursor() as cursor:
            for _ in range(15):
                for sql in ("BEGIN", f"UPDATE d.t SET n = n + 1 WHERE id = {row}", "COMMIT", "SELECT @@last_commit"):
                    cursor.execute(sql)
                cursor.execute("FLASHBACK TRANSACTION %s", cursor.fetchone())

    with faunadb.start("--shards", shards) as server, ThreadPoolExecutor(CLIENTS) as pool:
        server.query("CREATE DATABASE d")
        server.query(f"CREATE TABLE d.t (id INT PRIMARY KEY, n INT) SELECT seq id, 0 n FROM d.seq_1_to_{CLIENTS}")
        list(pool.map(play, range(1, CLIENTS + 1)))
        assert list(server.query("SELECT MIN(n), MAX(n) FROM d.t")) == [(0, 0)]
