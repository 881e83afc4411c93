"""Reading ahead in a result, so that an overflow of 64-bit arithmetic occurs before any row is sent and can get a wider plan."""

from __future__ import annotations

from typing import Final

from fauna.plan.query import QueryPlan
from fauna.result.packets import ShardPacketSource
from fauna.shard.shard import Rows
from fauna.sql.runtime.narrow import NarrowOverflow
from fauna.sqltypes import Row

_PIECE_BYTES: Final = 128 * 1024
_PIECE_ROWS: Final = 256
_VALUE_BYTES: Final = 40  # about what Python needs for a small value
_BUFFERED_BYTES_MAX: Final = 16 << 20  # a longer result that may overflow is computed with wide numbers instead


def read_packets_ahead(source: ShardPacketSource, plan: QueryPlan) -> None:
    """Compute all packets of a plan that may overflow, and the first of any other.  Raise NarrowOverflow for too many."""
    size = 0
    while size <= _BUFFERED_BYTES_MAX:
        size += source.read_ahead(_PIECE_BYTES)
        if not plan.may_overflow or source.is_computed:
            return
    source.close()
    raise NarrowOverflow


def buffered_rows(rows: Rows) -> list[Row]:
    """Return all rows of a plan that may overflow.  Raise NarrowOverflow if they are too many."""
    listed: list[Row] = []
    size = 0
    try:
        while batch := rows.fetch(_PIECE_ROWS):
            listed += batch
            size += sum([len(value) for row in batch for value in row if isinstance(value, (str, bytes))])
            size += len(batch) * len(batch[0]) * _VALUE_BYTES
            if size > _BUFFERED_BYTES_MAX:
                raise NarrowOverflow
    finally:
        rows.close()
    return listed
