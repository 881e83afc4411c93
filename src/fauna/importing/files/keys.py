"""The primary key of a new table, and the server's limits on the sizes of keys and rows."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.importing.files.column_plans import ColumnPlan
from fauna.importing.files.columns import AmbiguousInput, Column

KEY_CHARS: Final = 768
ROW_BYTES: Final = 65_535
_AUTO: Final = "=auto"
_FIXED_BYTES: Final = 32  # an upper bound for a number, a date, or the reference to a long value
_SIZED: Final = re.compile(r"(?:VAR)?(CHAR|BINARY)\((\d+)\)", re.IGNORECASE)


def row_bytes(sql_types: Sequence[str]) -> int:
    """Return an upper bound of the bytes that these columns count against the limit of a row."""
    sized = [_SIZED.match(sql_type) for sql_type in sql_types]
    return sum(int(found[2]) * (4 if found[1].upper() == "CHAR" else 1) + 3 if found else _FIXED_BYTES for found in sized)


def key_chars(longest: Sequence[int], others: int) -> list[int] | None:
    """Return lengths for a key's text columns that hold their longest values and fit into one key; None if none do.

    others: the number of the key's other columns"""
    spare = KEY_CHARS - others * _FIXED_BYTES // 4 - sum(longest)
    return [chars + spare // len(longest) for chars in longest] if spare >= 0 else None


def laid_out(decisions: list[ColumnPlan], columns: Sequence[Column], key: Sequence[str]) -> tuple[list[ColumnPlan], list[str]]:
    """Resize inferred text columns to fit the key and the row; return them, and the key's clauses for CREATE TABLE."""
    names = {each.name.lower(): place for place, each in enumerate(decisions) if each.written}
    decisions = list(decisions)
    if len(key) == 1 and key[0].lower().endswith(_AUTO):
        name, places = key[0][: -len(_AUTO)], []
        if name.lower() in names:
            raise AmbiguousInput(f"the file already has a column {name!r}; use --primary-key {name} to make it the key")
        clauses = [f"{quote_name(name)} BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY"]
    else:
        places = [_place(name, names, decisions) for name in key]
        _fit_key(decisions, columns, places)
        clauses = [f"PRIMARY KEY ({', '.join(quote_name(decisions[place].name) for place in places)})"] if key else []
    if row_bytes([each.sql_type for each in decisions if each.written]) + _FIXED_BYTES > ROW_BYTES:
        for place, each in enumerate(decisions):
            if each.sql_type == "VARCHAR(255)" and place not in places:
                decisions[place] = replace(each, sql_type="TEXT")
    return decisions, clauses


def _place(name: str, names: dict[str, int], decisions: list[ColumnPlan]) -> int:
    if name.lower() not in names:
        there = ", ".join(decisions[place].name for place in names.values())
        raise AmbiguousInput(
            f"there is no column {name!r} for the key; the columns are {there}; --primary-key '{name}=auto' adds an "
            "AUTO_INCREMENT column"
        )
    return names[name.lower()]


def _fit_key(decisions: list[ColumnPlan], columns: Sequence[Column], places: list[int]) -> None:
    texts = [place for place in places if decisions[place].sql_type in ("VARCHAR(255)", "TEXT", "LONGTEXT")]
    lengths = key_chars([columns[place].longest for place in texts], len(places) - len(texts))
    if lengths is None:
        raise AmbiguousInput(
            f"the values are longer than the {KEY_CHARS} characters allowed in a key; --primary-key 'id=auto' adds "
            "an AUTO_INCREMENT key"
        )
    for place, chars in zip(texts, lengths, strict=True):
        chars = chars if columns[place].longest > 255 else min(chars, 255)
        decisions[place] = replace(decisions[place], sql_type=f"VARCHAR({chars})")
