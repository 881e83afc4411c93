"""The row writes of one statement, which are sent to MariaDB in batches."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fauna.catalog.schema import Table
from fauna.errors import SqlError, unsupported
from fauna.execute.auto_increment import counted_as
from fauna.plan.context import current
from fauna.rowstore.layout import DUPLICATE_LOCKED, Change, Key, Layout, row_key_of
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.server import Reply
from fauna.rowstore.server_warnings import relayed
from fauna.shard.engine_errors import CheckViolation, NotNullViolation, RaisedByTrigger, UniqueViolation
from fauna.sqltypes import Kind, Stored

Send = Callable[[Layout, Sequence[str], bool], list[Reply]]
"""A function that runs statements on a table and raises the first error. The flag allows an ENUM's error value."""
_BATCH_CHARACTERS: Final = 1 << 20
_BATCH_STATEMENTS: Final = 500


def _is_filled(layout: Layout, position: int) -> bool:
    return position in (layout.width, layout.auto)


def _warn(layout: Layout, reply: Reply, row_numbers: Sequence[int]) -> None:
    context = current()
    if reply.warnings and (context.row_muting or not context.muted):  # an UPDATE mutes only its own second evaluation
        for warning in relayed(reply.warnings, layout.table, row_numbers):
            context.add(warning)


