"""XA transactions with 1 and 4 shards, and their recovery after a crash at each step."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from fauna.errors import SqlError, error
from fauna.parser.ast import Xid
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.session.statements import xa_states
from fauna.session.statements.xa_states import Ending, Own, XaState
from fauna.settings import Settings
from fauna.shard.sqlite.prepared_records import SELECT
from tests.unit.session.running import run_on

pytestmark = pytest.mark.configurations("node")

_NUMBERS = count(1)
ROWS = 20
BEFORE = [(n, 10) for n in range(ROWS)]
AFTER = [(n, 11) for n in range(ROWS)]


def connect(node: Instance) -> Session:
    return Session(node, ClientInfo(next(_NUMBERS), "root", "localhost", None, False, False, True, 45, {}))


def ask(session: Session, *texts: str) -> list[tuple[Any, ...]]:
    rows: list[tuple[Any, ...]] = []
    for text in texts:
        rows = list(run_on(session, text).rows)
    return rows


def refused(session: Session, text: str) -> int:
    with pytest.raises(SqlError) as caught:
        ask(session, text)
    return caught.value.errno


@pytest.fixture(params=[1, 4])
def node(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Instance]:
    made = Instance.open(tmp_path / "data", Settings(data=tmp_path / "data", shards=request.param))
    ask(
        connect(made), "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY, v INT)",
        f"INSERT INTO d.t VALUES {', '.join(map(str, BEFORE))}",
    )  # fmt: skip
    yield made
    made.close()


def prepared(node: Instance, *, change: str = "UPDATE d.t SET v = 11", xid: str = "'x', 'y', 7") -> Session:
    session = connect(node)
    ask(session, f"XA START {xid}", change, f"XA END {xid}", f"XA PREPARE {xid}")
    return session


def rows(node: Instance) -> list[tuple[Any, ...]]:
    return ask(connect(node), "SELECT * FROM d.t ORDER BY id")


class Crash:
    """A copy of the node's directory, as a crash at this moment would leave it; `between` changes it before it is opened."""

    def __init__(self, node: Instance, tmp_path: Path) -> None:
        self.path = tmp_path / f"crash-{next(_NUMBERS)}"
        shutil.copytree(node.storage.directory.path, self.path, ignore=shutil.ignore_patterns("LOCK"))

    def opened(self) -> Instance:
        return Instance.open(self.path, Settings(data=self.path))


def gtrids(node: Instance) -> set[str]:
    return {str(row[0]) for shard in node.storage.shards for row in shard.autocommit_query(SELECT, (), inline=False)}


@pytest.mark.parametrize("commit", [True, False])
def test_any_session_may_end_it_after_a_crash(node: Instance, tmp_path: Path, commit: bool) -> None:
    session = prepared(node)
    assert rows(node) == BEFORE
    crashed = Crash(node, tmp_path).opened()
    assert rows(crashed) == BEFORE
    other = connect(crashed)
    assert ask(other, "XA RECOVER") == [(7, 1, 1, b"xy")]
    ask(other, "SET innodb_lock_wait_timeout = 0")
    assert refused(other, "UPDATE d.t SET v = 12 WHERE id = 3") == 1205
    assert refused(other, "INSERT INTO d.t VALUES (3, 4)") == 1205
    assert refused(other, "XA START 'x', 'y'") == 1440
    ask(other, f"XA {'COMMIT' if commit else 'ROLLBACK'} 'x', 'y'")
    assert rows(crashed) == (AFTER if commit else BEFORE)
    assert ask(other, "XA RECOVER") == []
    assert refused(other, "XA COMMIT 'x', 'y'") == 1397
    again = Crash(crashed, tmp_path).opened()
    assert rows(again) == (AFTER if commit else BEFORE)
    assert not gtrids(again)
    ask(other, "UPDATE d.t SET v = 12")
    for each in (crashed, again):
        each.close()
    ask(session, "XA ROLLBACK 'x', 'y'")
    assert rows(node) == BEFORE


