"""The backend connection that runs DDL and holds the cluster's DDL lock.

The lock is a named lock on the connection that runs the statements.  If a query node dies, MariaDB releases it only when the
statement has ended, so whoever gets the lock next finds that statement either done or undone.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple, Protocol

from fauna.catalog.mariadb import SHARED
from fauna.errors import SqlError, error
from fauna.router.backend.connection import CLIENT_DEPRECATE_EOF, BackendClosed, BackendConnection, BackendRefused
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import Row, rows_of
from fauna.router.metadata.connection import ControlConnection
from fauna.wire.framing import Reader

LOCK: Final = f"'{SHARED}.ddl'"
_POLL_INTERVAL_S: Final = 0.1
_LOCK_WAIT_S: Final = 3600
Stop = Callable[[], SqlError | None]
"""A function that returns the reason why a statement must stop, if there is one."""


class Outcome(NamedTuple):
    rows: Sequence[Row] = ()
    affected: int = 0


class ClientReply(Protocol):
    @property
    def rows(self) -> Sequence[Sequence[bytes | None]]: ...
    @property
    def affected(self) -> int: ...


RunAsClient = Callable[[str], ClientReply]


class Runner(Protocol):
    """A connection that holds the DDL lock."""

    def run(self, text: str, stop: Stop | None = None) -> Outcome:
        """Run a statement; raise SqlError, or BackendClosed if its reply and the lock are lost."""
        ...


class DdlConnection:
    """A query node's connection for DDL, or for other work under a named lock.  Its methods block."""

    def __init__(self, pool: Pool, control: ControlConnection, lock: str = LOCK) -> None:
        self._name = lock
        self._pool = pool
        self._control = control
        self._loop = control.loop
        self._backend: BackendConnection | None = None
        self._turn = threading.Lock()
        self._waiting: set[int] = set()  # threads

    @property
    def is_wanted(self) -> bool:
        """Tell whether another thread of this node waits for the lock."""
        return bool(self._waiting)

    @property
    def thread(self) -> int:
        """Return MariaDB's id of the connection, or 0 if there is none."""
        backend = self._backend
        return backend.connection_id if backend is not None else 0

    @contextlib.contextmanager
    def locked(self, wait_s: float, stop: Stop = lambda: None) -> Iterator[Runner]:
        """Hold the DDL lock; raise error 1205 after `wait_s`."""
        deadline = time.monotonic() + wait_s
        try:
            while not self._turn.acquire(timeout=min(_POLL_INTERVAL_S, wait_s)):
                _check_cancelled(deadline, stop)
                self._waiting.add(threading.get_ident())
        finally:
            self._waiting.discard(threading.get_ident())
        try:
            self._lock(deadline, stop)
            try:
                yield self
            finally:
                self._unlock()
        finally:
            self._turn.release()

    def _lock(self, deadline: float, stop: Stop) -> None:
        for is_last in (False, True):
            try:
                if self._backend is None or not self._backend.open:
                    self._control.ask_from_thread("DO 0")  # waits for a primary
                    self._backend = asyncio.run_coroutine_threadsafe(
                        self._pool.connect(CLIENT_DEPRECATE_EOF), self._loop
                    ).result()
                return take_lock(self, deadline, stop, self._name)
            except (BackendClosed, BackendRefused) as problem:
                if is_last:
                    raise error("NO_PRIMARY", problem) from None

    def _unlock(self) -> None:
        try:
            self.run(f"DO RELEASE_LOCK({self._name})")
        except BackendClosed, SqlError:
            self.disconnect()

    def disconnect(self) -> None:
        """Close the connection from a worker thread.  The next lock opens another."""
        self._loop.call_soon_threadsafe(_close, self._backend)
        self._backend = None

    def run(self, text: str, stop: Stop | None = None) -> Outcome:
        backend = self._backend
        assert backend is not None
        pending = asyncio.run_coroutine_threadsafe(backend.command(b"\x03" + text.encode("utf-8", "surrogateescape")), self._loop)
        reason = None
        while True:
            try:
                reply = pending.result(_POLL_INTERVAL_S if stop is not None else None)
                break
            except TimeoutError:
                if stop is not None and (reason := stop()) is not None:
                    with contextlib.suppress(BackendClosed, SqlError):
                        self._control.ask_from_thread(f"KILL QUERY {backend.connection_id}")
        if reason is not None and backend.end.error:
            raise reason
        rows = rows_of(reply, backend.deprecate_eof)
        return Outcome(rows, Reader(reply[5:]).lenenc_int() if reply[4] == 0 else 0)

    def close(self) -> None:
        _close(self._backend)


class _ClientConnection:
    def __init__(self, run: RunAsClient) -> None:
        self._run = run

    def run(self, text: str, stop: Stop | None = None) -> Outcome:
        """Run a statement.  The session itself passes on KILL."""
        reply = self._run(text)
        rows = [tuple([None if each is None else each.decode("utf-8", "surrogateescape") for each in row]) for row in reply.rows]
        return Outcome(rows, reply.affected)


@contextlib.contextmanager
def locked_by_client(run: RunAsClient, variables: Sequence[str], wait_s: float, stop: Stop) -> Iterator[Runner]:
    """Hold the DDL lock on a client's own connection, whose LOCK TABLES would block any other.  `variables` are restored."""
    runner = _ClientConnection(run)
    runner.run(f"SET {', '.join([f'@fauna_{name} = @@{name}' for name in variables])}")
    take_lock(runner, time.monotonic() + wait_s, stop)
    try:
        yield runner
    finally:
        restored = [f"{name} = @fauna_{name}" for name in variables]
        runner.run(f"SET {', '.join(restored)}, @fauna_released = RELEASE_LOCK({LOCK})")


def take_lock(runner: Runner, deadline: float, stop: Stop, lock: str = LOCK) -> None:
    """Wait for the DDL lock.  MariaDB's deadlock detection covers this wait together with those for tables."""
    while True:
        wait_s = min(max(deadline - time.monotonic(), 0.0), _LOCK_WAIT_S)
        if runner.run(f"SELECT GET_LOCK({lock}, {wait_s:.3f}) LIMIT 1", stop).rows[0][0] == "1":
            return
        _check_cancelled(deadline, stop)


def _check_cancelled(deadline: float, stop: Stop) -> None:
    reason = stop()
    if reason is not None:
        raise reason
    if time.monotonic() >= deadline:
        raise error("LOCK_WAIT_TIMEOUT")


def _close(backend: BackendConnection | None) -> None:
    if backend is not None:
        backend.abandon()
