"""The waits of DDL statements for their tables, which must not hold up other DDL.

The cluster runs one DDL statement at a time.  One that waits for a table therefore gives way when another wants the DDL lock: it
is undone like after a timeout, and starts again.  A RENAME behind LOCK TABLES must keep its place ahead of the writes that queue
there, so it waits before it takes the DDL lock, on connections of its own.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from time import monotonic
from typing import Final

from fauna.catalog.literals import quote_name, quote_text
from fauna.ddl.mariadb.script import Name
from fauna.errors import FaunaError, SqlError, error
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata.ddl_connection import LOCK, Stop
from fauna.router.row_link import Link
from fauna.router.shards.groups import ShardGroup, ShardGroups
from fauna.rowstore.server import TABLE_LOCKS, Effect, Pending, together
from fauna.rowstore.shards.barrier import LOCK_WAIT_TIMEOUT

_PATIENCE_S: Final = 0.5
_LOOK_S: Final = 0.25
_OTHER_SHARDS_S: Final = 1.0
_THREADS: Final = "SELECT 1 FROM information_schema.PROCESSLIST WHERE"
_WANTS_LOCK: Final = f"{_THREADS} STATE = 'User lock' AND LOCATE({quote_text(f'GET_LOCK({LOCK}')}, INFO)"


class Place:
    """A RENAME's place in the queues of the tables that a client has locked."""

    def __init__(self, shards: ShardGroups) -> None:
        self._shards = shards
        self._links: list[Link] = []
        self._names: list[Name] = []

    @property
    def held(self) -> Sequence[Name]:
        return self._names if self._links else ()

    @contextlib.contextmanager
    def taken(self, names: Sequence[Name], wait_s: int, stop: Stop) -> Iterator[None]:
        """Wait for those of the tables that LOCK TABLES holds, and lock them until the RENAME itself waits for them."""
        self._names = [name for name in names if wait_s and self._is_locked(name)]
        try:
            if self._names:
                self._lock(wait_s, stop)
            yield
        finally:
            self.release()

    def _is_locked(self, name: Name) -> bool:
        if name in self._shards.cache.changing:  # the lock may be that of waiting DDL
            return False
        with self._shards.admin_connection(self._shards.count - 1) as server:  # a client locks the last shard last
            (reply,) = server.run([f"SELECT 1 FROM {quote_name(*name)} LIMIT 0 FOR UPDATE NOWAIT"], Effect.READS)
        return reply.error is not None and reply.error.errno == LOCK_WAIT_TIMEOUT

    def _lock(self, wait_s: int, stop: Stop) -> None:
        """Queue on all shards at once.  Give the place up if only some grant it: a transaction on the others may need them."""
        tables = ", ".join([f"{quote_name(*name)} WRITE" for name in self._names])
        links = self._links = [self._shards.dedicated(shard) for shard in range(self._shards.count)]
        deadline_s = float("inf")

        def check() -> None:
            if stop() is not None or monotonic() > deadline_s:
                for link in links:
                    link.stop()

        def reply(pending: Pending) -> SqlError | None:
            nonlocal deadline_s
            problem = pending()[0].error
            deadline_s = min(deadline_s, monotonic() + _OTHER_SHARDS_S)
            return problem

        def start(link: Link) -> Callable[[], SqlError | None]:
            link.on_wait = check
            return partial(reply, link.start([f"/* for RENAME */ LOCK TABLES {tables} WAIT {wait_s}"], Effect.READS))

        for link in links:
            link.hold(TABLE_LOCKS, taken=True)
        problems = [each for each in together([partial(start, link) for link in links]) if each is not None]
        if (reason := stop() or next((each for each in problems if each.errno == LOCK_WAIT_TIMEOUT), None)) is not None:
            raise reason
        if problems:
            self.release()

    def release(self) -> None:
        while self._links:
            self._links.pop().close()


class Patience:
    """The `Stop` of a statement that holds the DDL lock.  It adds error 1205 once the statement should give way.

    That is when another wants the lock, and this one has waited longer than it has worked, because the work is then lost."""

    def __init__(self, shards: ShardGroups, stop: Stop, place: Place | None = None, at_least_s: float = _PATIENCE_S) -> None:
        self.has_ended = False
        self._shards, self._stop, self.place, self._at_least_s = shards, stop, place, at_least_s
        self._began_s = self._looked_s = monotonic()
        self._waited_s = 0.0

    def __call__(self, *, is_waiting: bool = False) -> SqlError | None:
        now_s, place = monotonic(), self.place
        if place is not None and place.held:
            if is_waiting or self._is_waiting():
                place.release()
        elif not self.has_ended and now_s >= self._looked_s + _LOOK_S:
            passed_s, self._looked_s = now_s - self._looked_s, now_s
            if is_waiting or self._is_waiting():
                self._waited_s += min(passed_s, 2 * _LOOK_S)
                is_due = self._waited_s >= max(self._at_least_s, (now_s - self._began_s) / 2)
                first = self._shards.groups[0]
                self.has_ended = is_due and (first.ddl.is_wanted or self._finds(first, _WANTS_LOCK))
        return self._stop() or (error("LOCK_WAIT_TIMEOUT") if self.has_ended else None)

    def _is_waiting(self) -> bool:
        groups = self._shards.groups[: self._shards.count]
        return any(self._finds(each, f"{_THREADS} ID = {each.ddl.thread} AND STATE LIKE 'Waiting for % lock'") for each in groups)

    def _finds(self, group: ShardGroup, query: str) -> bool:
        with contextlib.suppress(BackendClosed, FaunaError):
            return self._shards.is_up(group.shard) and bool(group.control.ask_from_thread(query))
        return False


def while_waiting(stop: Stop) -> Stop:
    """Return the `Stop` for a wait that MariaDB does not show at that moment."""
    return partial(stop, is_waiting=True) if isinstance(stop, Patience) else stop


def held_for(stop: Stop) -> Sequence[Name]:
    """Return the tables that no transaction uses, because the statement's place has locked them."""
    return stop.place.held if isinstance(stop, Patience) and stop.place is not None else ()
