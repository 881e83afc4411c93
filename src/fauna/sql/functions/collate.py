"""Comparing and searching text under a collation, character by character.

The functions here fold each character to one representative, so that positions stay what they were: INSTR, LOCATE,
REPLACE, FIND_IN_SET and regular expressions need that.  Ordering and equality of whole values are the engine's
collations' work, not this module's.
"""

from __future__ import annotations

from functools import cache

from fauna.sql.runtime.collation import search_fold


@cache
def is_case_insensitive(collation: str) -> bool:
    return "_ci" in collation


def fold(text: str, collation: str) -> str:
    """Return `text` with every character replaced by its representative; of the same length."""
    return search_fold(collation)(text) if is_case_insensitive(collation) else text


def pads(collation: str) -> bool:
    """Return whether the collation ignores trailing spaces."""
    return "nopad" not in collation and "_0900_" not in collation and collation != "binary"


def compare_key(text: str | bytes, collation: str) -> str | bytes:
    """Return a key that is equal for texts that are equal in the collation."""
    if isinstance(text, bytes):
        return text
    folded = fold(text, collation)
    return folded.rstrip(" ") if pads(collation) else folded
