"""Procedures and functions on a bare session."""

from __future__ import annotations

import contextlib
import random
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from fauna import database
from fauna.database import Database
from fauna.errors import SqlError
from fauna.session.instance.instance import Instance
from fauna.session.routines import values
from fauna.session.session import Session
from fauna.shard.shard import locked
from fauna.shard.sqlite.chain.pruning import LOCK_WAIT_S
from tests.unit.session.history.moments import later
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask


# Procedures and functions after the database is reopened, and their interaction with the plan cache.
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


NUMBERS = (0, 1, -1, 2, -7, 100, 32767, -32768, 2**31 - 1, -(2**31))
OPERATORS = ("+", "-", "*", "DIV", "%", "=", "<>", "<", "<=", ">", ">=", "AND", "OR")


def expression(chance: random.Random, depth: int) -> str:
    if depth == 0 or chance.random() < 0.2:
        return chance.choice(("a", "b", "c", "n", "TRUE", str(abs(chance.choice(NUMBERS)))))
    left, right = expression(chance, depth - 1), expression(chance, depth - 1)
    wrapped = f"({left} {chance.choice(OPERATORS)} {right})"
    return chance.choice((wrapped, wrapped, wrapped, f"(NOT {wrapped})", f"({wrapped} IS NULL)", f"({wrapped} IS NOT NULL)"))


def answers(db: Database, made: list[str]) -> list[object]:
    found: list[object] = []
    for text in made:
        db.execute("SET @r = 'unset'")
        try:
            db.execute(
                f"BEGIN NOT ATOMIC DECLARE a INT DEFAULT 17; DECLARE b SMALLINT DEFAULT -5; DECLARE c BIGINT DEFAULT 4000000000; "
                f"DECLARE n, r BIGINT; SET r = {text}; SET @r = r; END"
            )
            found.append(db.query("SELECT @r").scalar())
        except database.Error as problem:
            found.append((problem.errno, str(problem)))
    return found


def test_the_same_with_and_without(monkeypatch: pytest.MonkeyPatch) -> None:
    """Arithmetic of a body's integers, with the engine and without it: the same answers."""
    chance = random.Random(7)
    made = [expression(chance, 3) for _ in range(150)]
    with database.connect(path=":memory:", database="shop") as db:
        quick = answers(db, made)
        monkeypatch.setattr(values, "quick", lambda node, types: None)
        slow = answers(db, made)
    assert [each for each in zip(made, quick, slow, strict=True) if each[1] != each[2]] == []
    assert len(set(map(str, quick))) > 8


SETUP = (
    "CREATE DATABASE shop",
    "USE shop",
    "CREATE TABLE l (s INT)",
    "CREATE TABLE d (v DECIMAL(18, 0))",
    "INSERT INTO d VALUES (999999999999999999)",
    "CREATE FUNCTION f(x INT) RETURNS INT BEGIN INSERT INTO l VALUES (x); RETURN x; END",
    "CREATE PROCEDURE p(a TINYINT, b DECIMAL(60, 0)) DO 1",
)
BODIES = {
    "SELECT f(400) INTO x": [],
    "SELECT f(4) INTO x": [4],
    "SET x = f(5)": [5],
    "CALL p(f(1), f(2))": [1, 2],
    "CALL p(f(300), f(2))": [],
    "DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO f(21); SET x = f(20), x = f(500)": [20, 21],
    "CALL p(f(10), f(11) + (SELECT v * v FROM d))": [10, 11],  # the second is planned again for wide decimals
}


@pytest.fixture(scope="module", params=[1, 4])
def session(request, tmp_path_factory):
    node = opened(tmp_path_factory.mktemp("calls") / "data", request.param)
    made = connect(node)
    for text in SETUP:
        ask(made, text)
    yield made
    made.close()
    node.close()


@pytest.mark.parametrize("start", ["DO 0", "BEGIN"])
@pytest.mark.parametrize("body", BODIES)
def test_writes_that_stay(session, start, body):
    """The writes of the functions in one assignment or argument list are kept or undone together."""
    for text in ("DELETE FROM l", start, "INSERT INTO l VALUES (0)"):
        ask(session, text)
    with contextlib.nullcontext() if BODIES[body] else pytest.raises(SqlError, match="1264"):
        ask(session, f"BEGIN NOT ATOMIC DECLARE x TINYINT; {body}; END")
    ask(session, "COMMIT" if start == "BEGIN" else "ROLLBACK")
    assert ask(session, "SELECT s FROM l ORDER BY s") == [(s,) for s in (0, *BODIES[body])]


# KILL QUERY ends a waiting CALL fauna.prune() with error 1317, and releases its locks for the next call.
@pytest.fixture
def node(tmp_path: Path) -> Iterator[Instance]:
    made = opened(tmp_path / "data", 1)
    session = connect(made)
    ask(session, "CREATE DATABASE shop")
    ask(session, "CREATE TABLE shop.log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 DAY'")
    for number in range(20):
        ask(session, f"INSERT INTO shop.log VALUES ({number}, 1)")
        ask(session, f"UPDATE shop.log SET n = 2 WHERE id = {number}")
    later(made, 2)
    yield made
    made.close()


def until(condition: Callable[[], bool]) -> None:
    give_up_s = time.monotonic() + 10
    while not condition():
        assert time.monotonic() < give_up_s, "it did not come to that"
        time.sleep(0.005)


class Running:
    """A statement in a thread of its own."""

    def __init__(self, session: Session, text: str) -> None:
        self.outcome: object = None
        self._session = session
        self._thread = threading.Thread(target=self._run, args=(session, text))
        self._thread.start()

    def _run(self, session: Session, text: str) -> None:
        try:
            self.outcome = ask(session, text)
        except SqlError as problem:
            self.outcome = problem.errno

    def is_killed(self, node: Instance) -> bool:
        """Return whether the statement has ended.  One that has not started yet ignores KILL, so call this repeatedly."""
        node.sessions.kill(self._session.client.connection_id, query_only=True)
        self._thread.join(0.1)
        return not self._thread.is_alive()

    def ended(self, within_s: float) -> object:
        self._thread.join(within_s)
        assert not self._thread.is_alive(), "it still runs"
        return self.outcome


def test_prune_that_waits_for_the_write_lock(node: Instance, monkeypatch: pytest.MonkeyPatch) -> None:
    pruner = connect(node, "shop")
    file, is_waiting = node.storage.shards[0].file, threading.Event()
    upkeep = file.upkeep
    monkeypatch.setattr(file, "upkeep", lambda watch: is_waiting.set() or upkeep(watch))
    writer = locked(node.storage.shards[0])
    running = Running(pruner, "CALL fauna.prune()")
    until(is_waiting.is_set)
    node.sessions.kill(pruner.client.connection_id, query_only=True)
    assert running.ended(LOCK_WAIT_S / 2) == 1317
    writer.rollback()
    assert [row[3] for row in ask(pruner, "CALL fauna.prune()")] == [40]


def test_prune_that_waits_for_another_one(node: Instance) -> None:
    pruner = connect(node, "shop")
    with node.storage.shards[0].pruning._running:
        running = Running(pruner, "CALL fauna.prune()")
        until(lambda: running.is_killed(node))
        assert running.outcome == 1317
    assert [row[3] for row in ask(pruner, "CALL fauna.prune()")] == [40]
