"""FLASHBACK TABLE and FLASHBACK TRANSACTION: committed changes are undone by a new commit, or nothing is."""

from __future__ import annotations

import random
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from fauna.clock import shown
from fauna.errors import SqlError
from fauna.execute.engine import configure
from fauna.session.flashback import table as flashback_table
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.shard.engine_errors import NoSuchObject
from fauna.verification.verify import Request, verify
from tests.generators.mistakes import Refused, case_count, undo_mistakes
from tests.unit.session.instances import connect, opened, reshard
from tests.unit.session.running import ask

pytestmark = pytest.mark.configurations("node")


@pytest.fixture(params=[1, 4])
def node(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Instance]:
    made = Instance.open(tmp_path / "data", Settings(data=tmp_path / "data", shards=request.param))
    yield made
    made.close()


@pytest.fixture
def session(node: Instance) -> Session:
    session = connect(node)
    ask(session, "CREATE DATABASE d")
    ask(session, "USE d")
    ask(session, "SET time_zone = '+00:00'")
    ask(session, "CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(20), n DECIMAL(10,2), UNIQUE (v))")
    return session


def now(node: Instance) -> str:
    return shown(node.storage.clock.next_us())


def refused(session: Session, sql: str, errno: int, text: str) -> None:
    with pytest.raises(SqlError, match=text) as caught:
        ask(session, sql)
    assert caught.value.errno == errno


def rows(session: Session) -> list[tuple[object, ...]]:
    return ask(session, "SELECT * FROM t ORDER BY id")


def last_transaction(node: Instance, table: str = "t") -> str:
    """The name of the latest transaction."""
    shard = max(node.storage.shards, key=lambda each: each.time_us)
    header = shard.chain.header(shard.height)
    assert header is not None
    return header.transaction


def test_a_table_goes_back(node: Instance, session: Session) -> None:
    ask(session, "INSERT INTO t VALUES (1, 'a', 1.5), (2, 'B', 2), (3, 'c', NULL)")
    before, then = rows(session), now(node)
    ask(session, "UPDATE t SET v = 'b' WHERE id = 2")  # the same by its collation, and yet another value
    ask(session, "DELETE FROM t WHERE id = 1")
    ask(session, "INSERT INTO t VALUES (4, 'a', 9)")
    after, later = rows(session), now(node)
    ask(session, f"FLASHBACK TABLE t TO TIMESTAMP '{then}'")
    assert rows(session) == before
    ask(session, f"FLASHBACK TABLE d.t TO TIMESTAMP '{later}'")  # it was sealed, and can be undone like anything
    assert rows(session) == after
    assert ask(session, f"SELECT * FROM t FOR SYSTEM_TIME AS OF TIMESTAMP '{then}' ORDER BY id") == before


def test_random_changes_go_back(node: Instance, session: Session) -> None:
    dice = random.Random(5)
    states = []
    for _ in range(40):
        key = dice.randint(1, 12)
        ask(session, dice.choice([
            f"REPLACE INTO t VALUES ({key}, 'v{dice.randint(1, 12)}', {dice.randint(0, 9)})",
            f"DELETE FROM t WHERE id = {key}",
            f"UPDATE t SET n = n + 1 WHERE id < {key}",
        ]))  # fmt: skip
        states.append((now(node), rows(session)))
    for then, state in dice.sample(states, 12):
        ask(session, f"FLASHBACK TABLE t TO TIMESTAMP '{then}'")
        assert rows(session) == state


def test_an_identical_replacement_in_the_same_second_has_no_history(session: Session) -> None:
    ask(session, "SET timestamp = UNIX_TIMESTAMP()")
    for number in (1, 2, 3):
        ask(session, "CREATE OR REPLACE TABLE same (id INT PRIMARY KEY)")
        ask(session, f"INSERT INTO same VALUES ({number})")
        assert ask(session, "SELECT id FROM same FOR SYSTEM_TIME ALL") == [(number,)]


def test_a_truncated_table_comes_back(node: Instance, session: Session) -> None:
    ask(session, "INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2)")
    before, then = rows(session), now(node)
    ask(session, "TRUNCATE TABLE t")
    ask(session, f"FLASHBACK TABLE t TO TIMESTAMP '{then}'")
    assert rows(session) == before


