"""The objects of a database that an account cannot see.

information_schema lists only objects on which the account has a privilege, so an empty list proves nothing.  The account's
grants show whether a list is complete.
"""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.exporting.snapshot import READ_ROUTINES, Snapshot
from fauna.link.exceptions import Error
from fauna.link.interface import Link

_NAME: Final = r"\*|`(?:[^`]|``)*`"
_GRANT: Final = re.compile(
    rf"(?P<verb>GRANT|REVOKE) (?P<privileges>.+?) ON (?P<database>{_NAME})\.(?P<table>{_NAME}) (?:TO|FROM) "
    r"(?P<grantee>(?:`[^`]*`|\S)+)",
    re.DOTALL,
)
ALL: Final = "ALL PRIVILEGES"
_PARTIAL_REVOKES: Final = "SHOW VARIABLES LIKE 'partial_revokes'"  # makes % and _ ordinary characters in grants
_UNKNOWN_VARIABLE: Final = 1193
_LISTS_ROUTINES: Final = frozenset({"EXECUTE", "ALTER ROUTINE", "CREATE ROUTINE", "SHOW_ROUTINE", "SHOW CREATE ROUTINE"})


def refuse_masks(link: Link) -> None:
    """Make a read of a secret column without DECRYPT an error, so that no mask is copied.  MySQL and MariaDB have no masks."""
    try:
        link.run("SET mask_secrets = OFF")
    except Error as problem:
        if problem.errno != _UNKNOWN_VARIABLE:
            raise


def hidden_objects(source: Snapshot, *, programs: bool = True) -> list[str]:
    """Describe each kind of object that may exist unseen, with the grant that shows it.

    programs: also triggers, events and routines"""
    try:
        lines = source.strings("SHOW GRANTS")
    except Error as problem:
        return [f"any objects that the account cannot see; its grants are unknown: {problem.message}"]
    held = privileges_on_database(source, lines)
    if ALL in held:
        return []
    scope = f"ON {quote_name(source.database)}.*"
    needed = {"SELECT": "other tables and views"} | ({"TRIGGER": "triggers", "EVENT": "events"} if programs else {})
    missing = {what: f"{privilege} {scope}" for privilege, what in needed.items() if privilege not in held}
    if programs and not held & _LISTS_ROUTINES and not _reads_routine_table(source, _parsed(lines)):
        missing["procedures and functions"] = READ_ROUTINES
    return [f"{what}, if there are any: the source account cannot see them without {grant}" for what, grant in missing.items()]


def privileges_on_database(source: Snapshot, lines: list[str]) -> set[str]:
    """Return the privileges that an account with these lines of SHOW GRANTS is certain to have on the whole database."""
    wildcards = source.is_mariadb or not any(row[1] == "ON" for row in source.link.run(_PARTIAL_REVOKES).rows)
    return _privileges(_parsed(lines), source.database, wildcards=wildcards)


def _parsed(lines: list[str]) -> list[re.Match[str]]:
    return [found for line in lines if (found := _GRANT.match(line))]


def _reads_routine_table(source: Snapshot, grants: list[re.Match[str]]) -> bool:
    global_grants = [grant for grant in grants if grant["database"] == "*" or grant["verb"] == "REVOKE"]
    if {"SELECT", ALL} & _privileges(global_grants, source.database):
        return True
    return source.is_mariadb and bool({"SELECT", ALL} & _privileges(grants, "mysql", "`proc`"))


def _privileges(grants: list[re.Match[str]], database: str, table: str = "*", *, wildcards: bool = True) -> set[str]:
    """Return the privileges that the account is certain to have on all of `database`, or on the quoted `table` in it."""
    held: set[str] = set()
    matching: dict[str, list[re.Match[str]]] = {}  # by user or role
    for grant in grants:
        is_named = grant["database"] == quote_name(database)
        if grant["verb"] == "REVOKE":
            held -= _named(grant) | {ALL} if is_named else set()
        elif grant["database"] == "*" or is_named and grant["table"] == table != "*":
            held |= _named(grant)
        elif grant["table"] == "*" and (_covers(grant["database"], database) if wildcards else is_named):
            matching.setdefault(grant["grantee"], []).append(grant)
    return held.union(*map(_applied, matching.values()))


def _named(grant: re.Match[str]) -> set[str]:
    return {each.strip() for each in grant["privileges"].split(",")}


def _applied(grants: list[re.Match[str]]) -> set[str]:
    """Return the privileges from one grantee's grants that match a database.

    A server applies only one of them, and prefers a name without wildcards.  Servers order patterns differently, so only the
    privileges that all patterns give are certain.
    """
    exact = [grant for grant in grants if not {"%", "_"} & set(_pattern_parts(grant["database"]))]
    limited = [named for named in map(_named, exact or grants) if ALL not in named]
    return set.intersection(*limited) if limited else {ALL}


def _pattern_parts(granted: str) -> list[str]:
    return re.findall(r"\\.|.", granted[1:-1].replace("``", "`"), re.DOTALL)


def _covers(granted: str, database: str) -> bool:
    """Match a database against the name in a grant, which is a LIKE pattern."""
    pattern = "".join({"%": ".*", "_": "."}.get(part) or re.escape(part[-1]) for part in _pattern_parts(granted))
    return re.fullmatch(pattern, database, re.DOTALL) is not None
