"""Privilege checks: granted privileges by level, with MySQL's names, and the privileges that a statement requires.

A privilege on one level applies to all levels below: server, database, table, column.  Names are spelled as in the catalog.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import field
from typing import Final, NamedTuple

from fauna import deferred
from fauna.bounded_cache import BoundedCache
from fauna.nodes import immutable

_ALLOWED_MAX: Final = 4096
GRANT_OPTION: Final = "GRANT OPTION"
Privileges = frozenset[str]
NONE: Final[Privileges] = frozenset()
_CHARACTERS: Final = deferred.pattern(r"\\.|.", re.S)
ANY_OF_ROWS: Final = ("SELECT", "INSERT", "UPDATE", "DELETE")


class RequiredPrivilege(NamedTuple):
    """A privilege on one object that a statement requires.

    privilege  its name in the error message
    database   "" for a global privilege such as RELOAD
    table      a table, view or sequence; "" for the whole database
    columns    all are required; () means that any one column suffices, as for COUNT(*); None means the table, as for DELETE
    routine    "PROCEDURE" or "FUNCTION"; `table` is then the routine's name
    instead    alternative privileges, any of which suffices
    level      "DATABASE" or "SERVER": a grant below that level does not count
    """

    privilege: str
    database: str = ""
    table: str = ""
    columns: tuple[str, ...] | None = None
    routine: str = ""
    instead: tuple[str, ...] = ()
    level: str = ""


@immutable
class Grants:
    """The privileges granted directly to one account or role.

    databases  by pattern: `%` and `_` are wildcards unless a backslash precedes them
    tables     by (database, table)
    columns    by (database, table, column)
    routines   by (database, "PROCEDURE" or "FUNCTION", name)
    """

    server: Privileges = NONE
    databases: Mapping[str, Privileges] = field(default_factory=dict)
    tables: Mapping[tuple[str, str], Privileges] = field(default_factory=dict)
    columns: Mapping[tuple[str, str, str], Privileges] = field(default_factory=dict)
    routines: Mapping[tuple[str, str, str], Privileges] = field(default_factory=dict)
    _by_lower_name: dict[tuple[str, str, str], Privileges] = field(default_factory=dict, init=False, compare=False, repr=False)

    def on_database(self, database: str) -> Privileges:
        """Return the privileges of the most specific matching pattern only, as MySQL does."""
        exact = self.databases.get(literal(database))
        if exact is not None:
            return exact
        matching = [pattern for pattern in self.databases if matches(pattern, database)]
        return self.databases[max(matching, key=specificity)] if matching else NONE

    def on_column(self, database: str, table: str, column: str) -> Privileges:
        """Return the privileges granted on the column itself, in whichever letter case its name had then."""
        return self._by_lower_name.get((database, table, column.lower()), NONE)

    def __post_init__(self) -> None:
        for (database, table, column), privileges in self.columns.items():
            key = database, table, column.lower()
            self._by_lower_name[key] = self._by_lower_name.get(key, NONE) | privileges


@immutable
class GrantedPrivileges:
    """The effective privileges of a session: those of its account, its active roles and PUBLIC.

    allowed  a cache of plan requirements that passed the check, for plans that sessions of other accounts also run
    """

    of: tuple[Grants, ...]
    allowed: BoundedCache[object, bool] = field(default_factory=lambda: BoundedCache(_ALLOWED_MAX), compare=False, repr=False)

    def lacks(self, requirement: RequiredPrivilege) -> bool:
        return self._lacks(requirement.privilege, requirement) and all(
            self._lacks(other, requirement) for other in requirement.instead
        )

    def _lacks(self, privilege: str, requirement: RequiredPrivilege) -> bool:
        database, table = requirement.database, requirement.table
        if requirement.level:
            database, table = database if requirement.level == "DATABASE" else "", ""
        for each in self.of:
            if privilege in each.server or (database and privilege in each.on_database(database)):
                return False
            if requirement.routine:
                if privilege in each.routines.get((database, requirement.routine, table), NONE):
                    return False
            elif table and privilege in each.tables.get((database, table), NONE):
                return False
        if requirement.columns is None or requirement.routine or not table:
            return True
        if requirement.columns:
            return not all(self._has_column(privilege, (database, table, column)) for column in requirement.columns)
        named = [item for each in self.of for item in each.columns.items()]
        return not any(key[:2] == (database, table) and privilege in held for key, held in named)

    def within_pattern(self, pattern: str) -> GrantedPrivileges:
        """Return the privileges that hold in every database which the pattern matches, as if they were global."""
        found = []
        for each in self.of:
            covering = [own for own in each.databases if covers(own, pattern)]
            found.append(Grants(each.server | each.databases[max(covering, key=specificity)] if covering else each.server))
        return GrantedPrivileges(tuple(found))

    def first_lacking(self, requirements: Iterable[RequiredPrivilege]) -> RequiredPrivilege | None:
        for requirement in requirements:
            if self.lacks(requirement):
                return requirement
        return None

    def _has_column(self, privilege: str, column: tuple[str, str, str]) -> bool:
        return any(privilege in each.on_column(*column) for each in self.of)


def literal(name: str) -> str:
    """Return the pattern that matches only this name."""
    return name.replace("\\", "\\\\").replace("_", "\\_").replace("%", "\\%")


def matches(pattern: str, name: str) -> bool:
    """Return whether a pattern as in GRANT … ON `shop\\_%`.* matches this name."""
    at = star = -1
    p = n = 0
    while n < len(name):
        escaped = p + 1 < len(pattern) and pattern[p] == "\\"
        if p < len(pattern) and not escaped and pattern[p] == "%":
            star, at = p, n
            p += 1
        elif p < len(pattern) and (pattern[p + escaped] == name[n] or (not escaped and pattern[p] == "_")):
            p, n = p + 1 + escaped, n + 1
        elif star >= 0:
            at += 1
            p, n = star + 1, at
        else:
            return False
    return not pattern[p:].strip("%")


def covers(own: str, other: str) -> bool:
    """Tell whether the pattern `own` matches every name that the pattern `other` matches."""
    parts = [each if each in ("%", "_") else "=" + each[-1] for each in _CHARACTERS.findall(other)]
    reached = {0}  # the numbers of parts that the prefix of `own` can match
    for each in _CHARACTERS.findall(own):
        if each == "%":
            reached = set(range(min(reached, default=len(parts) + 1), len(parts) + 1))
        else:
            fitting = [at for at in reached if at < len(parts) and parts[at] != "%"]
            reached = {at + 1 for at in fitting if each == "_" or parts[at] == "=" + each[-1]}
    return len(parts) in reached


def specificity(pattern: str) -> tuple[int, int, int, int, int]:
    """Return a sort key for how specific a pattern is: the fewer names it matches, the higher.  As in MariaDB, the pattern
    with the earlier wildcard wins a tie.
    """
    kinds = [each if each in ("%", "_") else "x" for each in _CHARACTERS.findall(pattern)]
    single, many = kinds.count("_"), kinds.count("%")
    first = next((at for at, kind in enumerate(kinds) if kind != "x"), len(kinds))
    return (0, len(kinds) - many, -many, -single, -first) if many else (1, -single, 0, 0, -first)
