"""CHECK constraints and existing rows, where FaunaDB does as MySQL 8 does."""

from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from tests.harness import Server


@pytest.fixture
def cursor(faunadb_server: Server) -> Iterator[pymysql.cursors.Cursor]:
    with faunadb_server.database("added_checks") as name, faunadb_server.connect(database=name) as connection:
        cursor = connection.cursor()
        cursor.execute("CREATE TABLE t (n INT, CONSTRAINT positive CHECK (n > 0) NOT ENFORCED)")
        cursor.execute("INSERT INTO t VALUES (0)")
        yield cursor


def test_a_check_is_enforced_only_when_it_says_so(cursor: pymysql.cursors.Cursor) -> None:
    cursor.execute("SHOW CREATE TABLE t")
    assert "CHECK (`n` > 0) NOT ENFORCED" in cursor.fetchall()[0][1]
    with pytest.raises(pymysql.MySQLError, match="4025"):
        cursor.execute("ALTER TABLE t ALTER CHECK positive ENFORCED")
    cursor.execute("UPDATE t SET n = 1")
    cursor.execute("ALTER TABLE t ALTER CHECK positive ENFORCED")
    with pytest.raises(pymysql.MySQLError, match="4025"):
        cursor.execute("UPDATE t SET n = -1")
    cursor.execute("ALTER TABLE t ALTER CONSTRAINT positive NOT ENFORCED")
    assert cursor.execute("UPDATE t SET n = -1") == 1
    with pytest.raises(pymysql.MySQLError, match="3821"):
        cursor.execute("ALTER TABLE t ALTER CHECK other ENFORCED")


def test_old_rows_get_the_json_null(cursor: pymysql.cursors.Cursor) -> None:
    cursor.execute("ALTER TABLE t ADD j JSON NOT NULL")
    cursor.execute("SELECT j FROM t")
    assert cursor.fetchall() == (("null",),)


@pytest.mark.parametrize("other", ["", "ADD m INT CHECK (m > 0),"])
def test_old_rows_must_pass_the_check_of_an_added_column(cursor: pymysql.cursors.Cursor, other: str) -> None:
    with pytest.raises(pymysql.MySQLError, match=r"4025.*`t\.k`"):
        cursor.execute(f"ALTER TABLE t {other} ADD k INT NOT NULL CHECK (k > 0)")
