"""The MySQL listener: connection limit, worker threads, timeout sweep and graceful shutdown."""

from __future__ import annotations

import asyncio
import itertools
import logging
import sys
import time
from collections.abc import Callable, Mapping
from functools import cached_property, partial
from typing import Any, Final

from fauna.access.server_keys import Keys, load_keys
from fauna.daemon_pool import DaemonPool
from fauna.errors import SqlError, error
from fauna.scheduler.inline_syncs import InlineSyncs
from fauna.scheduler.offload import Offloads
from fauna.scheduler.ports import Port, SocketFile
from fauna.scheduler.workers import Workers, submit
from fauna.scheduler.writer import SocketWriters
from fauna.session.status.global_counters import Counters
from fauna.settings import Settings, variables
from fauna.wire import open_files
from fauna.wire.auth import Authenticator
from fauna.wire.backend import Backend
from fauna.wire.command_phase import CommandPhase
from fauna.wire.connection import Connection
from fauna.wire.login import Login
from fauna.wire.timeouts import Timeouts

CommandsOf = Callable[[Connection, Any, int], CommandPhase]
log = logging.getLogger("fauna")
BACKLOG: Final = 1024
SWEEP_S: Final = 1.0
ALL_IDS: Final = range(1, 1 << 32)
VERIFY_THREADS: Final = 2  # hashing is CPU-bound: more threads would only compete with the loop
INFILE_THREADS: Final = 8  # separate from the statement threads, because each is occupied while its client sends


