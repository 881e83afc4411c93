"""The barrier, under which several shards show the same transactions.

A prepared branch takes a shared lock on its shard's barrier row before the decision, and its commit releases that lock. While a
reader holds the exclusive lock on some shards, every transaction is therefore visible on all of them or on none, unless it has
left an orphan. Both sides lock in shard order. A transaction that writes one shard never meets the barrier.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Final

from fauna.errors import SqlError, error
from fauna.rowstore.server import Effect, Server, ask
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.recovery import ORPHANS, Recovery, gtrids_in
from fauna.rowstore.shards.schema import BARRIER

LOCK_WAIT_TIMEOUT: Final = 1205
_LOCK: Final = f"SELECT id FROM {BARRIER} FOR UPDATE WAIT 1"  # briefly, because prepared branches queue behind the request


@contextmanager
def held(
    node: Shards, recovery: Recovery, shards: Collection[int], wait_s: float, stop: Callable[[], SqlError | None]
) -> Iterator[None]:
    """Hold the barrier of these shards. Raise error 1205 after `wait_s`, or 1213 at the end if the lock was lost."""
    deadline_s = time.monotonic() + wait_s
    while True:
        with ExitStack() as stack:
            servers = {shard: stack.enter_context(node.aside(shard)) for shard in sorted(shards)}
            orphans = _lock(servers)
            if orphans == []:
                yield
                for server in servers.values():
                    ask(server, "COMMIT")
                return
        for shard, gtrid in orphans or ():
            recovery.complete(shard, gtrid)
        reason = stop() or (error("LOCK_WAIT_TIMEOUT") if orphans is None and time.monotonic() > deadline_s else None)
        if reason is not None:
            raise reason


def _lock(servers: Mapping[int, Server]) -> list[tuple[int, str]] | None:
    """Lock each barrier, and return the orphans of the first shard that has any; None after a timeout."""
    for shard, server in servers.items():
        *_, last = server.run(["START TRANSACTION", _LOCK, ORPHANS], Effect.READS)
        if last.error is not None:
            if last.error.errno == LOCK_WAIT_TIMEOUT:
                return None
            raise last.error
        if last.rows:
            return [(shard, gtrid) for gtrid in gtrids_in(last.rows)]
    return []
