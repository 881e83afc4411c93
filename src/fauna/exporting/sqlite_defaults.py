"""Column defaults in SQLite's syntax.  They come from the exact table definition, because information_schema alters them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.literals import quote_plain
from fauna.exporting.delimited import float_number
from fauna.exporting.snapshot import Column, Snapshot
from fauna.foreign import Tree
from fauna.parser.lexer import LITERALS

_NOW: Final = {"date": "CURRENT_DATE", "time": "CURRENT_TIME"}


def defaults_of(source: Snapshot, definition: str, columns: Sequence[Column], collations: dict[str, str]) -> dict[str, str]:
    """Return the defaults that SQLite can hold, by column name."""
    defined, defaults = {each.name.value: each for each in Tree(definition).columns}, {}
    for column in columns:
        first = defined[column.name].find("DEFAULT").next
        if first.inner and column.data_type.endswith(("text", "blob", "json")):  # MySQL requires these parentheses
            value = first.inner
        else:
            value = first.to(first.next if first.is_call or first.key.startswith(("-", "_")) else first)
        if value[-1].kind in LITERALS and (len(value) == 1 or len(value) == 2 and value[0].key.startswith(("-", "_"))):
            defaults[column.name] = _constant(source, column, str(value), collations[column.name])
        elif first.key == "CURRENT_TIMESTAMP" and not value[-1].inner and not column.is_number:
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
