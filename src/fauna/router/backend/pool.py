"""The pool of backend connections to the primary, shared by a query node's clients.

A session keeps its last connection, so that continuing costs nothing.  When all are taken, the least recently used one goes
to another session, unless its owner has a transaction or state that ties it to the connection.  Session settings are then
restored on the next connection.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import ssl
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Final, Protocol

from fauna.cluster.topology import Group
from fauna.errors import SqlError, error
from fauna.router.backend.connection import BackendClosed, BackendConnection, BackendRefused
from fauna.router.backend.response_parser import PREPARED
from fauna.router.backend.session import BackendSession
from fauna.router.relay_threads import RelayThreads

log = logging.getLogger("fauna")
_COM_INIT_DB: Final = b"\x02"
_COM_RESET_CONNECTION: Final = b"\x1f"
_LOOK_S: Final = 60.0
_IDLE_S: Final = 10.0
_AGAIN_S: Final = 0.2  # between attempts to connect to a primary that refuses


class Leader(Protocol):
    """The source of the pool's target address; see `discovery.Primary`."""

    @property
    def group(self) -> Group | None: ...
    @property
    def address(self) -> str | None: ...
    @property
    def look(self) -> Callable[[], None]: ...
    @property
    def changed(self) -> Callable[[float], Coroutine[None, None, None]]: ...


