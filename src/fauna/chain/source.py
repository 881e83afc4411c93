"""The minimal interface through which proofs and checkpoints read a chain."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from fauna.chain.merkle import Subtree, grouped


class ChainSource(Protocol):
    """The chain of one shard. It is thread-safe, and append-only, so what was read stays valid.

    Heights count from 1. Callers never ask for a block above `height()`.
    """

    @property
    def shard(self) -> int: ...

    def height(self) -> int:
        """Return the number of blocks that are durable and visible to all readers."""
        ...

    def header(self, height: int) -> bytes:
        """Return a block's encoded header."""
        ...

    def changes(self, height: int) -> Sequence[bytes]:
        """Return a block's encoded changes in order. Those that retention has removed are PRUNED, with their leaf hash."""
        ...

    def hashes(self, first: int, last: int) -> Sequence[bytes]:
        """Return the hashes of blocks `first` to `last`, inclusive. Callers ask for at most 256 at once."""
        ...

    def subtree(self, level: int, index: int) -> bytes:
        """Return the root over the hashes of blocks index * 2^level + 1 to (index + 1) * 2^level.

        Callers ask only for complete subtrees of level 8 or more.
        """
        ...


def subtrees(source: ChainSource, size: int) -> Subtree:
    """Return a `Subtree` function over the first `size` blocks, for one proof."""
    return grouped(size, lambda first, end: source.hashes(first + 1, end), source.subtree)
