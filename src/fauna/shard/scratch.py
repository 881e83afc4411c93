"""A private database for one query of the query node: what came from shards is put here, and asked again."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params, Rows
from fauna.sqltypes import Row


class Scratch(Protocol):
    """Several threads may add rows; one asks, when they are done.  A large intermediate result takes disk, not memory."""

    def make(self, table: str, columns: Sequence[str], index: Sequence[str] = ()) -> None:
        """A table of these columns, as CREATE TABLE has them, with an index on the columns named in `index`."""
        ...

    def add(self, table: str, rows: Sequence[Row]) -> None: ...
    def query(self, sql: str, params: Params, watch: Watch | None, finish: Callable[[], None]) -> Rows:
        """`finish` is called once, when the rows have been read or closed."""
        ...

    def clear(self) -> bool:
        """Forget all tables; False when a result that is still open keeps it from that."""
        ...

    def close(self) -> None: ...


class ScratchPool:
    """Scratch databases that nobody uses now, made on demand."""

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