class RowWriter:
    """The writes of one SQLite statement, all to one table. An error may surface as late as `flush`.

    deleted  the rows that MariaDB has deleted; a cascade from an earlier row may have removed others
    note_keys   if set, receives the keys of the rows of a sharded table that are new or may have another slot
    note_values if set, receives the written values of each row, by position
    highest_id  the table, and the highest value that was written to its AUTO_INCREMENT column
    is_from_sjis  the connection's character set is sjis
    locks_duplicate  see `Layout.insert`
    """

    def __init__(self, send: Send, numbers: RowNumbers, next_row_id: Callable[[Table], int], *, batches_inserts: bool) -> None:
        self._next_row_id = next_row_id
        self.deleted: int | None = None
        self.inserted: int | None = None  # the rowid of the last row that was inserted by itself
        self.highest_id: tuple[Table, int] | None = None
        self.note_keys: Callable[[Layout, Sequence[Key]], None] | None = None
        self.note_values: Callable[[Layout, Mapping[int, Stored]], None] | None = None
        self.new_row_key: Callable[[Layout], Stored] = lambda layout: None
        self.is_from_sjis = self.locks_duplicate = False
        self._keys: list[Key] = []
        self._keys_of: Layout | None = None
        self._send = send
        self._numbers = numbers
        self._batches_inserts = batches_inserts
        self._layout: Layout | None = None
        self._pending: list[str] = []
        self._row_numbers: list[int] = []  # of the pending rows in their statement
        self._changes: list[Change] = []  # the pending rows of an UPDATE
        self._characters = 0
        self._has_enum_error = False

    def insert(self, layout: Layout, rowid: int | None, values: Sequence[Stored]) -> int:
        """Insert a row, and return its rowid.  With several shards, a table without an integer key is given the rowid."""
        self._check(layout, {at: values[at] for at in layout.written if not _is_filled(layout, at)})
        if layout.auto >= 0:
            self._note_id(layout, values[layout.auto])
        if layout.stores_rowid:
            rowid = rowid or self._next_row_id(layout.table)  # the plan assigns none for a SINGLE table
            values = [*values, row_key_of(rowid)]
        elif layout.table.row_key and (row_key := self.new_row_key(layout)) is not None:
            layout, values = layout.writing_row_key, [*values, row_key]
        row = layout.row_text(values)
        if self.note_keys is not None:
            self._keep_key(layout, tuple([values[at] for at in layout.key if at < len(values)]))
        if self._batches_inserts:
            self._add(layout, row)
            return 0
        key = tuple([values[at] if at < len(values) else None for at in layout.identity])
        # MariaDB computes the hidden row key and generated columns, and its own triggers may change the key.
        asked = layout.key if None in key or any(trigger.mariadb_only for trigger in layout.table.triggers) else ()
        try:
            (reply,) = self._send(
                layout, [layout.insert([row], asked, locks_duplicate=self.locks_duplicate)], self._has_enum_error
            )
        except SqlError as problem:
            if self.locks_duplicate and problem.errno == DUPLICATE_LOCKED:
                raise UniqueViolation("duplicate key", layout.table.physical, ()) from None
            raise
        _warn(layout, reply, [current().row])
        if asked:
            key = tuple([layout.codecs[at].decode(raw or b"") for at, raw in zip(asked, reply.rows[0], strict=True)])
        if not layout.key:
            rowid = rowid or self._numbers.unused()
            key = (*key, rowid)
        if rowid is not None:
            self._numbers.assign(layout, key, rowid)
        self.inserted = self._numbers.number(layout, key)
        return self.inserted

    def update(self, layout: Layout, rowid: int, values: Mapping[int, Stored]) -> None:
        self._check(layout, values)
        self._note_id(layout, values.get(layout.auto))
        key = self._numbers.key(layout, rowid)
        assert key is not None
        self._numbers.changed(layout, rowid, values)
        if self.note_keys is not None and not values.keys().isdisjoint((*layout.key, *layout.shard_key)):
            self._keep_key(layout, tuple([values.get(at, old) for at, old in zip(layout.key, key, strict=False)]))
        self._add(layout, layout.update(key, values))
        self._changes.append((key, values))

    def delete(self, layout: Layout, rowid: int) -> None:
        key = self._numbers.key(layout, rowid)
        assert key is not None
        self._numbers.deleted(layout, rowid)
        self.deleted = self.deleted or 0
        self._add(layout, layout.delete(key))

    def _keep_key(self, layout: Layout, key: Key) -> None:
        if not layout.table.placement:
            self._keys.append(key)
            self._keys_of = layout

    def _note_id(self, layout: Layout, value: Stored) -> None:
        if value is not None:
            self.highest_id = layout.table, max(counted_as(value), self.highest_id[1] if self.highest_id is not None else 0)

    def _check(self, layout: Layout, values: Mapping[int, Stored]) -> None:
        """Refuse NULL in a NOT NULL column, for which MariaDB might store a default, and text that it would recode."""
        table = layout.table
        if table.foreign_keys and self.note_values is not None:
            self.note_values(layout, values)
        if layout.has_decomposed_key(values):
            raise unsupported("a decomposed letter in a shard key with a 0900_as collation; normalize the text to NFC")
        for at, value in values.items():
            column = table.columns[at]
            if value is None and not column.nullable:
                self.flush()
                raise NotNullViolation(
                    f"NOT NULL constraint failed: {table.physical}.{column.physical}", table.physical, column.physical
                )
            if self.is_from_sjis and layout.codecs[at].has_two_codes(value):
                raise unsupported(
                    "a backslash from an sjis client written to an sjis column by a statement that the query "
                    "node executes itself; use cp932 or utf8mb4"
                )
            if value == 0 and column.sql_type.kind is Kind.ENUM:
                self._has_enum_error = True

    def _add(self, layout: Layout, text: str) -> None:
        if self._characters + len(text) > _BATCH_CHARACTERS or len(self._pending) >= _BATCH_STATEMENTS:
            self.flush()
        self._layout = layout
        self._pending.append(text)
        self._row_numbers.append(current().row)
        self._characters += len(text)

    def flush(self, *, with_keys: bool = False) -> None:
        if self.note_keys is not None and self._keys_of is not None and (with_keys or len(self._keys) >= _BATCH_STATEMENTS):
            keys, self._keys = self._keys, []
            self.note_keys(self._keys_of, keys)
        layout, pending, numbers = self._layout, self._pending, self._row_numbers
        if layout is None or not pending:
            return
        changes = self._changes
        self._pending, self._row_numbers, self._changes, self._characters = [], [], [], 0
        if self._batches_inserts:
            self._insert_all(layout, pending, numbers)
            return
        # Each statement has its own binlog events, and a replica syncs its relay log after every event.
        if len(changes) == len(pending) > 1 and (merged := layout.merged(changes)):
            pending, numbers = [merged], numbers[:1]
        replies = self._send(layout, pending, self._has_enum_error)
        for reply, number in zip(replies, numbers, strict=True):
            _warn(layout, reply, [number])
        if self.deleted is not None:
            self.deleted += sum([reply.affected for reply in replies])

    def _insert_all(self, layout: Layout, rows: Sequence[str], numbers: Sequence[int]) -> None:
        """Insert with one statement. If a row is refused, find it by halves, so that the error has its number."""
        spans = [(0, len(rows))]
        while spans:
            start, end = spans.pop()
            try:
                (reply,) = self._send(layout, [layout.insert(rows[start:end])], self._has_enum_error)
                _warn(layout, reply, numbers[start:end])
            except UniqueViolation, CheckViolation, RaisedByTrigger:
                if end - start == 1:
                    current().row = numbers[start]
                    raise
                middle = (start + end) // 2
                spans += [(middle, end), (start, middle)]
