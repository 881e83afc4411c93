"""The chain of an embedded shard, for proofs and checkpoints: implements `fauna.chain.source.ChainSource`."""

from __future__ import annotations

from collections.abc import Sequence

import apsw

from fauna.chain.encoding import Malformed, block_hash
from fauna.chain.merkle import SUBTREE_LEVEL, node_hash, root_of
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.parts import ShardParts


class SqliteChain:
    """A chain source that computes subtrees on demand and caches them in the row versions file.

    The cache only speeds up proofs, whose roots are checked against checkpoints.
    """

    def __init__(self, shard: ShardParts) -> None:
        self._shard = shard

    @property
    def shard(self) -> int:
        return self._shard.number

    def height(self) -> int:
        height = self._shard.height
        self._shard.sync()
        return height

    def header(self, height: int) -> bytes:
        with self._shard.reading() as connection:
            header = BlockReader(connection).header(height)
        if header is None:
            raise Malformed(f"block {height} of shard {self.shard} is missing")
        return header

    def changes(self, height: int) -> Sequence[bytes]:
        with self._shard.reading() as connection:
            reader = BlockReader(connection)
            for block in reader.blocks(height, height):
                return list(reader.changes(block))
        raise Malformed(f"block {height} of shard {self.shard} is missing")

    def hashes(self, first: int, last: int) -> Sequence[bytes]:
        with self._shard.reading() as connection:
            return _hashes(connection, self.shard, first, last)

    def subtree(self, level: int, index: int) -> bytes:
        kept: bytes | None = self._shard.past.versions.subtree(level, index)
        if kept is not None:
            return kept
        if level == SUBTREE_LEVEL:
            size = 1 << level
            found = root_of(self.hashes(index * size + 1, (index + 1) * size))
        else:
            found = node_hash(self.subtree(level - 1, 2 * index), self.subtree(level - 1, 2 * index + 1))
        self._shard.past.versions.keep_subtree(level, index, found)
        return found


def _hashes(connection: apsw.Connection, shard: int, first: int, last: int) -> list[bytes]:
    found = [block_hash(header) for header in BlockReader(connection).headers(first, last)]
    if len(found) != last - first + 1:
        raise Malformed(f"only {len(found)} of the blocks {first} to {last} of shard {shard} exist")
    return found
