"""The write set: an open transaction's changes in replayable form, so that others can use the write lock meanwhile.

Changes are recorded in order (`Change`). `freeze` turns each into one statement that replays it on the latest state, which
cannot fail because its rows and unique keys are locked. Triggers do not fire again, since their changes are recorded too
(foreign keys check `fauna_replaying()`).
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, cast

from apsw import no_change

from fauna.bounded_cache import BoundedCache
from fauna.shard.row_locks import key_prefix
from fauna.shard.sqlite.columns import is_without_rowid, read_columns
from fauna.shard.sqlite.connection import Handle
from fauna.shard.statement_thread import leniently
from fauna.sqltypes import Stored

# A changed row: (table, op, rowid, rowid_new, None, new); an UPDATE may change the rowid. `new` has all columns, with
# `no_change` for those that an UPDATE left alone; it is None for a DELETE and when values are not needed.
# Frozen: (table, op, rowid, rowid_new, sql, params). It is a plain tuple because one is made per written row.
Change = tuple[str, str, int, int, Any, Any]
# A list of changes for a search: mypyc unpacks all six fields of each `Change` that it reads, but only the used ones of these.
Searched = list[tuple[Any, ...]]

# The table name of a change that is a whole statement on a table without row locks. The real table takes the place of the
# operation, and the statement is replayed verbatim. The rowid is that of the only row that it updates, or 0 if that is unknown.
STATEMENT: Final = ""

_INSERT_CHECKS_MAX: Final = 1024
_EXPRESSION: Final = -2  # the column number that SQLite reports for an index part that is an expression
_PREFIX: Final = re.compile(r"substr\((\w+), 1, (\d+)\)", re.ASCII)

# (collation, text) -> a key that is equal exactly for texts that the collation treats as equal; None for an unknown collation.
EqualKey = Callable[[str, str], "Stored"]


def binary_equal_key(collation: str, text: str) -> Stored:
    """Return the equality key for an engine whose only collation is SQLite's BINARY."""
    return text if collation == "BINARY" else None


class KeyPart(NamedTuple):
    """A column of a unique index.  length: of its prefix; 0 for the whole value."""

    position: int
    collation: str
    length: int


@dataclass(frozen=True, slots=True)
class UniqueKey:
    name: str
    parts: tuple[KeyPart, ...]


@dataclass(frozen=True, slots=True)
class TableMetadata:
    """The table metadata that the write set needs.

    columns   the column names; stored generated columns are also in `computed`
    rowid     the position of the column that is the rowid, or -1
    hidden    the rowid is invisible to clients, so it may be renumbered
    keys      the unique keys besides the rowid; None if the values of one cannot be computed from the row
    classes   the declared type of each column
    has_triggers   triggers may act on an insert. Foreign key and partition triggers only read, and those of full-text and
                   spatial indexes write uncaptured tables, so they do not count
    written   the select list that gives the parameters of `insert`
    image     the select list of all columns, with NULL for the VIRTUAL ones that are in no unique key
    """

    columns: tuple[str, ...]
    computed: frozenset[int]
    rowid: int
    hidden: bool
    keys: tuple[UniqueKey, ...] | None
    classes: tuple[str, ...] = ()
    has_triggers: bool = False
    written: str = ""
    image: str = ""

    def insert(self, table: str) -> str:
        names = [f'"{name}"' for i, name in enumerate(self.columns) if i not in self.computed]
        if self.rowid < 0:
            names.append("rowid")
        return f'INSERT INTO "{table}" ({", ".join(names)}) VALUES ({", ".join("?" * len(names))})'

    def put(self, table: str) -> str:
        """Return an upsert with the same parameters as `insert`."""
        key = f'"{self.columns[self.rowid]}"' if self.rowid >= 0 else "rowid"
        names = [f'"{name}"' for i, name in enumerate(self.columns) if i != self.rowid and i not in self.computed]
        update = "UPDATE SET " + ", ".join([f"{name} = excluded.{name}" for name in names]) if names else "NOTHING"
        return f"{self.insert(table)} ON CONFLICT ({key}) DO {update}"

    def free_unique_keys(self, table: str) -> str:
        """Return a statement that deletes a row unless it already has its final unique keys.

        The parameters are the non-generated columns and the rowid.
        """
        stored = [i for i in range(len(self.columns)) if i not in self.computed]
        text = f'DELETE FROM "{table}" WHERE rowid = ?{len(stored) + 1}'
        parts = {part.position for key in self.keys or () for part in key.parts}
        if self.keys is None or not parts.isdisjoint(self.computed):
            return text
        same = [f'"{self.columns[i]}" COLLATE BINARY IS ?{stored.index(i) + 1}' for i in sorted(parts)]
        return f"{text} AND NOT ({' AND '.join(same)})"


