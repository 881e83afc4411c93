"""The physical table names and function calls in the text of an engine statement. Pure."""

from __future__ import annotations

import re
from typing import Final

TABLE_NAME: Final = re.compile(r"\bt([0-9]{1,19})\b")
"""Group 1 is the table's id."""
_WITH_EFFECTS: Final = re.compile(
    r"routine_|\b(?:uv_set|seq_next|seq_set|set_insert_id|f_sleep|f_rand_sequence|f_get_lock|f_release_(?:lock|all_locks))\("
)


def names_tables(sql: str) -> bool:
    """Return False if an engine statement certainly uses no table."""
    return TABLE_NAME.search(sql) is not None or " hist.h" in sql


def calls_routines(sql: str) -> bool:
    """Return False if an engine statement certainly calls no stored function, which might use any table."""
    return "routine_" in sql


def has_no_effects(sql: str) -> bool:
    """Return True if an engine query certainly has no effects, so that it can run again within one statement."""
    return _WITH_EFFECTS.search(sql) is None
