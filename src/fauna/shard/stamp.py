"""What a block records of its commit."""

from __future__ import annotations

from typing import Final

from fauna.chain.encoding import text, varint

_NO_NAME: Final = b"\0\0"


class Stamp:
    """The metadata of a block: commit time (0: the clock's next), user, and the gtrid and shards of a named or cross-shard
    commit.
    """

    __slots__ = ("gtrid", "shards", "time_us", "user")

    def __init__(self, time_us: int = 0, user: str = "", gtrid: str = "", shards: tuple[int, ...] = ()) -> None:
        self.time_us = time_us
        self.user: Final = user
        self.gtrid: Final = gtrid
        self.shards: Final = shards

    def name(self) -> bytes:
        """Return gtrid and shards in the header's encoding."""
        if not self.gtrid and not self.shards:
            return _NO_NAME
        return b"".join([text(self.gtrid), varint(len(self.shards)), *[varint(number) for number in self.shards]])
