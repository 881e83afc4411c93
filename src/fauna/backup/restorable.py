"""The times to which a backup can restore a database. Pure.

A shard is restored from a copy, or from nothing, by applying the blocks after it. That ends at the first block which is in no
file. A time can be restored if that holds for every shard. It is certain to be `exact` for all tables unless retention had
pruned one of those blocks before it was backed up.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Iterable, Sequence
from functools import reduce
from typing import Final, NamedTuple

from fauna.backup.manifest import BLOCKS, FULL, KEYS, Element, Manifest, shown_utc

INEXACT: Final = "tables that retention has pruned may not be restored exactly; the others are"
_SHOWN_MAX: Final = 8


class Span(NamedTuple):
    """A restorable period, including both ends, in microseconds since 1970 UTC."""

    since_us: int
    until_us: int

    def __str__(self) -> str:
        return f"{shown_utc(self.since_us)} to {shown_utc(self.until_us)}"


class ShardFiles:
    """The files of one shard that are present in a backup."""

    def __init__(self, manifest: Manifest, shard: int, is_present: Callable[[Element], bool]) -> None:
        self._listed = list(manifest.elements(BLOCKS, shard))
        self._blocks = [each for each in self._listed if is_present(each)]
        self.copies = [each for each in manifest.elements(FULL, shard) if is_present(each)]
        self._listed += manifest.elements(FULL, shard)
        self._height = manifest.head(shard)[0]

    def holding(self, height: int) -> Element | None:
        """Return a file that contains the block: a block file if possible, otherwise a copy."""
        place = bisect_right(self._blocks, height, key=lambda each: each.first)
        candidates = (*self._blocks[max(place - 1, 0) : place], *self.copies)
        return next((each for each in candidates if each.first <= height <= each.last), None)

    def spans(self, oldest_us: int, newest_us: int, exact: bool) -> list[Span]:
        """Return the shard's restorable periods within those of the backup."""
        starts = [(0, oldest_us), *[(each.last, each.last_us) for each in self.copies]]
        ends = [*[each.last_us for each in self.copies], newest_us]
        return merged(
            Span(max(time_us, oldest_us), self._reach_us(height, time_us if height else 0, end_us, exact))
            for (height, time_us), end_us in zip(starts, ends, strict=True)
        )

    def _reach_us(self, height: int, time_us: int, end_us: int, exact: bool) -> int:
        """Return the time, at most `end_us`, up to which blocks can be applied after the one with this height and time."""
        while height < self._height and time_us < end_us:
            file = self.holding(height + 1)
            if file is None:  # the manifest has the time of the next block only if a file began with it
                return min(end_us, next((each.first_us - 1 for each in self._listed if each.first == height + 1), time_us))
            if exact and file.pruned_until_us > time_us:
                return min(end_us, max(file.pruned_from_us - 1, time_us))
            height, time_us = file.last, file.last_us
        return end_us


def restorable(manifest: Manifest, is_present: Callable[[Element], bool], *, exact: bool = False) -> list[Span]:
    """Return the periods that can be restored from the files that are present, oldest first."""
    if not all(map(is_present, manifest.elements(KEYS, 0))):
        return []
    shards = [ShardFiles(manifest, shard, is_present) for shard in range(manifest.shards)]
    return reduce(_common, [each.spans(manifest.oldest_us, manifest.newest_us, exact) for each in shards])


def merged(spans: Iterable[Span]) -> list[Span]:
    """Join those of the ascending spans that touch, and drop the empty ones."""
    found: list[Span] = []
    for span in spans:
        if span.until_us < span.since_us:
            continue
        if found and span.since_us <= found[-1].until_us + 1:
            found[-1] = Span(found[-1].since_us, max(found[-1].until_us, span.until_us))
        else:
            found.append(span)
    return found


def covers(spans: Iterable[Span], since_us: int, until_us: int) -> bool:
    return any(span.since_us <= since_us and until_us <= span.until_us for span in spans)


def shown_spans(spans: Sequence[Span]) -> str:
    """Describe the latest periods."""
    earlier = [f"{len(spans) - _SHOWN_MAX} earlier periods"] if len(spans) > _SHOWN_MAX else []
    return "; ".join([*earlier, *map(str, spans[-_SHOWN_MAX:])]) or "nothing"


def _common(these: Sequence[Span], those: Sequence[Span]) -> list[Span]:
    return merged(Span(max(a.since_us, b.since_us), min(a.until_us, b.until_us)) for a in these for b in those)
