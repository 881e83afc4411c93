"""Audit rules: those of MariaDB's server_audit, plus a table filter."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase
from typing import Any, Final

from fauna.errors import error
from fauna.nodes import immutable

EVENTS: Final = ("CONNECT", "QUERY", "TABLE", "QUERY_DDL", "QUERY_DML", "QUERY_DML_NO_SELECT", "QUERY_DCL")
DCL: Final = "QUERY_DCL"
DDL: Final = "QUERY_DDL"
DML: Final = "QUERY_DML"
OTHER: Final = "QUERY"


@immutable
class Rules:
    """The rules that select audit records.

    events          a subset of EVENTS
    only, but       the users to include (if any are named) and to exclude
    tables          patterns of the tables whose reads and writes are recorded; empty means all
    characters_max  the length limit of a statement's text
    """

    events: frozenset[str] = frozenset()
    only: frozenset[str] = frozenset()
    but: frozenset[str] = frozenset()
    tables: tuple[str, ...] = ()
    characters_max: int = 1024

    @property
    def on(self) -> bool:
        return bool(self.events)

    @property
    def connections(self) -> bool:
        """Return whether connections are recorded.  As in MariaDB, the user filters do not apply."""
        return "CONNECT" in self.events

    def asks_of_rows(self, user: str) -> bool:
        """Return whether this user's reads or writes may have to be recorded."""
        return self._applies_to_user(user) and not self.events.isdisjoint({"QUERY", "TABLE", DML, "QUERY_DML_NO_SELECT"})

    def wants(self, user: str, event: str, *, writes: bool = False, tables: Collection[str] = ()) -> bool:
        """Return whether a statement is recorded.  `event` is DCL, DDL, DML or OTHER; `tables` are 'database.table' names."""
        events = self.events
        if not self._applies_to_user(user):
            return False
        if event == DML:
            meant = not events.isdisjoint({"QUERY", "TABLE", DML}) or writes and "QUERY_DML_NO_SELECT" in events
            return meant and (not self.tables or any(self._names(table) for table in tables))
        return "QUERY" in events or event in events

    def _applies_to_user(self, user: str) -> bool:
        return user in self.only if self.only else user not in self.but

    def _names(self, table: str) -> bool:
        return any(fnmatchcase(table, pattern) for pattern in self.tables)


NOTHING: Final = Rules()


def rules_of(values: Mapping[str, Any]) -> Rules:
    """Build the rules from the global variables."""
    if not values["server_audit_logging"]:
        return NOTHING
    return Rules(
        frozenset(_listed(values["server_audit_events"])) or frozenset(EVENTS),
        frozenset(_listed(values["server_audit_incl_users"])),
        frozenset(_listed(values["server_audit_excl_users"])),
        tuple(_listed(values["server_audit_incl_tables"])),
        values["server_audit_query_log_limit"],
    )


def events(name: str, value: Any) -> str:
    """Normalize a list of events; raise error 1231 if it is invalid."""
    found = [each.upper() for each in _listed("" if value is None else str(value))]
    for each in found:
        if each not in EVENTS:
            raise error("WRONG_VALUE_FOR_VAR", name, each)
    return ",".join(dict.fromkeys(found))


def table_patterns(name: str, value: Any) -> str:
    """Normalize a list of 'database.table' patterns with the wildcards * and ?; raise error 1231 if it is invalid."""
    found = _listed("" if value is None else str(value))
    for each in found:
        if "." not in each.strip("."):
            raise error("WRONG_VALUE_FOR_VAR", name, each)
    return ",".join(found)


def _listed(value: str) -> list[str]:
    return [each.strip() for each in value.split(",") if each.strip()]
