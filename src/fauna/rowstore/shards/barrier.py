"""The barrier, under which several shards show the same transactions.

A prepared branch takes a shared lock on its shard's barrier row before the decision, and its commit releases that lock. While a
reader holds the exclusive lock on some shards, every transaction is therefore visible on all of them or on none, unless it has
left an orphan. Both sides lock in shard order. A transaction that writes one shard never meets the barrier.

An XA branch takes the lock only after the decision, perhaps on another query node than its siblings. A reader therefore also
waits while a committed XA transaction has ended on some of its shards and not on others.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Final

from fauna.errors import SqlError, error
from fauna.rowstore.server import Effect, Server, checked, together
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.recovery import ORPHANS_AND_XA, Recovery, gtrids_in
from fauna.rowstore.shards.schema import BARRIER
from fauna.rowstore.xa.gtrids import is_xa, shards_of

LOCK_WAIT_TIMEOUT: Final = 1205
_AGAIN_S: Final = 0.01
_LOCK: Final = f"SELECT id FROM {BARRIER} FOR UPDATE WAIT 1"  # briefly, because prepared branches queue behind the request


@contextmanager
def held(
    node: Shards, recovery: Recovery, shards: Collection[int], wait_s: float, stop: Callable[[], SqlError | None]
) -> Iterator[None]:
    """Hold the barrier of these shards. Raise error 1205 after `wait_s`, or 1213 at the end if the lock was lost."""
    deadline_s = time.monotonic() + wait_s
    while True:
        with ExitStack() as stack:
            servers = {shard: stack.enter_context(node.admin_connection(shard)) for shard in sorted(shards)}
            orphans = _lock(servers, recovery)
            if orphans == []:
                yield
                for replies in together([partial(server.start, ["COMMIT"], Effect.READS) for server in servers.values()]):
                    checked(replies)
                return
        for shard, gtrid in orphans or ():
            recovery.complete(shard, gtrid)
        is_waiting = orphans is None or any(is_xa(gtrid) for _, gtrid in orphans)
        reason = stop() or (error("LOCK_WAIT_TIMEOUT") if is_waiting and time.monotonic() > deadline_s else None)
        if reason is not None:
            raise reason
        if is_waiting:
            time.sleep(_AGAIN_S)


def _lock(servers: Mapping[int, Server], recovery: Recovery) -> list[tuple[int, str]] | None:
    """Lock each barrier, and return the branches that must end first; None after a timeout."""
    branches = []
    for shard, server in servers.items():
        *_, last = server.run(["START TRANSACTION", _LOCK, ORPHANS_AND_XA], Effect.READS)
        if last.error is not None:
            if last.error.errno == LOCK_WAIT_TIMEOUT:
                return None
            raise last.error
        branches += [(shard, gtrid) for gtrid in gtrids_in(last.rows)]
    listed = set(branches)

    def is_half_visible(gtrid: str) -> bool:
        return any(at in servers and (at, gtrid) not in listed for at in shards_of(gtrid)) and recovery.xa.is_committed(gtrid)

    return [(shard, gtrid) for shard, gtrid in branches if not is_xa(gtrid) or is_half_visible(gtrid)]
