"""Interfaces for reading a shard's chain and for replaying blocks that were sealed elsewhere."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import Any, Protocol

from fauna.chain.encoding import Change, Header
from fauna.chain.source import ChainSource
from fauna.errors import FaunaError
from fauna.shard.interrupt import Watch
from fauna.sqltypes import Ticket

Changes = Callable[[], Iterable[bytes]]
"""A function that returns the encoded changes of a block, in order, each time it is called."""


class Blocks(Protocol):
    """A block reader. Each call reads the latest commits, and no snapshot is held between calls, however slow the caller.

    Heights count from 1; headers and changes are encoded. Unreadable data raises Malformed.
    """

    def head(self) -> Header | None:
        """Return the header of the latest block, or None if the chain is empty."""
        ...

    def header(self, height: int) -> bytes | None: ...
    def must_get_header(self, height: int) -> Header:
        """Return a block's header. Raise Malformed if there is no such block."""
        ...

    def headers(self, first: int, last: int) -> Iterator[bytes]:
        """Yield the headers of the existing blocks from `first` to `last`, inclusive."""
        ...

    def headers_of(self, gtrid: str) -> Sequence[bytes]:
        """Return the headers of the blocks with this gtrid."""
        ...

    def height_at(self, time_us: int) -> int:
        """Return the height of the latest block committed at or before `time_us`, or 0."""
        ...

    def headers_at(self, times_us: list[int]) -> dict[int, Header]:
        """Return the header of the block at `height_at` for each of these ascending times that has one."""
        ...

    def changes_at(self, height: int) -> Iterator[bytes]:
        """Yield the changes of a block in order. Raise Malformed if there is no such block."""
        ...

    def as_stored(self, first: int, last: int) -> Iterator[tuple[int, int, int, bytes, bytes]]:
        """Yield the stored parts of the blocks `first` to `last`.

        Each is (height, part number, number of parts, header if it is the first part, payload compressed by
        `fauna.chain.packing`).
        """
        ...


class LocalBlocks(Blocks, Protocol):
    """A reader of the blocks in a file of this process."""

    def payloads_of(self, tables: Collection[str], first: int, last: int) -> Generator[tuple[Header, bytes]]:
        """Yield the header and the decompressed parts of the blocks in a range that may have changes of these physical tables."""
        ...


class OpenBlocks(Blocks, Protocol):
    """A long-lived block reader, which the caller must close."""

    def close(self) -> None: ...


class DoesNotFit(FaunaError):
    """A block that does not continue this chain. The message names it and what was expected; none of it was applied."""


class Applying(Protocol):
    """A replay transaction, which is the shard's only writer until `commit` or `rollback`.

    changed  the tables whose rows have changed so far
    """

    changed: set[str]

    def add(self, header: bytes, changes: Changes) -> None:
        """Apply the next block. DoesNotFit leaves the transaction as it was; after any other error only `rollback` is allowed."""
        ...

    def read(self, sql: str) -> list[tuple[Any, ...]]:
        """Run a query on the uncommitted state."""
        ...

    def commit(self) -> Ticket:
        """Commit. The changes are visible on return and durable when the ticket is done."""
        ...

    def rollback(self) -> None: ...


class Replay(Protocol):
    """Replay of another server's blocks into one shard, by one thread at a time. The caller must exclude other writers."""

    def begin(self) -> Applying:
        """Begin a transaction for several blocks, which become visible together. Raise DoesNotFit if the shard has no chain."""
        ...


class Chain(Protocol):
    """The chain of one shard. Thread-safe."""

    def header(self, height: int) -> Header | None: ...
    def blocks_of(self, name: str) -> list[int]:
        """Return the block heights of a transaction: the latest one with this gtrid, or the block named shard:height."""
        ...

    def changes_of(self, height: int) -> Iterator[tuple[Change, int]]:
        """Yield each change of a block with the block's time."""
        ...

    def reading(self) -> AbstractContextManager[Blocks]:
        """Return a context manager for reading the blocks."""
        ...

    def open(self) -> OpenBlocks: ...

    def for_proofs(self) -> ChainSource: ...
    def replay(self) -> Replay: ...


class LocalChain(Chain, Protocol):
    """The chain of a shard whose file this process has open."""

    def reading(self) -> AbstractContextManager[LocalBlocks]: ...

    def pack(self, stop: Callable[[], bool] = ..., rest: Callable[[], None] = ..., watch: Watch | None = None) -> int:
        """Pack all blocks but the latest, and return their number. `stop` is polled and `rest` called between transactions."""
        ...

    def stored_bytes_by_table(self) -> dict[str, tuple[int, int]]:
        """Return the approximate stored bytes and the number of unpruned changes of each physical table's history."""
        ...