def test_a_table_that_cannot_go_back(node: Instance, session: Session) -> None:
    early = now(node)
    ask(session, "INSERT INTO t VALUES (1, 'a', 1)")
    ask(session, "CREATE TABLE u (id INT PRIMARY KEY)")
    refused(session, f"FLASHBACK TABLE u TO TIMESTAMP '{early}'", 1525, "table d.u did not exist at that time")
    refused(session, "FLASHBACK TABLE t TO TIMESTAMP '2001-01-01 00:00:00'", 1525, "the history begins at")
    refused(session, "FLASHBACK TABLE t TO TIMESTAMP '2037-01-01 00:00:00'", 1525, "in the future")
    refused(session, "FLASHBACK TABLE x TO TIMESTAMP NOW()", 1146, "doesn't exist")
    refused(session, "FLASHBACK TABLE t TO TIMESTAMP 'soon'", 1525, "expected a date and time")
    refused(session, "FLASHBACK TABLE t, u", 1064, "syntax")


def test_a_table_without_a_primary_key_goes_back(node: Instance, session: Session) -> None:
    ask(session, "CREATE TABLE k (v VARCHAR(9), w INT AS (length(v)) VIRTUAL, x INT AS (length(v)) STORED)")
    ask(session, "INSERT INTO k (v) VALUES ('a'), ('a'), ('bb'), (NULL)")
    before, then = sorted(map(str, ask(session, "SELECT * FROM k"))), now(node)
    ask(session, "DELETE FROM k WHERE v = 'a' LIMIT 1")
    ask(session, "UPDATE k SET v = 'ccc' WHERE v IS NULL")
    ask(session, f"FLASHBACK TABLE k TO TIMESTAMP '{then}'")
    assert sorted(map(str, ask(session, "SELECT * FROM k"))) == before


def test_a_parent_cannot_leave_its_children(node: Instance, session: Session) -> None:
    empty = now(node)
    ask(session, "CREATE TABLE c (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE)")
    ask(session, "INSERT INTO t VALUES (1, 'a', 1)")
    ask(session, "INSERT INTO c VALUES (1, 1)")
    refused(session, f"FLASHBACK TABLE t TO TIMESTAMP '{empty}'", 1452, "foreign key")
    assert len(rows(session)) == 1 and len(ask(session, "SELECT * FROM c")) == 1
    ask(session, "SET foreign_key_checks = 0")
    ask(session, f"FLASHBACK TABLE t TO TIMESTAMP '{empty}'")
    assert rows(session) == [] and len(ask(session, "SELECT * FROM c")) == 1


def test_a_flashback_starts_again_if_the_catalog_changes(node: Instance, session: Session, monkeypatch) -> None:
    ask(session, "INSERT INTO t VALUES (1, 'a', 1)")
    before, then = rows(session), now(node)
    ask(session, "UPDATE t SET v = 'b'")
    problems = [NoSuchObject("the catalog changed")]

    def check_constraints(*_) -> None:
        if problems:
            raise problems.pop()

    monkeypatch.setattr(flashback_table, "check_constraints", check_constraints)
    ask(session, f"FLASHBACK TABLE t TO TIMESTAMP '{then}'")
    assert rows(session) == before and not problems


def test_a_transaction_is_undone(node: Instance, session: Session) -> None:
    ask(session, "INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2), (3, 'c', 3)")
    before = rows(session)
    ask(session, "BEGIN")
    ask(session, "UPDATE t SET n = 10 WHERE id <= 2")
    ask(session, "DELETE FROM t WHERE id = 3")
    ask(session, "INSERT INTO t VALUES (4, 'c', 4), (5, 'e', 5)")
    ask(session, "COMMIT")
    name = last_transaction(node)
    ask(session, "INSERT INTO t VALUES (6, 'f', 6)")
    ask(session, f"FLASHBACK TRANSACTION '{name}'")
    assert rows(session) == [*before, *ask(session, "SELECT * FROM t WHERE id = 6")]
    refused(session, f"FLASHBACK TRANSACTION '{name}'", 1020, "already been undone")


def test_later_changes_are_in_the_way(node: Instance, session: Session) -> None:
    ask(session, "INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2)")
    ask(session, "UPDATE t SET n = 10 WHERE id <= 2")
    name = last_transaction(node)
    ask(session, "UPDATE t SET n = 11 WHERE id = 2")
    before = rows(session)
    with pytest.raises(SqlError) as caught:
        ask(session, f"FLASHBACK TRANSACTION '{name}'")
    assert caught.value.errno == 1020
    assert re.search(r"transaction '\S+': 1 row conflicts: d\.t\(id=2\) in n\. Add ON CONFLICT SKIP", caught.value.message)
    assert rows(session) == before
    refused(session, "FLASHBACK TRANSACTION 'nobody'", 1397, "Unknown transaction 'nobody'")
    refused(session, "FLASHBACK TRANSACTION '0:999999'", 1397, "Unknown transaction")


