"""The installation of a published catalog. A table keeps its rows if DDL has had a known effect on them, and is copied if not."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from fauna.binlog.row_writer import CHANGING_ACTIONS
from fauna.catalog import difference
from fauna.catalog.lineage import lineage
from fauna.catalog.literals import sqlite_literal
from fauna.catalog.schema import Catalog, Column, ScriptLine, Table
from fauna.catalog.sqlite import store as records
from fauna.catalog.values import implicit_default, rounds_floats
from fauna.cluster_ledger import expected_rows
from fauna.cluster_ledger.alterations import is_predictable
from fauna.cluster_ledger.logged_ddl import ALTERED, EMPTIED, MOVED, UNKNOWN
from fauna.cluster_ledger.row_changes import RowChanges
from fauna.cluster_ledger.store import ALL_TABLES, Store
from fauna.cluster_ledger.tables import LedgerTable, column_text, first_rowid, has_history, key_of
from fauna.cluster_ledger.unrounded_floats import has_unrounded_floats


class CatalogChange:
    """One message with entries: the changes of one statement, or with `is_whole` the catalog after unknown statements."""

    def __init__(self, store: Store, rows: RowChanges, message: dict[str, Any]) -> None:
        self._store, self._state, self._rows = store, store.state, rows
        self._before, self._is_whole = store.catalog, bool(message["is_whole"])
        entries = [tuple(each) for each in message["entries"]]
        if self._is_whole:
            entries = list(records.changed_entries(self._before, records.with_entries(Catalog(), entries)))
        self._after = self._before
        if entries or not store.shard.height:
            self._after = replace(records.with_entries(self._before, entries), version=rows.time_us)

    def install(self) -> None:
        store, state, rows = self._store, self._state, self._rows
        old = {lineage(table): form for table in self._affected(self._before, self._after) if (form := rows.form_of(table))}
        new = [LedgerTable(table) for table in self._affected(self._after, self._before) if has_history(table)]
        self._save_catalog()
        inexact = [form.table for form in new if not self._define(old.pop(lineage(form.table), None), form)]
        for form in old.values():
            self._drop(form)
        store.catalog = self._after
        rows.forget_definitions()
        for table in inexact:
            rows.request_copy(table)
            if state.written:
                rows.request_copies_below(table)
        state.effects, state.written = {}, {}

    def _affected(self, catalog: Catalog, other: Catalog) -> list[Table]:
        """Return the tables of one catalog that differ from the other's or that DDL has named, in the same order on all nodes."""
        named = [catalog.relation(*name.split("\0")) for name in self._state.effects]
        found = {each.id: each for each in (*difference.lost_tables(catalog, other), *named) if isinstance(each, Table)}
        return [found[number] for number in sorted(found)]

    def _save_catalog(self) -> None:
        store, shards = self._store, self._after.slots.shards
        is_first = not store.shard.height
        is_shrinking = shards < self._before.slots.shards
        if is_shrinking:
            store.add_gap(ALL_TABLES, self._state.begins_us, "a shard was removed with its history", self._rows.time_us)
        if is_first and store.shard.number < shards or is_shrinking:
            self._state.begins_us = self._rows.time_us
        script = sorted(records.save_statements(self._before, self._after), key=lambda line: (line[0], line[1][:3]))
        if script:
            store.define([*records.SYSTEM_TABLES * is_first, *script])

    def _drop(self, form: LedgerTable) -> None:
        self._store.define([(f"DROP TABLE {form.table.physical}", ())])
        if not (self._is_whole or form.table.physical in self._state.copying):
            self._store.cancel_gap(form.table.id)  # the statement has not returned yet, so it takes effect now
        self._rows.end_copy(form.table)

    def _define(self, old: LedgerTable | None, new: LedgerTable) -> bool:
        """Give a table its new form, and return whether its rows are MariaDB's."""
        state, store = self._state, self._store
        keeps_rows = old is not None and self._keeps_rows(old, new)
        if old is not None and not keeps_rows:
            self._expect(old, new)
        if old is not None and old.table.id == new.table.id:
            self._alter(old, new)
            if keeps_rows:
                store.cancel_gap(new.table.id)
            return keeps_rows
        if self._before.table_by_id(new.table.id) is not None:  # it has had no history under this id
            return True
        script = [new.create(), *new.indexes().values()]
        store.define([*script, self._carrying(old, new)] if old is not None and keeps_rows else script)
        if old is not None:
            self._drop(old)
        is_empty = state.effects.get(new.name) == EMPTIED and new.name not in state.written and not self._is_whole
        return keeps_rows or is_empty

    def _expect(self, old: LedgerTable, new: LedgerTable) -> None:
        """Remember the values that an ALTER TABLE keeps, if the ledger has all of them and can tell the rows apart."""
        state, names = self._state, {old.name, new.name}
        is_emptied = any(state.effects.get(name) == EMPTIED for name in names) or old.table.created != new.table.created
        if self._is_whole or is_emptied or old.table == new.table or old.table.physical in state.copying or state.written:
            return
        before = {column.number: column for column in old.columns}
        cascaded = {
            name.lower() for table in (old.table, new.table) for key in table.foreign_keys for name in key.columns
            if key.on_update in CHANGING_ACTIONS or key.on_delete == "SET NULL"
        }  # fmt: skip
        may_round = has_unrounded_floats(old.table, self._store.read)
        kept = [
            each.physical for each in new.columns
            if each.number in before and is_predictable(before[each.number], each)
            and not (may_round and rounds_floats(each.sql_type))
            and not (each.generated or each.secret or before[each.number].secret or each.name.lower() in cascaded)
        ]  # fmt: skip
        key = [new.names[at] for at in new.key]
        if key == [old.names[at] for at in old.key] and set(key) <= set(kept):
            expected_rows.record(self._store, old, new, kept)

    def _keeps_rows(self, old: LedgerTable, new: LedgerTable) -> bool:
        state = self._state
        effects = {state.effects.get(name, ALTERED) for name in (old.name, new.name)}
        if effects & {EMPTIED, UNKNOWN} or old.table.physical in state.copying:
            return False
        if self._is_whole and old.name in state.effects or MOVED in effects and old.name == new.name:
            return False
        is_alike = (old.name, old.columns, old.key) == (new.name, new.columns, new.key)
        if not is_alike and (old.name in state.written or new.name in state.written):
            return False
        changed_keys = set(old.table.foreign_keys) ^ set(new.table.foreign_keys)
        if any(key_of(key.ref_schema, key.ref_table) in state.written for key in changed_keys):
            return False
        if not self._store.read(f"SELECT 1 FROM {old.table.physical} LIMIT 1"):
            return True
        may_be_rebuilt = ALTERED in [state.effects.get(name) for name in (old.name, new.name)]
        if state.rules and may_be_rebuilt and has_unrounded_floats(old.table, self._store.read):
            return False
        before = {column.number: column for column in old.table.columns}
        is_retyped = any(each.number in before and before[each.number].sql_type != each.sql_type for each in new.table.columns)
        has_known_values = all(_is_known(before.get(each.number), each, is_retyped) for each in new.columns)
        return has_known_values and old.table.row_key >= new.table.row_key

    def _alter(self, old: LedgerTable, new: LedgerTable) -> None:
        had, has = [{column_text(form.table, column): column for column in form.columns} for form in (old, new)]
        if had.keys() - has.keys():  # row versions can only gain columns
            self._drop(old)
            return
        add = f"ALTER TABLE {new.table.physical} ADD COLUMN"
        script: list[ScriptLine] = [(f"{add} {text} DEFAULT {_first_value(has[text])}", ()) for text in has if text not in had]
        before, after = old.indexes(), new.indexes()
        script += [(f"DROP INDEX {name}", ()) for name in before if name not in after]
        script += [after[name] for name in after if name not in before]
        if script:
            self._store.define(script)
        if self._state.rules and not all(_is_known(None, has[text], False) for text in has if text not in had):
            self._store.write(f"DELETE FROM {new.table.physical}")  # until the copy brings the real values

    def _carrying(self, old: LedgerTable, new: LedgerTable) -> ScriptLine:
        values = {each.physical: each.physical if each.physical in old.names else _first_value(each) for each in new.columns}
        if new.table.rowid_column is None:
            numbered = f"{first_rowid(self._store.shard.number)} + row_number() OVER (ORDER BY rowid)"
            values["rowid"] = "rowid" if new.table.row_key else numbered
        query = f"SELECT {', '.join(values.values())} FROM {old.table.physical} ORDER BY rowid"
        return f"INSERT INTO {new.table.physical} ({', '.join(values)}) {query}", ()


def _first_value(column: Column) -> str:
    if column.is_encrypted:
        return "NULL"
    return sqlite_literal(column.default if column.default is not None or column.nullable else implicit_default(column))


def _is_known(old: Column | None, new: Column, is_retyped: bool) -> bool:
    """Tell whether a column's values after ALTER TABLE follow from its definitions. is_retyped: some column has a new type."""
    if new.generated:
        return old is not None and (old.generated, old.stored) == (new.generated, True) and not is_retyped
    if old is None and (new.secret or new.declared or new.declared_json) and (new.default is not None or not new.nullable):
        return False
    return is_predictable(old, new)
