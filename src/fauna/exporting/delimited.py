"""CSV output (RFC 4180) that both spreadsheets and `faunadb import` read without loss.

NULL is an empty cell, and an empty string is "".  Bytes that are not text are written in hexadecimal (0x…).
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from fauna.exporting.snapshot import Column
from fauna.link.exceptions import InterfaceError

NULL: Final = r"\N"  # as SELECT … INTO OUTFILE and mariadb-dump --tab write it
_UNSEEN: Final = r"[\s\x00-\x1f\x7f\ufeff\u200b-\u200f\u202a-\u202e\u2060-\u2069]"
FORMULA: Final = re.compile(rf"'*(?:{_UNSEEN}*[=+\-@＝＋－＠]|[\t\r\n\x00])")
"""Text that a spreadsheet may evaluate as a formula, including such text that already has a leading apostrophe."""
_INNER_FORMULA: Final = r"[;,\t][^\w;,\t]*[=+\-@＝＋－＠]"
"""A formula after a character that a spreadsheet in another locale takes for the delimiter."""
_MOMENTS: Final = frozenset({"date", "datetime", "timestamp", "time"})
_IN_NUMBERS_AND_DATES: Final = frozenset("0123456789+-.:e ")
_PLAIN_BELOW: Final = 1e15  # spreadsheets and SQLite show larger numbers with an exponent
_HEX: Final = re.compile(r"0x(?:[0-9A-Fa-f]{2})*")


@dataclass(frozen=True, slots=True)
class Form:
    """CSV output options.

    formulas  do not escape text that a spreadsheet would evaluate as a formula
    """

    delimiter: str = ","
    formulas: bool = False


def lines(columns: Sequence[Column], rows: Iterable[Sequence[Any]], form: Form) -> Iterator[str]:
    """Yield the header record, then one record per row.  A record spans several lines if a value does."""
    special = re.compile(
        rf'["\r\n{re.escape(form.delimiter)}]|{_INNER_FORMULA}|\A\s|\s\Z|\A\Z|\A{re.escape(NULL)}\Z|\A(?:#|`|(?i:sep=))'
    )
    writers = [_writer(column, form, special) for column in columns]
    yield form.delimiter.join([_cell(column.name, form, special) for column in columns]) + "\r\n"
    for row in rows:
        cells = ["" if value is None else write(value) for write, value in zip(writers, row, strict=True)]
        if not any(cells):
            if form.delimiter in NULL:
                raise InterfaceError(
                    0, f"a row of NULLs is written as {NULL}, which contains the delimiter; use another --delimiter"
                )
            cells[0] = NULL  # a blank line would not be read as a row
        yield form.delimiter.join(cells) + "\r\n"


def _cell(text: str, form: Form, special: re.Pattern[str]) -> str:
    """Return a name or a text as a cell that a spreadsheet does not run."""
    if not form.formulas and FORMULA.match(text):
        text = f"'{text}"
    return '"' + text.replace('"', '""') + '"' if special.search(text) else text


def _writer(column: Column, form: Form, special: re.Pattern[str]) -> Any:
    if column.is_number or column.data_type in _MOMENTS:
        plain: Callable[[str], str] = column.float_text if column.data_type == "float" else str
        return (lambda value: f'"{plain(value)}"') if form.delimiter in _IN_NUMBERS_AND_DATES else plain

    def write(value: str | bytes) -> str:
        return _cell(text_of(value, binary=column.is_binary), form, special)

    return write


def single_precision(value: float) -> float:
    return float(struct.unpack("f", struct.pack("f", value))[0])


def float_number(column: Column, value: str) -> str:
    """Return a FLOAT for a format that stores numbers, not their notation: 1.2345679e+08 would there be 123456790."""
    stored = single_precision(float(value))
    return f"{stored:.0f}" if stored.is_integer() and abs(stored) < _PLAIN_BELOW else column.float_text(repr(stored))


def text_of(value: str | bytes, *, binary: bool) -> str:
    """Return bytes as text if they are text, otherwise in hexadecimal."""
    if isinstance(value, bytes):
        try:
            text = value.decode("utf-8")
        except UnicodeDecodeError:
            return f"0x{value.hex().upper()}"
        return f"0x{value.hex().upper()}" if _HEX.fullmatch(text) or "\0" in text else text
    return f"0x{value.encode().hex().upper()}" if binary and _HEX.fullmatch(value) else value
