"""The mariadb client's output formats for pipes and files, byte for byte, as pure functions from rows to text.

Text preserves the server's bytes: invalid UTF-8 is held as surrogates (PEP 383) and written back unchanged.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Any, Final

from fauna.client.statements import CHARACTERS, Piece
from fauna.link.interface import Shape

RIGHT_CODES: Final = frozenset({0, 1, 2, 3, 4, 5, 6, 8, 9, 13, 246})
COLUMN_MAX: Final = 1024  # maximum padded width of a column; longer values are not truncated
_ESCAPED: Final = {"\\": "\\\\", "\t": "\\t", "\n": "\\n", "\0": "\\0"}
_SPECIAL: Final = re.compile(r"[\\\t\n\0]")
_MARKUP: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "\0": " "})
# The characters that the mariadb client counts as two cells wide, according to the Unicode of 2003.
_WIDE: Final = re.compile(
    "[\u1100-\u1159\u115f\u2329-\u232a\u2e80-\u2e99\u2e9b-\u2ef3\u2f00-\u2fd5\u2ff0-\u2ffb\u3000-\u303e\u3041-\u3096"
    "\u3099-\u30ff\u3105-\u312c\u3131-\u318e\u3190-\u31b7\u31f0-\u321e\u3220-\u3243\u3250-\u327d\u327f-\u32fe\u3300-\u4db5"
    "\u4e00-\u9fa5\ua000-\ua48c\ua490-\ua4c6\uac00-\ud7a3\uf900-\ufa2d\ufa30-\ufa6a\ufe30-\ufe52\ufe54-\ufe66\ufe68-\ufe6b"
    "\uff01-\uff60\uffe0-\uffe6\U00020000-\U0003fffd]"
)
_NO_CHARACTER: Final = re.compile("[\udc80-\udcff]")


@dataclass(frozen=True, slots=True)
class Look:
    """Formatting options for values.

    header       print column names
    raw          do not escape tabs and newlines
    hexadecimal  print binary values as 0x…
    charset      the character set of the results
    """

    header: bool = True
    raw: bool = False
    hexadecimal: bool = False
    charset: str = "utf8mb4"


Rows = Iterable[Sequence[Any]]
Format = Callable[[Shape, Rows, Look, Piece], Iterator[str]]


def _text(value: Any, look: Look) -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, (bytes, bytearray)):
        return f"0x{value.hex().upper()}" if look.hexadecimal else value.decode("utf-8", "surrogateescape")
    return "NULL" if value is None else str(value)


def tabs(shape: Shape, rows: Rows, look: Look, piece: Piece) -> Iterator[str]:
    """Yield a tab-separated line per row, and nothing for an empty result."""
    escaped = _escaping(look)
    beginning = look.header
    for row in rows:
        if beginning:
            yield "\t".join(shape.names) + "\n"
            beginning = False
        yield "\t".join(["NULL" if value is None else escaped(_text(value, look)) for value in row]) + "\n"


def _escaping(look: Look) -> Callable[[str], str]:
    if look.raw:
        return lambda text: text
    wide = CHARACTERS.get(look.charset)
    if wide is None:
        return lambda text: _SPECIAL.sub(_escape, text) if _SPECIAL.search(text) else text
    pattern = re.compile(wide + rb"|[\\\t\n\0]")  # do not escape the second byte of a multibyte character

    def escaped(text: str) -> str:
        data = text.encode("utf-8", "surrogateescape")
        return pattern.sub(lambda match: _ESCAPED.get(match[0].decode("latin-1"), "").encode() or match[0], data).decode(
            "utf-8", "surrogateescape"
        )

    return escaped


def _escape(match: re.Match[str]) -> str:
    return _ESCAPED[match[0]]


def cells(text: str, charset: str = "utf8mb4") -> int:
    """Return the width that the mariadb client computes: one cell per byte outside UTF-8."""
    if text.isascii():
        return len(text)
    if not charset.startswith("utf8"):
        return _bytes(text)
    return len(text) + len(_WIDE.findall(text)) - len(_NO_CHARACTER.findall(text))


def _bytes(text: str) -> int:
    return len(text) if text.isascii() else len(text.encode("utf-8", "surrogateescape"))


def table(shape: Shape, rows: Rows, look: Look, piece: Piece) -> Iterator[str]:
    """Yield a framed table. A column's width is the byte length of its longest value."""
    listed = list(rows)
    if not listed:
        return
    body = [[_text(value, look) for value in row] for row in listed]
    widths = [_bytes(name) if look.header else 0 for name in shape.names]
    widths = [max(size, 4 if column.null_ok else 0) for size, column in zip(widths, shape.columns, strict=True)]
    if look.hexadecimal:  # room for two digits where there would be one character
        binary = [any(isinstance(row[place], bytes) for row in listed) for place in range(len(widths))]
        widths = [2 + 2 * size if doubled else size for size, doubled in zip(widths, binary, strict=True)]
    for row in body:
        widths = [max(size, _bytes(text)) for size, text in zip(widths, row, strict=True)]
    right = [column.type_code in RIGHT_CODES for column in shape.columns]
    frame = "+" + "".join(["-" * (size + 2) + "+" for size in widths]) + "\n"
    yield frame
    if look.header:
        yield _line(shape.names, widths, [False] * len(widths), look.charset)
        yield frame
    for row in body:
        yield _line(row, widths, right, look.charset)
    yield frame


