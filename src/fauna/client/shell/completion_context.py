"""Detection of the kind of name at the cursor. It is a pure heuristic over the preceding words, not a parser."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Final

SCANNED_MAX: Final = 20_000  # characters around the cursor
_NAME: Final = r"(?:`[^`]*`|[\w$]+)"
_TYPED: Final = re.compile(rf"((?:{_NAME}\.)*)(`[^`]*|[\w$]*)\Z")
_HIDDEN: Final = re.compile(r"'(?:[^'\\]|\\.|'')*'|\"(?:[^\"\\]|\\.|\"\")*\"|/\*.*?\*/|(?:--\s|#)[^\n]*", re.DOTALL)
_TABLES: Final = re.compile(
    rf"\b(?:from|join|update|into|table|,)\s+({_NAME}(?:\.{_NAME})?)(?:\s+(?:as\s+)?(?!(?:set|on|where|join|left|right|inner|cross|"
    rf"natural|straight_join|order|group|limit|using|values?|select|for|having|union)\b)({_NAME}))?",
    re.IGNORECASE,
)
_BEFORE_TABLE: Final = re.compile(
    rf"\b(?:from|join|into|update|table|truncate|describe|desc|(?:from|table|tables)\s+{_NAME}(?:\s+{_NAME})?\s*,)\s*\Z",
    re.IGNORECASE,
)
_BEFORE_DATABASE: Final = re.compile(r"(?:^\s*|\\)u(?:se)?\s+\Z|\b(?:database|schema)\s+\Z", re.IGNORECASE)
_BEFORE_FILE: Final = re.compile(r"\s*(?:source|tee|\\\.|\\T|\\import)\s+(\S*)\Z")


@dataclass(frozen=True, slots=True)
class Wanted:
    """The completion context at the cursor.

    kind    'database', 'table', 'column' (or anything else in an expression), 'file' or 'none' (inside a string)
    before  the unquoted names before the last dot
    start   the part of the name typed so far
    tables  the tables that the statement names, by alias and by name
    """

    kind: str
    before: tuple[str, ...] = ()
    start: str = ""
    tables: dict[str, tuple[str, ...]] = field(default_factory=dict)


def wanted(before: str, after: str = "") -> Wanted:
    """Return the context of a cursor between `before` and `after`."""
    before = before[-SCANNED_MAX:]
    file = _BEFORE_FILE.match(before)
    if file:
        return Wanted("file", start=file[1])
    seen = _HIDDEN.sub(" ", before).rpartition(";")[2]
    typed = _TYPED.search(seen)
    if typed is None or "'" in seen or '"' in seen:
        return Wanted("none")
    names = tuple(name.strip("`") for name in re.findall(_NAME, typed[1]))
    words = seen[: typed.start()]
    start = typed[2]
    if _BEFORE_DATABASE.search(words):
        return Wanted("database", names, start)
    if _BEFORE_TABLE.search(words):
        return Wanted("table", names, start)
    rest = _HIDDEN.sub(" ", after[:SCANNED_MAX]).partition(";")[0]
    return Wanted("column", names, start, _tables_of(words + start + rest))


def _tables_of(statement: str) -> dict[str, tuple[str, ...]]:
    found: dict[str, tuple[str, ...]] = {}
    for match in _TABLES.finditer(statement):
        table = tuple(name.strip("`") for name in re.findall(_NAME, match[1]))
        found[(match[2] or table[-1]).strip("`").lower()] = table
        found.setdefault(table[-1].lower(), table)
    return found
