"""GET_LOCK on a cluster. MariaDB holds the locks, so they exclude the clients of all query nodes.

MariaDB knows a holder by its own thread id. A holder therefore also takes a marker lock for each bit that is set in its client's
connection id, from which IS_USED_LOCK reads that id.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable
from hashlib import blake2b
from typing import Final

from fauna.errors import error
from fauna.rowstore.server import Effect, Server, first_row
from fauna.sql.functions.user_locks import LOCKS_MAX

HELD: Final = "locks of GET_LOCK"
_ID_BITS: Final = range(32)
_PAST_DEADLINE_S: Final = 0.01
LOCK_WAIT_S_MAX: Final = 365 * 86_400


class RemoteLocks:
    """The named locks of one session. Implements `plan.context.NamedLocks`."""

    def __init__(self, server: Server, deadline_s: Callable[[], float]) -> None:
        """deadline_s: when the running statement exceeds max_statement_time, on the monotonic clock; 0 for never."""
        self._server = server
        self._deadline_s = deadline_s
        self._counts: Counter[str] = Counter()

    def _held(self) -> Counter[str]:
        """Return how often each lock is held. A loss is reported before anything is answered from memory."""
        if self._counts and not self._server.holds(HELD):
            self._counts.clear()
            self._server.run(["DO 0"], Effect.READS)
        return self._counts

    def acquire(
        self, name: str, connection_id: int, timeout_s: float, stopped: Callable[[], object] | None = None
    ) -> bool | None:
        held, lock = self._held(), _literal(name)
        if lock not in held:
            if len(held) >= LOCKS_MAX:
                raise error("OUT_OF_RESOURCES", "too many locks are held with GET_LOCK()")
            bits = [bit for bit in _ID_BITS if connection_id >> bit & 1 and not held]
            markers = "".join([f" AND GET_LOCK({_marker('CONNECTION_ID()', bit)}, 0)" for bit in bits])
            wait_s = LOCK_WAIT_S_MAX if timeout_s < 0 else min(timeout_s, LOCK_WAIT_S_MAX)
            if deadline_s := self._deadline_s():
                wait_s = min(wait_s, max(deadline_s - time.monotonic(), 0) + _PAST_DEADLINE_S)
            self._server.hold(HELD, taken=True)  # the pool must not reassign the connection between the reply and this thread
            try:
                query = f"SELECT IF(GET_LOCK({lock}, {wait_s:.6f}), 1{markers}, 0) LIMIT 1"
                (got,) = first_row(self._server, query, Effect.TAKES_NAMED_LOCK, waits=True)
                held[lock] = 0
                if got != b"1":
                    del held[lock]
                    return None if stopped is not None and stopped() else False
            finally:
                self._server.hold(HELD, taken=bool(held))
        held[lock] += 1
        return True

    def release(self, name: str, connection_id: int) -> int | None:
        held, lock = self._held(), _literal(name)
        if lock not in held:
            return None if self.owner(name) is None else 0
        if held[lock] > 1:
            held[lock] -= 1
        elif len(held) == 1:
            self.release_all(connection_id)
        else:
            first_row(self._server, f"SELECT RELEASE_LOCK({lock}) LIMIT 1")
            del held[lock]
        return 1

    def release_all(self, connection_id: int) -> int:
        count = self._held().total()
        if count:
            first_row(self._server, "SELECT RELEASE_ALL_LOCKS() LIMIT 1")
            self._counts.clear()
            self._server.hold(HELD, taken=False)
        return count

    def owner(self, name: str) -> int | None:
        while True:
            (thread,) = first_row(self._server, f"SELECT IS_USED_LOCK({_literal(name)}) LIMIT 1")
            if thread is None:
                return None
            bits = " + ".join([f"((IS_USED_LOCK({_marker(str(int(thread)), bit)}) IS NOT NULL) << {bit})" for bit in _ID_BITS])
            owner, still = first_row(self._server, f"SELECT {bits}, IS_USED_LOCK({_literal(name)}) LIMIT 1")
            if still == thread:
                return int(owner or 0)

    def forget(self) -> None:
        """Forget the locks of a connection that is being reset."""
        self._counts.clear()


def _literal(name: str) -> str:
    """Return MariaDB's name for a client's lock, which cannot be that of one of the cluster's own."""
    return f"'client.{blake2b(name.lower().encode('utf-8', 'surrogateescape'), digest_size=20).hexdigest()}'"


def _marker(thread: str, bit: int) -> str:
    return f"CONCAT('holder.', {thread}, '.{bit}')"
