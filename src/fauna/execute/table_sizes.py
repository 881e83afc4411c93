"""Table size estimates, in rows and bytes: exact for a small table, otherwise sampled."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from fauna.bounded_cache import BoundedCache
from fauna.catalog.literals import chained
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Table
from fauna.nodes import immutable
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.plan.fetch_order import TableEstimate
    from fauna.shard.statistics import TableStatistics

Read = Callable[[str, Sequence[Stored]], Sequence[Sequence[Any]]]

COUNTED_MAX: Final = 1_000
"""The maximum number of rows that are counted exactly."""
_PLACES: Final = 8
_ROWS: Final = 12  # rows sampled at each place
_ROW_BYTES: Final = 8  # average overhead per row
_PAGE_BYTES: Final = 16_384  # InnoDB's page size, the unit of reported sizes
_ESTIMATES_MAX: Final = 1024
_ESTIMATE_AGE_S: Final = 5.0


@immutable
class TableSize:
    rows: int
    data_bytes: int
    index_bytes: int


class EstimateCache:
    """The recent estimates of tables, by id."""

    def __init__(self) -> None:
        self._estimates: BoundedCache[int, tuple[float, TableEstimate]] = BoundedCache(_ESTIMATES_MAX)

    def get(self, table_id: int, measure: Callable[[], TableEstimate]) -> TableEstimate:
        found, now_s = self._estimates.get(table_id), time.monotonic()
        if found is None or now_s - found[0] > _ESTIMATE_AGE_S:
            found = self._estimates.put(table_id, (now_s, measure()))
        return found[1]


def estimate_of(table: Table, rows: float, shards: int, statistics: TableStatistics) -> TableEstimate:
    """Return the estimate of a table with so many rows on so many shards.  statistics: those of one shard."""
    from fauna.plan.fetch_order import TableEstimate

    distinct: dict[str, float] = {}
    for index in table.indexes:
        column = table.by_name[index.parts[0].column.lower()]
        found = statistics.get(index.physical) or statistics.get(index.physical_by_sort_key)
        if index.unique and len(index.parts) == 1:
            distinct[column.physical] = rows
        elif found is not None and len(found.figures) > 1:
            rows_per_value = max(found.figures[1], 1)
            # A value that is frequent on one shard is on the others too, unless it decides the shard.
            copies = 1 if placement_of(table).columns == (column,) else min(rows_per_value, shards)
            distinct.setdefault(column.physical, rows / rows_per_value / copies)
    return TableEstimate(rows, distinct)


def rows_in(table: Table, shards: Sequence[Read]) -> int:
    """Return the number of rows: counted where they are few, otherwise sampled."""
    counts = [
        int(read(f"SELECT count(*) FROM (SELECT 1 FROM {table.physical} LIMIT {COUNTED_MAX})", ())[0][0]) for read in shards
    ]
    large = [read for read, count in zip(shards, counts, strict=True) if count == COUNTED_MAX]
    return sum(count for count in counts if count < COUNTED_MAX) + (_part(table, large[0])[0] * len(large) if large else 0)


def size_of(table: Table, shards: Sequence[Read]) -> TableSize:
    """Return the size of the table over all shards."""
    rows, size = 0, 0.0
    for read in shards:
        count, row_bytes = _part(table, read)
        rows += count
        size += count * row_bytes
    others = [index for index in table.indexes if index.kind != "PRIMARY"]
    width = max(len([column for column in table.columns if not column.generated]), 1)
    keys = [_pages(size * min(len(index.parts) / width, 1.0)) for index in others]
    return TableSize(rows, _pages(size), sum(keys))


def _pages(size: float) -> int:
    """Round up to whole pages, at least one, as InnoDB does."""
    return max(-(-int(size) // _PAGE_BYTES), 1) * _PAGE_BYTES


def _part(table: Table, read: Read) -> tuple[int, float]:
    """Return the number of rows on one shard, and their mean size."""
    name = table.physical
    counted = int(read(f"SELECT count(*) FROM (SELECT 1 FROM {name} LIMIT {COUNTED_MAX + 1})", ())[0][0])
    if counted == 0:
        return 0, 0.0
    ((lowest, highest),) = read(f"SELECT (SELECT min(rowid) FROM {name}), (SELECT max(rowid) FROM {name})", ())
    if lowest is None:
        return 0, 0.0  # they are gone meanwhile
    span = int(highest) - int(lowest) + 1
    values = chained("+", [f"coalesce(octet_length({column.physical}), 0)" for column in table.columns if not column.generated])
    sample = f"SELECT rowid, {values or 0} FROM {name} WHERE rowid >= ?1 ORDER BY rowid LIMIT {_ROWS}"
    places = 1 if counted < _ROWS else _PLACES
    density, sizes = 0.0, []
    for place in range(places):
        start = int(lowest) + span * place // places
        found = read(sample, (start,))
        sizes += [int(row[1]) for row in found]
        if found:
            density += len(found) / (int(found[-1][0]) - start + 1)
    rows = counted if counted <= COUNTED_MAX else max(min(int(span * density / places), span), counted)
    return rows, sum(sizes) / max(len(sizes), 1) + _ROW_BYTES
