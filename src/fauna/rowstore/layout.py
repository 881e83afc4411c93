"""A table as the row store addresses it on MariaDB: its names, its keys and its write statements. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple
from unicodedata import normalize

from fauna.catalog.mariadb import ROW_KEY, has_zoned_expressions
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Column, Index, Table
from fauna.catalog.sqlite.columns import ROWID, column_class, column_collation
from fauna.parser.deparse import quote_name
from fauna.rowstore.values import Codec
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import BLOBS, BYTES, CHARS, DATETIMES, FLOATS, INTEGERS, TEXTS, Kind, Stored, varbinary

Key = tuple[Stored, ...]
Change = tuple[Key, Mapping[int, Stored]]
"""A row's key, and its new values by position."""
_LONG: Final = TEXTS | BLOBS | {Kind.JSON}
_KEPT_BY_CASE: Final = frozenset({*INTEGERS, *FLOATS, *CHARS, *BYTES, *DATETIMES, Kind.DECIMAL, Kind.TIME, Kind.YEAR, Kind.ENUM})
"""The types whose literals store the same value when they are results of a CASE."""
_ROW_KEY: Final = Column(ROW_KEY, -1, varbinary(16), nullable=False)
_ABORT: Final = "~0 + 1"  # an overflow
_TWO_ROWS: Final = "(SELECT 1 UNION ALL SELECT 2)"
DUPLICATE_LOCKED: Final = 1242  # the error of `_TWO_ROWS` as a value
FIRST_ROW_ID: Final = 1 << 61
"""The first hidden row id that a query node assigns. Lower ones are the times in the UUIDs of a cluster with one shard."""


def row_key_of(rowid: int) -> bytes:
    return rowid.to_bytes(8, "big") + bytes(8)


def rowid_of(row_key: Stored) -> int:
    assert isinstance(row_key, bytes)
    return int.from_bytes(row_key[:8], "big")


class OrderPart(NamedTuple):
    position: int
    descending: bool = False


class Path(NamedTuple):
    """An index that a scan can follow.

    parts   its leading columns
    unique  equal values of `parts` identify one row
    sorts   the index holds whole values, so it returns rows in their order
    """

    parts: tuple[OrderPart, ...]
    unique: bool
    sorts: bool


