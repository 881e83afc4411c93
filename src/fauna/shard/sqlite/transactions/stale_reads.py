"""Error 1213 for a write that rests on a stale read, which keeps updates from being lost at REPEATABLE READ.

A write uses the latest version of its row. It is refused if one of the transaction's plain reads has matched that row and used
a column that others have changed since, unless the transaction has read the row again with a lock or has changed it before.
For an upsert or a REPLACE, a read that has missed the row's values, because another has inserted it since, is stale too.

    A: SELECT n FROM t WHERE id = 1       B: UPDATE t SET n = 5 WHERE id = 1       A: UPDATE t SET n = 5 WHERE id = 1: 1213
    A: SELECT name FROM t WHERE id = 1    B: the same                              A: UPDATE t SET n = n + 1 …: n is 6
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable
from typing import Final

from fauna.shard.searches import Params
from fauna.shard.shard import Planned
from fauna.shard.sqlite.transactions.locks import Footprint, Table
from fauna.sqltypes import Row

Read = tuple[Planned, Params | None]
"""A plain read and its parameters. None stands for any parameters."""

READS_MAX: Final = 10_000


class _Versions:
    """The rows of one table that others have changed since a snapshot, on any shard.

    first     by a row's identity: the commit that first changed it, its version in the snapshot or None, and its table there
    unknown   the names of tables that were changed in unknown rows, together with this one
    """

    __slots__ = ("first", "position", "unknown")

    def __init__(self, position: int) -> None:
        self.position = position
        self.first: dict[Hashable, tuple[int, Row | None, Table]] = {}
        self.unknown: set[str] = set()

    def catch_up(self, table: Table, latest: int) -> None:
        found: list[tuple[int, Footprint]] = []
        for shard in table.shard.engine.shards:
            each = shard.tables.get(table.name)
            for position, changed in reversed(each.recent) if each is not None else ():
                if position <= self.position:
                    break
                if isinstance(changed, frozenset):
                    self.unknown |= changed
                else:
                    found.append((position, changed))
        self.position = latest
        if self.unknown:  # the rows may have another shape
            return
        first = self.first
        for position, footprint in sorted(found, key=lambda each: each[0]):
            for _, key, old, new in footprint.changes:
                if old is not None:
                    known = first.setdefault(name := identity(table, key, old), (position, old, footprint.table))
                    if (
                        known[0] == position
                        and known[2] is not footprint.table
                        and (known[1] is None or footprint.table is table)
                    ):
                        first[name] = position, old, footprint.table  # it has moved between shards, or has copies on all
                    if name != key:  # the rowid survives a change of the key
                        first.setdefault(key, (position, old, footprint.table))
                if old is None and new is not None:
                    first.setdefault(key, (position, None, footprint.table))
                if new is not None:
                    first.setdefault(identity(table, key, new), (position, None, footprint.table))


def identity(table: Table, key: Hashable, row: Row) -> Hashable:
    """Return what names a row for a client: its primary key, which a REPLACE keeps although the hidden rowid changes."""
    shape = table.shape
    return shape.row_key(row) if shape.row_key is not None and shape.has_hidden_rowid else key


class StaleReads:
    """The check for one transaction. Requires the latch and the mutex."""

    __slots__ = ("_by_table", "_indexed", "_position", "_versions", "reads", "refreshed")

    def __init__(self, position: int) -> None:
        """Begin with the snapshot at this position."""
        self._position = position
        self.reads: list[Read] = []
        self.refreshed: set[tuple[str, Hashable]] = set()  # the rows that were read with a lock; None for all of a table
        self._indexed = 0
        self._by_table: dict[str, list[int]] = {}
        self._versions: dict[str, _Versions] = {}

    def forget_parameters(self) -> None:
        """Bound the memory: each statement counts as one read of its whole tables."""
        self.reads = [(statement, None) for statement in {id(each): each for each, _ in self.reads}.values()]
        self._indexed, self._by_table = 0, {}

    def has_read(self, tables: Collection[str]) -> bool:
        return any(name in tables for statement, _ in list(self.reads) for name in statement.tables)

    def refuses(
        self, table: Table, key: Hashable, latest: Callable[[], Row | None] | Row, *, checks: bool, upserts: bool
    ) -> bool:
        """Return whether a write of this row, which the transaction has locked but not changed before, is error 1213.

        Without `checks`, only a row that has moved to another shard since the snapshot is."""
        reads, engine = self.reads, table.shard.engine
        checks = checks and (table.name, key) not in self.refreshed and (table.name, None) not in self.refreshed
        if not checks and len(engine.shards) == 1:
            return False
        if self._indexed < len(reads):
            for at in range(self._indexed, len(reads)):
                for name in reads[at][0].tables:
                    self._by_table.setdefault(name, []).append(at)
            self._indexed = len(reads)
        name = table.name
        if name not in self._by_table and len(engine.shards) == 1 and not table.redefined_at:
            return False
        versions = self._versions.get(name) or self._versions.setdefault(name, _Versions(self._position))
        if versions.position < table.last_commit:
            versions.catch_up(table, engine.position)
        if versions.unknown:
            return checks and not versions.unknown.isdisjoint(self._by_table)
        row = latest() if callable(latest) else latest
        if row is None or (first := versions.first.get(identity(table, key, row))) is None:
            return False
        _, seen, home = first
        if seen is None and (by_rowid := versions.first.get(key)) is not None:
            _, seen, home = by_rowid
        if seen is None and not upserts:
            return False
        if seen is not None and home is not table:  # its later reads would find the row on both shards
            return True
        return checks and any(_is_stale(reads[at], table, seen, row) for at in self._by_table.get(name, ()))


def _is_stale(read: Read, table: Table, seen: Row | None, latest: Row) -> bool:
    statement, params = read
    for search in statement.searches():
        if search.table != table.name:
            continue
        if seen is None:  # a mere test for existence has read no value
            differs = not search.uses <= {*search.columns, "_rowid"} and len(search.uses) > 1
        else:
            differs = (used := table.picker(search.uses))(seen) != used(latest)
        if differs and (params is None or table.range_of(search, params).has(seen or latest)):
            return True
    return False
