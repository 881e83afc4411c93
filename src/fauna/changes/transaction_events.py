"""The events of one transaction, from its blocks.

They are numbered from 1, in this order:

    0  on a ledger, op lost: see `ledger_gaps`
    1  op ddl: all its changes to definitions, in one event
    2  op t: tables emptied by TRUNCATE, or by an ALTER that rewrites their rows (which follow with op r)
    3  the rows of each shard's block
    4  rows that were removed in one place and inserted in another, combined by primary key

Debezium's format has no events of the first kind, and a deletion for each row in place of the second.

The same blocks always give the same events, so a stream can resume at an event's number.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import MASK, Column, Table
from fauna.chain.encoding import (
    DELETE,
    INSERT,
    PRUNED,
    RESET,
    RESHARDING,
    REWRITE,
    UPDATE,
    Change,
    Header,
    Malformed,
    decode_change,
    decode_row,
    encode_row,
)
from fauna.changes import debezium
from fauna.changes import event as events
from fauna.changes.event import TableChange, Values
from fauna.changes.json_values import Convert, to_json
from fauna.changes.netting import Netting
from fauna.nodes import immutable
from fauna.sqltypes import DEFAULT_COLLATION, Kind, SqlType, Stored

if TYPE_CHECKING:
    from fauna.changes.table_definitions import TableDefinitions

GONE: Final = "gone"
"""The op of an event whose change retention has removed."""
_OPS: Final = {INSERT: events.CREATE, UPDATE: events.UPDATE, DELETE: events.DELETE, REWRITE: events.READ, PRUNED: GONE}
_ROW_ID: Final = "_rowid"
_EXACT_IN_JSON: Final = 1 << 53  # parsers that read numbers as doubles would merge larger ids
_CIPHERTEXT: Final = SqlType(Kind.BLOB, 65_535, collation="binary")
_TEXT: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation=DEFAULT_COLLATION)


@immutable
class Part:
    """A transaction's block on one shard. Each call of `changes` yields its encoded changes."""

    header: Header
    changes: Callable[[], Iterable[bytes]]


@immutable
class PendingEvent:
    """An event that has not been serialized yet.

    number    its number within the transaction
    of_table  its number among the events of its table
    rows      decoded on demand, because most events are filtered out or skipped
    """

    op: str
    table: Table
    header: Header
    number: int = 0
    of_table: int = 0
    transaction: str = ""
    ddl: Sequence[TableChange] = ()
    shape: RowShape | None = None
    row_id: int = 0
    before: bytes = b""
    after: bytes = b""

    def json(self, database: str, position: str, *, as_debezium: bool = False) -> str | None:
        """Return the event as JSON, or None if the visible row is unchanged."""
        if self.ddl:
            origin = events.Origin(database, position, self.header, self.transaction, self.number, of_table=1)
            return events.ddl_envelope(origin, self.ddl)
        before = after = key = None
        shape = self.shape
        if shape is not None:
            before = shape.values(self.before) if self.before else None
            after = shape.values(self.after) if self.after else None
            if self.op == events.UPDATE and before == after and not shape.has_new_hash(self.before, self.after):
                return None
            if as_debezium:
                before, after = debezium.encoded(self.table, before), debezium.encoded(self.table, after)
            key = shape.key(after if after is not None else before, self.row_id)
        origin = events.Origin(database, position, self.header, self.transaction, self.number, self.of_table)
        return events.envelope(origin, self.op, self.table, key, before, after)


