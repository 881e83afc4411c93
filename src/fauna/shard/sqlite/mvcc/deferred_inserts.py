"""Deferred inserts: the key checks that let a new row join the write set without replaying that set.

Under the write lock, one query on the latest commit looks for duplicates and parent rows. The transaction's own changes are
accounted for without the engine: their unique values are locked, and their parent rows are found in the write set. The checks
only ever accept a row. After a duplicate, a missing parent, a lock conflict or any doubt, the engine runs the INSERT, and so
decides every error and every wait.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, cast

from fauna.shard.row_locks import Key
from fauna.shard.shard import NewRow, ParentKey
from fauna.shard.sqlite.mvcc.write_set import Change, Searched, TableMetadata, TableMetadataCache
from fauna.sqltypes import Stored

_BY_ENGINE: Final = object()  # cached for a row that has no `InsertCheck`


class Parent:
    """The parent table of one foreign key.

    positions  the places of the key's values in the child's row
    """

    __slots__ = ("_assigns", "_harmless", "_insert", "_stored_at", "positions", "table")

    def __init__(self, key: ParentKey, positions: list[int], stored: list[str], insert: str) -> None:
        """`stored` are the parent's columns in the order of its frozen `insert`."""
        self.table: Final = key.table
        self.positions: Final = positions
        self._insert: Final = insert
        self._stored_at: Final = [stored.index(name) for name in key.referenced]
        self._assigns: Final = re.compile(rf"\b({'|'.join(key.referenced)})\b", re.ASCII)
        self._harmless: object = None  # the last statement that `_keeps_key` has accepted

    def row_among(self, changes: list[Change], values: list[Stored], committed: Stored) -> int | None:
        """Return the rowid of a row that is sure to have these key values after `changes`, or None.

        `committed` is the rowid of a row that has them in the latest commit, or None.
        """
        doubtful: set[int] = set()
        for change in reversed(cast(Searched, changes)):
            table: str = change[0]
            if table != self.table:
                continue
            _, op, rowid, rowid_new, sql, params = cast(Change, change)
            if op == "INSERT":
                if rowid not in doubtful and sql == self._insert and [params[at] for at in self._stored_at] == values:
                    return rowid
            elif op == "UPDATE" and rowid == rowid_new and self._keeps_key(sql):
                continue
            doubtful.add(rowid)
            doubtful.add(rowid_new)
        return committed if isinstance(committed, int) and committed not in doubtful else None

    def _keeps_key(self, update: str) -> bool:
        """Tell whether a frozen UPDATE, which names only the columns that it assigns, leaves the referenced ones alone."""
        if update is not self._harmless:
            if self._assigns.search(update) is not None:
                return False
            self._harmless = update
        return True


class InsertCheck:
    """The checks of one `NewRow`, valid until the schema changes. A *row* has the columns of `shape`, in that order.

    sources    the place of each column among the statement's values; -1 for the hidden rowid
    duplicate  returns a row if a unique value is taken; its parameters are at the row's `key_positions`
    query      returns whether one is taken, the highest rowid and each parent's rowid; its parameters are at `positions`
    """

    __slots__ = ("duplicate", "key_positions", "parents", "positions", "query", "shape", "sources")

    def __init__(self, new: NewRow, shape: TableMetadata, parents: list[Parent]) -> None:
        keys = [[part.position for part in key.parts] for key in shape.keys or ()]
        if not shape.hidden:
            keys.append([shape.rowid])
        tests = [f"EXISTS ({_find(new.table, [shape.columns[at] for at in key])})" for key in keys]
        taken = " OR ".join(tests) or "0"
        found = [f"({_find(key.table, key.referenced)})" for key in new.parents]
        highest = f'(SELECT max(rowid) FROM "{new.table}")' if shape.hidden else "NULL"
        self.shape: Final = shape
        self.parents: Final = parents
        self.sources: Final = [new.columns.index(name) if name in new.columns else -1 for name in shape.columns]
        self.duplicate: Final = f"SELECT 1 WHERE {taken}"
        self.key_positions: Final = [at for key in keys for at in key]
        self.query: Final = f"SELECT {', '.join([taken, highest, *found])}"
        self.positions: Final = self.key_positions + [at for parent in parents for at in parent.positions]


def insert_check(new: NewRow, shapes: TableMetadataCache) -> InsertCheck | None:
    """Return the checks for such a row, or None if only the engine can check it. Requires the write lock."""
    found = shapes.insert_checks.get(new)
    if found is None:
        found = shapes.insert_checks.put(new, _compiled(new, shapes) or _BY_ENGINE)
    return found if isinstance(found, InsertCheck) else None


def _compiled(new: NewRow, shapes: TableMetadataCache) -> InsertCheck | None:
    shape = shapes.of(new.table)
    if shape.keys is None or shape.rowid < 0 or shape.computed or shape.has_triggers:
        return None
    if len(new.columns) + int(shape.hidden) != len(shape.columns) or any(part.length for key in shape.keys for part in key.parts):
        return None
    parents = []
    for foreign in new.parents:
        parent = shapes.of(foreign.table)
        stored = [name for at, name in enumerate(parent.columns) if at not in parent.computed]
        if not set(stored).issuperset(foreign.referenced):
            return None
        positions = [shape.columns.index(name) for name in foreign.columns]
        parents.append(Parent(foreign, positions, stored, shapes.insert_of(foreign.table)))
    return InsertCheck(new, shape, parents)


def _find(table: str, columns: Sequence[str]) -> str:
    equal = " AND ".join([f'"{name}" = ?' for name in columns])
    return f'SELECT rowid FROM "{table}" WHERE {equal}'


def parent_rows(check: InsertCheck, row: list[Stored], committed: Sequence[Stored], changes: list[Change]) -> list[Key] | None:
    """Return the rows that a new row refers to, or None if one may be missing. `committed` comes from `InsertCheck.query`."""
    keys: list[Key] = []
    for number, parent in enumerate(check.parents):
        values = [row[at] for at in parent.positions]
        if None not in values:
            rowid = parent.row_among(changes, values, committed[number])
            if rowid is None:
                return None
            keys.append((parent.table, rowid))
    return keys


def highest_rowid(changes: list[Change], table: str, committed: Stored) -> int:
    """Return the highest rowid that a table has had in the latest commit or in `changes`; 0 if there is none."""
    highest = committed if isinstance(committed, int) else 0
    for change in cast(Searched, changes):
        name: str = change[0]
        if name == table:
            rowid: int = change[3]
            highest = max(highest, rowid)
    return highest