def _line(texts: Sequence[str], widths: Sequence[int], right: Sequence[bool], charset: str) -> str:
    parts = []
    for text, size, to_the_right in zip(texts, widths, right, strict=True):
        room = " " * (min(size, COLUMN_MAX) - cells(text, charset))
        parts.append(room + text if to_the_right and size <= COLUMN_MAX else text + room)
    return f"| {' | '.join(parts)} |\n".replace("\0", " ")


def vertical(shape: Shape, rows: Rows, look: Look, piece: Piece) -> Iterator[str]:
    """Yield a line per value."""
    widest = max(map(_bytes, shape.names), default=0)
    names = [" " * (widest - _bytes(name)) + name + ": " if look.header else "" for name in shape.names]
    for number, row in enumerate(rows, 1):
        yield f"*************************** {number}. row ***************************\n"
        yield "".join([name + _text(value, look).replace("\0", " ") + "\n" for name, value in zip(names, row, strict=True)])


def html(shape: Shape, rows: Rows, look: Look, piece: Piece) -> Iterator[str]:
    """Yield an HTML table on a single line."""
    beginning = "<TABLE BORDER=1>"
    if look.header:
        heads = [name.translate(_MARKUP) or " &nbsp; " for name in shape.names]
        beginning += "<TR>" + "".join([f"<TH>{name}</TH>" for name in heads]) + "</TR>"
    for row in rows:
        values = [f"<TD>{_text(value, look).translate(_MARKUP)}</TD>" for value in row]
        yield beginning + "<TR>" + "".join(values) + "</TR>"
        beginning = ""
    if not beginning:
        yield "</TABLE>"


def xml(shape: Shape, rows: Rows, look: Look, piece: Piece) -> Iterator[str]:
    """Yield an XML document per result, even an empty one."""
    statement = piece.sql.decode("utf-8", "surrogateescape").translate(_MARKUP) + ("\n" if piece.unended else "")
    yield f'<?xml version="1.0"?>\n\n<resultset statement="{statement}" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">'
    heads = [f'\t<field name="{name.translate(_MARKUP)}"' for name in shape.names]
    for row in rows:
        fields = [
            f'{head} xsi:nil="true" />\n' if value is None else f"{head}>{_text(value, look).translate(_MARKUP)}</field>\n"
            for head, value in zip(heads, row, strict=True)
        ]
        yield "".join(chain(["\n  <row>\n"], fields, ["  </row>\n"]))
    yield "</resultset>\n"


FORMATS: Final[dict[str, Format]] = {"tabs": tabs, "table": table, "vertical": vertical, "html": html, "xml": xml}
