"""@@last_commit on a query node. A commit gets its name when the ledgers seal it, so the name is looked up when it is read."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Final

from fauna.errors import SqlError
from fauna.router.chain.remote_shard import RemoteShard
from fauna.session.remote.stamped_commits import StampedCommits

WAIT_S: Final = 5.0
_PAUSE_S: Final = 10.0  # after a failed lookup; each API reply reads the variable, and must not wait for ledgers that are down


class LastCommits:
    """The lookups of all sessions of a query node."""

    def __init__(self, shards: Callable[[], Sequence[RemoteShard]]) -> None:
        self._shards = shards
        self._paused_until_s: dict[int, float] = {}

    def name(self, commits: StampedCommits) -> str | None:
        """Return the name, or None if it cannot be determined. An earlier commit's name would undo the wrong transaction."""
        shards, latest_tag, name = self._shards(), "", commits.name
        for number, attempts in sorted(commits.unresolved.items(), key=lambda each: each[1].last, reverse=True):
            if attempts.last <= latest_tag:
                break
            if number >= len(shards) or time.monotonic() < self._paused_until_s.get(number, 0):
                return None
            ledgers = shards[number].ledgers
            if not ledgers.group.pool.is_connected:
                return None
            try:
                found = ledgers.at_any("tagged", *attempts, closed_us=ledgers.close_commits(), wait_s=WAIT_S)[1]
            except SqlError:
                self._paused_until_s[number] = time.monotonic() + _PAUSE_S
                return None
            if found is not None and found[0] > latest_tag:
                latest_tag, name = found
        commits.name, commits.unresolved = name, {}
        return name
