"""Rows of one short text each, the commonest result of many rows, written all at once."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from fauna.sqltypes import Row

TEXT_CHARS_MAX: Final = 250  # what one byte of length can say


def packets_of_texts(rows: Iterable[Row], sequence: int, start: str) -> bytes | None:
    """A packet for each row: `start`, the text's length and the text.  None when one is NULL, long or not of ASCII."""
    pieces: list[str] = []
    texts: list[str] = []
    heads, length = _heads(start, 0), 0
    for row in rows:
        text = row[0]
        if type(text) is not str:
            return None
        if len(text) != length:
            length = len(text)
            if length > TEXT_CHARS_MAX:
                return None
            heads = _heads(start, length)
        texts.append(text)
        pieces.append(heads[sequence & 0xFF])
        pieces.append(text)
        sequence += 1
    return "".join(pieces).encode("latin-1") if "".join(texts).isascii() else None


@lru_cache(maxsize=2 * (TEXT_CHARS_MAX + 1))
def _heads(start: str, length: int) -> tuple[str, ...]:
    """What stands before a text of `length`, for each sequence id: all of these together are 7 MiB."""
    size = len(start) + 1 + length
    before, behind = chr(size & 0xFF) + chr(size >> 8) + "\0", start + chr(length)
    return tuple(f"{before}{chr(sequence)}{behind}" for sequence in range(256))
