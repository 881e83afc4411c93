"""Repeated autocommit INSERTs store and refuse the same values with and without C."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

from fauna import Error, database, native
from fauna.settings import Settings
from tests.native.random_statements import COLUMNS

VALUES: tuple[Any, ...] = (
    0, 1, -1, 255, 2**31, 2**63, 2**64, True, 1.5, -0.0, 1e300, float("inf"), None, "", "1", "-1", "1.50", " 7", "7 ", "x", "a ", "é", "字",
    "😀", "\ud800", "x" * 300, "2024-02-29", "2023-02-29", "2024-01-01 10:00:00", "10:00:00", b"", b"ab", b"\xff", Decimal("1.25"),
    date(2024, 2, 29), datetime(2024, 1, 1, 10, 0, 0, 5), timedelta(hours=3),
)  # fmt: skip


def outcome(db: database.Database, sql: str, params: Any) -> object:
    try:
        return db.execute(sql, params), [tuple(row) for row in db.query("SELECT ROW_COUNT()")], len(db.query("SHOW WARNINGS"))
    except (Error, OverflowError, ValueError) as problem:
        return type(problem).__name__, str(problem)


def story(path: Path, *, in_c: bool, mode: str) -> list[object]:
    found: list[object] = []
    with database.connect(path=path, database="d", settings=Settings(shards=1, native=in_c)) as db:
        db.execute(f"SET sql_mode = {mode}")
        db.execute("SET timestamp = 1700000000")  # NULL in a TIMESTAMP NOT NULL column stores the current time
        for column in COLUMNS:
            db.execute(f"CREATE TABLE {column.name} (id INT PRIMARY KEY, a {column.type} NOT NULL, b {column.type})")
            sql = f"INSERT INTO {column.name} VALUES (%s, %s, %s)"
            for number, value in enumerate(VALUES):
                found.append((column.type, value, outcome(db, sql, (number, value, None if number % 2 else value))))
            found += [tuple(row) for row in db.query(f"SELECT * FROM {column.name} ORDER BY id")]
        assert (native.compiled() is not None) == in_c
    return found


@pytest.mark.skipif(native.compiled() is None, reason="the compiled module is not there")
@pytest.mark.parametrize("mode", ["DEFAULT", "''"])
def test_every_column(tmp_path: Path, mode: str) -> None:
    with_c, without = story(tmp_path / "c", in_c=True, mode=mode), story(tmp_path / "python", in_c=False, mode=mode)
    native.turn(True)
    for one, other in zip(with_c, without, strict=True):
        assert repr(one) == repr(other)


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


NUMBERED = """
CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a VARCHAR(9) NOT NULL DEFAULT 'd', b INT DEFAULT 5)
CREATE TABLE small (id TINYINT AUTO_INCREMENT PRIMARY KEY, a VARCHAR(9)) AUTO_INCREMENT = 124
CREATE TABLE big (a VARCHAR(9), id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY)
CREATE TABLE keyed (id INT AUTO_INCREMENT PRIMARY KEY, a VARCHAR(9) UNIQUE)
"""
# Text, parameters, and how often.
STEPS: tuple[tuple[str, Any, int], ...] = (
    ("INSERT INTO t (a) VALUES (%s)", ("x",), 3),
    ("INSERT INTO t (b) VALUES (%s)", (7,), 3),
    ("INSERT INTO t (id, a) VALUES (%s, %s)", (None, "n"), 3),
    ("INSERT INTO t (id, a) VALUES (%s, %s)", (0, "z"), 3),
    ("INSERT INTO t (id, a) VALUES (%s, %s)", (50, "own"), 1),
    ("INSERT INTO t (id, a) VALUES (%s, %s)", (40, "behind"), 1),
    ("INSERT INTO t (a) VALUES (%s)", ("x",), 2),
    ("INSERT INTO t (a) VALUES (%s)", ("much too long",), 1),
    ("INSERT INTO t (a) VALUES (%s)", (None,), 1),
    ("INSERT INTO t (a) VALUES (%s)", ("after",), 1),
    ("SET insert_id = 70", None, 1),
    ("INSERT INTO t (a) VALUES (%s)", ("forced",), 2),
    ("SET auto_increment_increment = 10", None, 1),
    ("INSERT INTO t (a) VALUES (%s)", ("tens",), 2),
    ("SET auto_increment_increment = 1", None, 1),
    ("SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'", None, 1),
    ("INSERT INTO t (id, a) VALUES (%s, %s)", (0, "zero"), 2),
    ("SET sql_mode = DEFAULT", None, 1),
    ("DELETE FROM t WHERE id > 60", None, 1),
    ("INSERT INTO small (a) VALUES (%s)", ("s",), 6),
    ("INSERT INTO big (a) VALUES (%s)", ("b",), 3),
    ("INSERT INTO keyed (a) VALUES (%s)", ("k",), 3),
)  # fmt: skip


def numbered(path: Path, *, in_c: bool) -> list[object]:
    found: list[object] = []

    def ask(db: database.Database, sql: str, params: Any = None) -> None:
        try:
            answer = db._link.run(sql, params)
            found.append((sql, params, answer.affected_rows, answer.insert_id, [tuple(row) for row in answer.rows]))
        except Error as problem:
            found.append((sql, params, str(problem)))

    def look(db: database.Database) -> None:
        for table in ("t", "small", "big", "keyed"):
            ask(db, f"SELECT * FROM {table}")
            ask(db, f"SHOW CREATE TABLE {table}")

    settings = Settings(shards=1, native=in_c)
    with database.connect(path=path, database="d", settings=settings) as db:
        for text in NUMBERED.strip().splitlines():
            db.execute(text)
        for sql, params, times in STEPS:
            for _ in range(times):
                ask(db, sql, params)
                ask(db, "SELECT LAST_INSERT_ID(), ROW_COUNT()")
        look(db)
    with database.connect(path=path, database="d", settings=settings) as db:  # the counters are as they were
        for sql, params, _ in STEPS:
            ask(db, sql, params)
        look(db)
        assert [row.state for row in db.verify()] == ["ok"]
        assert (native.compiled() is not None) == in_c
    return found


@pytest.mark.skipif(native.compiled() is None, reason="the compiled module is not there")
def test_numbers(tmp_path: Path) -> None:
    with_c, without = numbered(tmp_path / "c", in_c=True), numbered(tmp_path / "python", in_c=False)
    native.turn(True)
    for one, other in zip(with_c, without, strict=True):
        assert one == other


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
