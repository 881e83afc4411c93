"""Stream positions: '<time in µs>.<n>' is the place after event n of the transaction with that time.

'<time>.0' is before that transaction and after all earlier ones. A reader appends the time of the latest of those, as in
'<time>.0<time>', so that only a database with that transaction accepts the position. Users treat a position as an opaque token.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Final

from fauna.clock import parsed_us
from fauna.errors import error

NOW: Final = "now"
START: Final = "start"
EXPECTED: Final = (
    "give the position of an event, a block as shard:height, a time as '2026-11-01 12:00:00' (UTC unless it says "
    "otherwise), 'start' or 'now'"
)
_POSITION: Final = re.compile(r"(\d{1,18})\.(?:0([1-9]\d{9,16})|(\d{1,18}))", re.ASCII)
_BLOCK: Final = re.compile(r"(\d{1,9}):(\d{1,18})", re.ASCII)


@dataclass(frozen=True, slots=True, order=True)
class Position:
    time_us: int = 0
    event: int = 0
    previous_us: int = field(default=0, compare=False)  # the time of the transaction before event 0, if it is known

    def __str__(self) -> str:
        return f"{self.time_us}.{self.event}{self.previous_us or ''}"


@dataclass(frozen=True, slots=True)
class BlockName:
    shard: int
    height: int


BEGINNING: Final = Position()


def parse(text: str) -> Position | BlockName | None:
    """Parse a starting point: a position, a block to start before, or None for now. Raise error 1236 for anything else."""
    word = text.strip()
    if word.lower() == NOW:
        return None
    if word.lower() == START:
        return BEGINNING
    found = _POSITION.fullmatch(word)
    if found is not None:
        return Position(int(found[1]), int(found[3] or 0), int(found[2] or 0))
    found = _BLOCK.fullmatch(word)
    if found is not None:
        return BlockName(int(found[1]), int(found[2]))
    return Position(parse_time(word), 0)


def parse_time(word: str) -> int:
    """Parse an ISO 8601 time, in UTC unless it has an offset. Raise error 1236 for anything else."""
    try:
        return max(0, parsed_us(word))
    except ValueError:
        raise error("WRONG_POSITION", word, EXPECTED) from None
