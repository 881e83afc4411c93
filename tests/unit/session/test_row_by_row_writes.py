"""A multi-shard query that may wait for locks visits the shards one at a time.

A transaction that waits for one shard's lock gives up its place on the others, so no other thread may be using them then.
"""

from __future__ import annotations

import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path

import pytest

from fauna.errors import SqlError
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask, run_on

CLIENTS = 8
ROWS = 40
_NUMBERS = count(1)
_REFUSED = (1205, 1213)


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Instance]:
    made = Instance.open(tmp_path / "data", Settings(data=tmp_path / "data", shards=4))
    session = connect(made)
    run_on(session, "CREATE DATABASE d")
    run_on(session, "CREATE TABLE d.t (id INT PRIMARY KEY, n INT NOT NULL)")
    session.close()
    yield made
    made.close()


class Stress:
    """Clients that insert or update several rows at a time, and read over all shards."""

    def __init__(self, node: Instance, seed: int) -> None:
        self._node = node
        self._seed = seed
        self._stopping = threading.Event()
        self._ended = threading.Semaphore(0)
        self.committed = [0] * CLIENTS
        self.faults: list[BaseException] = []

    def run(self, seconds: float) -> bool:
        """Run the clients and return whether they all finish."""
        for number in range(CLIENTS):
            threading.Thread(target=self._client, args=(number,), daemon=True).start()
        early = self._ended.acquire(timeout=seconds)
        self._stopping.set()
        return all(self._ended.acquire(timeout=45) for _ in range(CLIENTS - early))

    def _client(self, number: int) -> None:
        dice = random.Random(self._seed * CLIENTS + number)
        session = connect(self._node, "d")
        try:
            while not self._stopping.is_set():
                try:
                    self._transaction(session, dice)
                    self.committed[number] += 1
                except SqlError as refused:
                    if refused.errno not in _REFUSED:
                        raise
                    run_on(session, "ROLLBACK")
            session.close()
        except BaseException as fault:  # noqa: BLE001
            self.faults.append(fault)
        finally:
            self._ended.release()

    @staticmethod
    def _transaction(session: Session, dice: random.Random) -> None:
        level = dice.choice(["READ COMMITTED", "REPEATABLE READ"])
        run_on(session, f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")
        run_on(session, "BEGIN")
        for _ in range(dice.randint(1, 4)):
            what = dice.random()
            if what < 0.6:
                rows = ", ".join(f"({dice.randrange(ROWS)}, 1)" for _ in range(dice.randint(2, 5)))
                run_on(session, f"INSERT INTO t VALUES {rows} ON DUPLICATE KEY UPDATE n = n + 1")
            elif what < 0.8:
                list(run_on(session, "SELECT SUM(n), COUNT(*) FROM t").rows)
            elif what < 0.9:
                list(run_on(session, f"SELECT n FROM t WHERE id = {dice.randrange(ROWS)}").rows)
            else:
                list(run_on(session, "SELECT * FROM t ORDER BY n, id LIMIT 5").rows)
        run_on(session, "COMMIT" if dice.random() < 0.9 else "ROLLBACK")


@pytest.fixture
def switching() -> Iterator[Callable[[float], None]]:
    before = sys.getswitchinterval()
    yield sys.setswitchinterval
    sys.setswitchinterval(before)


@pytest.mark.parametrize("seconds", [3.0, pytest.param(120.0, marks=pytest.mark.long)])
def test_no_lock_is_let_go_twice(
    node: Instance, seconds: float, switching: Callable[[float], None], caplog: pytest.LogCaptureFixture
) -> None:
    """Threads are switched so often that they meet where they seldom do."""
    switching(0.00001)
    seed = random.randrange(1 << 30)
    print(f"seed {seed}")
    stress = Stress(node, seed)
    ended = stress.run(seconds)
    assert stress.faults == []
    assert ended, "clients wait for ever"
    assert [record for record in caplog.records if record.name.startswith("fauna.txn")] == []
    assert sum(stress.committed) > 10
    assert not node.storage.engine.open


# A statement that must wait half way through starts again with none of its changes left over.
SETUP = """
CREATE DATABASE shop; USE shop;
CREATE TABLE p (id INT PRIMARY KEY, u INT UNIQUE, n INT DEFAULT 0);
CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE);
CREATE TABLE log (n INT);
CREATE TABLE calls AS SELECT 0 AS n;
CREATE PROCEDURE logged(a INT, b INT) INSERT INTO log VALUES (a * 100 + b);
CREATE TRIGGER gone AFTER DELETE ON p FOR EACH ROW INSERT INTO log VALUES (OLD.id);
CREATE TRIGGER changed AFTER UPDATE ON p FOR EACH ROW INSERT INTO log VALUES (-OLD.id);
INSERT INTO p (id, u) SELECT seq, seq FROM seq_1_to_8;
INSERT INTO c SELECT seq, seq FROM seq_1_to_8
"""
NEW_ROWS = ", ".join(f"({key + 100}, {key})" for key in range(1, 9))
STATE = ("SELECT * FROM p ORDER BY id", "SELECT * FROM c ORDER BY id", "SELECT * FROM log ORDER BY n")


def outcome(path, shards, statement, locked):
    node = opened(path, shards)
    holder = connect(node)
    for text in SETUP.split(";"):
        ask(holder, text)
    ask(holder, "CREATE FUNCTION counted() RETURNS INT BEGIN UPDATE calls SET n = n + 1; RETURN 1; END")
    writer = connect(node, "shop")
    ask(writer, "SET @r = 0")
    if locked:
        ask(holder, "BEGIN")
        ask(holder, f"SELECT * FROM p WHERE id = {locked} FOR UPDATE")
    with ThreadPoolExecutor(1) as threads:
        running = threads.submit(ask, writer, statement)
        while locked and not running.done() and not ask(holder, "SELECT * FROM information_schema.INNODB_LOCK_WAITS"):
            time.sleep(0.005)
        ask(holder, "COMMIT")
        running.result()
    found = [ask(writer, query) for query in ("SELECT ROW_COUNT()", "SELECT @r, n FROM calls", *STATE)]
    for each in (holder, writer, node):
        each.close()
    return found


@pytest.mark.configurations("shards")
@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize(
    "statement",
    [
        f"REPLACE INTO p (id, u) VALUES {NEW_ROWS}",
        f"REPLACE INTO p (id, u) VALUES {NEW_ROWS} RETURNING counted()",
        f"INSERT INTO p (id, u) VALUES {NEW_ROWS} ON DUPLICATE KEY UPDATE n = n + 1",
        "DO @r := @r + 1, counted(), (SELECT SUM(n) FROM p FOR UPDATE)",
        "CALL logged(@r := @r + 1, (SELECT SUM(n) FROM p FOR UPDATE))",
        "EXECUTE IMMEDIATE 'UPDATE p SET n = ? + ?' USING @r := @r + 1, counted()",
    ],
)
def test_waiting_changes_nothing(tmp_path, shards, statement):
    expected = outcome(tmp_path / "free", shards, statement, 0)
    for locked in (5, 8):
        assert outcome(tmp_path / f"locked{locked}", shards, statement, locked) == expected


@pytest.mark.configurations("shards")
@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("change", ["DELETE FROM p WHERE id = 3", "UPDATE p SET id = 103 WHERE id = 3"])
def test_a_new_foreign_key_waits_for_a_change_of_its_parent(tmp_path, shards, change):
    node = opened(tmp_path, shards)
    holder = connect(node)
    for text in ("CREATE DATABASE shop", "USE shop", "CREATE TABLE p (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_8"):
        ask(holder, text)
    for text in ("CREATE TABLE c (id INT PRIMARY KEY) SELECT id, id AS p FROM p", "BEGIN", change):
        ask(holder, text)
    altering = connect(node, "shop")
    ask(altering, "SET lock_wait_timeout = 1")
    add = "ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p (id)"
    with pytest.raises(SqlError, match="1205"):
        ask(altering, add)
    ask(holder, "COMMIT")
    with pytest.raises(SqlError, match="1452"):
        ask(altering, add)
    for each in (holder, altering, node):
        each.close()
