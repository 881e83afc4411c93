"""The one commit time of a transaction on several shards, for the cluster's chain.

Each branch takes a shared lock on its shard's clock, so no tick can close a later time before the branch has ended.
The branches do so at once. If two commits and two ticks ever wait in a circle, a tick gives up after a second and is repeated.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from functools import partial
from typing import Final, NamedTuple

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


Run = Callable[..., Steps[list[Reply]]]
"""A function that runs statements in a branch, which must hold all its row locks."""


class Clock(NamedTuple):
    """A shard's closed time, its primary's time, and the GTID number at the end of its binlog."""

    closed_us: int
    now_us: int
    position: int


def reading_clock(run: Run, *then: str) -> Steps[Clock | None]:
    """Lock and read a shard's clock, and run `then`, in one request. After None, the caller must run `then` itself."""
    try:
        clock, logged, *_ = yield from run(_LOCK, _POSITION, *then)
    except SqlError as problem:
        if problem.errno not in _WITHOUT_CLOCK:
            raise
        return None
    return _clock_of(clock, logged)


def _clock_of(clock: Reply, logged: Reply) -> Clock:
    position, now_s = logged.rows[0]
    closed_us = max([int(row[0] or 0) for row in clock.rows], default=0)
    return Clock(closed_us, int(float(now_s or 0) * 1e6), position_of((position or b"").decode()))


def common_stamps(
    gtrid: str, own: Mapping[int, CommitStamp], clocks: Mapping[int, Clock | None], branches: Mapping[int, Run]
) -> Steps[dict[int, CommitStamp]]:
    """Return each shard's `own` stamp with the common time. Only a shard without a clock gets a request."""
    closed_us, server_us, positions = 0, 0, {}
    for shard in sorted(clocks):
        clock = clocks[shard] or _clock_of(Reply(), (yield from branches[shard](_POSITION))[0])
        closed_us, server_us, positions[shard] = max(closed_us, clock.closed_us), max(server_us, clock.now_us), clock.position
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
        runs = {shard: partial(asking, servers[shard]) for shard in sorted(servers)}
        stamps = finish(common_stamps(gtrid, own, {shard: finish(reading_clock(run)) for shard, run in runs.items()}, runs))
        for shard, stamp in stamps.items():
            row = f"FROM {REDO} WHERE gtrid = '{gtrid}' AND part"
            insert = f"INSERT INTO {REDO} SELECT gtrid, -1, '' {row} = 0 LOCK IN SHARE MODE"
            ask(servers[shard], insert, f"DELETE {row} = -1", stamp.savepoint(), effect=Effect.WRITES)
            ask(servers[shard], COMMIT, effect=Effect.COMMITS)
