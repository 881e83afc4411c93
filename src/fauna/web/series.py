"""The metrics of the last hour, kept in memory for the console's charts."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import time
from array import array
from collections.abc import Sequence
from operator import sub
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fauna.metrics.latency import percentile_us

if TYPE_CHECKING:
    from fauna.session.instance.instance import Instance

INTERVAL_S: Final = 2.0
SAMPLES_MAX: Final = 1800
_FIELDS: Final = 9


class Reading(NamedTuple):
    """Counters since the start and current levels; None means unknown. `buckets` is the histogram of statement durations."""

    statements: int
    errors: int | None = None
    commits: int | None = None
    buckets: Sequence[int] = ()
    connections: int | None = None
    disk_bytes: int | None = None
    memory_bytes: int | None = None


class Series:
    """A ring of samples, each with the fields of `api.documents.Sample`. `count` is the number of samples ever added."""

    def __init__(self) -> None:
        self.count = 0
        self._values = array("d")
        self._last: tuple[float, Reading] | None = None

    def add(self, reading: Reading, now_s: float | None = None) -> None:
        """Add the sample for the interval since the previous reading."""
        now_s = time.time() if now_s is None else now_s
        last, self._last = self._last, (now_s, reading)
        if last is None or now_s <= last[0]:
            return
        then_s, before = last
        rates = [
            None if new is None or old is None or new < old else round((new - old) / (now_s - then_s), 2)
            for new, old in zip(reading[:3], before[:3], strict=True)
        ]
        sample = (round(now_s, 3), *rates, *_percentiles_ms(reading.buckets, before.buckets), *reading[4:])
        start = self.count % SAMPLES_MAX * _FIELDS
        self._values[start : start + _FIELDS] = array("d", [math.nan if each is None else each for each in sample])
        self.count += 1

    def samples(self, most: int = SAMPLES_MAX) -> list[list[Any]]:
        """Return the latest samples, oldest first."""
        starts = [number % SAMPLES_MAX * _FIELDS for number in range(max(0, self.count - most), self.count)]
        return [[None if math.isnan(each) else each for each in self._values[start : start + _FIELDS]] for start in starts]

    async def follow(self, instance: Instance, *, stores_data: bool) -> None:
        """Sample an instance until the task is cancelled."""
        while True:
            self.add(_reading(instance, stores_data))
            await asyncio.sleep(INTERVAL_S)


def _percentiles_ms(now: Sequence[int], before: Sequence[int]) -> list[float | None]:
    interval = list(map(sub, now, before, strict=True))
    return [percentile_us(interval, percent) / 1000 if any(interval) else None for percent in (50, 99)]


def _reading(instance: Instance, stores_data: bool) -> Reading:
    digests = instance.sessions.digests
    buckets = list(map(sum, zip(*[kind.buckets for kind in digests.by_kind.values()], strict=True)))
    commits = sum(shard.paging().commits for shard in instance.storage.shards) if stores_data else None
    disk_bytes = _size_of(instance.settings.data) if stores_data else None
    return Reading(sum(buckets), digests.errors, commits, buckets, len(instance.sessions), disk_bytes, _resident_bytes())


def _size_of(directory: Path) -> int | None:
    with contextlib.suppress(OSError), os.scandir(directory) as files:
        return sum(file.stat().st_size for file in files if file.is_file())
    return None


def _resident_bytes() -> int | None:
    with contextlib.suppress(OSError), open("/proc/self/statm", "rb") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    return None
