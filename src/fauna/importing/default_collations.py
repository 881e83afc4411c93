"""The collations that MySQL 8 and MariaDB 11 imply where a definition names none, spelled out for FaunaDB.  Pure."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial
from typing import Final

from fauna.link.sql_text import masked, replaced

_CHARSET: Final = r"(?:charset|character\s+set)[\s=]+(?P<charset>\w+)\b"
_ATTRIBUTES: Final = r"(?:\s+(?:not|null|unique|primary|key|default|\w+\s*=\s*\w+))*"  # of a column or table
_OF_TYPE: Final = re.compile(rf"(?i)(?:(?<=\))|(?<=char)|(?<=text))\s+{_CHARSET}(?!{_ATTRIBUTES}\s+(?:collate|binary)\b)")
_TABLE_STATEMENT: Final = re.compile(r"(?i)\b(?:CREATE|ALTER|REPLACE)\s+(?:TEMPORARY\s+)?TABLE\b[^;]*")
_TABLE_OPTION: Final = re.compile(rf"(?i)\b{_CHARSET}")
_JSON_TABLE_TEXT: Final = re.compile(r"""(?i)(?:char(?:\s*\(\s*\d+\s*\))?|text)(?=\s+path\s*['"])""")
_CONVERT_PART: Final = re.compile(r"(?i)(?:\b(?P<call>convert|json_\w+)\s*)?\(|(?:\busing\s+(?P<charset>utf8\w*)\s*)?\)")
_UNICODE: Final = frozenset({"utf8mb3", "utf8mb4", "ucs2", "utf16", "utf32"})


def default_collation(version: str, charset: str = "utf8mb4") -> str:
    """Return the collation that a character set implies on a server of this version, or '' if it is the same as here."""
    release = tuple(map(int, re.findall(r"\d+", version.removeprefix("5.5.5-"))[:2]))
    charset = "utf8mb3" if charset == "utf8" else charset
    if "MariaDB" in version:
        return f"{charset}_uca1400_ai_ci" if release >= (11, 5) and charset in _UNICODE else ""
    return "utf8mb4_0900_ai_ci" if release >= (8, 0) and charset == "utf8mb4" else ""


def with_default_collation(definition: str, version: str, collation_of: Callable[[str], str | None]) -> str:
    """Spell out the source's collation for the casts, parameters, variables and tables that name only a character set.

    collation_of  returns the collation of the definition's "database" or "connection", which JSON_TABLE's columns get
    """
    if not default_collation(version):
        return definition

    def column(found: re.Match[str]) -> str:
        collation = collation_of("database" if "MariaDB" in version else "connection")
        return f"{found[0]} collate {collation}" if collation else found[0]

    definition = _with_casts(definition, version, collation_of)
    typed = replaced(replaced(definition, _JSON_TABLE_TEXT, column), _OF_TYPE, partial(_collated, version))
    return replaced(typed, _TABLE_STATEMENT, lambda found: _with_table_collation(typed[slice(*found.span())], version))


def _with_casts(definition: str, version: str, collation_of: Callable[[str], str | None]) -> str:
    """Turn CONVERT(x USING utf8mb4), which cannot name a collation, into CONVERT(x, CHAR CHARSET utf8mb4)."""
    calls: list[str] = []

    def needs_cast(charset: str) -> bool:
        if not default_collation(version, charset):
            return False
        if "MariaDB" not in version:
            return True
        # In MariaDB, CONVERT keeps the JSON type, and yields to the collation of a column, which is usually the database's.
        return not any(call.startswith("json_") for call in calls) and "_general_ci" not in (collation_of("database") or "")

    def part(found: re.Match[str]) -> str:
        if found[0].endswith("("):
            calls.append((found["call"] or "").lower())
        elif calls and calls.pop() == "convert" and found["charset"] and needs_cast(found["charset"].lower()):
            return f", char charset {found['charset']})"
        return definition[slice(*found.span())]

    return replaced(definition, _CONVERT_PART, part)


def _collated(version: str, clause: re.Match[str]) -> str:
    collation = default_collation(version, clause["charset"].lower())
    return f"{clause[0]} collate {collation}" if collation else clause[0]


def _with_table_collation(statement: str, version: str) -> str:
    for clauses in reversed(list(re.finditer(r"[^()]+", masked(statement)))):
        found = _TABLE_OPTION.search(clauses.string, *clauses.span())
        if found and not re.search(r"(?i)\b(?:collate|binary)\b", clauses[0]):
            statement = statement[: found.start()] + _collated(version, found) + statement[found.end() :]
    return statement
