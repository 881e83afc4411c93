"""The positions that all shards of a cluster have at one instant.

Shards restored to these positions are in the state that a power failure at that instant would leave. Query nodes complete the
unfinished transactions, DDL and resharding from there. The readers' barrier would not be enough: it lets single-shard commits
pass, so a backup could have a child row without its parent.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Final

from fauna.backup.cluster.manifest import RestorePoint
from fauna.backup.errors import BackupError
from fauna.cluster.peer_client import Peers
from fauna.cluster.topology import Group

_ATTEMPTS: Final = 15  # enough to outlast a failover
_RETRY_S: Final = 2.0
_ANSWER_S_MAX: Final = 4.0


def take_point(
    peers: Peers, groups: Callable[[], Mapping[str, Group]], wait: Callable[[float], None] = time.sleep
) -> RestorePoint:
    """Pause the commits of all primaries and read their positions. `groups` returns the current groups in shard order."""
    for attempt in range(1, _ATTEMPTS + 1):
        try:
            return _attempt(peers, groups())
        except BackupError as problem:
            if attempt == _ATTEMPTS:
                raise BackupError(
                    f"could not record a common restore point for all shards, so the backup is unchanged: {problem}"
                ) from None
            wait(_RETRY_S)
    raise AssertionError("unreachable")


def _attempt(peers: Peers, groups: Mapping[str, Group]) -> RestorePoint:
    primaries = []
    for shard, group in enumerate(groups.values()):
        if group.primary is None or group.primary not in group.members:
            raise BackupError(f"shard {shard} has no primary")
        primaries.append((group.primary, group.members[group.primary].address))
    paused = peers.ask_all(primaries, {"ask": "pause_commits"}, _ANSWER_S_MAX)
    at_us = time.time_ns() // 1000
    resumed = peers.ask_all(primaries, {"ask": "resume_commits"}, _ANSWER_S_MAX)
    gtids = []
    for node, _ in primaries:
        reply = paused[node]
        if not isinstance(reply, dict):
            raise BackupError(f"{node}: {reply}")
        if reply != resumed[node]:
            raise BackupError(f"{node} resumed commits before all shards had paused them")
        gtids.append(str(reply["gtid"]))
    return RestorePoint(at_us, tuple(groups), tuple(gtids))
