"""The pool of backend connections to the primary, shared by a query node's clients.

A session keeps its last connection, so that continuing costs nothing.  When all are taken, the least recently used one goes
to another session, unless its owner has a transaction or state that ties it to the connection.  Session settings are then
restored on the next connection.

The server's capacity bounds the pools of all query nodes together (`capacity`).  A command that finds no connection waits in
a queue, and gets error 1040 after `wait_s`.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections import deque
from collections.abc import Callable, Coroutine
from itertools import islice
from typing import Final, Protocol

from fauna.cluster.topology import Group
from fauna.errors import SqlError, error
from fauna.router.backend.capacity import TOO_MANY_CONNECTIONS, Capacity
from fauna.router.backend.catalog_version import CatalogVersion
from fauna.router.backend.connection import BackendClosed, BackendConnection, BackendRefused
from fauna.router.backend.response_parser import PREPARED
from fauna.router.backend.session import BackendSession
from fauna.router.backend.throttle import Throttle
from fauna.router.relay_threads import RelayThreads

_COM_INIT_DB: Final = b"\x02"
_COM_RESET_CONNECTION: Final = b"\x1f"
_NEUTRAL_DATABASE: Final = "information_schema"
_NO_SUCH_DATABASE: Final = frozenset({1044, 1049, 1102})  # access denied, unknown, invalid name
_ALL_IN_USE: Final = "all connections are in use"
_NO_PRIMARY: Final = "no primary has been elected yet"
_POLL_INTERVAL_S: Final = 60.0
_IDLE_S: Final = 10.0
_AGAIN_S: Final = 0.2  # between attempts to connect to a primary that refuses
_STALLED_S: Final = 0.2  # the pool grows when long statements have occupied all shared connections for this long


class Leader(Protocol):
    """The source of the pool's target address; see `discovery.Primary`."""

    @property
    def shard(self) -> int: ...
    @property
    def group(self) -> Group | None: ...
    @property
    def address(self) -> str | None: ...
    @property
    def refresh(self) -> Callable[[], None]: ...
    @property
    def changed(self) -> Callable[[float], Coroutine[None, None, None]]: ...