class WireServer:
    """The MySQL port of one server.

        server = WireServer(backend, settings)
        await server.start()                    # raises StartError if the port or the keys are unavailable
        ...                                     # server.port is the actual port, also when 0 was requested
        await server.shutdown(grace_s=10)

    It runs on the loop that `start` was called on (uvloop in production; any asyncio loop works).
    """

    def __init__(
        self, backend: Backend, settings: Settings, commands_of: CommandsOf = CommandPhase, ids: range = ALL_IDS,
        is_in_use: Callable[[int], bool] = lambda number: False,
    ) -> None:  # fmt: skip
        """Create the server. `commands_of` creates an authenticated client's command handler; `ids` is the range of
        connection ids, and `is_in_use` tells which of them a session still has when the range starts over.
        """
        self.backend = backend
        self.commands_of = commands_of
        self.settings = settings
        self.port = settings.port
        self.loop: asyncio.AbstractEventLoop
        self.workers: Workers
        self.socket_writers: SocketWriters
        self.offloads: Offloads
        self.inline_syncs = InlineSyncs()
        self.keys: Keys
        self.authenticator: Authenticator
        self._clients_max = sys.maxsize  # by the limit on open files
        # The backend's global variables, which SET GLOBAL changes.
        self._variables: Callable[[], Mapping[str, Any]] = getattr(backend, "variables", None) or partial(variables, settings)
        self._connections: dict[Connection, Timeouts] = {}
        self.ids = ids
        self._ids_issued = itertools.count()
        self._is_in_use = is_in_use
        self._listening: list[Port | SocketFile] = []
        self._shutting_down = False
        self._sweep_timer: asyncio.TimerHandle | None = None
        self._verifies = DaemonPool(VERIFY_THREADS, "fauna-auth")
        self._infiles = DaemonPool(INFILE_THREADS, "fauna-infile")
        self.connections_refused = 0
        self.counters: Counters = getattr(backend, "counters", None) or Counters()  # shared with the backend, which reports them
        self.counters.traffic = self._traffic
        self._gone = 0, 0  # bytes received from clients that have left, and sent to them

    @cached_property
    def require_secure_transport(self) -> bool:
        return self.settings.require_secure_transport or not self.settings.loopback

    @property
    def connection_count(self) -> int:
        return len(self._connections)

    # --- start and end ---------------------------------------------------------------------------------------------

    async def start(self, port: Port | SocketFile | None = None, local: SocketFile | None = None) -> None:
        """Load or generate the keys and listen, on `port` if it is already bound. Return once clients are accepted."""
        settings = self.settings
        self.loop = asyncio.get_running_loop()
        self.workers = Workers(self.loop, settings.worker_threads)
        self.keys = load_keys(settings.data, settings.tls_cert, settings.tls_key, settings.tls_ca, settings.certificate_names)
        known = getattr(self.backend, "known_passwords", None)
        self.authenticator = Authenticator(
            self.backend.account, self.keys.rsa_key, settings.default_authentication_plugin, known,
            getattr(self.backend, "login_delays", None),
        )  # fmt: skip
        self.socket_writers = SocketWriters(self.loop)
        self.offloads = Offloads(self.loop)
        self._bound_clients()
        self._listening = [port or Port(settings.host, settings.port), *filter(None, [local])]
        for each in self._listening:
            await each.listen(self._accept, BACKLOG)
        self.port = self._listening[0].number
        self._sweep_timer = self.loop.call_later(SWEEP_S, self._sweep)

    def _bound_clients(self) -> None:
        files, in_use = open_files.limit_and_use()
        per_snapshot = getattr(self.backend, "files_per_snapshot", 0)
        room = open_files.clients_max(files, in_use, self.settings.reader_connections_max, per_snapshot)
        self._clients_max = room
        if room < self.settings.max_connections:
            log.warning("the limit of %d open files allows only %d clients, but max_connections is %d", files, room,
                        self.settings.max_connections)  # fmt: skip

    async def shutdown(self, grace_s: float = 10.0) -> None:
        """Stop accepting, let running statements finish for `grace_s`, then interrupt them; close every session."""
        self._shutting_down = True
        for each in self._listening:
            each.close()
        for connection in list(self._connections):
            connection.finish_and_close()
        await self._until_empty(grace_s)
        for connection in list(self._connections):
            connection.kill()
        await self._until_empty(min(grace_s, 2.0))
        for connection in list(self._connections):
            connection.abort()
        await self._until_empty(2.0)
        if self._sweep_timer is not None:
            self._sweep_timer.cancel()
        self.socket_writers.close()
        self.offloads.close()
        with DaemonPool(1, "fauna-shutdown") as waiter:
            for close in (self.workers.close, self._verifies.shutdown, self._infiles.shutdown):
                await self.loop.run_in_executor(waiter, close)

    async def _until_empty(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while self._connections and time.monotonic() < deadline:
            await asyncio.sleep(0.01)

    # --- connections -----------------------------------------------------------------------------------------------

    def _accept(self) -> Connection:
        return Connection(self, self.new_connection_id())

    def new_connection_id(self) -> int:
        """Return a connection id for a new session on any front end.  Any thread may call this."""
        while True:
            number = self.ids[next(self._ids_issued) % len(self.ids)]
            if not self._is_in_use(number):
                return number

    def admit(self, connection: Connection) -> SqlError | None:
        """Register a new connection, or return the error that refuses it."""
        self.counters.connections += 1
        if self._shutting_down:
            return error("SERVER_SHUTDOWN")
        if len(self._connections) >= min(self._clients_max, self._variables()["max_connections"]):
            self.connections_refused += 1
            return error("CON_COUNT")
        self._connections[connection] = Timeouts(connection, self.settings)
        self.counters.connections_max = max(self.counters.connections_max, len(self._connections))
        return None

    def greet(self, connection: Connection) -> None:
        """Begin the login of a new client."""
        Login(connection).greet()

    def change_user(self, connection: Connection, payload: bytes, capabilities: int) -> None:
        """Handle COM_CHANGE_USER: a new login on an existing connection."""
        Login(connection).change_user(payload, capabilities)

    def forget(self, connection: Connection) -> None:
        if connection.phase is None:
            self.counters.aborted_connects += 1
        elif not connection.closing:
            self.counters.aborted_clients += 1
        received, sent = connection.traffic()
        self._gone = self._gone[0] + received, self._gone[1] + sent
        self._connections.pop(connection, None)

    def _traffic(self) -> tuple[int, int]:
        """Return the bytes received from and sent to all clients since startup."""
        open_ones = [connection.traffic() for connection in list(self._connections)]
        received, sent = sum([each[0] for each in open_ones]), sum([each[1] for each in open_ones])
        return self._gone[0] + received, self._gone[1] + sent

    def _sweep(self) -> None:
        now = self.loop.time()
        connect_timeout_s = self._variables()["connect_timeout"]
        for connection, timeouts in list(self._connections.items()):
            try:
                connection.offloader.sweep()
                timeouts.check(now, connect_timeout_s)
            except Exception:  # noqa: BLE001 (logged or handed on)
                log.exception("connection %d: the timeout check failed", connection.connection_id)
                connection.abort()
        try:
            self.keys.tls.reload_if_changed()
        except Exception:  # noqa: BLE001 (logged; the certificate in use stays)
            log.exception("the TLS certificate could not be checked")
        self._sweep_timer = self.loop.call_later(SWEEP_S, self._sweep)

    # --- threads ---------------------------------------------------------------------------------------------------

    def submit_infile(self, work: Callable[..., None], *args: Any) -> None:
        submit(self._infiles, work, *args)

    def verify(self, check: Callable[[], bool], then: Callable[[bool | Exception], None]) -> None:
        """Check a password in a thread and bring the verdict back to the loop."""

        def work() -> None:
            verdict: bool | Exception
            try:
                verdict = check()
            except Exception as problem:  # noqa: BLE001 (logged or handed on)
                verdict = problem
            self.workers.post(lambda: then(verdict))

        submit(self._verifies, work)
