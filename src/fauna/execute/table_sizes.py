"""How many rows a table has, and how many bytes, without reading it: exact for a small table, else told from some of its rows."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Final

from fauna.catalog.schema import Table
from fauna.sqltypes import Stored

Read = Callable[[str, Sequence[Stored]], Sequence[Sequence[Any]]]

COUNTED_MAX: Final = 1_000
"""So many rows are counted."""
_PLACES: Final = 8
_ROWS: Final = 12  # looked at in each place
_ROW_BYTES: Final = 8  # of a row besides its values, on average
_PAGE_BYTES: Final = 16_384  # InnoDB's, in which sizes are told


@dataclass(frozen=True, slots=True)
class TableSize:
    rows: int
    data_bytes: int
    index_bytes: int


def size_of(table: Table, shards: Sequence[Read]) -> TableSize:
    """The table on all of its shards."""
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
    """As InnoDB counts: whole pages, one at least."""
    return max(-(-int(size) // _PAGE_BYTES), 1) * _PAGE_BYTES


def _part(table: Table, read: Read) -> tuple[int, float]:
    """Rows on one shard, and their mean size."""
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
