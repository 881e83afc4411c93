"""Values as text for people, and a result as a table for notebooks."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from decimal import Decimal
from html import escape
from typing import Any, Final

from fauna.printable import CONTROL, printable

ROWS_SHOWN: Final = 30
COLUMNS_SHOWN: Final = 40
CHARACTERS_SHOWN: Final = 100


def shown(value: Any) -> str:
    """Format a value as one line of printable text."""
    if value is None:
        return "NULL"
    if isinstance(value, bytes):
        try:
            text = value.decode("utf-8")
        except UnicodeDecodeError:
            return "0x" + value.hex().upper()
        if CONTROL.search(text):
            return "0x" + value.hex().upper()
        return text
    return printable(sql_text(value))


def sql_text(value: Any) -> str:
    """Format a value as SQL does. Python would give a TIME in days, and a small DECIMAL with an exponent."""
    if isinstance(value, timedelta):
        minutes, rest = divmod(abs(value), timedelta(minutes=1))
        fraction = f".{rest.microseconds:06}" if rest.microseconds else ""
        return f"{'-' if value.days < 0 else ''}{minutes // 60:02}:{minutes % 60:02}:{rest.seconds:02}{fraction}"
    return f"{value:f}" if isinstance(value, Decimal) else str(value)


def html_table(names: Sequence[str], rows: Sequence[Sequence[Any]], count: int | None) -> str:
    """Return the first rows and columns as an HTML table. `count` is the number of all rows, or None if it is unknown."""
    lines = [_html_row("td", row) for row in rows[:ROWS_SHOWN]]
    height = f"first {len(lines)} rows" if count is None else _counted(len(lines), count, "row")
    width = _counted(min(len(names), COLUMNS_SHOWN), len(names), "column")
    # Without the class, Jupyter would typeset the text between two dollar signs as a formula.
    table = f'<table class="mathjax_ignore"><thead>{_html_row("th", names)}</thead><tbody>{"".join(lines)}</tbody></table>'
    return f"{table}<p>{height}, {width}</p>"


def _html_row(tag: str, values: Sequence[Any]) -> str:
    return "<tr>" + "".join([f"<{tag}>{_html_cell(value)}</{tag}>" for value in values[:COLUMNS_SHOWN]]) + "</tr>"


def _html_cell(value: Any) -> str:
    if value is None:
        return "<i>NULL</i>"
    text = shown(value[: CHARACTERS_SHOWN + 1] if isinstance(value, str) else value)
    return escape(text if len(text) <= CHARACTERS_SHOWN else text[:CHARACTERS_SHOWN] + "…")


def _counted(part: int, total: int, noun: str) -> str:
    return f"{f'first {part} of ' if part < total else ''}{total:,} {noun}{'' if total == 1 else 's'}"
