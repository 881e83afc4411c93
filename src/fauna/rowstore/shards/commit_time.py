"""The one commit time of a transaction on several shards, for the cluster's chain.

Each branch takes a shared lock on its shard's clock, so no tick can close a later time before the branch has ended.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fauna.cluster.chain.schema import CLOCK
from fauna.cluster.chain.stamp import CommitStamp
from fauna.cluster.failover.gtid import position_of
from fauna.rowstore.server import Reply

_LOCK: Final = f"SELECT closed FROM {CLOCK} WHERE id = 1 LIMIT 1 LOCK IN SHARE MODE WAIT 10"


def common_stamps(gtrid: str, user: str, branches: Mapping[int, Callable[..., Sequence[Reply]]]) -> dict[int, CommitStamp]:
    """Return each shard's stamp. A branch, which must hold all its row locks, is given as a function that runs statements."""
    closed_us, positions = 0, {}
    for shard in sorted(branches):
        clock, logged = branches[shard](_LOCK, "SELECT @@gtid_binlog_pos LIMIT 1")
        closed_us = max([closed_us, *[int(row[0] or 0) for row in clock.rows]])
        positions[shard] = position_of((logged.rows[0][0] or b"").decode())
    time_us = max(time.time_ns() // 1000, closed_us + 1)
    return {shard: CommitStamp(time_us, user, gtrid, tuple(positions), after) for shard, after in positions.items()}
