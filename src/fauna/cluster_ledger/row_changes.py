"""Row events and copied rows, applied by key, with the foreign key actions that MariaDB does not log.

A before-image is only a key here. Its other values differ between the nodes' binlogs if one node's row was changed without
logging, so they must not influence the chain.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.binlog.cursor import BinlogError
from fauna.binlog.events import Rows
from fauna.binlog.table_map import TableMap
from fauna.bounded_cache import BoundedCache
from fauna.catalog.cascaded_values import cascaded_by_innodb
from fauna.catalog.foreign_keys import in_checking_order
from fauna.catalog.schema import ForeignKey, Table
from fauna.cluster_ledger import expected_rows
from fauna.cluster_ledger.logged_ddl import ALTERED
from fauna.cluster_ledger.store import FROM_PRIMARY, Store
from fauna.cluster_ledger.tables import ImageDecoder, LedgerTable, first_rowid, has_history, key_of
from fauna.ledger.unlogged_effects import CHANGING_ACTIONS, lacks_parent_index
from fauna.sqltypes import Row

log = logging.getLogger(__name__)
_TABLES_CACHED: Final = 1024
_OVERWRITTEN_MAX: Final = 100
_CHILDREN_AT_ONCE: Final = 1000
COPYING: Final = "the table was being copied to the chain"


class RowChanges:
    """The writer of rows. `time_us` is the time of the open block.

    has_applied, has_omitted  since they were cleared, a change has been written, or may not have been written exactly
    """

    def __init__(self, store: Store, node: str) -> None:
        self.time_us = 0
        self.has_applied = self.has_omitted = False
        self._store, self._state, self._node = store, store.state, node
        self._first_rowid = first_rowid(store.shard.number)
        self.forget_definitions()

    def forget_definitions(self) -> None:
        self._tables: dict[int, LedgerTable | None] = {}  # like the next, bounded by the catalog
        self._children: dict[int, list[tuple[Table, ForeignKey]]] = {}
        self._decoders: BoundedCache[TableMap, ImageDecoder] = BoundedCache(_TABLES_CACHED)

    def form_of(self, table: Table) -> LedgerTable | None:
        """Return a table's form, or None if the ledger does not hold it."""
        if table.id not in self._tables:
            is_held = has_history(table) and self._store.read("SELECT 1 FROM sqlite_schema WHERE name = ?1", table.physical)
            self._tables[table.id] = LedgerTable(table) if is_held else None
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
            self._put(form, held, after)
            if before is not None and event.cascades:
                self._cascade(form, before, after)

    def _find(self, form: LedgerTable, row: Row) -> Row | None:
        """Return the row with the same key, followed by its rowid."""
        return next(iter(self._store.read(form.query_by_key, *form.key_in(row))), None)

    def _put(self, form: LedgerTable, held: Row | None, row: Row | None, *, confirms: bool = True) -> None:
        """Replace a row that `_find` has returned."""
        write, table = self._store.write, form.table
        if held is not None and (confirms or row is None) and table.physical in self._state.copying:
            write("DELETE FROM fauna_unconfirmed WHERE table_id = ?1 AND row = ?2", table.id, held[-1])
        if row is None:
            if held is not None:
                write(f"DELETE FROM {table.physical} WHERE rowid = ?1", held[-1])
            return
        if held is None and table.physical in self._state.copying or held is not None and form.key_in(held) != form.key_in(row):
            self._put(form, self._find(form, row), None)
        if held is None:
            names, values = ", ".join(form.names), ", ".join(["?"] * len(row))
            if table.rowid_column is None and not table.row_key:
                names += ", rowid"
                values += f", (SELECT coalesce(max(rowid), {self._first_rowid}) + 1 FROM {table.physical})"
            write(f"INSERT OR REPLACE INTO {table.physical} ({names}) VALUES ({values})", *row)
        elif changed := [at for at, value in enumerate(row) if value != held[at]]:
            assigned = ", ".join([f"{form.names[at]} = ?" for at in changed])
            write(f"UPDATE {table.physical} SET {assigned} WHERE rowid = ?", *[row[at] for at in changed], held[-1])

    def _note_overwritten(self, form: LedgerTable, row: Row, node: str) -> None:
        if form.name not in self._state.effects:
            values = node, f"{form.table.schema}.{form.table.name}", form.key_text(row), self.time_us
            [(latest,)] = self._store.write("INSERT INTO fauna_overwritten VALUES (?1, ?2, ?3, ?4) RETURNING rowid", *values)
            self._store.write("DELETE FROM fauna_overwritten WHERE rowid <= ?1", latest - _OVERWRITTEN_MAX)

    # ── foreign keys ──

    def _keys_to(self, table: Table) -> Sequence[tuple[Table, ForeignKey]]:
        """Return the foreign keys with actions in InnoDB's order. With several shards, the query nodes log those actions."""
        if table.id not in self._children:
            catalog = self._store.catalog
            found = in_checking_order(catalog, table.schema, table.name) if catalog.slots.shards == 1 else ()
            acting = [(child, key) for child, key in found if CHANGING_ACTIONS & {key.on_delete, key.on_update}]
            self._children[table.id] = [(child, key) for child, key in acting if not lacks_parent_index(table, key)]
        return self._children[table.id]

    def _cascade(self, parent: LedgerTable, before: Row, after: Row | None) -> None:
        for table, key in self._keys_to(parent.table):
            action, child = key.on_delete if after is None else key.on_update, self.form_of(table)
            theirs, own = parent.places(key.ref_columns), child.places(key.columns) if child is not None else None
            old = [before[at] for at in theirs or ()]
            if (
                action not in CHANGING_ACTIONS
                or None in old
                or theirs
                and after is not None
                and old == [after[at] for at in theirs]
            ):
                continue
            self._note_write(key_of(table.schema, table.name))
            is_unknown = child is None or theirs is None or own is None
            if is_unknown or table.physical in self._state.copying:  # the action may reach rows that are not here
                self.has_omitted = True
                self.request_copies_below(table)
                if is_unknown or after is not None:
                    self.request_copy(table)
            if child is not None and theirs is not None and own is not None:
                new: dict[int, Any] | None = dict.fromkeys(own) if action == "SET NULL" else None
                if after is not None and action == "CASCADE":  # an unchanged part of the key keeps the child's spelling
                    new = {
                        mine: cascaded_by_innodb(parent.columns[at].sql_type, child.columns[mine].sql_type, after[at])
                        for at, mine in zip(theirs, own, strict=True)
                        if after[at] != before[at]
                    }
                self._act(child, key, own, old, new)

    def _act(self, child: LedgerTable, key: ForeignKey, places: list[int], old: list[Any], new: dict[int, Any] | None) -> None:
        for held in self._matching(child, key, places, old):
            row = None if new is None else tuple([new.get(at, value) for at, value in enumerate(held[:-1])])
            self._put(child, held, row, confirms=False)
            self._cascade(child, held[:-1], row)

    def _matching(self, form: LedgerTable, key: ForeignKey, places: list[int], values: list[Any]) -> Iterator[Row]:
        """Yield rows as they are at their turn, because the action on one may change another."""
        read, condition = self._store.read, " AND ".join([f"{form.names[at]} = ?" for at in places])
        query = f"SELECT rowid FROM {form.table.physical} WHERE {condition}"
        if self._state.rules and self._keys_to(form.table):  # the order matters only if the action leads to further ones
            rowids: Iterable[int] = [rowid for (rowid,) in read(f"{query} ORDER BY {form.order_of(key)}", *values)]
        else:
            rowids = self._in_pages(query, values)
        for rowid in rowids:
            yield from read(f"{form.query} WHERE {condition} AND rowid = ?", *values, rowid)

    def _in_pages(self, query: str, values: list[Any]) -> Iterator[int]:
        last = float("-inf")
        while found := self._store.read(f"{query} AND rowid > ? ORDER BY rowid LIMIT {_CHILDREN_AT_ONCE}", *values, last):
            yield from [rowid for (rowid,) in found]
            (last,) = found[-1]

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
            for child, _ in self._keys_to(waiting.pop()):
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
            self._put(form, self._find(form, row), tuple(row))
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
