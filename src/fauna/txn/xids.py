"""The registry of an instance's XA transactions: the xids in use, their sessions, and which are prepared.

A prepared transaction outlives its client and the server. Only its own session may end it while that exists; afterwards any
session may.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fauna.clock import HybridClock
from fauna.errors import FaunaError, error
from fauna.parser.ast import Xid
from fauna.shard.shard import Branch, Shard
from fauna.sqltypes import Ticket
from fauna.ticket import OneShot
from fauna.txn.commit_gate import CommitGate
from fauna.txn.committer import Committer, HeldTransaction
from fauna.txn.xid import name_on_shards, read_name


class InUse:
    """An xid in use.

    is_prepared  XA RECOVER lists it
    is_decided   its commit began before a crash, and waits for another prepared transaction
    is_free      no session owns it, so any may end it
    held         None for a read-only transaction, which ends with its session but is still listed and can be rolled back
    """

    __slots__ = ("held", "is_decided", "is_free", "is_prepared", "xid")

    def __init__(self, xid: Xid, held: HeldTransaction | None = None) -> None:
        self.xid: Final = xid
        self.held = held
        self.is_decided = False
        self.is_free = self.is_prepared = held is not None


class Xids:
    """The XA registry. Its size is bounded by the connections and the prepared transactions, which hold row locks."""

    def __init__(
        self, clock: HybridClock, shards: Sequence[Shard] = (), committer: Callable[[], Committer | None] = lambda: None
    ) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        self._in_use: dict[tuple[bytes, bytes], InUse] = {}
        self._shared = committer
        self._own: Committer | None = None
        if any(shard.prepared.gtrids() for shard in shards):
            for gtrid, held in self._committer.held(shards).items():
                name = read_name(gtrid)
                assert name is not None
                self._in_use[name[0].key] = InUse(name[0], held)
            for gtrid, visible in self._committer.postponed.items():
                if (name := read_name(gtrid)) is not None:
                    self._list_until(name[0], visible)

    def _list_until(self, xid: Xid, visible: Ticket) -> None:
        """List a transaction whose commit has begun, so that its manager does not take it for finished."""
        name = self._in_use[xid.key] = InUse(xid)
        name.is_prepared = name.is_decided = True
        visible.on_done(lambda: None if _failed(visible) else self.forget(name))

    @property
    def _committer(self) -> Committer:
        """Return the instance's committer. A single-shard instance has none, so one is started on first use."""
        shared = self._shared()
        if shared is not None:
            return shared
        with self._lock:
            if self._own is None:
                self._own = Committer(None, CommitGate(), self._clock)
            return self._own

    def use(self, xid: Xid) -> InUse:
        """Reserve an xid for XA START; raise error 1440 if it is in use."""
        with self._lock:
            if xid.key in self._in_use:
                raise error("XAER_DUPID")
            found = self._in_use[xid.key] = InUse(xid)
            return found

    def prepare(self, name: InUse, branches: Mapping[int, Branch]) -> Ticket:
        """Prepare `branches`, by shard. They are durable if the ticket succeeds, and all rolled back if it fails."""
        name.held = self._committer.prepare(name_on_shards(name.xid, branches), branches)
        return name.held.prepared

    def leave(self, name: InUse) -> None:
        """Detach a closing session. Its transaction becomes available to other sessions once it is prepared."""
        if name.held is None:
            if name.is_prepared:
                name.is_free = True
            else:
                self.forget(name)
        else:
            prepared = name.held.prepared
            prepared.on_done(lambda: self._left(name, prepared))

    def _left(self, name: InUse, prepared: Ticket) -> None:
        if _failed(prepared):
            self.forget(name)
        else:
            name.is_prepared = name.is_free = True

    def take(self, xid: Xid) -> InUse:
        """Take ownership of a prepared transaction; raise error 1397 if it does not exist or has an owner."""
        with self._lock:
            found = self._in_use.get(xid.key)
            if found is not None and found.is_decided:
                raise error(
                    "ERROR_DURING_COMMIT",
                    "another prepared transaction blocks this commit; end the others in XA RECOVER, and it completes by itself",
                )
            if found is None or not found.is_free:
                raise error("XAER_NOTA")
            found.is_free = False
            return found

    def end(self, name: InUse, *, commit: bool) -> Ticket:
        """Commit or roll back a prepared transaction. If that fails, it becomes available to other sessions again."""
        assert name.held is not None
        name.is_prepared = name.is_free = False
        ended = name.held.commit() if commit else name.held.rollback()
        done = OneShot()
        done.commit = ended.commit if isinstance(ended, OneShot) else ""
        ended.on_done(lambda: self._ended(name, ended, done))
        return done

    def _ended(self, name: InUse, ended: Ticket, done: OneShot) -> None:
        """Release the xid, and only then answer the client."""
        if name.held is not None and name.held.is_held:
            name.is_prepared = name.is_free = True
        else:
            self.forget(name)
        try:
            ended.check()
        except FaunaError as problem:
            done.complete(problem)
        else:
            done.complete()

    def forget(self, name: InUse) -> None:
        """Remove an xid from the registry."""
        with self._lock:
            if self._in_use.get(name.xid.key) is name:
                del self._in_use[name.xid.key]

    def prepared(self) -> list[Xid]:
        """Return the xids that XA RECOVER lists."""
        with self._lock:
            return sorted((name.xid for name in self._in_use.values() if name.is_prepared), key=lambda xid: xid.key)

    def close(self) -> None:
        """Close the registry. Prepared transactions stay on disk. Idempotent."""
        with self._lock:
            own, self._own = self._own, None
        if own is not None:
            own.close()


def _failed(ticket: Ticket) -> bool:
    try:
        ticket.check()
    except FaunaError:
        return True
    return False