class TransactionEvents:
    """The event generator for a transaction.

    before, after  the definitions before and after it
    resets         the tables that its blocks reset on the first shard
    deletions      for Debezium's format, yields a deletion for each row that a table had before the transaction
    """

    def __init__(
        self, parts: Sequence[Part], before: TableDefinitions, after: TableDefinitions, resets: frozenset[str],
        deletions: Callable[[Table], Iterable[PendingEvent]] | None = None,
    ) -> None:  # fmt: skip
        self._deletions = deletions
        self._parts = parts
        self._before = before
        self._after = after
        self._resets = resets
        self._shapes: dict[tuple[int, str], RowShape | None] = {}
        self._rebuilt: set[str] = set()  # tables whose rows this transaction rewrote

    def in_order(
        self, has_one_clock: bool, appended: Iterable[PendingEvent] = (), first: Iterable[PendingEvent] = ()
    ) -> Iterator[PendingEvent]:
        """Yield the transaction's events in order, between the `first` and the `appended` ones."""
        of_table: dict[str, int] = {}
        groups = by_transaction([part.header for part in self._parts], has_one_clock)
        names = {header.shard: group[0].transaction for group in groups for header in group}
        number = 0
        for each in itertools.chain(first, self._unnumbered(), appended):
            number += 1
            place = of_table[each.table.physical] = of_table.get(each.table.physical, 0) + 1
            yield replace(each, number=number, of_table=place, transaction=names[each.header.shard])

    def _unnumbered(self) -> Iterator[PendingEvent]:

        yield from self._ddl()
        netted = self._netted()
        if not netted:
            for part in self._parts:
                for change, table, shape in self._rows(part):
                    yield self._row_event(part.header, change, table, shape)
            return
        netting = Netting()
        try:
            for place, part in enumerate(self._parts):
                for change, table, shape in self._rows(part):
                    if change.table in netted and change.kind != PRUNED:
                        _net(netting, place, change, shape)
                    else:
                        yield self._row_event(part.header, change, table, shape)
            yield from self._brought_together(netting)
        finally:
            netting.close()

    # -- DDL

    def _ddl(self) -> Iterator[PendingEvent]:
        if self._before is self._after and not self._resets:
            return
        header = self._parts[0].header
        changes, empty = table_changes(self._before, self._after)
        if changes and self._deletions is None:
            yield PendingEvent(events.DDL, changes[0].table, header, ddl=changes)
        known = {table.id for table in empty}
        empty += [
            table
            for table in self._after.tables.values()
            if table.physical in self._resets and table.id not in known and table.physical in self._before.tables
        ]
        empty = [table for table in empty if self._after.has_rows_of(table)]
        self._rebuilt = {table.physical for table in empty}
        for table in empty:
            if self._deletions is None:
                yield PendingEvent(events.TRUNCATE, table, header)
            else:
                yield from self._deletions(
                    self._before.tables.get(table.physical) or self._before.entries[table.schema, table.name]
                )

    # -- rows

    def _rows(self, part: Part) -> Iterator[tuple[Change, Table, RowShape]]:
        """Yield the row changes of user tables."""
        shard = part.header.shard
        for encoded in part.changes() if part.header.user != RESHARDING else ():
            change = decode_change(encoded)
            if change.kind not in _OPS:
                continue
            shape = self._shape(shard, change.table)
            if shape is not None:
                yield change, shape.table, shape

    def _row_event(self, header: Header, change: Change, table: Table, shape: RowShape) -> PendingEvent:
        op = self._reported_op(_OPS[change.kind], table.physical)
        return PendingEvent(op, table, header, shape=shape, row_id=change.key, before=change.before, after=change.after)

    def _reported_op(self, op: str, table: str) -> str:
        """Return the op of an event.  A row that a rebuild has inserted is reported as read."""
        return events.READ if op == events.CREATE and table in self._rebuilt else op

    def _shape(self, shard: int, name: str) -> RowShape | None:
        """Return a table's row decoder; None if the table is internal, is dropped by the end, or is reported by another shard."""
        place = shard, name
        if place not in self._shapes:
            table = self._after.tables.get(name)
            if table is None or (shard != SINGLE_SHARD and placement_of(table).kind == "BROADCAST"):
                self._shapes[place] = None
            else:
                self._shapes[place] = RowShape(table, self._after.layouts.get(place, ()))
        return self._shapes[place]

    def _netted(self) -> set[str]:
        """Return the tables in which the same key may have been removed in one place and inserted in another."""
        removed: set[str] = set()
        added: set[str] = set()
        for part in self._parts:
            for change, table, shape in self._rows(part):
                if len(self._parts) == 1 and shape.is_keyed_by_row_id:
                    continue  # the engine has already combined them
                name = table.physical
                kind = change.kind
                if kind == PRUNED:
                    continue
                if kind == UPDATE:
                    if name in removed and name in added:
                        continue
                    if not shape.is_keyed_by_row_id and shape.key_of(change.before) != shape.key_of(change.after):
                        removed.add(name)
                        added.add(name)
                elif kind == DELETE:
                    removed.add(name)
                else:
                    added.add(name)
        return removed & added

    def _brought_together(self, netting: Netting) -> Iterator[PendingEvent]:
        for net in netting.rows():
            header = self._parts[net.part].header
            shape = self._shape(header.shard, net.table)
            assert shape is not None
            op = events.DELETE if net.after is None else events.CREATE if net.before is None else events.UPDATE
            op = self._reported_op(op, net.table)
            row_id = shape.row_id(net.after or net.before or b"")
            yield PendingEvent(
                op, shape.table, header, shape=shape, row_id=row_id, before=net.before or b"", after=net.after or b""
            )


def by_transaction(headers: list[Header], has_one_clock: bool) -> list[list[Header]]:
    """Group the blocks of one time. On a cluster, unrelated commits on different shards may have the same microsecond."""
    if has_one_clock or len(headers) == 1 or any(header.schema == header.height for header in headers):
        return [headers]
    groups: dict[str, list[Header]] = {}
    for header in headers:
        groups.setdefault(header.transaction, []).append(header)
    return list(groups.values())


def _net(netting: Netting, part: int, change: Change, shape: RowShape) -> None:
    before = shape.key_of(change.before, change.key) if change.before else None
    after = shape.key_of(change.after, change.key) if change.after else None
    if before == after and before is not None:
        netting.add(change.table, before, part, change.before, change.after)
        return
    if before is not None:
        netting.add(change.table, before, part, change.before, None)
    if after is not None:
        netting.add(change.table, after, part, None, change.after)


