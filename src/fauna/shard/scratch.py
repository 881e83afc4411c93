"""Scratch databases, which hold the shards' partial results of one query for the final step."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params, Rows
from fauna.sqltypes import Row


class Scratch(Protocol):
    """A private database. Several threads may add rows; one then queries them. Large intermediate results spill to disk."""

    def make(self, table: str, columns: Sequence[str], index: Sequence[str] = ()) -> None:
        """Create a table with these column definitions, and an index on the columns named in `index`."""
        ...

    def add(self, table: str, rows: Sequence[Row]) -> None: ...
    def query(self, sql: str, params: Params, watch: Watch | None, finish: Callable[[], None]) -> Rows:
        """Run a query. `finish` is called once, when the rows have been read or closed."""
        ...

    def clear(self) -> bool:
        """Drop all tables. Return False if an open result prevents that."""
        ...

    def close(self) -> None: ...


class ScratchPool:
    """A pool of idle scratch databases, which are created on demand."""

    def __init__(self, make: Callable[[], Scratch], idle_max: int = 4) -> None:
        self._make = make
        self._idle_max = idle_max
        self._idle: list[Scratch] = []

    def take(self) -> Scratch:
        try:
            return self._idle.pop()
        except IndexError:
            return self._make()

    def give(self, scratch: Scratch) -> None:
        if scratch.clear() and len(self._idle) < self._idle_max:
            self._idle.append(scratch)
        else:
            scratch.close()

    def close(self) -> None:
        while self._idle:
            self._idle.pop().close()
