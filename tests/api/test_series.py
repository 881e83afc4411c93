"""The metrics in memory."""

from __future__ import annotations

from fauna.metrics.latency import BUCKETS, bucket_of
from fauna.web.series import SAMPLES_MAX, Reading, Series


def test_a_sample_describes_only_its_own_interval() -> None:
    series, buckets = Series(), [0] * BUCKETS
    buckets[bucket_of(5_000_000)] = 1000
    series.add(Reading(1000, 7, None, list(buckets), 1), 100.0)
    buckets[bucket_of(1000)], buckets[bucket_of(64_000)] = 90, 10
    series.add(Reading(1100, 9, None, list(buckets), 3, 4096), 102.0)
    series.add(Reading(1100, 9, None, list(buckets), 3, 4096), 104.0)
    assert series.samples() == [[102, 50, 1, None, 0.96, 61.44, 3, 4096, None], [104, 0, 0, None, None, None, 3, 4096, None]]


def test_the_oldest_samples_are_dropped() -> None:
    series = Series()
    for second in range(SAMPLES_MAX + 10):
        series.add(Reading(0), second)
    assert [each[0] for each in series.samples()] == list(range(10, SAMPLES_MAX + 10))
