"""Changed rows and definitions as lines of text, for `faunadb undo` and `faunadb diff`."""

from __future__ import annotations

import difflib
import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fauna.printable import printable, printable_json

_VALUE_MAX: Final = 200
type Values = Mapping[str, Any]


def as_json(document: object, indent: int | None = None) -> str:
    """Return a document as JSON, with bytes in hexadecimal and times in ISO 8601."""
    return printable_json(json.dumps(document, ensure_ascii=False, indent=indent, default=_plain))


def _plain(value: Any) -> str:
    return str(value.hex() if isinstance(value, bytes) else value.isoformat())


def changed_columns(old: Values, new: Values) -> list[str]:
    """Return the columns that both rows have, with different values."""
    return [name for name, value in new.items() if name in old and old[name] != value]


def row_line(table: str, key: Values | None, old: Values | None, new: Values | None) -> str:
    """Return `+` or `-` and a whole row, or `~` and the key and the changed values."""
    if old is None or new is None:
        return printable(f"{'+' if old is None else '-'} {table}  {pairs(new or old or {})}")
    changes = [f"{name}: {_value(old[name])} -> {_value(new[name])}" for name in changed_columns(old, new)]
    return printable(f"~ {table}  {pairs(key or {})}  {', '.join(changes)}")


def pairs(values: Values) -> str:
    return " ".join([f"{name}={_value(value)}" for name, value in values.items()])


def _value(value: Any) -> str:
    text = "NULL" if value is None else f"0x{value.hex()}" if isinstance(value, bytes) else as_json(value)
    return text if len(text) <= _VALUE_MAX else f"{text[:_VALUE_MAX]}…"


def definition_lines(title: str, old: str | None, new: str | None) -> Iterator[str]:
    """Yield a heading, and the lines of the two CREATE statements that differ."""
    yield printable(f"{'+' if old is None else '-' if new is None else '~'} {title}")
    lines = difflib.unified_diff((old or "").splitlines(), (new or "").splitlines(), n=0, lineterm="")
    yield from [printable(f"    {line[0]} {line[1:]}") for line in list(lines)[2:] if not line.startswith("@@")]
