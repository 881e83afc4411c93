"""The search of the source's triggers and functions for statements whose effect the binlog does not show."""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Catalog
from fauna.ledger.source import Source
from fauna.ledger.state import Name

SWITCHES_CHECKS: Final = "foreign_key_checks"
SETS_SAVEPOINT: Final = "savepoint"
_PROGRAMS: Final = (
    "SELECT 'TRIGGER', event_object_schema, event_object_table, action_statement FROM information_schema.triggers",
    "SELECT routine_type, routine_schema, routine_name, routine_definition FROM information_schema.routines",
    "SELECT 'VIEW', table_schema, table_name, '' FROM information_schema.views",
)


class InnerStatements:
    """The programs that can run inside a statement, until the next DDL. The source may be ahead, so the ledger's count too."""

    def __init__(self, source: Source, catalog: Catalog) -> None:
        self._programs = [row for sql in _PROGRAMS for row in source.rows(sql) if row[1] != "sys"]
        bodies = [(kind, body) for kind, _, _, body in self._programs]
        bodies += [("TRIGGER", trigger.body) for table in catalog.tables() for trigger in table.triggers]
        for database in catalog.databases.values():
            bodies += [(each.kind, each.body) for each in (*database.functions.values(), *database.procedures.values())]
        text = " ".join([body for kind, body in bodies if kind != "PROCEDURE"]).lower()
        text = " ".join([body for _, body in bodies]).lower() if "call" in text else text
        self.words = {word for word in (SWITCHES_CHECKS, SETS_SAVEPOINT) if word in text}

    def may_write_more(self, written: set[Name], text: str) -> bool:
        """Tell whether a statement that writes these tables may write others, through a view, a trigger or a function."""
        return any(
            name.lower() in text.lower() if kind == "FUNCTION" else (database, name) in written
            for kind, database, name, _ in self._programs
        )
