"""A bulk insert that releases the write lock leaves nothing on the writer's connection, which others use next."""

from __future__ import annotations

import pytest

from fauna.errors import SqlError
from fauna.shard.shard import Into, Isolation, TableAccess
from fauna.sqltypes import MustWait
from tests.compliance.engine.actors import Actor, latest, waits

RC = Isolation.READ_COMMITTED
INSERT, INTO = "INSERT INTO t2 VALUES (?, ?)", Into("t2", ("c0", "c1"))


@pytest.mark.parametrize("ending", ["waits", "aborts"])
def test_others_write_while_the_source_of_the_rows_unwinds(shard, ending):
    holder, copier, other = Actor(shard, RC), Actor(shard, RC, alone=True), Actor(shard, RC)
    holder.put(1, 11)
    holder.pause()
    captured = []

    def rows():
        yield (1, 1)
        try:
            yield (2, copier.get_locked(1) if ending == "waits" else copier.branch.deadlock())
        finally:  # the write lock is free, and `write_many` has not returned yet
            other.insert(3, 33)
            captured.append(other.branch.changes_count)

    with pytest.raises(MustWait if ending == "waits" else SqlError):
        copier.branch.statements.write_many(INSERT, rows(), INTO)
    assert captured == [1]
    other.pause()
    holder.commit()
    other.commit()
    copier.rollback()
    assert latest(shard) == {1: 11, 2: 20, 3: 33}
    assert latest(shard, "t2") == {}


def test_a_waiting_copy_leaves_no_cursor_open(shard):
    filler = Actor(shard, RC)
    filler.branch.statements.write_many("INSERT INTO t1 VALUES (?, 0)", [(row,) for row in range(3, 5_000)])
    filler.branch.statements.execute_ddl([("CREATE TABLE t3 (c0 INTEGER PRIMARY KEY) STRICT", ())])
    filler.commit()
    holder, copier, ddl = Actor(shard, RC), Actor(shard, RC, alone=True), Actor(shard, RC, alone=True)
    holder.insert(1, 1, "t2")
    holder.pause()
    statements = copier.branch.statements
    results = []  # a session keeps the result until it retries the statement

    def rows():
        results.append(statements.lock_query("SELECT c0, c1 FROM t1", (), [TableAccess("t1")], inline=False))
        for row in results[0]:  # noqa: UP028 (`yield from` would close the result)
            yield row

    waits(lambda: statements.write_many(INSERT, rows(), INTO))
    ddl.branch.statements.execute_ddl([("DROP TABLE t3", ())], ["t3"])
    ddl.commit()
    holder.rollback()
    copier.rollback()
    assert latest(shard, "t2") == {}


def test_others_keep_their_constraints_while_an_exchange_unwinds(shard):
    holder, undoer, other = Actor(shard, RC), Actor(shard, RC, alone=True), Actor(shard, RC)
    holder.put(1, 11)
    holder.pause()

    def script():
        yield "INSERT INTO t2 VALUES (1, fauna_replaying())", ()
        try:
            undoer.get_locked(1)
        finally:  # the write lock is free, and `exchange` has not returned yet
            other.branch.statements.write("INSERT INTO t1 VALUES (3, fauna_replaying())", ())

    waits(lambda: undoer.branch.statements.exchange(script(), ["t2"]))
    other.commit()
    holder.rollback()
    undoer.rollback()
    assert latest(shard)[3] == 0