def test_the_longest_names(node: Instance, tmp_path: Path) -> None:
    xid = f"'{'g' * 64}', '{'b' * 64}', 2147483647"
    session = prepared(node, xid=xid)
    session.close()
    crashed = Crash(node, tmp_path).opened()
    for each in (node, crashed):
        assert ask(connect(each), "XA RECOVER") == [(2147483647, 64, 64, b"g" * 64 + b"b" * 64)]
        ask(connect(each), f"XA COMMIT {xid}")
        assert rows(each) == AFTER
    crashed.close()


def test_a_stop_and_a_start_leave_it(node: Instance, tmp_path: Path) -> None:
    prepared(node)
    shards = len(node.storage.shards)
    node.close()
    for _ in range(2):
        again = Instance.open(tmp_path / "data", Settings(data=tmp_path / "data"))
        assert len(again.storage.shards) == shards
        assert ask(connect(again), "XA RECOVER FORMAT='SQL'") == [(7, 1, 1, "'x','y',7")]
        again.close()
    again = Instance.open(tmp_path / "data", Settings(data=tmp_path / "data"))
    ask(connect(again), "XA COMMIT 'x', 'y'")
    assert rows(again) == AFTER
    again.close()


def test_what_is_locked_and_not_written_stays_locked(node: Instance, tmp_path: Path) -> None:
    """A parent row must stay until its child is there, also when the crash lies between."""
    ask(
        connect(node), "CREATE TABLE d.p (id INT PRIMARY KEY)",
        "CREATE TABLE d.c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id))", "INSERT INTO d.p VALUES (1), (2), (3)",
    )  # fmt: skip
    session = prepared(node, change="INSERT INTO d.c VALUES (7, 2)")
    session.close()
    crashed = Crash(node, tmp_path).opened()
    other = connect(crashed)
    ask(other, "SET innodb_lock_wait_timeout = 0")
    assert refused(other, "DELETE FROM d.p WHERE id = 2") == 1205
    ask(other, "DELETE FROM d.p WHERE id = 1", "XA COMMIT 'x', 'y'")
    assert refused(other, "DELETE FROM d.p WHERE id = 2") == 1451
    crashed.close()


def test_a_number_that_was_generated_is_not_given_again(node: Instance, tmp_path: Path) -> None:
    ask(connect(node), "CREATE TABLE d.a (id INT PRIMARY KEY AUTO_INCREMENT, v INT)", "INSERT INTO d.a (v) VALUES (1), (2)")
    prepared(node, change="INSERT INTO d.a (v) VALUES (3), (4), (5), (6)")
    crashed = Crash(node, tmp_path).opened()
    other = connect(crashed)
    ask(other, "INSERT INTO d.a (v) VALUES (7)", "XA COMMIT 'x', 'y'")
    assert ask(other, "SELECT id, v FROM d.a ORDER BY id") == [(n, n) for n in range(1, 8)]
    crashed.close()


