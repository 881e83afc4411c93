"""The search of the source's triggers and functions for statements whose effect the binlog does not show."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.schema import Catalog, Table
from fauna.ledger.source import Source

SWITCHES_CHECKS: Final = "foreign_key_checks"
SETS_SAVEPOINT: Final = "savepoint"
_CALL: Final = "call"
_WORDS: Final = re.compile(rf"{SWITCHES_CHECKS}|{SETS_SAVEPOINT}|(?<![a-z_]){_CALL}\b")  # a version number may precede a word
_PROGRAM: Final = re.compile(r"\b(?:TRIGGER|FUNCTION|PROCEDURE|PACKAGE)\b")
_BODIES: Final = (
    "SELECT 'TRIGGER', action_statement FROM information_schema.triggers WHERE trigger_schema <> 'sys'",
    "SELECT routine_type, routine_definition FROM information_schema.routines WHERE routine_schema <> 'sys'",
)
_BEFORE_TRIGGERS: Final = (
    "SELECT DISTINCT event_object_schema, event_object_table FROM information_schema.triggers WHERE action_timing = 'BEFORE'"
)


class InnerStatements:
    """The words of the programs that can run inside a statement.

    The ledger lacks the programs that it has left out or does not follow, and the source may be ahead of the ledger. The search
    therefore covers the ledger's programs, the source's, and those that the binlog has created since its last DROP.
    """

    def __init__(self, source: Source) -> None:
        self._source = source
        self._logged: set[tuple[str, str]] = set()  # pairs of a kind of program and a word
        self._found: set[str] | None = None
        self._triggered: set[tuple[str, ...]] | None = None

    def note_ddl(self, words: str, text: str) -> None:
        """Note a logged statement.  words: its text in upper case, without strings and quoted names."""
        self._triggered = None
        if words.startswith("DROP"):
            self._logged, self._found = set(), None
        elif kind := _PROGRAM.search(words):
            self._logged, self._found = self._logged | _pairs(kind[0], text), None

    def may_contain(self, word: str, catalog: Catalog) -> bool:
        """Tell whether a trigger or a function, or a procedure that one may call, has this word."""
        if self._found is None:
            self._found = self._search(catalog)
        return word in self._found

    def has_before_trigger(self, table: Table) -> bool:
        """Tell whether a trigger may change a row of this table after MariaDB has computed its generated values."""
        if self._triggered is None:
            self._triggered = set(map(tuple, self._source.rows(_BEFORE_TRIGGERS)))
        return (table.schema, table.name) in self._triggered or any(each.time == "BEFORE" for each in table.triggers)

    def _search(self, catalog: Catalog) -> set[str]:
        bodies = [("TRIGGER", trigger.body) for table in catalog.tables() for trigger in table.triggers]
        for database in catalog.databases.values():
            bodies += [(each.kind, each.body) for each in (*database.functions.values(), *database.procedures.values())]
        bodies += [(kind, body) for sql in _BODIES for kind, body in self._source.rows(sql)]
        pairs = self._logged.union(*[_pairs(kind, body) for kind, body in bodies])
        inner = {word for kind, word in pairs if kind != "PROCEDURE"}
        return {word for _, word in pairs} if _CALL in inner else inner


def _pairs(kind: str, body: str) -> set[tuple[str, str]]:
    return {(kind, word) for word in _WORDS.findall(body.lower())}
