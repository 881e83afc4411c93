"""The commits that a session of a query node has attempted. Only a ledger knows which of them have changed anything."""

from __future__ import annotations

import os
import time
from typing import NamedTuple


class Attempts(NamedTuple):
    """A session's attempts on one shard: the time of the first, and the range of their tags."""

    since_us: int
    first: str
    last: str


class StampedCommits:
    """The source of a session's commit tags. A tag is unique in the cluster, and the tags of one session ascend.

    name        the value of @@last_commit before the `unresolved` attempts
    unresolved  the attempts that have not been looked up, by shard
    """

    def __init__(self) -> None:
        self.name: str | None = None
        self.unresolved: dict[int, Attempts] = {}
        self._session = os.urandom(10).hex()
        self._count = 0

    def next_tag(self, shard: int) -> str:
        self._count += 1
        tag, earlier = f"{self._session}{self._count:012x}", self.unresolved.get(shard)
        self.unresolved[shard] = earlier._replace(last=tag) if earlier else Attempts(time.time_ns() // 1000, tag, tag)
        return tag
