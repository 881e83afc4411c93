"""The invalid ENUM value (index 0), which a server stores outside strict mode and prints as ''.

Writing '' again restores that value exactly, although the server refuses it in strict mode and otherwise warns.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from fauna.catalog.literals import quote_name
from fauna.errors import SqlError
from fauna.exporting.snapshot import Column, Snapshot, is_generated
from fauna.importing.target import as_text, value_of
from fauna.link.interface import Link
from fauna.parser import ast, parse, parse_flags_of

_OF_COLUMN: Final = re.compile(r"for column (?:`[^`]*`\.)*['`](.+)['`] at row (\d+)\Z")


class ServerWarning(NamedTuple):
    """A row of SHOW WARNINGS."""

    level: str
    number: int
    message: str


def are_in_table(source: Snapshot, table: str, columns: Iterable[Column]) -> bool:
    tests = " OR ".join(f"{quote_name(column.name)} + 0 = 0" for column in columns if column.data_type == "enum")
    return bool(tests and source.strings(f"SELECT 1 FROM {quote_name(table)} WHERE {tests} LIMIT 1"))


def other_warnings(link: Link, sql: bytes, warnings: list[ServerWarning]) -> tuple[list[ServerWarning], dict[str, str]]:
    """Return the warnings of an INSERT on its own values, except a '' for an ENUM, and the first one of each generated column."""
    if not any(_OF_COLUMN.search(each.message) for each in warnings):
        return warnings, {}
    try:
        statement = parse(sql.decode("utf-8", "surrogateescape"), parse_flags_of(value_of(link, "SELECT @@sql_mode") or ""))
    except SqlError:
        return warnings, {}
    if not isinstance(statement, ast.Insert):
        return warnings, {}
    table = quote_name(*filter(None, (statement.table.schema, statement.table.name)))
    columns = list(link.run(f"SHOW COLUMNS FROM {table}").rows)
    enums = {as_text(row[0]).lower() for row in columns if as_text(row[1]).startswith("enum(")}
    written = statement.columns or [as_text(row[0]) for row in columns if "INVISIBLE" not in as_text(row[5])]
    empty = {
        (name.lower(), str(number))
        for number, row in enumerate(statement.rows, 1)
        for name, value in zip(written, row, strict=False)
        if name.lower() in enums and isinstance(value, ast.Literal) and value.value == ""
    }
    generated = {as_text(row[0]).lower() for row in columns if is_generated(as_text(row[5]))}
    given, computed = [], dict[str, str]()
    for each in warnings:
        found = _OF_COLUMN.search(each.message)
        if found and found[1].lower() in generated:
            if each.level != "Note":  # a note is ordinary rounding, which strict mode also allows
                computed.setdefault(found[1], each.message)
        elif not found or (found[1].lower(), found[2]) not in empty:
            given.append(each)
    return given, computed
