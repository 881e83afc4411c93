"""Sequences: no value twice, whatever becomes of the transaction that took it."""

from __future__ import annotations

from collections.abc import Callable

from fauna.session.session import Session
from tests.unit.session.running import run_on

from .conftest import rows


def test_a_rolled_back_value_does_not_come_again(session: Session) -> None:
    run_on(session, "CREATE SEQUENCE s")
    run_on(session, "CREATE TABLE t (id BIGINT PRIMARY KEY DEFAULT (NEXTVAL(s)), v INT)")
    run_on(session, "BEGIN")
    run_on(session, "INSERT INTO t (v) VALUES (1)")
    run_on(session, "ROLLBACK")
    run_on(session, "INSERT INTO t (v) VALUES (2)")
    assert rows(session, "SELECT id, v FROM t") == [(2, 2)]


def test_one_statement_may_take_more_values_than_are_kept_ready(session: Session) -> None:
    run_on(session, "CREATE SEQUENCE s")
    run_on(session, "CREATE TABLE n (v INT)")
    run_on(session, "SET max_recursive_iterations = 3000")
    run_on(
        session, "INSERT INTO n WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM r WHERE i < 3000) SELECT i FROM r"
    )
    assert len({value for (value,) in rows(session, "SELECT NEXTVAL(s) FROM n")}) == 3000


def test_a_transaction_with_the_lock_reserves_for_itself(open_session: Callable[[], Session]) -> None:
    a, b = open_session(), open_session()
    run_on(a, "CREATE SEQUENCE s")
    run_on(a, "CREATE TABLE t (id INT)")
    run_on(a, "BEGIN")
    run_on(a, "INSERT INTO t VALUES (1)")
    mine = rows(a, "SELECT NEXTVAL(s)")
    run_on(a, "ROLLBACK")
    assert rows(b, "SELECT NEXTVAL(s)") != mine


def test_setval_only_goes_forward(session: Session) -> None:
    run_on(session, "CREATE SEQUENCE s")
    assert rows(session, "SELECT SETVAL(s, 50)") == [(50,)]
    assert rows(session, "SELECT SETVAL(s, 10)") == [(None,)]
    assert rows(session, "SELECT NEXTVAL(s)") == [(51,)]
    assert rows(session, "SELECT LASTVAL(s)") == [(51,)]


def test_reading_a_sequence_takes_no_value(open_session: Callable[[], Session]) -> None:
    a, b = open_session(), open_session()
    run_on(a, "CREATE SEQUENCE s CACHE 10")
    assert rows(b, "SELECT next_not_cached_value FROM s") == [(1,)]
    run_on(a, "CREATE TABLE t (id INT)")
    run_on(a, "BEGIN")
    run_on(a, "INSERT INTO t VALUES (1)")
    assert rows(a, "SELECT NEXTVAL(s)") == [(1,)]
    ((following,),) = rows(a, "SELECT next_not_cached_value FROM s")
    run_on(a, "COMMIT")
    assert following == 11
    assert rows(b, "SELECT NEXTVAL(s)") == [(2,)]
