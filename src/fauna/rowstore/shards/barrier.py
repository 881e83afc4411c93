"""The barrier, under which several shards show the same transactions.

A prepared branch takes a shared lock on its shard's barrier row before the decision, and its commit releases that lock. While a
reader holds the exclusive lock on some shards, every transaction is therefore visible on all of them or on none, unless it has
left an orphan. Both sides lock in shard order. A transaction that writes one shard never meets the barrier.

An XA branch takes the lock only after the decision, perhaps on another query node than its siblings. A reader therefore also
waits while a committed XA transaction has ended on some of its shards and not on others.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import zip_longest
from typing import Final, NamedTuple

from fauna.errors import SqlError, error
from fauna.rowstore.server import Effect, Server, asking
from fauna.rowstore.shards.node import Shards, Signal
from fauna.rowstore.shards.recovery import ORPHANS_AND_XA, Recovery, gtrids_in
from fauna.rowstore.shards.schema import BARRIER
from fauna.rowstore.steps import Steps, all_of, finish, raise_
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
                _complete(servers, _releasing(servers))
                return
        for shard, gtrid in orphans or ():
            recovery.complete(shard, gtrid)
        is_waiting = orphans is None or any(is_xa(gtrid) for _, gtrid in orphans)
        reason = stop() or (error("LOCK_WAIT_TIMEOUT") if is_waiting and time.monotonic() > deadline_s else None)
        if reason is not None:
            raise reason
        if is_waiting:
            time.sleep(_AGAIN_S)


class SharedBarriers:
    """The barriers under which a query node opens snapshots. One serves all transactions that wait for the same shards."""

    def __init__(self, node: Shards) -> None:
        self._node = node
        self._waiting: dict[tuple[int, ...], list[_Member]] = {}  # by shards, while they are being served
        self._lock = threading.Lock()

    def sharing(self, shards: Collection[int], work: Callable[[], Steps[bool]]) -> Steps[bool]:
        """Run short work, which must not block, under the barrier, and return its result.

        Return False, having done nothing, if the barrier needs more than its locks: the caller then uses `held`."""
        key, member = tuple(sorted(shards)), _Member(work, self._node.signal())
        with self._lock:
            is_first = key not in self._waiting
            self._waiting.setdefault(key, []).append(member)
        if is_first:
            self._node.in_background(self._serving(key))
        yield member.signal
        return bool(member.signal.result())

    def _serving(self, shards: tuple[int, ...]) -> Steps[None]:
        while True:
            yield from self._round(shards)
            with self._lock:
                if not self._waiting[shards]:
                    del self._waiting[shards]
                    return

    def _round(self, shards: tuple[int, ...]) -> Steps[None]:
        """Serve those that wait once the barrier is locked. Later ones get the next round, so that commits pass in between."""
        members: list[_Member] = []
        outcomes: list[Callable[[], bool]] = []
        try:
            with ExitStack() as stack:
                servers = {shard: stack.enter_context(self._node.admin_connection(shard)) for shard in shards}
                if (yield from _locking(servers)) == []:
                    members = self._take(shards)
                    outcomes = yield from all_of([_caught(member.work()) for member in members])
                    yield from _releasing(servers)
        except Exception as problem:  # noqa: BLE001 (each member raises it, because the lock may have been lost)
            outcomes = [partial(raise_, problem)] * len(members)
        for member, outcome in zip_longest(members or self._take(shards), outcomes):
            member.signal.end(outcome or (lambda: False))

    def _take(self, shards: tuple[int, ...]) -> list[_Member]:
        with self._lock:
            members, self._waiting[shards] = self._waiting[shards], []
        return members


class _Member(NamedTuple):
    work: Callable[[], Steps[bool]]
    signal: Signal


def _caught(steps: Steps[bool]) -> Steps[Callable[[], bool]]:
    try:
        result = yield from steps
    except Exception as problem:  # noqa: BLE001 (raised by the function)
        return partial(raise_, problem)
    return lambda: result


def _locking(servers: Mapping[int, Server]) -> Steps[list[tuple[int, str]] | None]:
    """Lock each barrier, and return the orphans and the XA branches; None after a timeout."""
    branches = []
    for shard, server in servers.items():
        *_, last = yield from server.requesting(["START TRANSACTION", _LOCK, ORPHANS_AND_XA], Effect.READS)
        if last.error is not None:
            if last.error.errno == LOCK_WAIT_TIMEOUT:
                return None
            raise last.error
        branches += [(shard, gtrid) for gtrid in gtrids_in(last.rows)]
    return branches


def _releasing(servers: Mapping[int, Server]) -> Steps[object]:
    return all_of([asking(server, "COMMIT") for server in servers.values()])


def _complete[Result](servers: Mapping[int, Server], steps: Steps[Result]) -> Result:
    return next(iter(servers.values())).complete(steps) if servers else finish(steps)


def _lock(servers: Mapping[int, Server], recovery: Recovery) -> list[tuple[int, str]] | None:
    """Lock each barrier, and return the branches that must end first; None after a timeout."""
    branches = _complete(servers, _locking(servers))
    if branches is None:
        return None
    listed = set(branches)

    def is_half_visible(gtrid: str) -> bool:
        return any(at in servers and (at, gtrid) not in listed for at in shards_of(gtrid)) and recovery.xa.is_committed(gtrid)

    return [(shard, gtrid) for shard, gtrid in branches if not is_xa(gtrid) or is_half_visible(gtrid)]
