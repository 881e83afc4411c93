"""Result formatting for terminals (table or vertical), as pure functions from rows to lines.

Widths count terminal cells, so that Chinese, Japanese and Korean text lines up. Control characters are shown as escapes: a
value must not be able to move the cursor or retitle the user's window.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from wcwidth import wcswidth

from fauna.link.display import shown
from fauna.link.interface import Shape

NUMBER_CODES: Final = frozenset({0, 1, 2, 3, 4, 5, 8, 9, 13, 246})


def width(text: str) -> int:
    """Return the width in terminal cells of a text without control characters."""
    if text.isascii():
        return len(text)
    cells: int = wcswidth(text)
    return cells if cells >= 0 else len(text)


def _pad(text: str, cells: int, right: bool) -> str:
    space = " " * (cells - width(text))
    return space + text if right else text + space


def table(shape: Shape, rows: Iterable[Sequence[Any]], *, header: bool = True) -> Iterator[str]:
    """Yield a framed table, with numbers right-aligned."""
    body = [[shown(value) for value in row] for row in rows]
    names = [shown(name) if header else "" for name in shape.names]
    widths = [width(name) for name in names]
    for row in body:
        widths = [max(cells, width(text)) for cells, text in zip(widths, row, strict=True)]
    right = [column.type_code in NUMBER_CODES for column in shape.columns]
    frame = "+" + "+".join("-" * (cells + 2) for cells in widths) + "+"
    yield frame
    if header:
        yield _table_line(names, widths, [False] * len(widths))
        yield frame
    for row in body:
        yield _table_line(row, widths, right)
    yield frame


def _table_line(texts: Sequence[str], widths: Sequence[int], right: Sequence[bool]) -> str:
    cells = (_pad(text, size, side) for text, size, side in zip(texts, widths, right, strict=True))
    return "| " + " | ".join(cells) + " |"


def vertical(shape: Shape, rows: Iterable[Sequence[Any]], *, header: bool = True) -> Iterator[str]:
    """Yield one line per value, as `\\G` requests."""
    names = [shown(name) for name in shape.names]
    widest = max(map(width, names), default=0)
    for number, row in enumerate(rows, 1):
        yield f"*************************** {number}. row ***************************"
        for name, value in zip(names, row, strict=True):
            yield f"{_pad(name, widest, True)}: {shown(value)}" if header else shown(value)
