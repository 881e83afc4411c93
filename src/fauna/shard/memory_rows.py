"""Rows that are in memory, as a result: implements `shard.Rows`."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Final

from fauna.sqltypes import Row

_NO_ROWS: Final[list[Row]] = []


class MemoryRows:
    __slots__ = ("_iterator", "rows")

    ready = True

    def __init__(self, rows: list[Row]) -> None:
        self.rows = rows
        self._iterator: Iterator[Row] | None = None

    def __iter__(self) -> Iterator[Row]:
        if self._iterator is None:
            self._iterator = iter(self.rows)
        return self._iterator

    def __next__(self) -> Row:
        return next(iter(self))

    def fetch(self, rows_max: int) -> list[Row]:
        return list(islice(iter(self), rows_max))

    def close(self) -> None:
        self.rows = _NO_ROWS
        self._iterator = iter(_NO_ROWS)
