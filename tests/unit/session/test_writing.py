"""Corners of INSERT and UPDATE that no golden script shows."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import closing

import pytest

from fauna import database
from fauna.errors import SqlError
from fauna.session.session import Session
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask, run_on
from tests.unit.session.security.stories import Story

from .conftest import rows


def failure(session: Session, text: str) -> SqlError:
    with pytest.raises(SqlError) as caught:
        run_on(session, text)
    return caught.value


@pytest.mark.parametrize("text", ["UPDATE t SET a = 5", "UPDATE t SET a = 5 ORDER BY id LIMIT 2", "UPDATE t SET a = (SELECT 5)"])
def test_a_duplicate_key_shows_its_entry(session: Session, text: str) -> None:
    run_on(session, "CREATE TABLE t (id INT PRIMARY KEY, a INT UNIQUE)")
    run_on(session, "INSERT INTO t VALUES (1, 1), (2, 2)")
    assert failure(session, text).message == "Duplicate entry '5' for key 'a'"
    assert rows(session, "SELECT * FROM t ORDER BY id") == [(1, 1), (2, 2)]


def test_a_duplicate_over_two_columns_shows_what_did_not_change_as_well(session: Session) -> None:
    run_on(session, "CREATE TABLE t (id INT PRIMARY KEY, a INT, b VARCHAR(5), UNIQUE k (a, b))")
    run_on(session, "INSERT INTO t VALUES (1, 1, 'x'), (2, 2, 'x')")
    assert failure(session, "UPDATE t SET a = 1 WHERE id = 2").message == "Duplicate entry '1-x' for key 'k'"


def test_auto_increment_with_increment_and_offset(session: Session) -> None:
    run_on(session, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
    run_on(session, "SET auto_increment_increment = 10, auto_increment_offset = 3")
    run_on(session, "INSERT INTO t (v) VALUES (1), (2), (3)")
    assert [i for (i,) in rows(session, "SELECT id FROM t ORDER BY id")] == [3, 13, 23]


def test_a_number_is_not_given_twice_when_another_table_is_defined_in_between(open_session: Callable[[], Session]) -> None:
    a, b = open_session(), open_session()
    for name in "tu":
        run_on(a, f"CREATE TABLE {name} (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
    run_on(a, "INSERT INTO u (v) VALUES (1), (2)")
    run_on(a, "BEGIN")
    run_on(a, "INSERT INTO t (v) VALUES (1)")
    run_on(b, "ALTER TABLE u AUTO_INCREMENT = 100")
    run_on(b, "INSERT INTO u (v) VALUES (3)")
    run_on(b, "INSERT INTO t (v) VALUES (2)")
    run_on(a, "COMMIT")
    assert rows(b, "SELECT id, v FROM t ORDER BY id") == [(1, 1), (2, 2)]
    assert rows(b, "SELECT MAX(id) FROM u") == [(100,)]
    run_on(a, "TRUNCATE TABLE u")
    run_on(b, "INSERT INTO u (v) VALUES (4)")
    assert rows(b, "SELECT id FROM u") == [(1,)]


def test_columns_of_the_select_in_on_duplicate_key_update(session: Session) -> None:
    run_on(session, "CREATE TABLE t (k INT PRIMARY KEY, total INT)")
    run_on(session, "CREATE TABLE src (k INT, n INT)")
    run_on(session, "INSERT INTO t VALUES (1, 10)")
    run_on(session, "INSERT INTO src VALUES (1, 5), (1, 7), (2, 1)")
    run_on(session, "INSERT INTO t SELECT k, n FROM src ORDER BY n DESC ON DUPLICATE KEY UPDATE total = total + src.n")
    assert rows(session, "SELECT * FROM t ORDER BY k") == [(1, 22), (2, 1)]


def test_many_rows_are_replanned_after_ddl_of_another_session(open_session: Callable[[], Session]) -> None:
    a, b = open_session(), open_session()
    run_on(a, "CREATE TABLE t (id INT PRIMARY KEY, v INT DEFAULT 7)")
    text = "INSERT INTO t (id) VALUES ({}), ({})"
    a.execute(text.format(1, 2), inline=False)
    run_on(b, "ALTER TABLE t ADD w INT NOT NULL DEFAULT 9")
    a.execute(text.format(3, 4), inline=False).durable.wait()
    assert rows(a, "SELECT w FROM t WHERE id > 2") == [(9,), (9,)]


def test_temporary_tables_do_not_end_a_transaction(session: Session) -> None:
    run_on(session, "CREATE TABLE t (id INT)")
    run_on(session, "BEGIN")
    run_on(session, "INSERT INTO t VALUES (1)")
    run_on(session, "CREATE TEMPORARY TABLE tmp (a INT, b INT DEFAULT 2)")
    run_on(session, "INSERT INTO tmp (a) VALUES (1)")
    assert rows(session, "SELECT * FROM tmp") == [(1, 2)]
    run_on(session, "DROP TEMPORARY TABLE tmp")
    run_on(session, "ROLLBACK")
    assert rows(session, "SELECT * FROM t") == []


def test_a_timestamp_outside_its_range_is_refused_in_every_zone(session: Session) -> None:
    run_on(session, "CREATE TABLE t (ts TIMESTAMP)")
    for zone in ("UTC", "+02:00", "Europe/Berlin"):
        run_on(session, f"SET time_zone = '{zone}'")
        assert failure(session, "INSERT INTO t VALUES ('2038-02-01 00:00:00')").errno == 1292


def test_a_warning_of_an_update_is_said_once_a_row(session: Session) -> None:
    run_on(session, "CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(2), w VARCHAR(9))")
    run_on(session, "INSERT INTO t VALUES (1, 'a', 'long'), (2, 'b', 'longer')")
    run_on(session, "SET sql_mode = ''")
    assert run_on(session, "UPDATE t SET v = w").warnings == 2


@pytest.mark.parametrize("text", ["SELECT a FROM t WHERE id = 1 FOR UPDATE NOWAIT", "UPDATE t SET a = 2 WHERE id = 1"])
def test_who_waits_for_no_row_waits_for_a_busy_image(session: Session, text: str) -> None:
    run_on(session, "CREATE TABLE t (id INT PRIMARY KEY, a INT)")
    run_on(session, "INSERT INTO t VALUES (1, 1)")
    run_on(session, "SET innodb_lock_wait_timeout = 0")
    is_held, is_released = threading.Event(), threading.Event()

    def hold() -> None:
        with session.storage.engine.latch:
            is_held.set()
            time.sleep(0.1)
            is_released.set()

    threading.Thread(target=hold).start()
    is_held.wait()
    run_on(session, text)
    assert is_released.is_set()


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize(("narrow", "wide", "value"), [("VARCHAR(2)", "VARCHAR(9)", "'long'"), ("INT", "BIGINT", "9999999999")])
def test_a_key_that_the_child_cannot_hold_is_refused(tmp_path, shards, narrow, wide, value):
    """A parent's key may be widened without its children's, which MariaDB refuses."""
    with closing(opened(tmp_path / "data", shards)) as node:
        session = connect(node)
        for sql in (
            "CREATE DATABASE d",
            "USE d",
            f"CREATE TABLE p (a {narrow} PRIMARY KEY)",
            f"CREATE TABLE c (id INT PRIMARY KEY, a {narrow}, FOREIGN KEY (a) REFERENCES p (a) ON UPDATE CASCADE)",
            "INSERT INTO p VALUES (1)",
            "INSERT INTO c VALUES (1, 1)",
            f"SET STATEMENT foreign_key_checks = 0 FOR ALTER TABLE p MODIFY a {wide}",
            "UPDATE p SET a = 2",
        ):
            ask(session, sql)
        with pytest.raises(SqlError, match="1451"):
            ask(session, f"UPDATE p SET a = {value}")
        assert ask(session, "SELECT a = 2 FROM c") == [(1,)]


def test_the_default_of_a_source_needs_a_derived_table(tmp_path):
    """DEFAULT(column) in an upsert never takes the target's default for a source's."""
    story = Story(tmp_path / "data", 1)
    with closing(story.instance):
        story.tell("""
            CREATE TABLE t (id INT PRIMARY KEY, b INT DEFAULT 1) SELECT 1 AS id, 0 AS b
            CREATE TABLE o (id INT, b INT DEFAULT 100) SELECT 1 AS id, 0 AS b
            INSERT INTO t (id) SELECT id FROM o ON DUPLICATE KEY UPDATE b = DEFAULT(o.b) => 1235
            INSERT INTO t (id) SELECT id FROM (SELECT id, DEFAULT(b) AS d FROM o) s ON DUPLICATE KEY UPDATE b = DEFAULT(t.b) + d
            SELECT b FROM t => [(101,)]
        """)


NAMES = [f"c{number}" for number in range(1010)]


@pytest.mark.parametrize("key", ["", "PRIMARY KEY"])
@pytest.mark.configurations("key")
def test_every_column(tmp_path, key: str) -> None:
    """Statements that name every column of a table with more columns than SQLite's expressions have levels."""
    with database.connect(path=tmp_path / "data") as db:
        db.execute("CREATE DATABASE wide")
        db.execute("USE wide")
        db.execute(f"CREATE TABLE t (id INT {key}, {', '.join(f'{name} TINYINT' for name in NAMES)})")
        db.execute(f"REPLACE INTO t VALUES (1{', 1' * len(NAMES)})")
        db.execute("SET @before = NOW(6)")
        assert db.execute(f"UPDATE t SET {', '.join(f'{name} = 2' for name in NAMES)}") == 1
        db.execute(f"INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE {', '.join(f'{name} = 3' for name in NAMES)}")
        db.execute("FLASHBACK TABLE t TO TIMESTAMP @before")
        assert [tuple(row) for row in db.query("SELECT c0, c1009 FROM t")] == [(1, 1)]
        assert [row["Rows"] for row in db.query("SHOW TABLE STATUS")] == [1]
