"""The check of consecutive blocks against their hashes, as they are written to a backup or read from one."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from fauna.backup.errors import Damaged
from fauna.chain.encoding import PRUNED, Header, block_hash, decode_change, decode_header
from fauna.chain.merkle import Frontier, leaf_hash

_PRUNED: Final = bytes([PRUNED])


class ChainCursor:
    """A position in a shard's chain, which advances only over intact blocks.

    height, hash, time_us            the latest block that was passed
    pruned_from_us, pruned_until_us  the times of the first and last block passed that has pruned changes; 0 if none has
    """

    def __init__(self, shard: int, height: int, hash_: bytes, time_us: int = 0) -> None:
        self.shard = shard
        self.height = height
        self.hash = hash_
        self.time_us = time_us
        self.pruned_from_us = self.pruned_until_us = 0

    def follow(self, encoded: bytes, changes: Iterable[bytes]) -> Header:
        """Advance to the next block; raise Damaged, saying what was expected, if it does not follow or was altered."""
        header = decode_header(encoded)
        name = f"shard {self.shard}, block {header.height}"
        if header.shard != self.shard:
            raise Damaged(f"{name}: the block belongs to shard {header.shard}")
        if header.height != self.height + 1:
            raise Damaged(f"{name}: expected block {self.height + 1}")
        if header.previous != self.hash:
            raise Damaged(f"{name}: expected the previous block's hash to be {self.hash.hex()}, found {header.previous.hex()}")
        if header.time_us <= self.time_us:
            raise Damaged(f"{name}: the block's time is not later than that of the previous block")
        frontier = Frontier()
        for change in changes:
            if change.startswith(_PRUNED):
                self.pruned_from_us, self.pruned_until_us = self.pruned_from_us or header.time_us, header.time_us
                frontier.add(decode_change(change).leaf)
            else:
                frontier.add(leaf_hash(change))
        if frontier.size != header.changes or frontier.root() != header.root:
            raise Damaged(f"{name}: the block's changes do not match the hash that it was sealed with")
        self.height, self.hash, self.time_us = header.height, block_hash(encoded), header.time_us
        return header
