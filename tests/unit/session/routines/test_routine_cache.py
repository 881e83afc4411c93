"""Procedures and functions after the database is reopened, and their interaction with the plan cache."""

from __future__ import annotations

from pathlib import Path

from fauna import database


def test_they_are_there_after_opening_again(tmp_path: Path) -> None:
    with database.connect(path=tmp_path, database="shop") as db:
        db.execute("CREATE TABLE t (a INT)")
        db.execute("CREATE FUNCTION twice(n INT) RETURNS DECIMAL(10,1) COMMENT 'c' RETURN n * 2")
        db.execute("CREATE PROCEDURE p(IN n INT, INOUT m INT) BEGIN INSERT INTO t VALUES (n); SET m = m + twice(n); END")
        db.execute("ALTER FUNCTION twice COMMENT 'changed'")
    with database.connect(path=tmp_path, database="shop") as db:
        db.execute("SET @m = 1")
        db.execute("CALL p(5, @m)")
        assert db.query("SELECT @m, a FROM t") == [(11, 5)]
        assert "COMMENT 'changed'" in db.query("SHOW CREATE FUNCTION twice")[0][2]
        assert not [row for row in db.verify() if row.state == "finding"]


def test_a_recreated_function_is_the_one_that_runs() -> None:
    with database.connect(path=":memory:", database="shop") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT)")
        for number, factor in enumerate((1, 10, 100)):
            db.execute(f"CREATE OR REPLACE FUNCTION times(n INT) RETURNS INT RETURN n * {factor}")
            for row in (2 * number, 2 * number + 1):  # the second time by what is kept of the first
                db.execute("INSERT INTO t VALUES (%s, times(%s))", (row, 7))
            with db.transaction() as tx:
                tx.execute("UPDATE t SET a = a + times(%s) WHERE id = %s", (1, row))
        assert [row.a for row in db.query("SELECT a FROM t ORDER BY id")] == [7, 8, 70, 80, 700, 800]
