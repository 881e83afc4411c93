"""The first changes of a future block, which are hashed and compressed without the write lock."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain
from typing import Final

from fauna.chain.merkle import Frontier
from fauna.chain.packing import Packer
from fauna.shard.spool import Spool
from fauna.shard.sqlite.chain.leaves import add_changes

_PART_BYTES: Final = 1 << 20


class BlockPrefix:
    """A growing sequence of changes, kept as a block's parts in a temporary file."""

    def __init__(self) -> None:
        self._frontier = Frontier()
        self._packer = Packer()
        self._parts = Spool()
        self._pending: list[bytes] = []
        self._pending_bytes = 0

    def add(self, changes: list[bytes]) -> None:
        if not changes:
            return
        payload = add_changes(self._frontier, changes)
        self._pending.append(payload)
        self._pending_bytes += len(payload)
        if self._pending_bytes >= _PART_BYTES:
            self._parts.add(self._packer.pack(self._pending))
            self._pending_bytes = 0

    def ending_with(self, changes: list[bytes]) -> tuple[Frontier, Iterator[bytes]]:
        """Return the hashes and the parts of the prefix followed by `changes`.  The prefix can grow until the parts are read."""
        frontier = Frontier()
        frontier.size, frontier.peaks = self._frontier.size, list(self._frontier.peaks)
        last = [*self._pending, add_changes(frontier, changes)] if changes else list(self._pending)
        return frontier, chain(self._parts, [self._packer.pack(last)] if last else [])

    def close(self) -> None:
        self._parts.close()
