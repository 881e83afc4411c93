"""Row events and copied rows, applied by key, with the foreign key actions that MariaDB does not log.

A before-image is only a key here. Its other values differ between the nodes' binlogs if one node's row was changed without
logging, so they must not influence the chain.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from typing import Any, Final

from fauna.binlog.cursor import BinlogError
from fauna.binlog.events import Rows
from fauna.binlog.row_writer import RowWriter, acting_keys
from fauna.binlog.table_map import TableMap
from fauna.bounded_cache import BoundedCache
from fauna.catalog.schema import ForeignKey, Table
from fauna.cluster_ledger import expected_rows
from fauna.cluster_ledger.logged_ddl import ALTERED
from fauna.cluster_ledger.store import FROM_PRIMARY, Store
from fauna.cluster_ledger.tables import ImageDecoder, LedgerTable, has_history, key_of
from fauna.sqltypes import Row

log = logging.getLogger(__name__)
_TABLES_CACHED: Final = 1024
_OVERWRITTEN_MAX: Final = 100
COPYING: Final = "the table was being copied to the chain"


class RowChanges(RowWriter[LedgerTable]):
    """The writer of rows. `time_us` is the time of the open block.

    has_applied, has_omitted  since they were cleared, a change has been written, or may not have been written exactly
    """

    def __init__(self, store: Store, node: str) -> None:
        self.time_us = 0
        self.has_applied = self.has_omitted = False
        self._store, self._state, self._node = store, store.state, node
        self.forget_definitions()

    def read(self, sql: str, *params: Any) -> Sequence[Any]:
        return self._store.read(sql, *params)

    write = read

    def forget_definitions(self) -> None:
        self._tables: dict[int, LedgerTable | None] = {}  # like the next, bounded by the catalog
        self._children: dict[int, list[tuple[Table, ForeignKey]]] = {}
        self._decoders: BoundedCache[TableMap, ImageDecoder] = BoundedCache(_TABLES_CACHED)

    def form_of(self, table: Table) -> LedgerTable | None:
        """Return a table's form, or None if the ledger does not hold it."""
        if table.id not in self._tables:
            is_held = has_history(table) and self._store.read("SELECT 1 FROM sqlite_schema WHERE name = ?1", table.physical)
            self._tables[table.id] = LedgerTable(table, self._store.shard.number) if is_held else None
        return self._tables[table.id]

    # ── events ──

    def apply(self, event: Rows) -> None:
        name = key_of(event.table.database, event.table.name)
        table = self._store.catalog.relation(event.table.database, event.table.name)
        self._note_write(name)
        if not isinstance(table, Table):
            return
        form = self.form_of(table)
        try:
            if form is not None and self._state.effects.get(name, ALTERED) == ALTERED:
                self.has_applied = True
                self.has_omitted |= table.physical in self._state.copying  # the earlier rows may be missing or outdated
                self._apply(form, event)
                return
        except BinlogError as problem:
            if table.physical not in self._state.copying:
                log.warning("%s.%s will be copied to the chain again: %s", table.schema, table.name, problem)
        self.has_omitted = True
        self.request_copy(table)
        if event.operation != "INSERT":
            self.request_copies_below(table)

    def _note_write(self, name: str) -> None:
        if self._state.effects:
            self._state.written[name] = True

    def _apply(self, form: LedgerTable, event: Rows) -> None:
        decode = self._decoders.get(event.table) or self._decoders.put(event.table, form.decoder(event.table))
        images = decode(event)
        for image in images:
            before, after = (
                (None, image) if event.operation == "INSERT" else (image, next(images) if event.operation == "UPDATE" else None)
            )
            row = before or after
            if row is None:
                continue
            held = self._find(form, row)
            if form.table.physical in self._state.copying:
                differs = before is not None and expected_rows.differs(self._store, form, before)
                for changed in filter(None, (before, after)):  # the copy will find this commit's values
                    expected_rows.discard(self._store, form, changed)
            else:
                differs = not _is_same_row(form, held, before)
            if differs:
                self._note_overwritten(form, row, self._node)
            self.put(form, held, after)
            if before is not None and event.cascades:
                self.cascade(form, before, after)

    def _find(self, form: LedgerTable, row: Row) -> Row | None:
        """Return the row with the same key, followed by its rowid."""
        return next(iter(self._store.read(form.query_by_key, *form.key_in(row))), None)

    def put(self, form: LedgerTable, held: Row | None, row: Row | None, *, is_logged: bool = True) -> Sequence[Any]:
        """Replace a row that `_find` has returned, and any other that has the new key."""
        is_copying = form.table.physical in self._state.copying
        if held is not None and (is_logged or row is None) and is_copying:
            self.write("DELETE FROM fauna_unconfirmed WHERE table_id = ?1 AND row = ?2", form.table.id, held[-1])
        if row is not None and (is_copying if held is None else form.key_in(held) != form.key_in(row)):
            self.put(form, self._find(form, row), None)
        return super().put(form, held, row)

    def _note_overwritten(self, form: LedgerTable, row: Row, node: str) -> None:
        if form.name not in self._state.effects:
            values = node, f"{form.table.schema}.{form.table.name}", form.key_text(row), self.time_us
            [(latest,)] = self._store.write("INSERT INTO fauna_overwritten VALUES (?1, ?2, ?3, ?4) RETURNING rowid", *values)
            self._store.write("DELETE FROM fauna_overwritten WHERE rowid <= ?1", latest - _OVERWRITTEN_MAX)

    # ── foreign keys ──

    def keys_to(self, table: Table) -> Sequence[tuple[Table, ForeignKey]]:
        """With several shards, the query nodes log all actions."""
        if table.id not in self._children:
            catalog = self._store.catalog
            self._children[table.id] = acting_keys(catalog, table) if catalog.slots.shards == 1 else []
        return self._children[table.id]

    def orders_children(self, table: Table) -> bool:
        return bool(self._state.rules) and super().orders_children(table)

    def note_action(self, parent: Table, child: Table, key: ForeignKey, *, deletes: bool, is_known: bool) -> None:
        self._note_write(key_of(child.schema, child.name))
        if not is_known or child.physical in self._state.copying:  # the action may reach rows that are not here
            self.has_omitted = True
            self.request_copies_below(child)
            if not (is_known and deletes):
                self.request_copy(child)

    # ── copies ──

    def request_copy(self, table: Table) -> None:
        """Open a gap until the table has been copied. A copy that is under way no longer counts."""
        if self.form_of(table) is not None:
            if table.physical in self._state.copying:  # a change may have been omitted
                expected_rows.forget(self._store, table.id)
            self._store.add_gap(table.id, self.time_us, COPYING)
            self._state.copying[table.physical] = self.time_us

    def request_copies_below(self, table: Table) -> None:
        """Request a copy of every table that a change of this one may cascade to."""
        waiting, seen = [table], set[int]()
        while waiting:
            for child, _ in self.keys_to(waiting.pop()):
                if child.id not in seen:
                    seen.add(child.id)
                    waiting.append(child)
                    self.request_copy(child)

    def take_copied(self, message: dict[str, Any]) -> None:
        """Apply a part of a copy. At its end, delete the rows that neither the copy nor a logged change has confirmed."""
        store, table = self._store, self._store.catalog.table_by_id(message["table"])
        form = self.form_of(table) if table is not None else None
        if table is None or form is None or self._state.copying.get(table.physical) != message["attempt"]:
            return
        if form.name in self._state.effects:  # the next catalog requests another attempt
            return
        unconfirmed = f"FROM fauna_unconfirmed WHERE table_id = {table.id}"
        if message["is_first"]:
            store.write(f"DELETE {unconfirmed}")
            store.write(f"INSERT INTO fauna_unconfirmed SELECT {table.id}, rowid FROM {table.physical}")
        for row in message["rows"]:
            if expected_rows.differs(store, form, row):
                self._note_overwritten(form, row, FROM_PRIMARY)
                expected_rows.discard(store, form, row)
            self.put(form, self._find(form, row), tuple(row))
        if message["is_last"]:
            store.write(f"DELETE FROM {table.physical} WHERE rowid IN (SELECT row {unconfirmed})")
            self.end_copy(table)

    def end_copy(self, table: Table) -> None:
        self._store.write("DELETE FROM fauna_unconfirmed WHERE table_id = ?1", table.id)
        expected_rows.forget(self._store, table.id)
        self._store.end_gap(table.id, self.time_us)
        self._state.copying.pop(table.physical, None)


def _is_same_row(form: LedgerTable, held: Row | None, before: Row | None) -> bool:
    """Compare a row with a before image, in which MariaDB may have recomputed generated columns in another time zone."""
    if held is None or before is None:
        return held is before
    if held[:-1] == before:
        return True
    generated = {column.physical for column in form.table.columns if column.generated}
    return all(ours == theirs or name in generated for name, ours, theirs in zip(form.names, held, before, strict=False))
