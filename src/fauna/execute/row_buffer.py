"""A buffer for rows that are all read before any is processed.  Large results spill to a file."""

from __future__ import annotations

import marshal
from collections.abc import Callable, Iterator
from itertools import islice
from typing import TYPE_CHECKING, Final

from fauna.shard.memory_rows import MemoryRows
from fauna.shard.shard import Rows
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.shard.spool import Spool

_IN_MEMORY_MAX: Final = 1_000
_BYTES_IN_MEMORY_MAX: Final = 4 << 20
_AT_ONCE: Final = 64


class RowBuffer:
    """A fully read result that can be iterated repeatedly, but not concurrently.

    fetch  returns up to the requested number of rows; none at the end
    """

    __slots__ = ("_few", "_rest")

    def __init__(self, fetch: Callable[[int], list[Row]]) -> None:
        from fauna.shard.spool import Spool

        self._few: list[Row] = []
        self._rest: Spool | None = None
        count, held = 1, 0
        while batch := fetch(count):
            if self._rest is None and len(self._few) < _IN_MEMORY_MAX and held < _BYTES_IN_MEMORY_MAX:
                self._few += batch
                size = sum([len(value) for row in batch for value in row if isinstance(value, (str, bytes))])
                held += size
            else:
                if self._rest is None:
                    self._rest = Spool()
                packed = marshal.dumps(batch)
                self._rest.add(packed)
                size = len(packed)
            # Batches grow gradually, and shrink so that rows of the latest size stay within the byte limit.
            count = min(8 * count, _AT_ONCE, _BYTES_IN_MEMORY_MAX * len(batch) // (size + 1) + 1)

    def in_memory(self) -> list[Row] | None:
        """Return all rows, or None if some have spilled."""
        return self._few if self._rest is None else None

    def __iter__(self) -> Iterator[Row]:
        yield from self._few
        for batch in self._rest or ():
            yield from marshal.loads(batch)


def buffered(rows: Iterator[Row]) -> Rows:
    """Read a result to its end."""
    buffer = RowBuffer(lambda count: list(islice(rows, count)))
    held = buffer.in_memory()
    return MemoryRows(held) if held is not None and len(held) < _AT_ONCE else _BufferedRows(buffer)


class _BufferedRows:
    """A long result, which waits in memory or in a file. Implements `shard.Rows`."""

    ready = False

    def __init__(self, buffer: RowBuffer) -> None:
        self._rows: Iterator[Row] = iter(buffer)

    def __iter__(self) -> Iterator[Row]:
        return self

    def __next__(self) -> Row:
        return next(self._rows)

    def fetch(self, rows_max: int) -> list[Row]:
        return list(islice(self._rows, rows_max))

    def close(self) -> None:
        self._rows = iter(())
