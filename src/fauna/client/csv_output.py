"""CSV output of the shell: RFC 4180, with spreadsheet formulas escaped."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.client.tables import NUMBER_CODES
from fauna.link.interface import Shape

_UNSEEN: Final = r"[\s\x00-\x1f\x7f\ufeff\u200b-\u200f\u202a-\u202e\u2060-\u2069]"
_FORMULA: Final = re.compile(rf"{_UNSEEN}*[=+\-@＝＋－＠]|[\t\r\n\x00]")
"""The prefixes that make a spreadsheet treat text as a formula."""
_QUOTED: Final = re.compile(r'[",\s\x00-\x1f;]|\A\Z')


def comma_separated(shape: Shape, rows: Iterable[Sequence[Any]], *, header: bool = True) -> Iterator[str]:
    """Yield the CSV record of each row. NULL is an empty cell, and an empty string is "".

    Text that looks like a formula gets a leading apostrophe, as when typed into a spreadsheet. Numbers are unchanged.
    """
    numbers = [column.type_code in NUMBER_CODES for column in shape.columns]
    if header:
        yield ",".join([_cell(name) for name in shape.names])
    for row in rows:
        yield ",".join([_cell(value, number=number) for value, number in zip(row, numbers, strict=True)])


def _cell(value: Any, *, number: bool = False) -> str:
    if value is None:
        return ""
    if isinstance(value, bytes):
        try:
            value = value.decode()
        except UnicodeDecodeError:
            return f"0x{value.hex().upper()}"
    text = str(value)
    if not number and _FORMULA.match(text):
        text = f"'{text}"
    return f'"{text.replace(chr(34), chr(34) * 2)}"' if _QUOTED.search(text) else text
