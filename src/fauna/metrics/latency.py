"""Latency histograms, with logarithmic buckets: four for each power of two, from 1 µs to 19 hours."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from itertools import accumulate
from typing import Final, Protocol

BUCKETS: Final = 140
_UNKNOWN_US: Final = 1 << 62


class Latencies(Protocol):
    """The counters of a histogram, which `native/histogram.c` keeps."""

    buckets: list[int]
    total_us: int


def start_of(bucket: int) -> int:
    """Return the shortest duration in a bucket, in microseconds."""
    return bucket if bucket < 8 else (4 + bucket % 4) << (bucket // 4 - 1)


def count_below(buckets: Sequence[int], duration_us: int) -> int:
    """Return the number of shorter statements. It is exact if the duration starts a bucket, as powers of two do."""
    return sum([count for bucket, count in enumerate(buckets) if start_of(bucket + 1) <= duration_us])


def percentile_us(buckets: Sequence[int], percent: int, max_us: int = _UNKNOWN_US) -> int:
    """Return the middle of the bucket that holds this percentile, which is within 13 % of the true value."""
    counts = list(accumulate(buckets))
    bucket = bisect_left(counts, -(-counts[-1] * percent // 100))
    return min((start_of(bucket) + start_of(bucket + 1)) // 2, max_us)
