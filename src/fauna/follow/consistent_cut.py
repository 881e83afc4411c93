"""Consistent cuts through the chains of all shards: the blocks up to a time before which no more commits can appear.

The source serves only such cuts. A cut is durable, so a follower never has a commit that the source could lose in a crash.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fauna.chain.encoding import block_hash, decode_header, genesis
from fauna.shard.chained import ChainedShard
from fauna.txn.history import Past


@dataclass(frozen=True, slots=True)
class Head:
    """The latest block of a shard within a cut. At height 0 there is none, and `hash` is the chain's genesis."""

    shard: int
    height: int
    hash: bytes
    time_us: int


@dataclass(frozen=True, slots=True)
class Cut:
    """A consistent cut, which contains exactly the commits with times up to `time_us`."""

    time_us: int
    heads: tuple[Head, ...]

    @property
    def latest_us(self) -> int:
        """Return the time of the latest block."""
        return max([head.time_us for head in self.heads], default=0)


class Cuts:
    """A thread-safe source of cuts. A call may wait for a commit that is becoming visible, and for the disk."""

    def __init__(self, database: str, shards: Callable[[], Sequence[ChainedShard]], past: Past) -> None:
        self.database = database
        self._shards = shards
        self._past = past

    def now(self) -> Cut:
        """Return the latest cut; raise error 1180 if a shard's durable state is unknown."""
        time_us = self._past.now_us()
        self._past.settle(time_us)
        shards = tuple(self._shards())  # read after the time, since earlier commits may involve a new shard
        for shard in shards:
            shard.sync()
        return Cut(time_us, tuple([self._head(shard, time_us) for shard in shards]))

    def _head(self, shard: ChainedShard, time_us: int) -> Head:
        with shard.chain.reading() as reader:
            height = reader.height_at(time_us)
            encoded = reader.header(height) if height else None
        if encoded is None:
            return Head(shard.number, 0, genesis(self.database, shard.number), 0)
        return Head(shard.number, height, block_hash(encoded), decode_header(encoded).time_us)
