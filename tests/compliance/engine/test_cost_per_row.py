"""The cost of a row does not depend on how many were written before it.  Work is counted, not timed."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from fauna.chain.encoding import decode_header
from fauna.shard.shard import Branch, Isolation, TransactionOptions
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard import SqliteShard
from tests.compliance.engine.actors import make_tables
from tests.compliance.engine.conftest import OpenShard

RC, RR, SERIALIZABLE = Isolation.READ_COMMITTED, Isolation.REPEATABLE_READ, Isolation.SERIALIZABLE
MANY = 3_000
INSERT = "INSERT INTO t1 VALUES (?, 0)"


class Walked(list[Any]):
    """A list that counts how many of its items are looked at one after the other."""

    steps = 0

    def __iter__(self) -> Iterator[Any]:
        for item in super().__iter__():
            Walked.steps += 1
            yield item


def work_of(shard: SqliteShard, call: Callable[[], object]) -> int:
    """Calls of functions, and changes of the transaction that were walked over."""
    calls = 0

    def count(frame: object, event: str, argument: object) -> None:
        nonlocal calls
        calls += event in ("call", "c_call")

    shard.writer.change_capture.changes = Walked(shard.writer.change_capture.changes)
    Walked.steps = 0
    sys.setprofile(count)
    try:
        call()
    finally:
        sys.setprofile(None)
    return calls + Walked.steps


def one(branch: Branch, row: int) -> None:
    branch.statements.write(INSERT, (row,))


def bracketed(branch: Branch, row: int) -> None:
    branch.statements.write_many(INSERT, [(row,)])


def after_savepoint(branch: Branch, row: int) -> None:
    branch.savepoint("a")
    branch.statements.write(INSERT, (row,))
    branch.rollback_to("a")
    branch.statements.write(INSERT, (row,))


def test_a_savepoint_that_is_set_again_replaces_the_old_one(shard: SqliteShard) -> None:
    """Every open savepoint costs SQLite time for each page that it writes."""
    branch = shard.begin(TransactionOptions(RC))
    branch.savepoint("first")
    for row in range(100, 150):
        branch.savepoint("again")
        branch.statements.write(INSERT, (row,))
        branch.rollback_to("again")
        branch.statements.write(INSERT, (row,))
    assert len(branch.work.savepoints._points) == 2
    branch.rollback_to("again")
    branch.statements.write(INSERT, (200,))
    branch.commit().wait()
    assert len(list(shard.autocommit_query("SELECT c0 FROM t1", (), inline=False))) == 2 + 49 + 1


@pytest.mark.parametrize("write", [one, bracketed, after_savepoint])
@pytest.mark.parametrize("others", [False, True], ids=["nobody else", "others have rows"])
@pytest.mark.parametrize("level", [RC, RR, SERIALIZABLE, None], ids=["RC", "RR", "SERIALIZABLE", "on its own"])
def test_a_row_costs_the_same_after_many(
    shard: SqliteShard, level: Isolation | None, others: bool, write: Callable[[Branch, int], None]
) -> None:
    other = shard.begin(TransactionOptions(RC))
    if others:
        other.statements.write("UPDATE t1 SET c1 = 5 WHERE c0 = 1", ())
        other.statements.write("INSERT INTO t2 VALUES (?, 0), (2, 0), (3, 0)", (1,))
        other.pause()
    branch = shard.begin(TransactionOptions(level or RC, alone=level is None))
    if level is RR:
        list(branch.statements.query("SELECT count(*) FROM t2", (), [], inline=False))
    branch.statements.write_many(INSERT, [(row,) for row in range(100, 120)])
    early = work_of(shard, lambda: write(branch, 50))
    branch.statements.write_many(INSERT, [(row,) for row in range(1_000, 1_000 + MANY)])
    late = work_of(shard, lambda: write(branch, 51))
    assert late <= early + 30
    branch.rollback()
    other.rollback()


def test_a_large_prepared_transaction_with_a_few_rows_of_other_tables(open_shard: OpenShard) -> None:
    shard = open_shard(EngineSettings(tracked_rows_max=20, sealer_rows_max=50))
    setup = shard.begin(TransactionOptions(RC))
    setup.statements.execute_ddl(
        [(f"CREATE TABLE {name} (a INTEGER PRIMARY KEY, b INTEGER UNIQUE) STRICT", ()) for name in ("many", "few")]
    )
    setup.statements.write("INSERT INTO few VALUES (1, 1), (2, 2), (3, 3)", ())
    setup.commit().wait()
    branch = shard.begin(TransactionOptions(RC, two_phase=True))
    branch.statements.write_many("INSERT INTO many VALUES (?, ?)", [(row, row) for row in range(1_000)])
    branch.statements.write("UPDATE few SET b = 9 WHERE a = 1", ())
    branch.statements.write("UPDATE few SET b = 1 WHERE a = 2", ())
    branch.statements.write("DELETE FROM few WHERE a = 3", ())
    branch.prepare("g1").ticket.wait()
    shard.prepared.commit("g1").wait()
    assert list(shard.autocommit_query("SELECT count(*), sum(b) FROM many", (), inline=False)) == [(1_000, 499_500)]
    assert list(shard.autocommit_query("SELECT a, b FROM few", (), inline=False)) == [(1, 9), (2, 1)]


@pytest.mark.parametrize(
    "definition",
    ["a INTEGER PRIMARY KEY, b INT", "a INT, b INT", "a INTEGER PRIMARY KEY, b INT, c INT UNIQUE"],
    ids=["plain", "hidden rowid", "unique key"],
)
def test_each_row_of_a_large_prepared_transaction_is_sealed_once(open_shard: OpenShard, definition: str) -> None:
    """Beyond some thousand rows nothing nets them: what is done in two steps would be twice as much to keep."""
    shard = open_shard(EngineSettings(tracked_rows_max=20, sealer_rows_max=50))
    make_tables(shard)
    setup = shard.begin(TransactionOptions(RC))
    setup.statements.execute_ddl([(f"CREATE TABLE k ({definition}) STRICT", ())])
    setup.statements.write_many("INSERT INTO k (a, b) VALUES (?, 0)", [(row,) for row in range(1_000)])
    setup.commit().wait()
    branch = shard.begin(TransactionOptions(RC, two_phase=True))
    branch.statements.write("UPDATE k SET b = b + 1", ())
    assert not shard.row_locks  # nobody else comes to its rows: none is locked by itself
    branch.prepare("g1").ticket.wait()
    shard.prepared.commit("g1").wait()
    assert list(shard.autocommit_query("SELECT b, count(*) FROM k GROUP BY b", (), inline=False)) == [(1, 1_000)]
    (header,) = list(shard.autocommit_query("SELECT header FROM fauna_blocks ORDER BY height DESC LIMIT 1", (), inline=False))
    assert decode_header(header[0]).changes == 1_000
