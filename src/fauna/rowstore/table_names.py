"""The physical table names and function calls in the text of an engine statement. Pure."""

from __future__ import annotations

import re
from typing import Final

TABLE_NAME: Final = re.compile(r"\bt([0-9]{1,19})\b")
"""Group 1 is the table's id."""


def names_tables(sql: str) -> bool:
    """Return False if an engine statement certainly uses no table."""
    return TABLE_NAME.search(sql) is not None or " hist.h" in sql


def calls_routines(sql: str) -> bool:
    """Return False if an engine statement certainly calls no stored function, which might use any table."""
    return "routine_" in sql
