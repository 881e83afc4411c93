"""Table size estimates, in rows and bytes: exact for a small table, otherwise sampled."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Final

from fauna.catalog.schema import Table
from fauna.sqltypes import Stored

Read = Callable[[str, Sequence[Stored]], Sequence[Sequence[Any]]]

COUNTED_MAX: Final = 1_000
"""The maximum number of rows that are counted exactly."""
_PLACES: Final = 8
_ROWS: Final = 12  # rows sampled at each place
_ROW_BYTES: Final = 8  # average overhead per row
_PAGE_BYTES: Final = 16_384  # InnoDB's page size, the unit of reported sizes


@dataclass(frozen=True, slots=True)
class TableSize:
    rows: int
    data_bytes: int
    index_bytes: int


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
    values = " + ".join(f"coalesce(octet_length({column.physical}), 0)" for column in table.columns if not column.generated)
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
