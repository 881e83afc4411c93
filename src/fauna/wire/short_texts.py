"""A bulk encoder for rows of one short string each, the most common kind of many-row result."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from fauna.sqltypes import Row

TEXT_CHARS_MAX: Final = 250  # the most that a one-byte length can encode


def packets_of_texts(rows: Iterable[Row], sequence: int, start: str) -> bytes | None:
    """Return a packet per row: `start`, the length and the string. Return None if any is NULL, long or not ASCII."""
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
    """Return the prefix of a string of `length` for each sequence id. All prefixes together take 7 MiB."""
    size = len(start) + 1 + length
    before, behind = chr(size & 0xFF) + chr(size >> 8) + "\0", start + chr(length)
    return tuple(f"{before}{chr(sequence)}{behind}" for sequence in range(256))