class Pool:
    """A pool of backend connections.

    shared_max  the connection limit, including this node's own but not those of sessions that need a dedicated one
    wait_s      how long a command waits for a primary and for a free connection
    waiting     the waiting commands
    written     grows with each command that may have changed data; `threads` count their own
    threads     relay threads, which may take a session's connection while no other session needs it
    current     this node's accounts are up to date; otherwise commands wait
    """

    def __init__(self, primary: Leader, node: str, tls: ssl.SSLContext | None, shared_max: int, wait_s: float) -> None:
        self.shared_max = shared_max
        self.wait_s = wait_s
        self.current = True
        self.written = 0
        self.threads = RelayThreads()
        self._again_current = asyncio.Event()
        self._primary = primary
        self._node = node
        self._tls = tls
        self._loop = asyncio.get_running_loop()
        self._backends: dict[BackendConnection, BackendSession | None] = {}
        self._made: set[BackendConnection] = set()  # including those outside the pool
        self._cleaning: set[BackendConnection] = set()  # returned, but not yet reset
        self._opening = 0
        self.waiting: deque[asyncio.Future[None]] = deque()
        self._tasks: set[asyncio.Task[None]] = set()

    # --- for sessions --------------------------------------------------------------------------------------------------

    def have(self, session: BackendSession) -> None:
        self._start(self._find(session))

    @property
    def alone(self) -> bool:
        group = self._primary.group
        return group is not None and group.alone

    def has_spare(self, besides: BackendSession) -> bool:
        owners = self._backends.values()
        return self._has_room() or any(owner is None or owner is not besides and owner.can_share for owner in owners)

    def _has_room(self) -> bool:
        return self._shared() + self._opening < self.shared_max

    def _recall(self) -> None:
        """Take all connections back from relay threads."""
        for owner in [*self._backends.values()]:
            if owner is not None:
                owner.recall()

    def give_back(self, backend: BackendConnection) -> None:
        """Return the connection of an ended session to the pool."""
        backend.owner = None
        if not backend.open:
            return
        self._backends[backend] = None
        self._cleaning.add(backend)
        self._start(self._clean(backend))

    async def _clean(self, backend: BackendConnection) -> None:
        """Reset a returned connection immediately, because an open transaction holds locks."""
        try:
            await self._reset(backend)
        except (BackendClosed, SqlError):
            self._drop(backend)
        finally:
            self._cleaning.discard(backend)
        self.wake()

    async def _find(self, session: BackendSession) -> None:
        try:
            backend = await self._backend_for(session)
        except Exception as problem:  # noqa: BLE001 (the client is told)
            session.refused(problem)
        else:
            session.go_on(backend)

    async def _backend_for(self, session: BackendSession) -> BackendConnection:
        deadline = self._loop.time() + self.wait_s
        reason = "no primary has been elected yet"
        while True:
            left = deadline - self._loop.time()
            if left <= 0:
                raise error("NO_PRIMARY", reason)
            if not self.current:
                reason = "the accounts cannot be read from the primary"
                await self._until_current(left)
                continue
            if session.backend is not None and session.backend.open:
                return session.backend
            if self._primary.address is None:
                await self._primary.changed(left)
                continue
            if not self.has_spare(session):
                self._recall()
            try:
                backend = self._free(session) or await self._opened(session, left)
                if backend is None:
                    reason = "all connections are in use"
                    continue
                try:
                    await self._prepare(backend, session)
                except BaseException:
                    self._drop(backend)
                    raise
                return backend
            except BackendRefused as refused:
                reason = refused.message
            except BackendClosed as problem:
                reason = str(problem)
            self._primary.look()
            await self._primary.changed(min(left, _AGAIN_S))

    async def _until_current(self, left_s: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(left_s):
                await self._again_current.wait()

    def hold(self) -> None:
        """Block all commands until `go_on`."""
        self.current = False
        self._again_current.clear()

    def go_on(self) -> None:
        self.current = True
        self._again_current.set()

    def _free(self, session: BackendSession) -> BackendConnection | None:
        """Return an idle connection or, if the pool is full, one that its session can spare.  An unsuitable one is closed."""
        free = [backend for backend, owner in self._backends.items() if owner is None and backend not in self._cleaning]
        fitting = next((backend for backend in free if _fits(backend, session)), None)
        if fitting is not None:
            return self._given(fitting, session)
        if self._has_room():
            return None
        backend = free[0] if free else self._taken()
        if backend is None:
            return None
        if _fits(backend, session):
            return self._given(backend, session)
        self._drop(backend)
        return None

    def _taken(self) -> BackendConnection | None:
        """Take a connection from a session that can continue on another, preferring those not recently used."""
        for backend, owner in [*self._backends.items()] * 2:
            if owner is not None and owner.can_share:
                if owner.recent:
                    owner.recent = False
                else:
                    owner.leave()
                    return backend
        return None

    def _drop(self, backend: BackendConnection) -> None:
        self._backends.pop(backend, None)
        self._made.discard(backend)
        backend.close()

    def _shared(self) -> int:
        """Return the number of shared connections, including those outside the pool."""
        shared = sum(
            owner is None or not owner.remembered.stays and not owner.in_transaction for owner in self._backends.values()
        )
        return shared + len(self._made) - len(self._backends)

    def _given(self, backend: BackendConnection, session: BackendSession) -> BackendConnection:
        self._backends.pop(backend, None)
        self._backends[backend] = session
        return backend

    async def _opened(self, session: BackendSession, left_s: float) -> BackendConnection | None:
        """Open a new connection; if the pool is full, wait for another session's command to end and return None."""
        if not self._has_room():
            free = self._loop.create_future()
            self.waiting.append(free)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(min(left_s, _AGAIN_S)):
                    await free
            return None
        self._opening += 1
        try:
            backend = await self.connect(session.capabilities)
        finally:
            self._opening -= 1
        return self._given(backend, session)

    async def connect(self, capabilities: int) -> BackendConnection:
        """Open a connection outside the pool."""
        group, address = self._primary.group, self._primary.address
        if group is None or address is None:
            raise BackendClosed("the group has no primary")
        hello = {"node": self._node, "epoch": group.epoch, "catalog": group.catalog, "capabilities": capabilities}
        backend = await self._reached(address, hello, group.epoch)
        if backend.open:
            self._made.add(backend)
            backend.on_lost = self._forget
        return backend

    async def _reached(self, address: str, hello: dict[str, object], epoch: int) -> BackendConnection:
        """Connect, giving up when the primary changes, because a dead machine never responds."""
        attempt = self._loop.create_task(BackendConnection.connect(address, self._tls, hello))
        try:
            while not attempt.done() and self._primary.group is not None and self._primary.group.epoch == epoch:
                changed = self._loop.create_task(self._primary.changed(_LOOK_S))
                await asyncio.wait((attempt, changed), return_when=asyncio.FIRST_COMPLETED)
                changed.cancel()
            if not attempt.done():
                raise BackendClosed(f"the node at {address} is no longer the primary")
            return attempt.result()
        finally:
            attempt.cancel()

    async def close_former_primary(self) -> None:
        """Close connections to a former primary, which may be frozen and never close them; waiting sessions are notified."""
        while True:
            await self._primary.changed(_LOOK_S)
            self._recall()
            address = self._primary.address
            for backend in [each for each in self._made if address not in (None, each.address)]:
                backend.transport.abort()

    async def reclaim_idle(self) -> None:
        """Reclaim dedicated connections that are idle for 10 to 20 seconds when there are too many.

        The session's state is restored on its next connection.
        """
        while True:
            await asyncio.sleep(_IDLE_S)
            for backend, owner in [*self._backends.items()]:
                if len(self._made) <= self.shared_max:
                    break
                if owner is None:
                    if backend not in self._cleaning:
                        self._drop(backend)
                elif owner.recent:
                    owner.recent = False
                elif owner.can_leave:
                    owner.leave()
                    self._drop(backend)

    # --- restoring session state ---

    async def _prepare(self, backend: BackendConnection, session: BackendSession) -> None:
        """Restore the session's state on the connection."""
        remembered = session.remembered
        if backend.used:
            await self._reset(backend)
        backend.used = True
        backend.owner = session
        backend.end.insert_id = remembered.insert_id  # not the previous owner's
        if remembered.database is not None:
            if backend.database == remembered.database:  # the server may have stale data about the current database
                await backend.must(_COM_INIT_DB + b"information_schema")
            try:
                await backend.must(_COM_INIT_DB + remembered.database.encode())
                backend.database = remembered.database
            except SqlError:  # the database was dropped, so the session has none, as on one server
                remembered.database = None
        for statement in remembered.statements():
            await backend.ask(statement)
        for name, (text, database) in remembered.named.items():
            if await _enter(backend, database):
                await backend.ask(f"PREPARE {name} FROM {text}")
        for prepared in remembered.prepared.values():
            prepared.there, prepared.told = 0, False
            if await _enter(backend, prepared.database):
                await backend.command(prepared.command, PREPARED)
                prepared.there = 0 if backend.end.error else backend.end.statement_id
        await _enter(backend, remembered.database)

    async def _reset(self, backend: BackendConnection) -> None:
        await backend.must(_COM_RESET_CONNECTION)
        await backend.ask("SELECT 1 LIMIT 0")  # the reset leaves the last client's FOUND_ROWS()
        backend.used = False

    # --- the connections -------------------------------------------------------------------------------------------------

    def _forget(self, backend: BackendConnection) -> None:
        self._backends.pop(backend, None)
        self._made.discard(backend)
        self._primary.look()
        self.wake()

    def wake(self) -> None:
        """Wake a waiting command, because a connection may be free."""
        while self.waiting:
            free = self.waiting.popleft()
            if not free.done():
                free.set_result(None)
                return

    def _start(self, work: Coroutine[None, None, None]) -> None:
        task = self._loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def close(self) -> None:
        self._recall()
        self.threads.close()
        for task in list(self._tasks):
            task.cancel()
        for backend in list(self._backends):
            backend.close()
        self._backends.clear()


async def _enter(backend: BackendConnection, database: str | None) -> bool:
    """Switch to the database that a statement was authorised in; False when it has been dropped."""
    if database is not None and database != backend.database:
        try:
            await backend.must(_COM_INIT_DB + database.encode())
        except SqlError:
            return False
        backend.database = database
    return True


def _fits(backend: BackendConnection, session: BackendSession) -> bool:
    """Return whether the connection suits the session.  A default database can be changed but not unset."""
    return backend.wanted == session.capabilities and (backend.database is None or session.remembered.database is not None)
