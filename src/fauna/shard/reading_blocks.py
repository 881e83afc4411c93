"""A shard's chain: reading its blocks, and going on with blocks that were sealed elsewhere."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import Any, Protocol

from fauna.chain.encoding import Change, Header
from fauna.chain.source import ChainSource
from fauna.errors import FaunaError
from fauna.sqltypes import Ticket

Changes = Callable[[], Iterable[bytes]]
"""Gives the encoded changes of a block, in order, each time it is called."""


class Blocks(Protocol):
    """Each call reads what is committed when it is made; between two calls nothing is held back, however slow the reader.

    Heights count from 1; headers and changes are encoded.  Malformed when what is there cannot be read."""

    def head(self) -> Header | None:
        """Of the latest block; None: the chain is empty."""
        ...

    def header(self, height: int) -> bytes | None: ...
    def must_get_header(self, height: int) -> Header:
        """Malformed when there is no such block."""
        ...

    def headers(self, first: int, last: int) -> Iterator[bytes]:
        """Of the blocks `first` to `last`, both included, as far as they are there."""
        ...

    def headers_of(self, gtrid: str) -> Sequence[bytes]:
        """Of the blocks whose transaction has that name."""
        ...

    def height_at(self, time_us: int) -> int:
        """The height of the latest block that was committed at `time_us` or before; 0: none was."""
        ...

    def headers_at(self, times_us: list[int]) -> dict[int, Header]:
        """Return the header of the block at `height_at` for each of these ascending times that has one."""
        ...

    def changes_at(self, height: int) -> Iterator[bytes]:
        """The changes of a block, in order.  Malformed when there is no such block."""
        ...

    def as_stored(self, first: int, last: int) -> Iterator[tuple[int, int, int, bytes, bytes]]:
        """The blocks `first` to `last` in the parts that they are stored in: height, number of the part, how many there are, the
        header with the first of them, and what is stored, packed (`fauna.chain.packing`)."""
        ...


class OpenBlocks(Blocks, Protocol):
    """For as long as wanted: whoever opened them closes them."""

    def close(self) -> None: ...


class DoesNotFit(FaunaError):
    """A block that is not what comes next here.  The text says which, and what was expected; nothing of it has been applied."""


class Applying(Protocol):
    """Blocks that are being applied; the shard's write lock is held until `commit` or `rollback`.

    changed  the tables that rows of have changed so far"""

    changed: set[str]

    def add(self, header: bytes, changes: Changes) -> None:
        """Apply the next block.  DoesNotFit: nothing of it has been done, and what was added before is as it was.  After
        any other error only `rollback` is left."""
        ...

    def read(self, sql: str) -> list[tuple[Any, ...]]:
        """What a query gives on the state so far, which others do not see yet."""
        ...

    def commit(self) -> Ticket:
        """Visible on return, durable when the ticket is done."""
        ...

    def rollback(self) -> None: ...


class Replay(Protocol):
    """Takes blocks from elsewhere into one shard.  One thread at a time; the caller sees to it that nobody else writes."""

    def begin(self) -> Applying:
        """Several blocks in one transaction, which others see at once.  DoesNotFit when the shard keeps no chain."""
        ...


class Chain(Protocol):
    """Of one shard.  Any thread may ask."""

    def header(self, height: int) -> Header | None: ...
    def blocks_of(self, name: str) -> list[int]:
        """The heights of the blocks of a transaction: of the latest that has this gtrid, or, named shard:height, that block."""
        ...

    def changes_of(self, height: int) -> Iterator[tuple[Change, int]]:
        """The changes of a block, with its time."""
        ...

    def reading(self) -> AbstractContextManager[Blocks]:
        """Its blocks, for a while."""
        ...

    def open(self) -> OpenBlocks: ...

    def for_proofs(self) -> ChainSource: ...
    def replay(self) -> Replay: ...
