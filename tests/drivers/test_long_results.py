"""Results of many rows, and of very long ones, which are written as packets while they are read."""

from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from tests.harness import faunadb
from tests.harness.server import Server

pytestmark = pytest.mark.configurations("server")

ROWS = 3000


@pytest.fixture(scope="module", params=["fast", "general"])
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    with faunadb.start("--max-allowed-packet", "64m", fast_paths=request.param == "fast") as server:
        with server.connect() as connection, connection.cursor() as cursor:
            cursor.execute("CREATE DATABASE long_results")
            cursor.execute("CREATE TABLE long_results.t (id INT PRIMARY KEY, name VARCHAR(100), x LONGBLOB)")
            cursor.executemany("INSERT INTO long_results.t VALUES (%s, %s, %s)", [(i, f"name {i}é", None) for i in range(ROWS)])
        yield server


@pytest.fixture
def cursor(server: Server) -> Iterator[pymysql.cursors.SSCursor]:
    with server.connect(database="long_results", cursorclass=pymysql.cursors.SSCursor, autocommit=True) as connection:
        yield connection.cursor()


@pytest.mark.parametrize("begin", ["SELECT 1", "START TRANSACTION WITH CONSISTENT SNAPSHOT"])
def test_many_rows(cursor: pymysql.cursors.SSCursor, begin: str) -> None:
    cursor.execute(begin)
    cursor.fetchall()
    cursor.execute("SELECT id, name FROM t ORDER BY id DESC")
    assert list(cursor) == [(i, f"name {i}é") for i in reversed(range(ROWS))]
    cursor.execute("SELECT FOUND_ROWS()")
    assert cursor.fetchall() == [(ROWS,)]
    cursor.execute("COMMIT")


def test_a_row_of_several_packets(cursor: pymysql.cursors.SSCursor) -> None:
    for size in (0xFFFFFF - 8, 0xFFFFFF + 5):
        cursor.execute("REPLACE INTO t VALUES (-1, '', REPEAT('ab', %s))", (size // 2,))
        cursor.execute("SELECT x, id FROM t WHERE id < 2")
        rows = list(cursor)
        assert [len(row[0] or b"") for row in rows] == [size // 2 * 2, 0, 0]
        assert rows[0][0][:4] == rows[0][0][-4:] == b"abab"
    cursor.execute("DELETE FROM t WHERE id = -1")


def test_an_error_after_many_rows(cursor: pymysql.cursors.SSCursor) -> None:
    cursor.execute("SELECT a.id, b.id, EXP(IF(a.id = 20, 1000, 1)) FROM t a, t b ORDER BY a.id")
    with pytest.raises(pymysql.err.OperationalError, match="DOUBLE value is out of range"):
        for _ in cursor:
            pass
    cursor.execute("SELECT COUNT(*) FROM t")
    assert cursor.fetchall() == [(ROWS,)]


def test_a_client_that_leaves(server: Server) -> None:
    for _ in range(5):
        connection = server.connect(database="long_results", cursorclass=pymysql.cursors.SSCursor)
        cursor = connection.cursor()
        cursor.execute("SELECT a.id, b.name FROM t a, t b")
        assert cursor.fetchone() == (0, "name 0é")
        connection._force_close()
    with server.connect(database="long_results") as connection, connection.cursor() as cursor:
        cursor.execute("DROP TABLE IF EXISTS gone")
        cursor.execute("SELECT COUNT(*) FROM t")
        assert cursor.fetchone() == (ROWS,)
