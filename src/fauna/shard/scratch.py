"""Scratch databases, which hold the shards' partial results of one query for the final step."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Protocol

from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params, Rows
from fauna.sqltypes import Row


class Scratch(Protocol):
    """A private database. Several threads may add rows; one then queries them. Large intermediate results spill to disk."""

    def make(self, table: str, columns: Sequence[str], index: Sequence[str] = ()) -> None:
        """Create a table with these column definitions, and an index on the columns named in `index`."""
        ...

    def add(self, table: str, rows: Sequence[Row]) -> None: ...
    def fill(self, table: str, sql: str, params: Params, watch: Watch | None) -> int:
        """Add the rows of a query to a table, and return their number."""
        ...

    def remove(self, table: str, sql: str, params: Params, watch: Watch | None) -> int:
        """Delete the rows whose row numbers a query returns, and return their number."""
        ...

    def empty(self, table: str) -> None: ...
    def optimize(self, indexes: Sequence[tuple[str, str]], watch: Watch | None) -> None:
        """Prepare for a join of many rows: index these (table, column) pairs, and gather statistics."""
        ...

    def query(self, sql: str, params: Params, watch: Watch | None, finish: Callable[[], None]) -> Rows:
        """Run a query. `finish` is called once, when the rows have been read or closed."""
        ...

    def clear(self) -> bool:
        """Delete all rows, and forget the tables. Return False if the database cannot be used again."""
        ...

    def close(self) -> None: ...


class Workspace(Protocol):
    """A private database for one statement of one thread.  Its TEMP tables spill to disk, and its statements are atomic."""

    def add(self, table: str, rows: Sequence[Row], *, is_new: bool = True) -> None:
        """Insert rows.  Unless `is_new`, those that a unique index has already are left out."""
        ...

    def run(self, sql: str, params: Params = ()) -> int:
        """Run a statement, and return the number of rows that it has changed."""
        ...

    def rows(self, sql: str, params: Params = ()) -> Iterator[tuple[Any, ...]]: ...
    def define(self, name: str, function: Callable[..., Any]) -> None:
        """Make a function available to SQL."""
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
