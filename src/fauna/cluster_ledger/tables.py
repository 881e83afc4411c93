"""The form of a cluster's table in a ledger: its stored values, without constraints, because MariaDB has decided on the rows."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from fauna.binlog.events import Rows
from fauna.binlog.row_writer import RowForm, is_stored
from fauna.binlog.rows import LayoutMismatch, RowDecoder, has_type
from fauna.binlog.table_map import LoggedColumn, TableMap, read_columns
from fauna.catalog.mariadb import ROW_KEY, server_collation
from fauna.catalog.schema import Column, ScriptLine, Table
from fauna.catalog.sqlite.columns import ROWID, column_class, column_collation
from fauna.ddl.mariadb.collations import unsupported_collations
from fauna.ledger.row_copy import selection
from fauna.rowstore.layout import Layout, rowid_of
from fauna.rowstore.values import held_type
from fauna.sqltypes import Kind, Row, SqlType

_SCRATCH_COLUMNS: Final = ("fauna_new_", f"{ROW_KEY}_new", "db_row_hash_")  # of a running ALTER TABLE, or of a long unique key
_SHARD_BITS: Final = 48
# A migrated table WITH SYSTEM VERSIONING has these hidden columns, and MariaDB logs its past versions as rows.
_PERIOD: Final = {name: Column(name, 0, SqlType(Kind.TIMESTAMP, scale=6)) for name in ("row_start", "row_end")}
_OPEN_ENDS: Final = ("2038-01-19 03:14:07.999999", "2106-02-07 06:28:15.999999")  # before and since MariaDB 11.5
ImageDecoder = Callable[[Rows], Iterator[Row | None]]


def key_of(database: str, name: str) -> str:
    return f"{database}\0{name}"


def first_rowid(shard: int) -> int:
    """Return the start of the hidden row ids that a shard's ledger assigns, which differ between shards."""
    return shard << _SHARD_BITS


def has_history(table: Table) -> bool:
    return not table.mariadb_only and not unsupported_collations(table) and bool(Layout(table).key)


def column_text(table: Table, column: Column) -> str:
    storage = "ANY" if column.sql_type.kind is Kind.SET else column_class(column)  # the 64th member does not fit an integer
    return f"{column.physical} {storage}{' PRIMARY KEY' * (column is table.rowid_column)}{column_collation(column)}"


class LedgerTable(RowForm):
    """A table that `has_history`. A row has the stored columns in order, and then the hidden row id if MariaDB has one."""

    def __init__(self, table: Table, shard: int = 0) -> None:
        super().__init__(table, [column for column in table.columns if is_stored(column)], [ROWID] * table.row_key)
        self.layout, self.name = Layout(table), key_of(table.schema, table.name)
        names, values = ", ".join(self.names), ", ".join(["?"] * len(self.names))
        if table.rowid_column is None and not table.row_key:
            names += ", rowid"
            values += f", (SELECT coalesce(max(rowid), {first_rowid(shard)}) + 1 FROM {table.physical})"
        self.insert = f"INSERT OR REPLACE INTO {table.physical} ({names}) VALUES ({values})"
        positions = [at for at, codec in enumerate(self.layout.codecs) if is_stored(codec.column)]
        self.key = [positions.index(at) for at in self.layout.key]
        self._on_server = [_as_on_server(self.layout.codecs[at].column) for at in positions]
        selected, self._decoders = zip(*map(selection, self._on_server), strict=True)
        self.server_query = f"SELECT {', '.join(selected)} FROM {self.layout.name}"
        # The first comparison uses the index. The second keeps apart what only this engine's collation calls equal.
        exact = [f"{self.names[at]} = ?{n} AND +{self.names[at]} = ?{n} COLLATE BINARY" for n, at in enumerate(self.key, 1)]
        self.query_by_key = f"{self.query} WHERE {' AND '.join(exact)}"

    def key_text(self, row: Row) -> str:
        return ", ".join([f"{self._on_server[at].name}={row[at]!r}" for at in self.key])

    # ── definitions ──

    def create(self) -> ScriptLine:
        items = [f"{ROWID} INTEGER PRIMARY KEY"] * (self.table.rowid_column is None)
        items += [column_text(self.table, column) for column in self.columns]
        return f"CREATE TABLE {self.table.physical} ({', '.join(items)}) STRICT", ()

    def indexes(self) -> dict[str, ScriptLine]:
        """Return the indexes of keys by name. Only unique indexes also serve row versions, so each ends with the rowid."""
        table, found = self.table, dict[str, ScriptLine]()
        rowid = table.rowid_column.physical if table.rowid_column is not None else ROWID
        keys = [tuple([part.column for part in index.parts]) for index in table.indexes if index.unique]
        for columns in (*keys, *[key.columns for key in table.foreign_keys]):
            names = [self.names[at] for at in self.places(columns) or ()]
            if names and names[0] != rowid:
                name = f"i{table.id}_{'_'.join(names)}"
                found[name] = f"CREATE UNIQUE INDEX {name} ON {table.physical}({', '.join(dict.fromkeys([*names, rowid]))})", ()
        return found

    # ── MariaDB's rows ──

    def decoded(self, raw: Sequence[bytes | None]) -> Row:
        """Decode a row of `server_query`. It still has MariaDB's hidden key."""
        return tuple([None if value is None else decode(value) for decode, value in zip(self._decoders, raw, strict=True)])

    def stored(self, row: Row) -> Row:
        return (*row[:-1], rowid_of(row[-1])) if self.table.row_key else row

    def decoder(self, logged: TableMap) -> ImageDecoder:
        """Return the decoder of an event's images, which yields None for a past row version. Raise LayoutMismatch."""
        wanted = list(self._matched(read_columns(logged)))
        order = [column.name for column in wanted if column is not None]
        if not {column.name for column in self._on_server}.issubset(order):
            raise LayoutMismatch("the binlog's row event lacks a column of the table")
        decoder, places = RowDecoder(logged, None, wanted), [order.index(column.name) for column in self._on_server]
        if places == list(range(len(order))) and not self.table.row_key:
            return decoder.images
        end = order.index("row_end") if len(order) > len(places) else None
        return lambda event: (
            self.stored(tuple([image[at] for at in places])) if end is None or image[end] in _OPEN_ENDS else None
            for image in decoder.images(event)
        )

    def _matched(self, logged: Sequence[LoggedColumn]) -> Iterator[Column | None]:
        known = {column.name.lower(): column for column in self._on_server}
        if {each.name for each in logged if self.table.column(each.name) is None}.issuperset(_PERIOD):
            known |= _PERIOD
        for each in logged:
            column = known.get(each.name.lower())
            if column is None:
                fits = self.table.column(each.name) is not None or each.name.lower().startswith(_SCRATCH_COLUMNS)
            else:
                fits = column.is_encrypted or column.name == ROW_KEY or column.sql_type.kind is Kind.JSON
                held = column.sql_type.with_(collation=server_collation(column.sql_type.collation))
                fits = fits or has_type(each, replace(column, sql_type=held))
            if not fits:
                raise LayoutMismatch(f"the column {each.name} has another definition in the binlog")
            yield column


def _as_on_server(column: Column) -> Column:
    return replace(column, sql_type=held_type(column), declared="") if column.is_encrypted else column
