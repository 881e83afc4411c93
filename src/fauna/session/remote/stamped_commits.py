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
    tag_start   what precedes the count in each tag, and `count` that of the last one
    """

    def __init__(self) -> None:
        self.name: str | None = None
        self.unresolved: dict[int, Attempts] = {}
        self.tag_start = os.urandom(10).hex()
        self.count = 0

    def next_tag(self, shard: int) -> str:
        return self.note_tags(shard, self.count + 1, time.time_ns() // 1000)

    def note_tags(self, shard: int, count: int, since_us: int) -> str:
        """Record that the tags up to this count were used, none before `since_us`, and return the last."""
        first, last = [f"{self.tag_start}{each:012x}" for each in (self.count + 1, count)]
        earlier = self.unresolved.get(shard) or Attempts(since_us, first, last)
        self.unresolved[shard], self.count = earlier._replace(last=last), count
        return last
