"""Column defaults in SQLite's syntax.  They come from the exact table definition, because information_schema alters them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from fauna.catalog.literals import quote_name, quote_plain
from fauna.exporting.delimited import float_number
from fauna.exporting.snapshot import Column, Snapshot
from fauna.link.sql_text import masked

_LITERAL: Final = r"(?:_\w+ ?)?(?:[xb]?'_*'|0x[0-9a-f]+)|-?[0-9.]+(?:e[-+]?\d+)?"
_DEFAULT: Final = re.compile(
    rf" DEFAULT (?:(?P<literal>{_LITERAL})|\((?P<enclosed>{_LITERAL})\)|(?P<now>current_timestamp(?:\(\))?))(?=[ ,]|\Z)", re.I
)
_NOW: Final = {"date": "CURRENT_DATE", "time": "CURRENT_TIME"}


def defaults_of(source: Snapshot, definition: str, columns: Sequence[Column], collations: dict[str, str]) -> dict[str, str]:
    """Return the defaults that SQLite can hold, by column name."""
    mask, defaults = masked(definition), {}
    lines = {definition[slice(*line.span(1))]: line.span() for line in re.finditer(r"^ +(`_*`) .*", mask, re.MULTILINE)}
    for column in columns:
        found = _DEFAULT.search(mask, *lines.get(quote_name(column.name), (0, 0)))
        if found is None or found["enclosed"] and not column.data_type.endswith(("text", "blob", "json")):
            continue
        if not found["now"]:
            literal = definition[slice(*found.span(found.lastgroup or 0))]
            defaults[column.name] = _constant(source, column, literal, collations[column.name])
        elif not column.is_number:
            defaults[column.name] = _NOW.get(column.data_type, "CURRENT_TIMESTAMP")
    return defaults


def _constant(source: Snapshot, column: Column, literal: str, collation: str) -> str:
    """Translate a literal.  The server decodes strings, so its own rules for escapes and character sets apply."""
    if column.data_type == "bit":
        return source.strings(f"SELECT CAST({literal} AS UNSIGNED)")[0]
    if column.is_number:
        number = literal.strip("'")
        return float_number(column, number) if column.data_type == "float" else number
    if column.is_binary or column.data_type in ("enum", "set") and collation in ("", "binary"):
        return f"X'{source.strings(f'SELECT HEX(CAST({literal} AS BINARY))')[0]}'"
    charset = collation.partition("_")[0] or "utf8mb4"
    (digits,) = source.strings(f"SELECT HEX(CONVERT(CONVERT({literal} USING {charset}) USING utf8mb4))")
    text = bytes.fromhex(digits).decode()
    return f"(CAST(X'{digits}' AS TEXT))" if "\0" in text else quote_plain(text)