class TableMetadataCache:
    """A cache of table metadata, valid until the schema changes."""

    def __init__(self, handle: Handle, hidden_rowid: str, equal_key: EqualKey) -> None:
        self._handle = handle
        self._hidden_rowid = hidden_rowid
        self._equal_key = equal_key
        self._shapes: dict[str, TableMetadata] = {}
        self._inserts: dict[str, str] = {}
        self.insert_checks: BoundedCache[object, Any] = BoundedCache(_INSERT_CHECKS_MAX)  # derived by `deferred_inserts`

    def forget(self) -> None:
        """Clear the cache, because the schema is changing."""
        self._shapes.clear()
        self._inserts.clear()
        self.insert_checks.clear()

    def of(self, table: str) -> TableMetadata:
        shape = self._shapes.get(table)
        if shape is None:
            shape = self._shapes[table] = self._read(table)
            self._inserts[table] = shape.insert(table)
        return shape

    def key_values(self, change: Change) -> list[tuple[Any, ...]] | None:
        """Return the comparable new values of an unfrozen change in unique keys, or None if they cannot be determined."""
        table, _, _, rowid, _, new = change
        shape = self._shapes.get(table) or self.of(table)
        if shape.keys is None:
            return None
        values = []
        for key in shape.keys:
            row = new
            if no_change in new:
                if all(new[part.position] is no_change for part in key.parts):
                    continue
                row = self.image(table, rowid)
                if row is None:
                    return None  # a later change has deleted or renumbered the row
            parts = [self._comparable(row[part.position], part) for part in key.parts]
            if None not in parts:
                values.append((table, key.name, *parts))
        return values

    def key_values_now(self, table: str, rowid: int) -> list[tuple[Any, ...]]:
        """Return the current unique key values of a written row; none if they cannot be determined or the row is gone."""
        shape = self._shapes.get(table) or self.of(table)
        if not shape.keys:
            return []
        row = self.image(table, rowid)
        return self.values_in(table, shape.keys, row) if row is not None else []

    def keys_among(self, table: str, values: dict[str, Stored]) -> list[tuple[Any, ...]]:
        """Return the values of the unique keys whose columns are all in `values`."""
        shape = self.of(table)
        return self.values_in(table, shape.keys or (), [values.get(name) for name in shape.columns])

    def values_in(self, table: str, keys: Sequence[UniqueKey], row: Sequence[Stored]) -> list[tuple[Any, ...]]:
        """Return a row's comparable values in these keys, except those with a NULL."""
        values = []
        for key in keys:
            parts = [self._comparable(row[part.position], part) for part in key.parts]
            if None not in parts:
                values.append((table, key.name, *parts))
        return values

    def image(self, table: str, rowid: int) -> Sequence[Stored] | None:
        """Return the row's current `TableMetadata.image`, or None if it does not exist."""
        shape = self.of(table)
        self._handle.guard.start(None, inline=False)
        with leniently() if shape.computed else nullcontext():
            rows = self._handle.connection.execute(f'SELECT {shape.image} FROM "{table}" WHERE rowid = ?', (rowid,)).fetchall()
        return cast("Sequence[Stored]", rows[0]) if rows else None

    def _comparable(self, value: Stored, part: KeyPart) -> Stored:
        value = key_prefix(value, part.length)
        return self._equal_key(part.collation, value) if isinstance(value, str) and part.collation != "BINARY" else value

    def row(self, table: str, rowid: int) -> Sequence[Stored] | None:
        """Return the row's current non-generated columns, or None if it does not exist."""
        shape = self._shapes.get(table) or self.of(table)
        names = ", ".join(f'"{name}"' for i, name in enumerate(shape.columns) if i not in shape.computed)
        self._handle.guard.start(None, inline=False)
        rows = self._handle.connection.execute(f'SELECT {names} FROM "{table}" WHERE rowid = ?', (rowid,)).fetchall()
        return cast("Sequence[Stored]", rows[0]) if rows else None

    def rows(self, table: str, rowids: Sequence[int]) -> list[Sequence[Stored] | None]:
        """Return the result of `row` for each rowid."""
        if len(rowids) == 1:
            return [self.row(table, rowids[0])]
        shape = self._shapes.get(table) or self.of(table)
        names = ", ".join(f'"{name}"' for i, name in enumerate(shape.columns) if i not in shape.computed)
        sql = f'SELECT rowid, {names} FROM "{table}" WHERE rowid IN (SELECT value FROM json_each(?))'
        self._handle.guard.start(None, inline=False)
        found = {row[0]: row[1:] for row in self._handle.connection.execute(sql, (json.dumps(rowids),))}
        return [found.get(rowid) for rowid in rowids]

    def insert_of(self, table: str) -> str:
        """Return the table's `TableMetadata.insert`."""
        self.of(table)
        return self._inserts[table]

    def insertion(self, table: str, rowid: int, values: Sequence[Stored]) -> tuple[str, Sequence[Stored]]:
        """Return the statement that inserts the values returned by `row`."""
        shape = self._shapes.get(table) or self.of(table)
        return self._inserts[table], (*values, rowid) if shape.rowid < 0 else values

    def freeze(self, change: Change) -> Change:
        """Convert the change into a statement."""
        table, op, rowid, rowid_new, sql, new = change
        if sql is not None:
            return change
        shape = self.of(table)
        if op == "INSERT":
            params = [value for i, value in enumerate(new) if i not in shape.computed] if shape.computed else list(new)
            if shape.rowid < 0:
                params.append(rowid)
            return table, op, rowid, rowid_new, self._inserts[table], params
        if op == "DELETE":
            return table, op, rowid, rowid_new, f'DELETE FROM "{table}" WHERE rowid = ?', (rowid,)
        changed = [i for i, value in enumerate(new) if value is not no_change and i not in shape.computed]
        names = [f'"{shape.columns[i]}" = ?' for i in changed] or ["rowid = rowid"]
        if shape.rowid < 0 and rowid != rowid_new:
            names.append(f"rowid = {rowid_new}")
        sql = f'UPDATE "{table}" SET {", ".join(names)} WHERE rowid = ?'
        return table, op, rowid, rowid_new, sql, [*[new[i] for i in changed], rowid]

    def _read(self, table: str) -> TableMetadata:
        self._handle.guard.start(None, inline=False)
        found = read_columns(self._handle.connection.execute, table)
        columns = tuple([column.name for column in found.columns])
        computed = frozenset([i for i, column in enumerate(found.columns) if column.computed])
        rowid = columns.index(found.rowid) if found.rowid else -1
        hidden = found.rowid == self._hidden_rowid
        classes = tuple([column.declared for column in found.columns])
        written = ", ".join([f'"{name}"' for i, name in enumerate(columns) if i not in computed] + ["rowid"] * (rowid < 0))
        keys = self._unique_keys(table, columns)
        keyed = {part.position for key in keys or () for part in key.parts}
        image = ", ".join(
            ["NULL" if each.virtual and i not in keyed else f'"{each.name}"' for i, each in enumerate(found.columns)]
        )
        return TableMetadata(columns, computed, rowid, hidden, keys, classes, self._has_triggers(table), written, image)

    def _has_triggers(self, table: str) -> bool:
        sql = "SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ? AND name NOT GLOB 'fk*'"
        sql += " AND name NOT GLOB '[ip][0-9]*'"
        return bool(self._handle.connection.execute(sql, (table,)).fetchall())

    def _unique_keys(self, table: str, columns: Sequence[str]) -> tuple[UniqueKey, ...] | None:
        self._handle.guard.start(None, inline=False)
        if is_without_rowid(self._handle.connection.execute, table):
            return ()  # WITHOUT ROWID: a catalog table, which has no row locks
        keys = []
        for _, name, unique, _, partial in self._pragma("index_list", table):
            if not unique:
                continue
            parts = self._parts(name, columns)
            if partial or any(part.position < 0 or self._equal_key(part.collation, "") is None for part in parts):
                return None
            keys.append(UniqueKey(str(name), tuple(parts)))
        return tuple(keys)

    def _parts(self, index: str, columns: Sequence[str]) -> list[KeyPart]:
        """Return the parts of an index.  An expression other than a prefix has a negative position."""
        listed = self._pragma("index_xinfo", index)
        parts = [KeyPart(int(cid), str(collation), 0) for _, cid, _, _, collation, is_key in listed if is_key]
        expressions = [at for at, part in enumerate(parts) if part.position == _EXPRESSION]
        if expressions:
            texts = self._handle.connection.execute("SELECT sql FROM sqlite_schema WHERE name = ?", (index,)).fetchall()
            prefixes = _PREFIX.findall(str(texts[0][0])) if texts else []
            for at, (name, length) in zip(expressions, prefixes, strict=True) if len(prefixes) == len(expressions) else ():
                parts[at] = KeyPart(columns.index(name), parts[at].collation, int(length))
        return parts

    def _pragma(self, name: str, subject: str) -> list[Any]:
        self._handle.guard.start(None, inline=False)
        return self._handle.connection.execute(f'PRAGMA {name}("{subject}")').fetchall()


def as_row_changes(changes: list[Change]) -> list[Change] | None:
    """Return frozen changes with each STATEMENT as an UPDATE of its row, or None if the rows of one are unknown.

    Without a STATEMENT, the result is the given list itself.
    """
    rows = changes
    for at, change in enumerate(changes):
        if change[0] == STATEMENT:
            if not change[2]:
                return None
            if rows is changes:
                rows = changes.copy()
            rows[at] = (change[1], "UPDATE", change[2], change[3], change[4], change[5])
    return rows


def size_of(changes: Iterable[Change]) -> int:
    """Estimate the size of the changes' values in bytes."""
    size = 0
    for change in changes:
        row = change[5] if change[5] is not None else change[4]
        if row is not None:
            size += size_of_values(row)
    return size


def size_of_values(values: Iterable[object]) -> int:
    size = 0
    for value in values:
        if type(value) is str or type(value) is bytes:
            size += len(value)
    return size
