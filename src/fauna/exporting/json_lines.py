"""JSON output: one object per line, either as JSON Lines or inside an array.

Integers and floating-point values are JSON numbers.  DECIMAL values, dates and times are strings, so that nothing is rounded.
JSON values are embedded unchanged.  Bytes that are not text are written in hexadecimal (0x…).
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.exporting.delimited import text_of
from fauna.exporting.snapshot import Column

_PLAIN: Final = frozenset("tinyint smallint mediumint int bigint double year bit".split())
_ZEROFILL: Final = re.compile(r"\A0+(?=[0-9])")


def lines(columns: Sequence[Column], rows: Iterable[Sequence[Any]]) -> Iterator[str]:
    names = [json.dumps(column.name, ensure_ascii=False) for column in columns]
    for row in rows:
        yield (
            "{"
            + ", ".join([f"{name}: {_json(value, column)}" for name, value, column in zip(names, row, columns, strict=True)])
            + "}\n"
        )


def array(columns: Sequence[Column], rows: Iterable[Sequence[Any]]) -> Iterator[str]:
    yield "["
    for number, line in enumerate(lines(columns, rows)):
        yield (",\n" if number else "\n") + line[:-1]
    yield "\n]\n"


def _json(value: Any, column: Column) -> str:
    if value is None:
        return "null"
    if column.data_type in _PLAIN:
        return _ZEROFILL.sub("", str(value))
    if column.data_type == "float":
        return column.float_text(value)
    text = text_of(value, binary=column.is_binary)
    if column.is_json and is_standard(text):
        return re.sub(r"[\r\n][ \t\r\n]*", " ", text)  # as it is stored, so that no number passes through a float
    return json.dumps(text, ensure_ascii=False)


def is_standard(document: str | bytes) -> bool:
    """Tell whether a JSON value can be embedded.  MariaDB also accepts some that other parsers refuse, such as `1.`."""
    try:
        json.loads(document, parse_int=str, parse_float=str)
    except ValueError, RecursionError:
        return False
    return True