class Pool:
    """A pool of backend connections.

    shared_max  the number of shared connections, including this node's own; the pool exceeds it only while all are busy
    wait_s      how long a command waits for a primary and for a free connection
    waiting     the command at the head of the queue, if it is waiting
    catalog     the catalog version to which commands are tied
    throttle    delays writes while the replicas lag
    written     grows with each command that may have changed data; `threads` count their own
    threads     relay threads, which may take a session's connection while no other session needs it
    current     this node's accounts are up to date; otherwise commands wait
    """

    def __init__(self, primary: Leader, node: str, tls: ssl.SSLContext | None, shared_max: int, wait_s: float) -> None:
        self.shared_max = shared_max
        self.wait_s = wait_s
        self.current = True
        self.is_closed = False
        self.written = 0
        self.keeps_chain: bool | None = None  # whether the primary has a ledger; None before the first connection
        self.on_trouble: Callable[[], None] = lambda: None  # called when the primary may have stopped serving writes
        self.threads = RelayThreads()
        self.catalog = CatalogVersion(lambda: self.connect(0), wait_s)
        self.throttle = Throttle(lambda: primary.group.throttle if primary.group is not None else 0, primary.changed)
        self._capacity = Capacity()
        self._turn = asyncio.Lock()  # the queue: its holder is the next to get a connection
        self._served_s = 0.0  # when a command last got an existing connection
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

    @property
    def is_connected(self) -> bool:
        """Return whether this node has any open connection to the primary."""
        return bool(self._made)

    def has_spare(self, attachments: BackendSession) -> bool:
        return self._has_room() or any(
            owner is None or owner is not attachments and self._can_spare(owner, backend)
            for backend, owner in self._backends.items()
        )

    def _can_spare(self, owner: BackendSession, backend: BackendConnection) -> bool:
        """Return whether the session would give up its connection. Prepared statements keep one only if the server has plenty."""
        return _holds(owner, backend) and (owner.can_leave if self._capacity.crowded else owner.can_share)

    def _is_shared(self, owner: BackendSession | None) -> bool:
        if owner is None:
            return True
        state = owner.remembered
        return not owner.in_transaction and (state.can_be_set_again if self._capacity.crowded else not state.stays)

    def _has_room(self) -> bool:
        """Return whether there are fewer than `shared_max` shared connections, and the server would take another."""
        room = self.shared_max - self._opening - (len(self._made) - len(self._backends))
        if room <= 0 or self._capacity.full or not self._capacity.has_files(len(self._made) + self._opening):
            return False
        return sum(1 for _ in islice(filter(self._is_shared, self._backends.values()), room)) < room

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
        except BackendClosed, SqlError:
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
            session.proceed(backend)

    async def _backend_for(self, session: BackendSession) -> BackendConnection:
        if session.writes:
            await self.throttle.wait(session.pace)
        deadline = self._loop.time() + self.wait_s
        reason = _NO_PRIMARY
        while True:
            left = deadline - self._loop.time()
            if left <= 0:
                raise error("PRIMARY_FULL", self.wait_s) if reason is _ALL_IN_USE else error("NO_PRIMARY", reason)
            if not self.current:
                reason = "the accounts cannot be read from the primary"
                await self._until_current(left)
                continue
            if session.backend is not None and session.backend.stopping is not None:
                await asyncio.shield(session.backend.stopping)
                continue
            if session.backend is not None and session.backend.open:
                return session.backend
            if self._primary.address is None:
                reason = _NO_PRIMARY if reason is _ALL_IN_USE else reason
                await self._primary.changed(left)
                continue
            try:
                backend = await self._acquire(session, deadline)
                if backend is None:
                    reason = _ALL_IN_USE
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
            self._primary.refresh()
            await self._primary.changed(min(left, _AGAIN_S))

    async def _acquire(self, session: BackendSession, deadline: float) -> BackendConnection | None:
        """Queue for a connection until the deadline; return None if there is none yet."""
        queued_s = self._loop.time()
        try:
            async with asyncio.timeout_at(deadline):
                async with self._turn:
                    backend = await self._at_head(session, queued_s)
                if backend is not None or not self.current:
                    return backend
                return await self._opened(session)
        except TimeoutError:
            if self._backends or self._capacity.full:
                return None
            raise BackendClosed(f"the data node at {self._primary.address} does not respond") from None

    async def _at_head(self, session: BackendSession, queued_s: float) -> BackendConnection | None:
        """Wait at the head of the queue for a connection; return None once the session may leave it to open one."""
        while self.current:
            if not self.has_spare(session):
                self._recall()
            if (backend := self._free(session)) is not None:
                self._served_s = self._loop.time()
                return backend
            if not self._may_open(queued_s):
                await self._until_free()
            elif not self._capacity.full:
                break
            elif (backend := await self._opened(session)) is not None:  # a refusal must not cost the session its place
                return backend
        return None

    def _may_open(self, queued_s: float) -> bool:
        capacity, now_s = self._capacity, self._loop.time()
        if not capacity.has_files(len(self._made) + self._opening):
            return False
        if capacity.full:
            return not self._opening and capacity.may_try_again()
        return self._has_room() or self._opening < self.shared_max and now_s >= max(queued_s, self._served_s) + _STALLED_S

    async def _until_free(self) -> None:
        """Wait until a command ends or a connection closes, or until it is time to try opening one."""
        free = self._loop.create_future()
        self.waiting.append(free)
        try:
            await asyncio.wait([free], timeout=_STALLED_S)
        finally:
            self.waiting.clear()

    async def _until_current(self, left_s: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(left_s):
                await self._again_current.wait()

    def hold(self) -> None:
        """Block all commands until `proceed`."""
        self.current = False
        self._again_current.clear()
        self.on_trouble()

    def proceed(self) -> None:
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
            if owner is not None and self._can_spare(owner, backend):
                if owner.recent:
                    owner.recent = False
                else:
                    owner.leave()
                    return backend
        return None

    def _drop(self, backend: BackendConnection) -> None:
        self._backends.pop(backend, None)
        self._made.discard(backend)
        if backend.reading is not None and backend.is_being_read:
            backend.reading.add_done_callback(lambda _: backend.close())
        else:
            backend.close()

    def _given(self, backend: BackendConnection, session: BackendSession) -> BackendConnection:
        self._backends.pop(backend, None)
        self._backends[backend] = session
        return backend

    async def _opened(self, session: BackendSession) -> BackendConnection | None:
        """Open a new connection; return None if the server has no room for it."""
        self._opening += 1
        try:
            backend = await self.connect(session.capabilities)
        except BackendRefused as refused:
            if refused.errno not in TOO_MANY_CONNECTIONS:
                raise
            self._capacity.note_full()
            return None
        finally:
            self._opening -= 1
        admitted = False
        try:
            admitted = await self._capacity.admits(backend)
        finally:
            if not admitted:
                self._drop(backend)
        return self._given(backend, session) if admitted else None

    async def connect(self, capabilities: int, to: str = "") -> BackendConnection:
        """Open a connection outside the pool; with `to`, to the data node at that address."""
        group, address = self._primary.group, to or self._primary.address
        if group is None or address is None:
            raise BackendClosed("the group has no primary")
        hello = {"node": self._node, "epoch": group.epoch, "catalog": group.catalog, "capabilities": capabilities}
        hello |= {"shard": self._primary.shard} if self._primary.shard else {}
        backend = await self._reached(address, hello, group.epoch)
        self.keeps_chain = backend.keeps_chain
        if backend.open:
            self._made.add(backend)
            backend.on_lost = self._forget
        return backend

    async def _reached(self, address: str, hello: dict[str, object], epoch: int) -> BackendConnection:
        """Connect, giving up when the primary changes, because a dead machine never responds."""
        attempt = self._loop.create_task(BackendConnection.connect(address, self._tls, hello))
        try:
            while not attempt.done() and self._primary.group is not None and self._primary.group.epoch == epoch:
                changed = self._loop.create_task(self._primary.changed(_POLL_INTERVAL_S))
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
            await self._primary.changed(_POLL_INTERVAL_S)
            self.on_trouble()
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
                    self._capacity.crowded = self._capacity.full = False  # the next new connection tells
                    break
                if owner is None:
                    if backend not in self._cleaning:
                        self._drop(backend)
                elif owner.recent:
                    owner.recent = False
                elif _holds(owner, backend) and owner.can_leave:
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
        backend.end.insert_id = 0  # not the previous owner's
        if remembered.database is not None:
            if backend.database == remembered.database:  # the server may have stale data about the current database
                await _enter(backend, _NEUTRAL_DATABASE)
            if not await _enter(backend, remembered.database):  # it was dropped, so the session has none, as on one server
                remembered.database = None
        for statement in remembered.statements():
            await backend.ask(statement)
        modes = remembered.parsing_modes
        access = remembered.settings.get("transaction_read_only") if remembered.prepared else None
        if access is not None:  # a READ ONLY session could not prepare a write
            await backend.ask("SET tx_read_only=0")
        for prepared in remembered.prepared.values():
            if prepared.modes != modes:  # the text was authorised as it reads in these
                modes = prepared.modes
                await backend.ask(f"SET {modes}")
            prepared.backend_id, prepared.has_sent_types = 0, False
            if await _enter(backend, prepared.database):
                await backend.command(prepared.command, PREPARED)
                prepared.backend_id = 0 if backend.end.error else backend.end.statement_id
        if modes != remembered.parsing_modes:
            await backend.ask(f"SET {remembered.parsing_modes}")
        if access is not None:
            await backend.ask(f"SET {access}")
        await _enter(backend, remembered.database)

    async def _reset(self, backend: BackendConnection) -> None:
        if backend.reading is not None:
            await asyncio.shield(backend.reading)
        if backend.stopping is not None:
            await asyncio.shield(backend.stopping)
        await backend.must(_COM_RESET_CONNECTION)
        backend.used = False

    # --- the connections -------------------------------------------------------------------------------------------------

    def _forget(self, backend: BackendConnection) -> None:
        self._backends.pop(backend, None)
        self._made.discard(backend)
        self._primary.refresh()
        self.on_trouble()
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
        self.is_closed = True
        self._recall()
        self.threads.close()
        self.catalog.close()
        for task in list(self._tasks):
            task.cancel()
        for backend in list(self._backends):
            backend.close()
        self._backends.clear()


async def _enter(backend: BackendConnection, database: str | None) -> bool:
    """Switch to the database that a statement was authorised in; False when it has been dropped.

    The connection then leaves its previous database, in which another client's tables could have the statement's names."""
    if database is not None and database != backend.database:
        try:
            await backend.must(_COM_INIT_DB + database.encode())
        except SqlError as problem:
            if problem.errno not in _NO_SUCH_DATABASE:
                raise
            await _enter(backend, _NEUTRAL_DATABASE)
            return False
        backend.database = database
    return True


def _holds(owner: BackendSession, backend: BackendConnection) -> bool:
    """Return whether the session still has the connection.  The pool lists a closed one until its transport reports the loss."""
    return backend.open and owner.backend is backend


def _fits(backend: BackendConnection, session: BackendSession) -> bool:
    """Return whether the connection suits the session.  A default database can be changed but not unset."""
    return backend.wanted == session.capabilities and (backend.database is None or session.remembered.database is not None)
