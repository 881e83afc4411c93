"""The cost of a row does not depend on how many were written before it.  Work is counted, not timed."""

from __future__ import annotations

import sys
from collections.abc import Callable

import pytest

from fauna.shard.shard import Isolation, Transaction, TransactionOptions
from fauna.shard.sqlite.shard import SqliteShard
from tests.compliance.engine.actors import scan

RC, RR = Isolation.READ_COMMITTED, Isolation.REPEATABLE_READ
MANY = 3_000
INSERT = "INSERT INTO t1 VALUES (?, 0)"


def work_of(call: Callable[[], object]) -> int:
    """Return the number of function calls."""
    calls = 0

    def count(frame: object, event: str, argument: object) -> None:
        nonlocal calls
        calls += event in ("call", "c_call")

    sys.setprofile(count)
    try:
        call()
    finally:
        sys.setprofile(None)
    return calls


def one(branch: Transaction, row: int) -> None:
    branch.writer(0).write(INSERT, (row,))


def bracketed(branch: Transaction, row: int) -> None:
    branch.writer(0).write_many(INSERT, [(row,)])


def after_savepoint(branch: Transaction, row: int) -> None:
    branch.savepoint("a")
    branch.writer(0).write(INSERT, (row,))
    branch.rollback_to("a")
    branch.writer(0).write(INSERT, (row,))


@pytest.mark.parametrize("write", [one, bracketed, after_savepoint])
@pytest.mark.parametrize("others", [False, True], ids=["nobody else", "others have rows"])
@pytest.mark.parametrize("level", [RC, RR, None], ids=["RC", "RR", "on its own"])
def test_a_row_costs_the_same_after_many(
    shard: SqliteShard, level: Isolation | None, others: bool, write: Callable[[Transaction, int], None]
) -> None:
    other = shard.begin(TransactionOptions(RC))
    if others:
        other.writer(0).write("UPDATE t1 SET c1 = 5 WHERE c0 = 1", ())
        other.writer(0).write("INSERT INTO t2 VALUES (?, 0), (2, 0), (3, 0)", (1,))
        other.pause(False)
    branch = shard.begin(TransactionOptions(level or RC, alone=level is None))
    if level is RR:
        list(branch.writer(0).query(scan("SELECT count(*) FROM t2"), (), inline=False))
    branch.writer(0).write_many(INSERT, [(row,) for row in range(100, 120)])
    early = work_of(lambda: write(branch, 50))
    branch.writer(0).write_many(INSERT, [(row,) for row in range(1_000, 1_000 + MANY)])
    late = work_of(lambda: write(branch, 51))
    assert late <= early + 30
    branch.rollback()
    other.rollback()
