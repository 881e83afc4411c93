"""A latency histogram with logarithmic buckets: four for each power of two, from 1 µs to 19 hours."""

from __future__ import annotations

from typing import Final

BUCKETS: Final = 140
_LONGEST_US: Final = (1 << 36) - 1


def bucket_of(duration_us: int) -> int:
    if duration_us < 8:
        return duration_us
    if duration_us > _LONGEST_US:
        return BUCKETS - 1
    shift = duration_us.bit_length() - 3
    return 4 * shift + (duration_us >> shift)


_SHORT_US: Final = 2048
_SHORT_BUCKETS: Final = bytes(map(bucket_of, range(_SHORT_US)))


def start_of(bucket: int) -> int:
    """Return the shortest duration in a bucket, in microseconds."""
    return bucket if bucket < 8 else (4 + bucket % 4) << (bucket // 4 - 1)


class Latencies:
    """The durations of some statements. Threads may share it without a lock; a race can at most lose a count."""

    __slots__ = ("buckets", "max_us", "total_us")

    def __init__(self) -> None:
        self.buckets: list[int] = [0] * BUCKETS
        self.total_us = 0
        self.max_us = 0

    def add(self, duration_us: int, count: int, *others: Latencies) -> None:
        """Add `count` statements of this duration, here and to `others`."""
        bucket = _SHORT_BUCKETS[duration_us] if duration_us < _SHORT_US else bucket_of(duration_us)
        for each in (self, *others):
            each.buckets[bucket] += count
            each.total_us += duration_us * count
            if duration_us > each.max_us:
                each.max_us = duration_us

    @property
    def count(self) -> int:
        return sum(self.buckets)

    def count_below(self, duration_us: int) -> int:
        """Return the number of shorter statements. It is exact if the duration starts a bucket, as powers of two do."""
        return sum(self.buckets[: bucket_of(duration_us)])

    def percentile_us(self, percent: int) -> int:
        """Return the middle of the bucket that holds this percentile, which is within 13 % of the true value."""
        left = -(-self.count * percent // 100)
        for bucket, count in enumerate(self.buckets):
            left -= count
            if left <= 0:
                return min((start_of(bucket) + start_of(bucket + 1)) // 2, self.max_us)
        return self.max_us
