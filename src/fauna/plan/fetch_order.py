"""The cost model that orders a query's gathers and chooses their lookups while it runs.  Pure.

The cheapest gather is fetched first.  The number of its keys is then known exactly, and makes other gathers cheaper.  An estimate
never changes a result, only the number of rows that are read.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from math import prod
from typing import Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.plan.distribution import ColumnTest, Gather, Lookup

# Microseconds per row or key.
_SCAN_US: Final = 0.35
_FOUND_BY_INDEX_US: Final = 2.0
_MOVED_US: Final = 4.0
_KEY_US: Final = 0.8
_EQUAL_SHARE: Final = 0.1  # of the rows that equal a constant, in a column without statistics
_OTHER_SHARE: Final = 0.3
_ROWS_PER_KEY: Final = 10
_USEFUL_SHARE: Final = 0.5


class TableEstimate(NamedTuple):
    """The rows of a table on all shards, and the number of distinct values of the physical columns that have statistics."""

    rows: float
    distinct: Mapping[str, float]


Estimates = Callable[[Table], TableEstimate]


class Fetch(NamedTuple):
    """A way to fetch a gather.

    searched  the lookup whose keys are searched in an index, or -1
    filters   the lookups that only filter
    """

    cost_us: float
    rows: float
    searched: int = -1
    filters: tuple[int, ...] = ()


def cheapest_fetch(
    gather: Gather, shards: int, estimates: Estimates, key_counts: Mapping[int, int], first_rows: int = 0
) -> Fetch:
    """Choose among the lookups whose keys are known.

    key_counts  the number of keys of these lookups, by their places in the gather
    first_rows  each shard returns at most so many rows; 0 for all
    """
    total = max([estimates(table).rows for table in gather.tables], default=0.0)
    shares = [_share_of_test(test, estimates) for test in gather.tests]
    rows = total * prod(shares)
    searches = [total * share * _FOUND_BY_INDEX_US for test, share in zip(gather.tests, shares, strict=True) if test.indexed]
    reading_us = min([total * _SCAN_US, *searches])
    if first_rows and gather.first_rows is not None:
        if gather.first_rows.indexed:
            reading_us = min(reading_us, first_rows * shards * _FOUND_BY_INDEX_US / prod(shares))
        rows = min(rows, first_rows * shards)
    searched, filters, keys_us = -1, [], 0.0
    for share, place in _narrowest_by_column(gather.lookups, estimates, key_counts):
        lookup = gather.lookups[place]
        sending_us = key_counts[place] * _KEY_US * shards
        searching_us = (sending_us / shards if lookup.shard_of else sending_us) + total * share * _FOUND_BY_INDEX_US
        if lookup.indexed and searched < 0 and searching_us < reading_us:
            searched, reading_us = place, searching_us
        elif sending_us < rows * (1 - share) * _MOVED_US:
            filters.append(place)
            keys_us += sending_us
        else:
            continue
        rows *= share
    return Fetch(reading_us + keys_us + rows * _MOVED_US, rows, searched, tuple(sorted(filters)))


def next_to_fetch(pending: Sequence[tuple[Gather, Fetch]], estimates: Estimates) -> int:
    """Return the place of the gather to fetch now.  One whose keys would exclude nothing waits for a lookup of its own."""

    def is_selective(gather: Gather, fetch: Fetch) -> bool:
        if gather.tests or gather.reduces or gather.first_rows is not None or fetch.searched >= 0 or fetch.filters:
            return True
        lookups = [lookup for other, _ in pending for lookup in other.lookups if lookup.source == gather.table]
        return any(_share_of_keys(lookup, fetch.rows, estimates) < _USEFUL_SHARE for lookup in lookups)

    by_cost = sorted(range(len(pending)), key=lambda place: pending[place][1].cost_us)
    return next((place for place in by_cost if is_selective(*pending[place])), by_cost[0])


def _narrowest_by_column(
    lookups: Sequence[Lookup], estimates: Estimates, key_counts: Mapping[int, int]
) -> list[tuple[float, int]]:
    """Return the share of rows and the place of each column's best lookup, the most selective first."""
    best: dict[tuple[int, str], tuple[float, int]] = {}
    for place, count in key_counts.items():
        lookup = lookups[place]
        found = _share_of_keys(lookup, count, estimates), place
        column = lookup.table.id, lookup.column
        best[column] = min(best.get(column, found), found)
    return sorted(best.values())


def _share_of_keys(lookup: Lookup, keys: float, estimates: Estimates) -> float:
    target = estimates(lookup.table)
    domain = estimates(lookup.domain).rows if lookup.domain is not None else 0.0
    distinct = target.distinct.get(lookup.column, target.rows / _ROWS_PER_KEY)
    return min(keys / max(distinct, domain, 1.0), 1.0)


def _share_of_test(test: ColumnTest, estimates: Estimates) -> float:
    if not test.values:
        return _OTHER_SHARE
    distinct = estimates(test.table).distinct.get(test.column)
    return min(test.values / max(distinct, 1.0), 1.0) if distinct is not None else min(test.values * _EQUAL_SHARE, _USEFUL_SHARE)