@pytest.mark.parametrize(
    "reset", [["TRUNCATE r"], ["DELETE FROM r", "ALTER TABLE r AUTO_INCREMENT = 1"]], ids=["truncated", "counter set"]
)
@pytest.mark.parametrize("key", ["id INT AUTO_INCREMENT PRIMARY KEY, v INT)", "v INT) PARTITION BY KEY (v)", "v INT)"])
def test_later_rows_do_not_get_the_ids_of_restored_ones(node: Instance, session: Session, key: str, reset: list[str]) -> None:
    ask(session, f"CREATE TABLE r ({key}")
    ask(session, "INSERT INTO r (v) VALUES (1), (2), (3), (4), (5), (6)")
    then = now(node)
    for text in (*reset, "INSERT INTO r (v) VALUES (100)", f"FLASHBACK TABLE r TO TIMESTAMP '{then}'"):
        ask(session, text)
    ask(session, "REPLACE INTO r (v) VALUES (7), (8), (9)")
    ask(session, "UPDATE r SET v = v + 10")
    assert ask(session, "SELECT GROUP_CONCAT(v ORDER BY v) FROM r") == [(",".join(map(str, range(11, 20))),)]


@pytest.mark.parametrize("placement", ["", "PARTITION BY KEY (k)", "BROADCAST"])
def test_a_row_is_restored_beside_one_that_took_its_row_id_after_a_restart(tmp_path: Path, placement: str) -> None:
    settings = Settings(data=tmp_path, shards=4)
    with closing(Instance.open(tmp_path, settings)) as node:
        session = connect(node)
        for text in ("CREATE DATABASE d", f"CREATE TABLE d.r (k CHAR(1) PRIMARY KEY, n INT) {placement}"):
            ask(session, text)
        ask(session, "INSERT INTO d.r VALUES ('a', 1), ('b', 1), ('c', 1), ('d', 1)")
        ask(session, "DELETE FROM d.r")
        [(deleted,)] = ask(session, "SELECT @@last_commit")
    with closing(Instance.open(tmp_path, settings)) as node:
        session = connect(node)
        ask(session, "INSERT INTO d.r VALUES ('w', 1), ('x', 1), ('y', 1)")
        ask(session, f"FLASHBACK TRANSACTION '{deleted}'")
        ask(session, "INSERT INTO d.r VALUES ('z', 1)")
        ask(session, "UPDATE IGNORE d.r SET n = 2")
        assert ask(session, "SELECT GROUP_CONCAT(k ORDER BY k), SUM(n) FROM d.r") == [("a,b,c,d,w,x,y,z", 16)]


# ── random mistakes ──

CASES_AT_ONCE = 25


def undo_random_mistakes(path: Path, shards: int, seeds: range, *, reshards: bool) -> Counter[str]:
    def run(sql: str) -> list[tuple[object, ...]]:
        try:
            return ask(session, sql)
        except SqlError as problem:
            raise Refused(problem.errno, problem.message) from problem

    with closing(opened(path, shards)) as node:
        session = connect(node)
        for sql in ("CREATE DATABASE d", "USE d"):
            ask(session, sql)
        counts = undo_mistakes(run, seeds, lambda: reshard(session, "shards_add(1)") if reshards else None)
    assert verify(path, configure, Request()).findings == []
    return counts


@pytest.mark.parametrize("shards", [1, 4])
def test_random_mistakes_are_undone(tmp_path: Path, shards: int) -> None:
    counts = undo_random_mistakes(tmp_path, shards, range(shards * 100, shards * 100 + CASES_AT_ONCE), reshards=shards > 1)
    assert counts["clean"] and counts["1020"] and counts["ON CONFLICT SKIP"] + counts["ON CONFLICT OVERWRITE"]


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("first", range(0, case_count(10_000), 10 * CASES_AT_ONCE))
def test_many_random_mistakes_are_undone(tmp_path: Path, shards: int, first: int) -> None:
    for at, start in enumerate(range(first, min(first + 10 * CASES_AT_ONCE, case_count(10_000)), CASES_AT_ONCE)):
        seed = shards * 1_000_000 + start
        undo_random_mistakes(tmp_path / str(at), shards, range(seed, seed + CASES_AT_ONCE), reshards=at % 3 == 0)
