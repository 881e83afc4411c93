"""Unique keys whose rows may be on any shard: before a row is written its keys are locked on its own shard, then looked for on
the others.  Of two transactions that write the same key on two shards at least one so finds the other's lock, or its row.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from fauna.catalog.schema import Table
from fauna.execute.engine import equal_key
from fauna.execute.run import Run
from fauna.plan.placement import SpreadKey
from fauna.shard.engine_errors import UniqueViolation
from fauna.shard.shard import MatchCheck
from fauna.sqltypes import Stored


@dataclass(frozen=True, slots=True)
class Taken:
    """`shard` has a row with the same value of `key`."""

    shard: int
    key: SpreadKey

    def problem(self, table: Table) -> UniqueViolation:
        """What the engine says of a key of its own that is taken."""
        columns = tuple([table.by_name[name].physical for name in self.key.columns])
        named = f"index '{self.key.index}'" if self.key.index else ", ".join(f"{table.physical}.{c}" for c in columns)
        index = self.key.index
        return UniqueViolation(f"UNIQUE constraint failed: {named}", table.physical, columns, index, primary=not index)


def claim(
    run: Run,
    table: Table,
    keys: Sequence[SpreadKey],
    row: Mapping[str, Stored],
    shard: int,
    *,
    inline: bool = False,
) -> Taken | None:
    """Make sure that `row` (columns by lower-case name), which goes to `shard`, has `keys` for itself on all other shards, or
    tell who has one.  May raise MustWait."""
    wanted = _values(run, table, keys, row)
    if not wanted:
        return None
    transaction = run.transaction
    transaction.writer(shard).claim([lock for _, _, lock in wanted if lock is not None])
    for other in range(run.shards):
        if other == shard:
            continue
        writer = transaction.writer(other)
        for key, values, lock in wanted:
            if lock is None:
                writer.branch.lock()  # its values are not among the row locks: nobody else may write there
            if writer.finds([lock] if lock is not None else [], key.find, values, inline=inline):
                # The client is going to know of that row: it stays until the transaction ends.
                match = MatchCheck(key.find, values, table.physical)
                writer.lock_query(key.find, values, (), match=match, inline=inline, shared=True).close()
                return Taken(other, key)
    return None


def first_in_the_way(
    run: Run, table: Table, keys: Sequence[SpreadKey], row: Mapping[str, Stored], *, inline: bool = False
) -> int | None:
    """The shard of the row that has the first of `keys` which any row has.  May raise MustWait."""
    for key, values, lock in _values(run, table, [key for key in keys if row.keys() >= {*key.columns}], row):
        for shard in range(run.shards):
            if run.transaction.writer(shard).finds([lock] if lock is not None else [], key.find, values, inline=inline):
                return shard
    return None


def _values(
    run: Run, table: Table, keys: Sequence[SpreadKey], row: Mapping[str, Stored]
) -> list[tuple[SpreadKey, list[Stored], tuple[Stored, ...] | None]]:
    """Of each key that two rows cannot share: the row's values, and what stands for them among the row locks."""
    found = [(key, [as_stored(run, table, name, row[name]) for name in key.columns]) for key in keys]
    return [(key, values, lock_key(table, key, values)) for key, values in found if None not in values]


def as_stored(run: Run, table: Table, name: str, value: Stored) -> Stored:
    """As the rows have it: locks are written to files when a transaction is prepared."""
    column = table.by_name[name]
    return run.encrypted(value, table.secret_name(column)) if column.is_deterministic else value


def lock_key(table: Table, key: SpreadKey, values: Sequence[Stored]) -> tuple[Stored, ...] | None:
    """What stands for the key among the row locks; None: nothing does."""
    if not key.locks:
        return None
    if not key.index:
        return (table.physical, values[0])
    parts = [
        equal_key(collation, value) if isinstance(value, str) and collation else value
        for value, collation in zip(values, key.collations, strict=True)
    ]
    return (table.physical, key.index, *parts)
