"""Operations on long strings, a piece at a time.

A method of `str` or `re` holds the interpreter lock until it returns: over tens of megabytes, for most of a second.  Between two
pieces other threads run, and the statement can be stopped.  This module must not be compiled, which would remove those pauses.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import AnyStr, Final

PIECE: Final = 1 << 18
"""The number of characters that the slowest of these operations handles in a few milliseconds."""


def pieces_of[AnyStr: (bytes, str)](text: AnyStr) -> Iterator[AnyStr]:
    for start in range(0, len(text), PIECE):
        yield text[start : start + PIECE]


def by_pieces(change: Callable[[str], str], text: str) -> str:
    """Apply a function that treats each character by itself."""
    return change(text) if len(text) <= PIECE else "".join(map(change, pieces_of(text)))


def replaced[AnyStr: (bytes, str)](text: AnyStr, old: AnyStr, new: AnyStr) -> AnyStr:
    """Return `text.replace(old, new)`; `old` is not empty."""
    size = max(PIECE, 4 * len(old))
    parts: list[AnyStr] = []
    start = 0
    while len(text) - start > size:
        between = text[start : start + size].split(old)
        kept = min(len(between[-1]), len(old) - 1)  # a match may start here and end in the next piece
        between[-1] = between[-1][: len(between[-1]) - kept]
        parts.append(new.join(between))
        start += size - kept
    parts.append(text[start:].replace(old, new))
    return text[:0].join(parts)


def split_in_steps(pattern: re.Pattern[str], text: str) -> list[str]:
    """Return `pattern.split(text)`, for a pattern that is one group."""
    parts: list[str] = []
    end = 0
    for match in pattern.finditer(text):
        parts += text[end : match.start()], match[0]
        end = match.end()
    parts.append(text[end:])
    return parts


def run_end(pattern: re.Pattern[str], text: str, start: int) -> int:
    """Return where a run of matches ends.  The pattern matches a bounded part of the run, and else the empty string."""
    while (match := pattern.match(text, start)) and match.end() > start:
        start = match.end()
    return start
