"""A statement that waited for a lock leaves no lock request behind when its retry ends before it returns to that lock."""

from contextlib import suppress

import pytest

from fauna.errors import SqlError
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.sqltypes import MustWait
from tests.unit.session.running import run_on

pytestmark = pytest.mark.configurations("sessions")


@pytest.fixture(params=[1, 4], ids=["one shard", "four shards"])
def sessions(request, tmp_path):
    node = Instance.open(tmp_path / "data", Settings(shards=request.param))
    opened = [Session(node, ClientInfo(n, "root", "localhost", None, False, False, True, 45, {})) for n in (1, 2)]
    run_on(opened[0], "CREATE DATABASE d")
    for session in opened:
        session.use("d")
        run_on(session, "SET innodb_lock_wait_timeout = 2")
    run_on(opened[0], "CREATE TABLE large (id INT PRIMARY KEY)")
    run_on(opened[0], "CREATE TABLE t (id INT PRIMARY KEY)")
    yield opened
    for session in opened:
        session.close()
    node.close()


def wait_behind(holder, waiter):
    run_on(holder, "BEGIN")
    run_on(holder, "INSERT INTO t VALUES (100)")
    run_on(waiter, "BEGIN")
    with pytest.raises(MustWait) as waiting:
        waiter.run_prepared(waiter.prepared.anonymous("DELETE FROM t WHERE id > 0"), (), inline=False)
    return waiting.value.ticket


def fail_early(waiter):
    """Stands for a retry that finds its table dropped, its privilege revoked or its time used up."""
    with pytest.raises(SqlError) as refused:
        run_on(waiter, "INSERT INTO missing VALUES (1)")
    assert refused.value.errno == 1146


def test_a_retry_that_fails_holds_no_search(sessions):
    holder, waiter = sessions
    ticket = wait_behind(holder, waiter)
    run_on(holder, "COMMIT")
    assert ticket.done()
    fail_early(waiter)
    assert run_on(holder, "INSERT INTO t SELECT seq FROM seq_1_to_9").affected_rows == 9


def test_an_interrupted_wait_does_not_fail_the_next_statement(sessions):
    holder, waiter = sessions
    wait_behind(holder, waiter)
    waiter.watch.interrupt()
    fail_early(waiter)
    run_on(holder, "COMMIT")
    assert run_on(waiter, "INSERT INTO t SELECT seq FROM seq_1_to_9").affected_rows == 9


def test_a_statement_that_waits_for_a_table_lock_holds_no_search(sessions):
    holder, waiter = sessions
    wait_behind(holder, waiter)
    run_on(holder, "COMMIT")
    # The state after a LOCK TABLES that was ahead of the waiter in the queue.
    assert holder.table_locks.request(1, {("d", "t"): True}, 1, locking=True) is None
    holder.table_locks.grant(1)
    with pytest.raises(MustWait):
        waiter.run_prepared(waiter.prepared.anonymous("DELETE FROM t WHERE id > 0"), (), inline=False)
    assert run_on(holder, "INSERT INTO t VALUES (1), (2), (3), (4), (5), (6), (7), (8), (9)").affected_rows == 9


def attempt(session, sql):
    return session.run_prepared(session.prepared.anonymous(sql), (), inline=False)


@pytest.mark.parametrize("sql", ["FLASHBACK TABLE t TO TIMESTAMP NOW(6)", "TRUNCATE t", "LOCK TABLES t WRITE"])
def test_a_statement_that_locks_all_shards_holds_none_when_it_waits_for_a_row(sessions, sql):
    holder, waiter = sessions
    for each in ("INSERT INTO t SELECT seq FROM seq_1_to_9", "BEGIN", "DELETE FROM t WHERE id = 1"):
        run_on(holder, each)
    with pytest.raises(MustWait) as waiting:
        attempt(waiter, sql)
    for each in ("INSERT INTO large SELECT seq FROM seq_1_to_9", "DELETE FROM t", "COMMIT"):
        run_on(holder, each)
    assert waiting.value.ticket.wait(5)


def test_a_wait_for_a_temporary_table_keeps_earlier_writes(sessions):
    holder, waiter = sessions
    for session, rows in ((holder, "seq_101_to_120"), (waiter, "seq_1_to_20")):
        for each in ("BEGIN", "SELECT COUNT(*) FROM large", f"INSERT INTO t SELECT seq FROM {rows}"):
            run_on(session, each)
    create = "CREATE TEMPORARY TABLE IF NOT EXISTS own (s CHAR(9) CHECK (s <> 'TRIGGER'))"  # waits as a new trigger does
    with suppress(MustWait):
        attempt(waiter, create)
    run_on(holder, "ROLLBACK")
    run_on(waiter, create)
    assert run_on(waiter, "DELETE FROM t").affected_rows == 20


@pytest.mark.parametrize("holding", [("LOCK TABLES t READ",), ("BEGIN", "INSERT INTO t VALUES (1)")])
@pytest.mark.parametrize(
    "ddl", ["ALTER TABLE t NOWAIT FORCE", "DROP TABLE t NOWAIT", "TRUNCATE t WAIT 0", "RENAME TABLE t NOWAIT TO u"]
)
def test_nowait_replaces_the_lock_timeouts(sessions, holding, ddl):
    holder, waiter = sessions
    run_on(waiter, "SET innodb_lock_wait_timeout = 9999, lock_wait_timeout = 9999")
    for statement in holding:
        run_on(holder, statement)
    with pytest.raises(SqlError) as refused:
        run_on(waiter, ddl)
    assert refused.value.errno == 1205
    assert list(run_on(waiter, "SELECT @@innodb_lock_wait_timeout, @@lock_wait_timeout").rows) == [(9999, 9999)]
