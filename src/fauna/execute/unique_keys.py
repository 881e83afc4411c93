"""Unique keys across shards.  Before a row is written, its keys are reserved and looked up on the other shards.

Once it is written, the lookups of other transactions wait for the row itself.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import closing

from fauna.catalog.schema import Table
from fauna.execute.engine import equal_key
from fauna.execute.run import Probe, Run
from fauna.nodes import immutable
from fauna.plan.placement import CrossShardKey
from fauna.shard.engine_errors import UniqueViolation
from fauna.shard.searches import key_prefix
from fauna.shard.shard import Lookup, MatchCheck, Params, Statements
from fauna.sqltypes import Stored

_Wanted = tuple[CrossShardKey, list[Stored], Hashable]
"""A key, its values and its row lock key."""


@immutable
class Taken:
    """A key conflict: `shard` has a row with the same value of `key`."""

    shard: int
    key: CrossShardKey

    def problem(self, table: Table) -> UniqueViolation:
        """Return the error that the engine would raise for this duplicate key."""
        columns = tuple([table.by_name[name].physical for name in self.key.columns])
        named = f"index '{self.key.index}'" if self.key.index else ", ".join(f"{table.physical}.{c}" for c in columns)
        index = self.key.index
        return UniqueViolation(f"UNIQUE constraint failed: {named}", table.physical, columns, index, primary=not index)


def claim(
    run: Run,
    table: Table,
    keys: Sequence[CrossShardKey],
    row: Mapping[str, Stored],
    shard: int,
    *,
    inline: bool = False,
    updates: bool = False,
) -> Taken | None:
    """Reserve `keys` on all other shards for `row` (by lower-case column name), which goes to `shard`, or return the
    conflict, whose row is locked: exclusively if the caller `updates` it.  May raise MustWait.
    """
    wanted = _values(run, table, keys, row)
    for other in range(run.shards) if wanted else ():
        if other != shard and (taken := _taken_on(run, wanted, other, inline=inline, shared=not updates)) is not None:
            return taken
    return None


def probe_batch(
    run: Run, table: Table, keys: Sequence[CrossShardKey], rows: Iterable[tuple[int, Mapping[str, Stored]]]
) -> list[Probe] | None:
    """Look up the keys of new rows, each given with its shard, on the other shards.  Return None if there may be a conflict.

    Otherwise return the lookups, which must go to `UniqueProbes.check_again` once the rows are written."""
    assert run.unique_probes is not None
    wanted = [(shard, *each) for shard, row in rows for each in _values(run, table, keys, row)]
    if len({lock for *_, lock in wanted}) < len(wanted):
        return None
    elsewhere = [(other, key, values) for shard, key, values, _ in wanted for other in range(run.shards) if other != shard]
    probes: list[Probe] = [(shard, key.find, values) for shard, key, values in elsewhere]
    if not run.unique_probes.are_free(probes):
        return None
    for shard, key, values in elsewhere:
        if key.identifies:
            run.transaction.writer(shard).check_vacated(Lookup(key.find, key.search), values)
    return probes


def _taken_on(run: Run, wanted: Sequence[_Wanted], shard: int, *, inline: bool, shared: bool) -> Taken | None:
    writer = run.transaction.writer(shard)
    for key, values, lock in wanted:
        if _locks_row(writer, key, values, lock, inline=inline, shared=shared):
            return Taken(shard, key)
        if key.identifies:
            writer.check_vacated(Lookup(key.find, key.search), values)
    return None


def _locks_row(writer: Statements, key: CrossShardKey, values: Params, lock: Hashable, *, inline: bool, shared: bool) -> bool:
    """Lock the row that has this value, and return whether there is one. A missing value gets no gap lock."""
    lookup = Lookup(key.find, key.search)
    if not writer.finds(lookup, values, [lock], inline=inline):
        return False
    if shared and not key.identifies:
        return writer.lock_first(lookup, values, inline=inline)
    match = MatchCheck(key.find, values, lookup.tables[0])
    with closing(writer.lock_query(lookup, values, match=match, inline=inline, shared=shared)) as rows:
        return bool(rows.fetch(1))


def first_conflicting_shard(
    run: Run, table: Table, keys: Sequence[CrossShardKey], row: Mapping[str, Stored], *, inline: bool = False
) -> int | None:
    """Return the shard of the row that conflicts on the first violated key.  May raise MustWait."""
    for key, values, lock in _values(run, table, [key for key in keys if row.keys() >= {*key.columns}], row):
        for shard in range(run.shards):
            if _locks_row(run.transaction.writer(shard), key, values, lock, inline=inline, shared=False):
                return shard
    return None


def _values(run: Run, table: Table, keys: Sequence[CrossShardKey], row: Mapping[str, Stored]) -> list[_Wanted]:
    """Return each key whose values are not NULL."""
    found = [(key, [as_stored(run, table, name, row[name]) for name in key.columns]) for key in keys]
    return [(key, values, lock_key(key, values)) for key, values in found if None not in values]


def as_stored(run: Run, table: Table, name: str, value: Stored) -> Stored:
    """Return the value in stored (encrypted) form."""
    column = table.by_name[name]
    return run.encrypted(value, table.secret_name(column)) if column.is_deterministic else value


def lock_key(key: CrossShardKey, values: Sequence[Stored]) -> Hashable:
    """Return the row lock key for these key values."""
    if not key.index:
        return values[0]
    parts = [
        equal_key(collation, value) if isinstance(value, str) and collation else value
        for value, collation in zip(map(key_prefix, values, key.lengths, strict=False), key.collations, strict=True)
    ]
    return (key.index, *parts)
