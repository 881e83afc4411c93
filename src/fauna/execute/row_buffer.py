"""A buffer for rows that are all read before any is processed.  Large results spill to a file."""

from __future__ import annotations

import marshal
from collections.abc import Callable, Iterator
from typing import Final

from fauna.shard.spool import Spool
from fauna.sqltypes import Row

_IN_MEMORY_MAX: Final = 1_000
_AT_ONCE: Final = 64


class RowBuffer:
    """A fully read result that can be iterated repeatedly, but not concurrently.

    fetch  returns up to the requested number of rows; none at the end
    """

    __slots__ = ("_few", "_rest")

    def __init__(self, fetch: Callable[[int], list[Row]]) -> None:
        self._few: list[Row] = []
        self._rest: Spool | None = None
        while batch := fetch(_AT_ONCE):
            if self._rest is None and len(self._few) < _IN_MEMORY_MAX:
                self._few += batch
                continue
            if self._rest is None:
                self._rest = Spool()
            self._rest.add(marshal.dumps(batch))

    def __iter__(self) -> Iterator[Row]:
        yield from self._few
        for batch in self._rest or ():
            yield from marshal.loads(batch)