class Layout:
    """The layout of one version of a table. A position is an index into `codecs`, where the hidden row key comes last.

    key    the positions that identify a row; empty if there is no key, in which case equal rows are interchangeable
    rowid  the position of the column that is the engine's rowid, or -1 if the row store numbers the rows
    auto   the position of the AUTO_INCREMENT column, or -1
    stores_rowid  the hidden row key holds the rowid, as it does with several shards
    zoned  a generated column, a CHECK or a trigger on MariaDB may depend on the time zone
    long   the positions of columns whose values may take megabytes
    prefixes  by position, the length of each part of the primary key that holds only a prefix
    misordered  the positions of the columns that MariaDB may return out of order: see `Codec.padded` and `ties_nul`
    """

    def __init__(self, table: Table, *, sharded: bool = False, writes_row_key: bool = False) -> None:
        self.table = table
        self.stores_rowid = sharded and table.row_key
        self.name = f"{quote_name(table.schema)}.{quote_name(table.name)}"
        self.width = len(table.columns)
        self.has_generated = any(column.generated for column in table.columns)
        self.has_expressions = bool(table.checks) or self.has_generated
        self.has_default_expressions = any(column.default_expr for column in table.columns)
        self.zoned = has_zoned_expressions(table) or any(trigger.mariadb_only for trigger in table.triggers)
        self.codecs = [Codec(column, zoned=self.zoned) for column in (*table.columns, *[_ROW_KEY] * table.row_key)]
        self._positions = {column.name.lower(): position for position, column in enumerate(table.columns)}
        indexes = [each for each in table.indexes if each.kind in ("PRIMARY", "UNIQUE", "INDEX") and not each.ignored]
        self.paths = [self._path(index) for index in sorted(indexes, key=lambda index: index.kind != "PRIMARY")]
        self.key_order = self._key_order()
        self.key = tuple([part.position for part in self.key_order])
        self.identity = self.key or tuple([at for at, column in enumerate(table.columns) if not column.generated])
        self.rowid = self.position(table.rowid_column) if table.rowid_column is not None else -1
        self.shard_key = tuple([self.position(column) for column in placement_of(table).columns])
        self._composing = [at for at in self.shard_key if sharded and "_0900_as_" in table.columns[at].sql_type.collation]
        self.auto = self.position(table.auto_column) if table.auto_column is not None else -1
        self.long = frozenset([at for at, column in enumerate(table.columns) if column.sql_type.kind in _LONG])
        key_parts = table.primary_key.parts if table.primary_key is not None else ()
        self.prefixes = {self._positions[part.column.lower()]: part.length for part in key_parts if part.length}
        self.misordered = frozenset([at for at, codec in enumerate(self.codecs) if codec.padded or codec.ties_nul])
        self.written = tuple([at for at, column in enumerate(table.columns) if not column.generated])
        self.written += (self.width,) * (self.stores_rowid or writes_row_key)
        self.stored_generated = tuple([at for at, column in enumerate(table.columns) if column.generated and column.stored])
        self._columns = ", ".join([self.codecs[at].name for at in self.written])

    @cached_property
    def writing_row_key(self) -> Layout:
        """Return the layout whose inserts also have a value for the hidden row key."""
        return Layout(self.table, writes_row_key=True)

    def has_decomposed_key(self, values: Mapping[int, Stored]) -> bool:
        """Tell whether a shard key hashes unlike its composed form, which MariaDB's collation takes for equal."""
        texts = [(casefold_key(self.table.columns[at].sql_type.collation), values.get(at)) for at in self._composing]
        return any(isinstance(text, str) and key(text) != key(normalize("NFC", text)) for key, text in texts)

    def position(self, column: Column) -> int:
        return self._positions[column.name.lower()]

    def _path(self, index: Index) -> Path:
        parts = tuple([OrderPart(self._positions[part.column.lower()], part.descending) for part in index.parts])
        is_whole = all(
            part.length is None and self.table.by_name[part.column.lower()].sql_type.kind not in _LONG for part in index.parts
        )
        return Path(parts, index.unique, is_whole)

    def _key_order(self) -> tuple[OrderPart, ...]:
        """Return InnoDB's clustered key."""
        if self.table.row_key:
            return (OrderPart(self.width),)
        has_primary = self.table.primary_key is not None
        for path in self.paths:
            if has_primary or path.unique and path.sorts and not any(self.table.columns[at].nullable for at, _ in path.parts):
                return path.parts
        return ()

    def declaration(self) -> str:
        """Return the SQLite definition of the virtual table. A column without a type has no affinity, like ANY when STRICT.

        The last column is the name by which plans for several shards, and nested joins, refer to the rowid."""
        columns = [f"{c.physical} {column_class(c).replace('ANY', '')}{column_collation(c)}" for c in self.table.columns]
        return f"CREATE TABLE x({', '.join(columns)}, {ROWID} INTEGER)"

    @property
    def pinning(self) -> str:
        """Return a query that takes the table's metadata lock and reads no row."""
        return f"SELECT 1 FROM {self.name} LIMIT 0"

    def selected(self, positions: Sequence[int]) -> str:
        return ", ".join([self.codecs[at].selected for at in positions])

    def decoded(self, positions: Sequence[int], row: Sequence[bytes | None]) -> dict[int, Stored]:
        """Return the values of a row of `selected`, by position."""
        return {at: raw if raw is None else self.codecs[at].decode(raw) for at, raw in zip(positions, row, strict=True)}

    def row_condition(self, key: Key) -> str:
        """Return the condition that finds a row by the values of `identity`."""
        pairs = [(self.codecs[at], value) for at, value in zip(self.identity, key, strict=False)]
        if self.stores_rowid and (rowid := rowid_of(key[0])) < FIRST_ROW_ID:
            return f"{ROW_KEY} >= X'{row_key_of(rowid).hex()}' AND {ROW_KEY} < X'{row_key_of(rowid + 1).hex()}'"
        if self.key:
            return " AND ".join([f"{codec.name} = {codec.literal(value)}" for codec, value in pairs])
        return " AND ".join([codec.same(value) for codec, value in pairs]) or "1"

    def any_of(self, keys: Sequence[Key]) -> str:
        """Return the condition that finds the rows with these identities."""
        if len(self.key) == 1 and not self.stores_rowid:
            codec = self.codecs[self.key[0]]
            return f"{codec.name} IN ({', '.join([codec.literal(key[0]) for key in keys])})"
        return " OR ".join([self.row_condition(key) for key in keys])

    def row_text(self, values: Sequence[Stored]) -> str:
        """Return a row of VALUES, given a value for each position that is `written`."""
        return f"({', '.join([self.codecs[at].literal(values[at]) for at in self.written])})"

    def insert(self, rows: Sequence[str], returned: Sequence[int] = (), *, locks_duplicate: bool = False) -> str:
        """Return an INSERT.  locks_duplicate: a conflicting row is locked exclusively, and the error is `DUPLICATE_LOCKED`.

        A plain INSERT takes a shared lock on that row, so two transactions that then update it would deadlock."""
        tail = f" RETURNING {self.selected(returned)}" if returned else ""
        if locks_duplicate:
            name = quote_name(next(each for each in self.table.columns if not each.generated).name)
            tail = f" ON DUPLICATE KEY UPDATE {name} = IF({_TWO_ROWS}, {name}, {name}){tail}"  # of the column's own type
        return f"INSERT INTO {self.name} ({self._columns}) VALUES {', '.join(rows)}{tail}"

    def update(self, key: Key, values: Mapping[int, Stored]) -> str:
        sets = self._assignments({at: self.codecs[at].literal(value) for at, value in values.items()})
        return f"UPDATE {self.name} SET {sets} WHERE {self.row_condition(key)}{self._one}"

    def _assignments(self, values: Mapping[int, str]) -> str:
        sets = [f"{self.codecs[at].name} = {value}" for at, value in values.items()]
        # The plan has already applied ON UPDATE CURRENT_TIMESTAMP; naming the column stops MariaDB from doing so again.
        sets += [f"{c.name} = {c.name}" for at, c in enumerate(self.codecs) if c.column.on_update_now and at not in values]
        return ", ".join(sets)

    def merged(self, changes: Sequence[Change]) -> str:
        """Return one statement with the effect of each row's `update` in turn, or "" if there is none.

        The keys must be integers that ascend as the index does, so that MariaDB checks constraints and cascades in the same
        order. The warnings of generated columns need a statement per row."""
        if self.table.primary_key is None or self.key_order != (OrderPart(self.rowid),) or self.has_generated or self.zoned:
            return ""
        ids, assigned = [key[0] for key, _ in changes if isinstance(key[0], int)], changes[0][1].keys()
        if len(ids) < len(changes) or ids != sorted(set(ids)) or any(values.keys() != assigned for _, values in changes):
            return ""
        if self.rowid in assigned or any(self.codecs[at].column.sql_type.kind not in _KEPT_BY_CASE for at in assigned):
            return ""
        source = f"{self.name} FORCE INDEX (PRIMARY)"  # a table scan would lock the other rows too
        where = self.any_of([key for key, _ in changes])
        cases = {}
        for at in assigned:
            whens = [f"WHEN {key[0]!r} THEN {self.codecs[at].literal(values[at])}" for key, values in changes]
            cases[at] = f"CASE {self.codecs[self.rowid].name} {' '.join(whens)} END"
        return f"UPDATE {source} SET {self._assignments(cases)} WHERE {where}"

    def delete(self, key: Key) -> str:
        return f"DELETE FROM {self.name} WHERE {self.row_condition(key)}{self._one}"

    @property
    def _one(self) -> str:
        return "" if self.key else " LIMIT 1"

    def reservation(self, values: Sequence[Stored], count: int) -> str:
        """Return a statement that reserves `count` consecutive AUTO_INCREMENT values and returns the first. It must be undone.

        InnoDB reserves a value for every row of VALUES when it writes the first one. REPLACE writes that row even if it is a
        duplicate, and the second row stops the statement."""
        assert self.table.auto_column is not None
        others = ", 0" * (len(self.written) - 1)
        rows = [self.row_text(values), f"({_ABORT}{others})", *[f"(0{others})"] * (count - 2)][:count]
        returned = f"CAST({quote_name(self.table.auto_column.name)} AS UNSIGNED)"
        return f"REPLACE INTO {self.name} ({self._columns}) VALUES {', '.join(rows)} RETURNING {returned}"