@pytest.mark.parametrize("isolation", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
def test_isolation_levels(node: Instance, tmp_path: Path, isolation: str) -> None:
    session = connect(node)
    ask(session, f"SET SESSION TRANSACTION ISOLATION LEVEL {isolation}", "XA START 'i'", "SELECT SUM(v) FROM d.t",
        "UPDATE d.t SET v = v + 1 WHERE id = 1", "INSERT INTO d.t VALUES (100, 1)", "XA END 'i'", "XA PREPARE 'i'")  # fmt: skip
    crashed = Crash(node, tmp_path).opened()
    other = connect(crashed)
    assert ask(other, "SELECT SUM(v) FROM d.t") == [(10 * ROWS,)]
    ask(other, "XA COMMIT 'i'")
    assert ask(other, "SELECT SUM(v) FROM d.t") == [(10 * ROWS + 2,)]
    ask(other, "UPDATE d.t SET v = 0")
    crashed.close()
    ask(session, "XA ROLLBACK 'i'", "UPDATE d.t SET v = 0")


def test_a_temporary_table_that_it_has_dropped_is_no_part_of_it(node: Instance, tmp_path: Path) -> None:
    session = connect(node)
    ask(session, "USE d", "XA START 'g'", "CREATE TEMPORARY TABLE tmp SELECT * FROM t", "UPDATE t SET v = 11")
    ask(session, "DROP TEMPORARY TABLE tmp", "XA END 'g'", "XA PREPARE 'g'")
    crashed = Crash(node, tmp_path).opened()
    session.close()
    for each in (node, crashed):
        ask(connect(each), "XA COMMIT 'g'")
        assert rows(each) == AFTER
    crashed.close()


def test_reset_and_close_leave_what_is_prepared_and_nothing_else(node: Instance) -> None:
    session = connect(node)
    ask(session, "XA START 'r'", "UPDATE d.t SET v = 11")
    session.reset()
    assert ask(session, "XA RECOVER") == []
    assert rows(node) == BEFORE
    ask(session, "XA START 'r'", "UPDATE d.t SET v = 11", "XA END 'r'", "XA PREPARE 'r'")
    session.reset()
    assert ask(session, "SELECT @@in_transaction") == [(0,)]
    assert ask(session, "XA RECOVER CONVERT XID") == [(1, 1, 0, "0x72")]
    ask(session, "XA COMMIT 'r'")
    assert rows(node) == AFTER


def test_temporary_tables_are_refused_and_the_transaction_goes_on(node: Instance) -> None:
    session = connect(node)
    ask(session, "USE d", "CREATE TEMPORARY TABLE tmp (a INT)", "XA START 't'")
    ask(session, "UPDATE t SET v = 11", "INSERT INTO tmp VALUES (1)", "XA END 't'")
    assert refused(session, "XA PREPARE 't'") == 1235
    ask(session, "XA COMMIT 't' ONE PHASE", "XA START 't'", "UPDATE t SET v = 11", "SELECT * FROM tmp", "XA END 't'", "XA PREPARE 't'",
        "XA COMMIT 't'")  # fmt: skip
    assert rows(node) == AFTER


def test_a_failed_prepare_rolls_back_on_every_shard(node: Instance, monkeypatch: pytest.MonkeyPatch) -> None:
    session = connect(node)
    ask(session, "XA START 'f'", "UPDATE d.t SET v = 11", "XA END 'f'")

    def full(frames: object, unsynced: int) -> None:
        raise error("DISK_FULL", "no room for the log")

    monkeypatch.setattr(node.storage.engine.log, "append", full)
    assert refused(session, "XA PREPARE 'f'") == 1402
    assert [row[1] for row in ask(session, "SHOW WARNINGS")] == [1021, 1402]
    monkeypatch.undo()
    assert ask(session, "SELECT @@in_transaction") == [(0,)]
    assert refused(session, "XA PREPARE 'f'") == 1399
    assert rows(node) == BEFORE
    assert not gtrids(node)
    ask(session, "XA START 'f'", "UPDATE d.t SET v = 11", "XA END 'f'", "XA PREPARE 'f'", "XA COMMIT 'f'")
    assert rows(node) == AFTER


# The effect of each XA statement in each state; `tests/golden/sql/transactions/xa*.test` test the same on servers.
A, B = Xid(b"a"), Xid(b"b")
ACTIVE, IDLE, PREPARED, LOST = (Own(A, state, "XA_RBDEADLOCK" if state is XaState.ROLLBACK_ONLY else "") for state in XaState)
NOTA, INVAL, RMFAIL, OUTSIDE = 1397, 1398, 1399, 1400
Answer = Own | Ending | int


def answer(work: Callable[[], Own | Ending]) -> Answer:
    try:
        return work()
    except SqlError as problem:
        return problem.errno


@pytest.mark.parametrize(
    ("own", "xid", "option", "expected"),
    [
        (None, A, "", ACTIVE),
        (None, A, "JOIN", INVAL),
        (None, A, "RESUME", INVAL),
        (None, Xid(b"", b"b"), "", INVAL),
        (ACTIVE, B, "", RMFAIL),
        (ACTIVE, A, "JOIN", INVAL),
        (ACTIVE, A, "RESUME", INVAL),
        (IDLE, A, "", RMFAIL),
        (IDLE, A, "RESUME", ACTIVE),
        (IDLE, replace(A, format_id=7), "RESUME", ACTIVE),
        (IDLE, B, "RESUME", NOTA),
        (IDLE, A, "JOIN", INVAL),
        (PREPARED, A, "", RMFAIL),
        (PREPARED, A, "RESUME", INVAL),
        (LOST, A, "", RMFAIL),
        (LOST, A, "RESUME", INVAL),
    ],
)
def test_start(own: Own | None, xid: Xid, option: str, expected: Answer) -> None:
    assert answer(lambda: xa_states.start(own, xid, option, outside=own is not None)) == expected


def test_start_beside_another_transaction() -> None:
    assert answer(lambda: xa_states.start(None, A, "", outside=True)) == OUTSIDE


@pytest.mark.parametrize(
    ("own", "xid", "suspend", "expected"),
    [
        (None, A, False, RMFAIL),
        (None, A, True, INVAL),
        (ACTIVE, A, False, IDLE),
        (ACTIVE, B, False, NOTA),
        (ACTIVE, A, True, INVAL),
        (IDLE, A, False, RMFAIL),
        (IDLE, B, False, RMFAIL),
        (PREPARED, A, False, RMFAIL),
        (LOST, A, False, RMFAIL),
    ],
)
def test_end(own: Own | None, xid: Xid, suspend: bool, expected: Answer) -> None:
    assert answer(lambda: xa_states.end(own, xid, suspend=suspend)) == expected


@pytest.mark.parametrize(
    ("own", "xid", "expected"),
    [
        (None, A, RMFAIL),
        (ACTIVE, A, RMFAIL),
        (IDLE, A, PREPARED),
        (IDLE, B, NOTA),
        (PREPARED, A, RMFAIL),
        (LOST, A, RMFAIL),
    ],
)
def test_prepare(own: Own | None, xid: Xid, expected: Answer) -> None:
    assert answer(lambda: xa_states.prepare(own, xid)) == expected


@pytest.mark.parametrize(
    ("own", "xid", "one_phase", "expected"),
    [
        (None, A, False, Ending.BY_NAME),
        (None, A, True, INVAL),
        (ACTIVE, A, False, RMFAIL),
        (ACTIVE, A, True, RMFAIL),
        (ACTIVE, B, False, OUTSIDE),
        (IDLE, A, False, RMFAIL),
        (IDLE, A, True, Ending.ONE_PHASE),
        (IDLE, B, True, OUTSIDE),
        (PREPARED, A, False, Ending.PREPARED),
        (PREPARED, A, True, INVAL),
        (PREPARED, B, False, OUTSIDE),
        (LOST, A, False, Ending.FAILED),
        (LOST, A, True, Ending.FAILED),
        (LOST, B, False, OUTSIDE),
    ],
)
def test_commit(own: Own | None, xid: Xid, one_phase: bool, expected: Answer) -> None:
    assert answer(lambda: xa_states.commit(own, xid, one_phase=one_phase, outside=False)) == expected


@pytest.mark.parametrize(
    ("own", "xid", "expected"),
    [
        (None, A, Ending.BY_NAME),
        (ACTIVE, A, RMFAIL),
        (ACTIVE, B, OUTSIDE),
        (IDLE, A, Ending.OPEN),
        (IDLE, B, OUTSIDE),
        (PREPARED, A, Ending.PREPARED),
        (PREPARED, B, OUTSIDE),
        (LOST, A, Ending.OPEN),
    ],
)
def test_rollback(own: Own | None, xid: Xid, expected: Answer) -> None:
    assert answer(lambda: xa_states.rollback(own, xid, outside=False)) == expected


def test_the_name_of_another_beside_a_transaction() -> None:
    assert answer(lambda: xa_states.commit(None, A, one_phase=True, outside=True)) == OUTSIDE
    assert answer(lambda: xa_states.rollback(None, A, outside=True)) == OUTSIDE


@pytest.mark.parametrize(("errno", "reason"), [(1213, "XA_RBDEADLOCK"), (1205, "XA_RBTIMEOUT"), (1105, "XA_RBROLLBACK")])
def test_why_it_was_rolled_back(errno: int, reason: str) -> None:
    assert xa_states.failed(ACTIVE, errno) == Own(A, XaState.ROLLBACK_ONLY, reason)


def test_a_refusal_names_the_state() -> None:
    assert "in the  ROLLBACK ONLY state" in str(xa_states.refusal(LOST))
    assert "in the  NON-EXISTING state" in str(xa_states.refusal(None))
