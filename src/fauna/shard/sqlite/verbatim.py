"""Writing rows exactly as they were captured, also where a table would compute or refuse them."""

from __future__ import annotations

from typing import Final

import apsw

from fauna.shard.sqlite.schema_edits import without_expressions, writable_schema
from fauna.upgrade.virtual_indexes import indexes_on_virtual_columns, without_uniqueness

_DEPENDENTS: Final = "SELECT group_concat(sql) FROM sqlite_schema WHERE tbl_name = ? AND type <> 'table'"


class Verbatim:
    """Edits of a connection's tables under which no function can change or refuse a row, until `restore`.

    tables  those that are edited
    """

    def __init__(self, connection: apsw.Connection) -> None:
        self._connection = connection
        self.tables: set[str] = set()
        self._definitions: dict[str, str] = {}  # the true ones of the edited tables and indexes

    def edit(self, table: str) -> None:
        run = self._connection.execute
        definition = str(run("SELECT sql FROM sqlite_schema WHERE name = ?", (table,)).get)
        edits = [(table, definition, without_expressions(definition, str(run(_DEPENDENTS, (table,)).get or "")))]
        edits += [(name, sql, without_uniqueness(sql)) for name, sql in indexes_on_virtual_columns(self._connection)]
        for name, original, edited in edits:
            if edited != original:
                self._redefine(name, edited)
                self._definitions[name] = original
        self.tables.add(table)

    def restore(self) -> None:
        while self._definitions:
            self._redefine(*self._definitions.popitem())
        self.tables.clear()

    def _redefine(self, name: str, definition: str) -> None:
        run = self._connection.execute
        with writable_schema(self._connection, run, "fauna_verbatim"):
            run("UPDATE sqlite_schema SET sql = ? WHERE name = ?", (definition, name))
