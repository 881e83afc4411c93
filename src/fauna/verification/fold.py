"""Sums over a range of blocks. Ranges are folded separately and joined later (`joined_chain.py`)."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from fauna.chain.encoding import Header, Malformed, block_hash, decode_header, text
from fauna.chain.merkle import node_hash
from fauna.verification.folded_changes import FoldedChanges
from fauna.verification.sums import Hashes, P

BUCKETS: Final = 256
PROBLEMS_MAX: Final = 200


class Forest:
    """The complete subtrees that a range of leaves forms in a chain's Merkle tree (RFC 9162 §2.1)."""

    def __init__(self, start: int = 0) -> None:
        """Start after `start` earlier leaves."""
        self.trees: list[tuple[int, bytes]] = []
        self.size = start
        """The number of leaves so far, including the earlier ones."""

    def add(self, level: int, root: bytes) -> None:
        """Append a subtree of 2^level leaves."""
        size = self.size
        self.size = size + (1 << level)
        trees = self.trees
        while trees and trees[-1][0] == level and not (self.size >> level) & 1:
            root = node_hash(trees.pop()[1], root)
            level += 1
        trees.append((level, root))

    def root(self) -> bytes:
        """Return the root of the whole tree. The forest must start at the first leaf and must not be empty."""
        root = self.trees[-1][1]
        for _, tree in self.trees[-2::-1]:
            root = node_hash(tree, root)
        return root


class Fold:
    """An accumulator that checks and sums the blocks of one shard from a given height."""

    def __init__(
        self, hashes: Hashes, shard: int, height: int, before: bytes, time_us: int, schema: int, only: Sequence[str] = ()
    ) -> None:
        """Start after the block with this `height`, hash (`before`; empty if unknown), `time_us` and `schema`.

        If `only` names tables, the changes of a block are read only if it has DDL or contains one of these names.
        """
        self._only = re.compile(b"|".join([re.escape(text(name)) for name in only])) if only else None
        self._hashes = hashes
        self._shard = shard
        self._height = height
        self._before = before
        self._time_us = time_us
        self._schema = schema
        self.changes = FoldedChanges(hashes)
        self.forest = Forest(height)
        self.named = 0
        """The sum over (gtrid, height) of transactions that have a name."""
        self.pairs: dict[int, list[int]] = {}
        """Bucketed sums over the transactions shared with each other shard."""
        self.size = 0
        """The number of changes."""
        self.blocks = 0
        self.parts = 0
        self.problems: list[tuple[int, str, str]] = []
        """Problems as (height, transaction, description)."""
        self.inside = False
        """True between the start and the end of a block."""

    @property
    def height(self) -> int:
        """Return the height of the latest block."""
        return self._height

    @property
    def hash(self) -> bytes:
        """Return the hash of the latest block, or empty bytes if it is unknown."""
        return self._before

    @property
    def time_us(self) -> int:
        """Return the time of the latest block."""
        return self._time_us

    def _problem(self, height: int, transaction: str, what: str) -> None:
        if len(self.problems) < PROBLEMS_MAX:
            self.problems.append((height, transaction, what))

    def block(self, height: int, encoded: bytes, hash_: bytes | None, pieces: Callable[[], Iterable[bytes]], apart: bool) -> None:
        """Add the next block: its header, its stored hash (None in a pack), and a function that yields its changes.

        `apart` means that the pieces are stored separately.
        """
        if height != self._height + 1:
            missing = f"{self._height + 1}" if height == self._height + 2 else f"{self._height + 1} to {height - 1}"
            self._problem(self._height + 1, "", f"block {missing} is missing")
            self._before = b""
        self._height = height
        found = block_hash(encoded)
        self.forest.add(0, found)
        self.blocks += 1
        try:
            header = decode_header(encoded)
        except Malformed as problem:
            self._problem(height, "", f"the block's header cannot be read: {problem}")
            self._before, self._schema = found, -1
            return
        if hash_ is not None and hash_ != found:
            self._problem(height, header.transaction, "the block's header does not match the hash that it was sealed with")
        self._check_header(header, height)
        self._before, self._time_us = found, header.time_us
        self.inside = True
        if header.schema == height or not self._passes_over(pieces, apart):
            self._changes_of(header, pieces(), apart)
        self.inside = False
        self._schema = header.schema

    def unreadable(self, height: int, why: str) -> None:
        """Record that the next block, or the changes of the current block, cannot be read."""
        if self.inside:
            self.inside = False
            self._schema = -1
            self.changes.end()
        else:
            self._height = height
            self._before, self._schema = b"", -1
            self.forest.add(0, b"\x00" * 32)
            self.blocks += 1
        self._problem(height, "", f"the block cannot be read: {why}")

    def _check_header(self, header: Header, height: int) -> None:
        name = header.transaction
        if header.shard != self._shard:
            self._problem(height, name, f"the block says that it belongs to shard {header.shard}")
        if header.height != height:
            self._problem(height, name, f"the block says that it is block {header.height}")
        if self._before and header.previous != self._before:
            what = (
                "the hash of the previous block differs from the one recorded in this block"
                if height > 1
                else "the chain belongs to another database"
            )
            self._problem(height, name, what)
        if header.time_us <= self._time_us:
            self._problem(height, name, "the block's time is not later than that of the previous block")
        if header.gtrid:
            self.named += self._hashes.of(header.gtrid, height)
        if header.shards:
            if not header.gtrid or self._shard not in header.shards:
                what = f"the block's transaction has no name, or its shards {list(header.shards)} do not include this shard"
                self._problem(height, name, what)
            value = self._hashes.of(header.gtrid, header.time_us, *header.shards)
            for other in header.shards:
                if other != self._shard:
                    buckets = self.pairs.get(other)
                    if buckets is None:
                        buckets = self.pairs[other] = [0] * BUCKETS
                    buckets[value % BUCKETS] = (buckets[value % BUCKETS] + value) % P

    def _passes_over(self, pieces: Callable[[], Iterable[bytes]], apart: bool) -> bool:
        """Return whether a block lacks the wanted tables. Its parts are then counted."""
        if self._only is None:
            return False
        count = 0
        for piece in pieces():
            if self._only.search(piece):
                return False
            count += 1
        self.parts += count if apart else 0
        return True

    def _changes_of(self, header: Header, pieces: Iterable[bytes], apart: bool) -> None:
        changes, height = self.changes, self._height
        changes.begin(height, header.time_us)
        frontier = changes.frontier
        try:
            for piece in pieces:
                changes.add(piece)
                if apart:
                    self.parts += 1
        except Malformed as problem:
            self._problem(height, header.transaction, f"the block's changes cannot be read: {problem}")
        except IndexError:
            self._problem(height, header.transaction, "the block's changes cannot be read: a change is truncated")
        else:
            if frontier.size != header.changes:
                what = f"the block has {frontier.size} changes, but was sealed with {header.changes}"
                self._problem(height, header.transaction, what)
            elif frontier.root() != header.root:
                self._problem(height, header.transaction, "the block's changes do not match the hash that it was sealed with")
        changes.end()
        self.size += frontier.size
        if self._schema >= 0 and header.schema != (height if changes.defines else self._schema):
            what = f"the block wrongly records block {header.schema} as the latest schema change"
            self._problem(height, header.transaction, what)
