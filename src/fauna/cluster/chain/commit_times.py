"""The order and the commit times of the transactions between two ticks. Pure."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence

from fauna.cluster.chain.stamp import CommitStamp


def in_time_order(numbers: Sequence[int], stamps: Sequence[CommitStamp], floor_us: int) -> list[tuple[int, int]]:
    """Return the place and time of each transaction, given their GTID numbers and stamps in binlog order.

    The times are distinct, ascending and above `floor_us`. A transaction on one shard follows all that precede it in the binlog.
    One on several shards must keep its stamp's time, so it overtakes those that committed while it held its locks. It gets a
    later time only if clocks disagree."""
    highest, wanted = [floor_us], []
    for place, stamp in enumerate(stamps):
        preceding = bisect_right(numbers, stamp.after, hi=place) if stamp.gtrid else place
        time_us = max(stamp.time_us, highest[preceding] + 1)
        highest.append(max(highest[-1], time_us))
        wanted.append((time_us, not stamp.gtrid, place))
    ordered = []
    for time_us, _, place in sorted(wanted):
        floor_us = max(time_us, floor_us + 1)
        ordered.append((place, floor_us))
    return ordered
