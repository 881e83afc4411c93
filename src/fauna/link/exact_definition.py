"""Corrections to SHOW CREATE TABLE, which does not print every value exactly.

It rounds FLOAT defaults to six digits, and prints four-byte characters in ENUM and SET members (on MariaDB also in defaults)
as question marks.  MariaDB prints binary defaults as raw bytes.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable
from typing import Any, Final

from fauna.link.sql_text import masked, replaced

STRING: Final = re.compile(r"'_*'")
"""A string literal in masked text."""
_COLUMN: Final = re.compile(r"\s+(?P<name>`_*`) (?P<type>\w+)(?P<size>\([^)]*\))?")
_DEFAULT: Final = re.compile(r" DEFAULT ('_*'|-?[0-9.]+(?:e[-+]?\d+)?)(?=[ ,]|\Z)")
_INTRODUCED: Final = re.compile(r"\b_[a-z]\w+'_*'")
_PRINTED_BYTE: Final = re.compile(r"x(?:[0189A-F][0-9A-F]|7F)")
_NOT_UTF8: Final = re.compile("[\udc80-\udcff]")
_NARROW_CHARSET: Final = re.compile(r"(?:CHARACTER SET |CHARSET=)(?!utf8mb4|utf16|utf32|gb18030|binary)")
_ESCAPES: Final = str.maketrans({"\\": "\\\\", "'": "''", "\0": r"\0", "\n": r"\n", "\r": r"\r"})
_UNESCAPED: Final = {"0": "\0", "n": "\n", "r": "\r", "Z": "\x1a"}


def unescaped(content: str) -> str:
    """Return the value of what a server prints between the quotes of a string in a definition."""
    return re.sub(r"\\(.)|''", lambda escape: _UNESCAPED.get(escape[1], escape[1] or "'"), content, flags=re.DOTALL)


def decoded(definition: bytes) -> str:
    """Decode a definition; strings that are not UTF-8 become hexadecimal literals."""
    text = definition.decode("utf-8", "surrogateescape")

    def literal(found: re.Match[str]) -> str:
        shown = text[found.start() : found.end()]
        if not _NOT_UTF8.search(shown):
            return shown
        value = unescaped(shown[1:-1])
        space = "" if text[found.start() - 1] in " (," else " "  # after an introducer
        return f"{space}X'{value.encode('utf-8', 'surrogateescape').hex()}'"

    return replaced(text, STRING, literal).encode("utf-8", "surrogateescape").decode("utf-8", "replace")


def misprinted_literals(definition: str) -> list[str]:
    """Report the literals in a table's expressions that may have had a byte which MariaDB prints as text, such as xFF."""
    literals = [definition[slice(*found.span())] for found in _INTRODUCED.finditer(masked(definition))]
    return [
        f"the literal {each[:40]} is copied as text, but MariaDB also prints a byte in that way; write bytes as x'…' alone"
        for each in literals
        if _PRINTED_BYTE.search(each)
    ]


def exact_table(values: DefinitionValues, definition: str, doubts: list[str], *, exact_texts: bool) -> str:
    """Replace inexact values by those that queries return, and add the ones that no query returns to `doubts`.

    exact_texts  the server prints all characters, so a question mark is a real one"""
    lines = definition.split("\n")
    options = next((masked(line) for line in lines if line.startswith(")")), "")
    for place, line in enumerate(lines):
        mask = masked(line)
        found = _COLUMN.match(mask)
        if found is None:
            continue
        column = _ColumnReader(values, line[found.start("name") : found.end("name")], doubts)
        if found["type"] == "float" and not found["size"]:
            lines[place] = column.with_float_default(line)
        elif "?" in line and not exact_texts and not _NARROW_CHARSET.search(mask if "CHARACTER SET" in mask else options):
            line = column.with_text_default(line)
            lines[place] = column.with_members(line, found) if found["type"] in ("enum", "set") else line
    return "\n".join(lines)


def _quoted(text: str) -> str:
    return f"'{text.translate(_ESCAPES)}'"


class _ColumnReader:
    """Corrections to the definition of one column, whose name is quoted."""

    def __init__(self, values: DefinitionValues, name: str, doubts: list[str]) -> None:
        self._values = values
        self._name = name
        self._doubts = doubts

    def with_float_default(self, line: str) -> str:
        default = _DEFAULT.search(masked(line))
        if default is None:
            return line
        shown = line[default.start(1) : default.end(1)].strip("'")
        value = self._values.float_default(self._name)
        if value is None and float(shown):
            self._doubts.append(f"the default {shown} of the column {self._name} may be rounded: the source shows six digits")
        if value is None or struct.pack("f", float(value)) == struct.pack("f", float(shown)):
            return line
        return f"{line[: default.start(1)]}{float(value)!r}{line[default.end(1) :]}"

    def with_text_default(self, line: str) -> str:
        default = _DEFAULT.search(masked(line))
        if default is None or "?" not in (shown := line[default.start(1) : default.end(1)]):
            return line
        value = self._values.text_default(self._name)
        if value is None:
            self._doubt(f"the default {shown}")
            return line
        literal = f"X'{value.hex()}'" if isinstance(value, bytes) else _quoted(value)
        return line[: default.start(1)] + literal + line[default.end(1) :]

    def with_members(self, line: str, column: re.Match[str]) -> str:
        members = list(STRING.finditer(column.string, *column.span("size")))
        for place, member in reversed(list(enumerate(members))):
            shown = line[member.start() : member.end()]
            if "?" not in shown:
                continue
            value = self._values.member(self._name, place, is_set=column["type"] == "set")
            if value is None:
                self._doubt(f"the member {shown}")
            else:
                line = line[: member.start()] + _quoted(value) + line[member.end() :]
        return line

    def _doubt(self, what: str) -> None:
        self._doubts.append(
            f"{what} of the column {self._name} may have lost a character: the source shows emoji and the like as ?"
        )


class DefinitionValues:
    """Read-only queries for the values in a table's definition.  Names are quoted, and None means that a value is unknown.

    value  returns the first value of a query, or None if the query has no row or is refused"""

    def __init__(self, value: Callable[[str], Any], table: str) -> None:
        self._value = value
        self._table = table

    def float_default(self, column: str) -> Any:
        return self._default(f"DEFAULT({column}) + 0e0")

    def text_default(self, column: str) -> Any:
        return self._default(f"DEFAULT({column})")

    def member(self, column: str, place: int, *, is_set: bool) -> str | None:
        """Read an ENUM or SET member from the default or from a row that holds it."""
        for value, is_default in ((f"DEFAULT({column})", True), (column, False)):
            holds = f"{value} & {1 << place}" if is_set else f"{value} + 0 = {place + 1}"
            text = f"CONVERT({value} USING utf8mb4)"
            if is_set:
                text = f"SUBSTRING_INDEX(SUBSTRING_INDEX({text}, ',', BIT_COUNT({value} & {(2 << place) - 1})), ',', -1)"
            if is_default:
                found = self._default(f"IF({holds}, {text}, NULL)")
            else:
                found = self._value(f"SELECT {text} FROM {self._table} WHERE {holds} LIMIT 1")
            if found is not None:
                return str(found)
        return None

    def _default(self, expression: str) -> Any:
        """Evaluate DEFAULT(), which needs a row: a real one, or for an empty table that of an outer join."""
        found = self._value(f"SELECT {expression} FROM {self._table} LIMIT 1")
        outer = f"SELECT {expression} FROM (SELECT 1) AS `one row` LEFT JOIN {self._table} ON FALSE"
        return self._value(outer) if found is None else found
