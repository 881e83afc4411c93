"""Rows that are read to their end before the first of them is acted upon: many of them are in a file meanwhile, not in memory."""

from __future__ import annotations

import marshal
from collections.abc import Callable, Iterator
from typing import Final

from fauna.shard.spool import Spool
from fauna.sqltypes import Row

_IN_MEMORY_MAX: Final = 1_000
_AT_ONCE: Final = 64


class RowBuffer:
    """All rows of a result; may be gone through more than once, one time after the other.

    fetch  gives the next ones, as many as asked for; none at the end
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
