"""Blocks in transit from the source to the follower's shards."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from fauna.chain.encoding import Header, decode_header, split_payload
from fauna.chain.packing import IN_PARTS, unpacked

Parts = Callable[[int, int], Iterator[bytes]]


@dataclass(frozen=True, slots=True)
class Block:
    """A received block. `header` is encoded; `payload` starts with its codec byte, or is IN_PARTS if the inbox holds it."""

    shard: int
    height: int
    time_us: int
    changes_count: int
    header: bytes
    payload: bytes

    @classmethod
    def of(cls, header: bytes, payload: bytes) -> Block:
        """Build a block; raise Malformed if the header is invalid."""
        decoded: Header = decode_header(header)
        return cls(decoded.shard, decoded.height, decoded.time_us, decoded.changes, header, payload)

    @property
    def is_in_parts(self) -> bool:
        return self.payload == IN_PARTS

    def changes(self, parts: Parts) -> Iterator[bytes]:
        """Yield the encoded changes, or raise Malformed. `parts` reads a payload from the inbox by shard and height."""
        if not self.is_in_parts:
            yield from split_payload(unpacked(self.payload))
            return
        for part in parts(self.shard, self.height):
            yield from split_payload(unpacked(part))
