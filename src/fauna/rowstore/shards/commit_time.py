"""The one commit time of a transaction on several shards, for the cluster's chain.

Each branch takes a shared lock on its shard's clock, so no tick can close a later time before the branch has ended.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from functools import partial
from typing import Final

from fauna.cluster.chain.schema import CLOCK, SKEW_US_MAX
from fauna.cluster.chain.stamp import CommitStamp
from fauna.cluster.failover.gtid import position_of
from fauna.errors import SqlError
from fauna.rowstore.server import COMMIT, Effect, Reply, ask, asking
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.schema import REDO
from fauna.rowstore.steps import Steps, finish

# The chain has not started yet, or the session holds table locks. If a tick then overtakes the commit, the ledgers record a gap.
_WITHOUT_CLOCK: Final = (1146, 1100)
_POSITION: Final = "SET STATEMENT time_zone = '+00:00' FOR SELECT @@gtid_binlog_pos, UNIX_TIMESTAMP(SYSDATE(6)) LIMIT 1"
_LOCK: Final = f"SELECT closed FROM {CLOCK} WHERE id = 1 LIMIT 1 LOCK IN SHARE MODE WAIT 10"


def common_stamps(
    gtrid: str, own: Mapping[int, CommitStamp], branches: Mapping[int, Callable[..., Steps[list[Reply]]]]
) -> Steps[dict[int, CommitStamp]]:
    """Return each shard's `own` stamp with the common time.

    A branch, which must hold all its row locks, is given as a function that runs statements."""
    closed_us, server_us, positions = 0, 0, {}
    for shard in sorted(branches):
        try:
            clock, logged = yield from branches[shard](_LOCK, _POSITION)
        except SqlError as problem:
            if problem.errno not in _WITHOUT_CLOCK:
                raise
            clock, (logged,) = Reply(), (yield from branches[shard](_POSITION))
        closed_us = max([closed_us, *[int(row[0] or 0) for row in clock.rows]])
        positions[shard] = position_of((logged.rows[0][0] or b"").decode())
        server_us = max(server_us, int(float(logged.rows[0][1] or 0) * 1e6))
    now_us = time.time_ns() // 1000
    time_us = max(now_us if abs(now_us - server_us) <= SKEW_US_MAX else server_us, closed_us + 1)
    return {
        shard: own[shard]._replace(time_us=time_us, gtrid=gtrid, shards=tuple(positions), after=after)
        for shard, after in positions.items()
    }


def announce_commit(shards: Shards, gtrid: str, own: Mapping[int, CommitStamp]) -> None:
    """Give a prepared XA transaction its commit time, before the decision. The ledgers then wait until its branches have ended.

    Any query node may hold those branches, so the stamp travels with a transient redo row instead."""
    with ExitStack() as stack:
        servers = {shard: stack.enter_context(shards.admin_connection(shard)) for shard in own}
        for server in servers.values():
            ask(server, "START TRANSACTION")
        stamps = finish(common_stamps(gtrid, own, {shard: partial(asking, each) for shard, each in servers.items()}))
        for shard, stamp in stamps.items():
            row = f"FROM {REDO} WHERE gtrid = '{gtrid}' AND part"
            insert = f"INSERT INTO {REDO} SELECT gtrid, -1, '' {row} = 0 LOCK IN SHARE MODE"
            ask(servers[shard], insert, f"DELETE {row} = -1", stamp.savepoint(), effect=Effect.WRITES)
            ask(servers[shard], COMMIT, effect=Effect.COMMITS)