def _event_value(column: Column) -> Convert:
    """Return a column's converter. HASHED values are masked, since the reader may lack the privilege to see hashes."""

    if column.is_hashed:
        return lambda value: MASK
    if column.is_folded:  # it is in base64 already
        return to_json(_TEXT)
    return to_json(_CIPHERTEXT if column.is_encrypted else column.sql_type)


def _mask(value: Stored) -> str:
    return MASK


class RowShape:
    """A decoder for the stored rows of one table on one shard."""

    __slots__ = ("_columns", "_key", "_layout", "_row_id", "_width", "is_keyed_by_row_id", "table")

    def __init__(self, table: Table, layout: tuple[str, ...]) -> None:
        place = {name: at for at, name in enumerate(layout)}
        self.table = table
        self._layout = layout
        self._width = len(layout)
        self._columns: list[tuple[str, int, Convert]] = [
            (column.name, place[column.physical], _event_value(column))
            for column in table.declared_columns if column.physical in place
        ]  # fmt: skip
        key = table.primary_key
        names = [part.column.lower() for part in key.parts] if key is not None else []
        columns = [table.by_name[name] for name in names]
        self._key = [(column.name, place[column.physical]) for column in columns if column.physical in place]
        self._row_id = place.get(_ROW_ID, -1)
        self.is_keyed_by_row_id = key is None or table.rowid_column is not None

    def masking(self, names: frozenset[str]) -> RowShape:
        """Return a decoder that masks the values of these columns."""
        masked = RowShape(self.table, self._layout)
        masked._columns = [(name, at, _mask if name in names else convert) for name, at, convert in self._columns]
        return masked

    def row(self, encoded: bytes) -> tuple[Stored, ...]:
        row, _ = decode_row(encoded)
        if len(row) != self._width:
            raise Malformed(f"a row of {self.table.physical} has {len(row)} columns; expected {self._width}")
        return row

    def stored(self, encoded: bytes) -> dict[str, Stored]:
        """Decode a row into a dictionary keyed by physical names."""
        return dict(zip(self._layout, self.row(encoded), strict=True))

    def values(self, encoded: bytes) -> dict[str, Any]:
        row = self.row(encoded)
        return {name: None if (value := row[at]) is None else convert(value) for name, at, convert in self._columns}

    def has_new_hash(self, before: bytes, after: bytes) -> bool:
        """Tell whether an update has changed a HASHED column, which its masked values do not show."""
        old, new = self.stored(before), self.stored(after)
        return any(old.get(each.physical) != new.get(each.physical) for each in self.table.columns if each.is_hashed)

    def key(self, values: Values | None, row_id: int) -> Mapping[str, Any]:
        """Return the row's identity: its primary key, or else its row id."""
        assert values is not None
        if self._key:
            return {name: values[name] for name, _ in self._key}
        return {_ROW_ID: row_id if abs(row_id) < _EXACT_IN_JSON else str(row_id)}

    def key_of(self, encoded: bytes, row_id: int = 0) -> bytes:
        """Return the row's identity as bytes that are equal only for equal keys."""
        if not self._key:
            return encode_row((row_id,))
        row = self.row(encoded)
        return encode_row([row[at] for _, at in self._key])

    def row_id(self, encoded: bytes) -> int:
        value = self.row(encoded)[self._row_id] if self._row_id >= 0 else 0
        return value if isinstance(value, int) else 0


def table_changes(before: TableDefinitions, after: TableDefinitions) -> tuple[list[TableChange], list[Table]]:
    """Return the changes to tables, and the tables that lost all rows or had them rewritten.

    A table is identified by its id. A new id under an old name means that the table was rebuilt.
    """
    gone = {table.id: table for table in before.entries.values()}
    new = {table.id: table for table in after.entries.values()}
    changes: list[TableChange] = []
    empty: list[Table] = []
    for number in sorted(gone.keys() & new.keys()):
        was, now = gone.pop(number), new.pop(number)
        if was is not now and was != now:
            changes.append(TableChange(was, now, after.has_rows_of(now)))
    by_name = {(table.schema, table.name): table for table in gone.values()}
    for _, made in sorted(new.items()):
        replaced = by_name.pop((made.schema, made.name), None)
        if replaced is not None:
            empty.append(made)
        if replaced is None or not _is_alike(replaced, made):
            changes.append(TableChange(replaced, made, after.has_rows_of(made)))
    changes += [TableChange(dropped, None) for _, dropped in sorted(by_name.items())]
    return changes, empty


def _is_alike(one: Table, other: Table) -> bool:
    """Return whether two tables differ only in their physical identifiers."""

    def plain(table: Table) -> Table:
        indexes = tuple([replace(index, physical="") for index in table.indexes])
        return replace(table, id=0, origin=0, created="", indexes=indexes, dropped_columns=())

    return plain(one) == plain(other)


def resets_of(changes: Iterable[Change]) -> frozenset[str]:
    return frozenset(change.table for change in changes if change.kind == RESET)
