"""Corners of INSERT and UPDATE that no golden script shows."""

from __future__ import annotations

import threading
from collections.abc import Callable

import pytest

from fauna.errors import SqlError
from fauna.session.session import Session
from tests.unit.session.running import run_on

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
    a.execute(text.format(3, 4), inline=False)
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
def test_who_waits_for_no_row_waits_while_the_log_is_started_over(session: Session, text: str) -> None:
    run_on(session, "CREATE TABLE t (id INT PRIMARY KEY, a INT)")
    run_on(session, "INSERT INTO t VALUES (1, 1)")
    run_on(session, "SET innodb_lock_wait_timeout = 0")
    queue = session.instance.storage.shards[0].queue
    assert queue.try_acquire()
    threading.Timer(0.3, queue.release).start()
    run_on(session, text)
    assert not queue.held
