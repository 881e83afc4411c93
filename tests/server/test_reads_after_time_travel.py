"""A read sees the latest commit, however the previous statement on its read connection has ended."""

from contextlib import suppress

import pymysql
import pytest

from tests.extent import extent
from tests.harness import faunadb
from tests.router.shards.support import run

EARLIER = (
    "SELECT SUM(a.id) FROM big a JOIN big b ON b.id < {n} % 9",  # ends near the budget of the event loop
    "SELECT MD5(id), id + 9223372036854775804 FROM big LIMIT 9",  # fails between rows
    "SELECT MD5(id) FROM big WHERE id % 499 = 1",
    "SELECT MD5(id), (SELECT id FROM big b WHERE b.id < a.id - 2) FROM big a LIMIT 9",
    "SET STATEMENT max_statement_time = 0.0005 FOR SELECT n FROM t",  # its deadline passes before the next statement
)


@pytest.mark.parametrize("reads_history", [False, True])
def test_no_snapshot_outlives_a_commit(reads_history):
    with faunadb.start() as server, server.connect() as other, server.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 0)")
        run(other, "USE d", "CREATE TABLE big (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_1000", "SET @t = NOW(6)")
        for n in range(extent(25, 2000)):
            if reads_history:
                assert run(other, "SELECT n FROM t FOR SYSTEM_TIME AS OF @t WHERE id = 1") == [(0,)]
            with suppress(pymysql.MySQLError):
                run(other, EARLIER[n % len(EARLIER)].format(n=n))
            assert run(client, f"UPDATE t SET n = {n} WHERE id = 1", "SELECT n FROM t LIMIT 1") == [(n,)]
