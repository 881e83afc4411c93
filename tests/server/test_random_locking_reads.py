"""A locking read with a random condition or order locks every row that it returns."""

from __future__ import annotations

from contextlib import closing

import pymysql
import pytest

from tests.harness import faunadb

QUERIES = (
    "SELECT id FROM t ORDER BY RAND() LIMIT 3",
    "SELECT id FROM t ORDER BY UUID() DESC LIMIT 3",
    "SELECT id FROM t WHERE RAND() < 0.3 LIMIT 3",
    "SELECT t.id FROM t JOIN g USING (g) ORDER BY RAND() LIMIT 3",
    "SELECT t.id FROM t JOIN (SELECT id FROM t ORDER BY RAND() LIMIT 3) chosen USING (id)",
)


@pytest.fixture(scope="module", params=[1, 4], ids=["1-shard", "4-shards"])
def server(request):
    with faunadb.start("--shards", str(request.param)) as started, started.database("locks") as name:
        for sql in (
            "CREATE TABLE t (id INT PRIMARY KEY, g INT, n INT)", "INSERT INTO t SELECT seq, seq % 10, 0 FROM seq_1_to_200",
            "CREATE TABLE g (g INT PRIMARY KEY)", "INSERT INTO g SELECT seq FROM seq_0_to_9",
        ):  # fmt: skip
            started.query(sql, database=name)
        yield started


@pytest.mark.parametrize("clause", ["FOR UPDATE", "FOR UPDATE SKIP LOCKED"])
@pytest.mark.parametrize("query", QUERIES)
def test_the_returned_rows_are_locked(server, query, clause):
    with closing(server.connect(database="locks")) as connection, connection.cursor() as cursor:
        cursor.execute("BEGIN")
        assert cursor.execute(f"{query} {clause}") == 3
        for (row,) in cursor.fetchall():
            with pytest.raises(pymysql.MySQLError, match="1205"):
                server.query("SELECT n FROM t WHERE id = %s FOR UPDATE NOWAIT", (row,), database="locks")
        cursor.execute("ROLLBACK")
