"""Repeated autocommit INSERTs in an embedded database, beside other statements and threads."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from fauna import Error, database


def test_what_lies_between_two_of_them(tmp_path: Path) -> None:
    """The cases are the events that change a plan, a privilege or the transaction between two INSERTs."""
    with database.connect(path=tmp_path, database="d") as db, database.connect(path=tmp_path, database="d") as other:
        sql = "INSERT INTO t VALUES (%s, %s)"
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(3))")
        for number in range(3):
            db.execute(sql, (number, "a"))
        with db.transaction() as tx:
            tx.execute(sql, (10, "b"))
            assert len(other.query("SELECT * FROM t")) == 3
        db.execute("DELETE FROM t")
        db.execute("ALTER TABLE t MODIFY a INT")
        db.execute(sql, (1, "5"))
        assert tuple(db.query("SELECT a FROM t")[0]) == (5,)
        db.execute("ALTER TABLE t ADD UNIQUE (a)")
        with pytest.raises(Error, match="Duplicate entry '5'"):
            db.execute(sql, (2, 5))
        other.execute("DROP TABLE t")
        with pytest.raises(Error, match="doesn't exist"):
            db.execute(sql, (3, 6))


def test_a_locked_row_is_waited_for(tmp_path: Path) -> None:
    with database.connect(path=tmp_path, database="d") as db, database.connect(path=tmp_path, database="d") as other:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT)")
        for number in range(3):
            db.execute("INSERT INTO t VALUES (%s, %s)", (number, 1))
        db.execute("SET innodb_lock_wait_timeout = 1")
        with other.transaction() as tx:
            tx.execute("INSERT INTO t VALUES (7, 7)")
            with pytest.raises(Error, match="Lock wait timeout"):
                db.execute("INSERT INTO t VALUES (%s, %s)", (7, 1))
        with pytest.raises(Error, match="Duplicate entry '7'"):
            db.execute("INSERT INTO t VALUES (%s, %s)", (7, 1))


def test_numbers_of_several_threads(tmp_path: Path) -> None:
    with database.connect(path=tmp_path, database="d") as db:
        db.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT)")
        told: list[int] = []

        def insert(thread: int) -> None:
            with database.connect(path=tmp_path, database="d") as own:
                for _ in range(50):
                    if thread:
                        told.append(own._link.run("INSERT INTO t (a) VALUES (%s)", (thread,)).insert_id)
                    else:  # the general way, between the others
                        told.append(own._link.run("INSERT INTO t (a) SELECT 0").insert_id)

        with ThreadPoolExecutor(4) as threads:
            list(threads.map(insert, range(4)))
        assert sorted(told) == [row.id for row in db.query("SELECT id FROM t ORDER BY id")]
        assert len(set(told)) == 200
