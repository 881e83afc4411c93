"""The links between row stores, which run in worker threads, and backend sessions on the event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Mapping, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

from fauna.cluster.chain.stamp import CommitStamp, is_savepoint
from fauna.errors import SqlError, error
from fauna.router.backend.catalog_version import CHECKED_ATTEMPTS, EVICTED, StaleCatalog
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import replies_of
from fauna.router.backend.session import COMMIT, DDL, NAMED_LOCK, READ, ROLLBACK, BackendSession, Collector, Command
from fauna.router.backend.settings import SharedSettings
from fauna.router.loop_bridge import Call, LoopBridge
from fauna.router.metadata.kills import Kills
from fauna.rowstore.server import Effect, Evicted, Pending, Reply
from fauna.rowstore.steps import Steps, raise_
from fauna.session.state import State
from fauna.wire.protocol import CLIENT_DEPRECATE_EOF, CLIENT_MULTI_RESULTS, CLIENT_MULTI_STATEMENTS

_CAPABILITIES: Final = CLIENT_DEPRECATE_EOF | CLIENT_MULTI_RESULTS | CLIENT_MULTI_STATEMENTS
_COMMANDS: Final = {
    Effect.READS: READ,
    Effect.TAKES_NAMED_LOCK: NAMED_LOCK,
    Effect.WRITES: Command(writes=True, uncommitted=True),
    Effect.COMMITS: COMMIT,
    Effect.ROLLS_BACK: ROLLBACK,
    Effect.AUTOCOMMITS: DDL,
    Effect.WRITES_AND_COMMITS: DDL,
}
_NO_PRIMARY: Final = 1429


class Target(NamedTuple):
    """A replica group as a link reaches it.

    name              returns its shard, or None while the cluster has only one
    packet_bytes_max  returns its primary's max_allowed_packet, or 0 if that is not known yet
    """

    bridge: LoopBridge
    pool: Pool
    kills: Kills
    name: Callable[[], int | None]
    packet_bytes_max: Callable[[], int]


class _Exchange(Call[list[Reply]], Collector):
    """One request of a link, and the `backend.session.Client` that receives its reply."""

    def __init__(
        self, link: Link, target: Target, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None
    ) -> None:
        super().__init__(target.bridge.loop, link.on_wait)
        self._link = link
        self._backend = link.backend
        self._target = target
        self._statements = statements
        self._command = _COMMANDS[effect]
        self._check = check
        self._assumed, link.assumed = link.assumed, {}
        self._attempt = 0
        self._changes: dict[str, str] = {}
        self._own = 0  # the number of statements that precede the caller's
        self._payload = b""
        self._pieces: list[bytes] = []

    def send(self, awaited: Callable[[], object] | None = None) -> None:
        """Send the request, unless the work that had to precede this attempt has failed."""
        backend = self._backend
        try:
            if awaited is not None:
                awaited()
            self._payload = self._payload or self._with_own_statements()
            if backend.ended:
                raise error("SERVER_SHUTDOWN")
            if self._check is not None:
                self._check()
            backend.begin_routing(self._attempt if self._check is not None else CHECKED_ATTEMPTS)
            backend.run(self._payload, self._command, self)
        except Exception as problem:  # noqa: BLE001 (raised by `result`)
            self._fail(problem)

    def _with_own_statements(self) -> bytes:
        current, wanted = self._backend.remembered.settings, {**self._link.wanted_settings(), **self._assumed}
        own = []
        if not wanted.items() <= current.items():
            self._changes = {name: assignment for name, assignment in wanted.items() if current.get(name) != assignment}
            own.append(f"SET {', '.join(self._changes.values())}")
        stamp = self._backend.take_stamp() if self._command is COMMIT else ""
        if stamp and not is_savepoint(self._statements[0]):
            own.append(stamp)
        self._own = len(own)
        payload = b"\x03" + ";".join([*own, *self._statements]).encode("utf-8", "surrogateescape")
        if 0 < (limit := self._target.packet_bytes_max()) <= len(payload):  # MariaDB would close the connection
            raise error("REQUEST_TOO_LARGE", len(payload), limit)
        return payload

    def answer(self, data: bytes, *, last: bool) -> None:
        self._pieces.append(data)
        if not last:
            return
        backend, data, self._pieces = self._backend, b"".join(self._pieces), []
        if self._changes and data[4] != 0xFF:
            backend.remembered.settings.update(self._changes)
        replies = partial(_replies_after, self._own, data, bool(backend.capabilities & CLIENT_DEPRECATE_EOF))
        if backend.killed:  # the statement may have committed without a replica's acknowledgement
            backend.killed = False
            self.after(self._target.kills.acknowledged(), partial(self._end_after, replies))
        elif backend.was_evicted:
            self._end_evicted(lambda: replies()[:-1])
        elif self._check is not None and not self._command.commits and (loading := self._if_overtaken()) is not None:
            self.after(loading, partial(self._end_after, replies))
        else:
            self.end(replies)

    def _if_overtaken(self) -> Coroutine[Any, Any, None] | None:
        """Return the work that loads the DDL which may have reached MariaDB before the request, for the caller to compare."""
        backend = self._backend
        if self._attempt >= CHECKED_ATTEMPTS:
            return backend.catalog.confirm()
        version = backend.backend.proxy_version if backend.backend is not None else 0
        return backend.catalog.catch_up(version) if version else None

    def _end_evicted(self, earlier: Callable[[], list[Reply]]) -> None:
        """Load the new catalog, and have the session plan its statement again."""

        def replies(awaited: Callable[[], object]) -> list[Reply]:
            try:
                awaited()
            except SqlError as problem:
                return [*earlier(), Reply(error=problem)]
            return [*earlier(), Reply(error=Evicted())]

        self.after(self._backend.catalog.catch_up(EVICTED), lambda awaited: self.end(partial(replies, awaited)))

    def _end_after(self, replies: Callable[[], list[Reply]], awaited: Callable[[], object]) -> None:
        try:
            awaited()
        except Exception as problem:  # noqa: BLE001 (raised by `result`)
            if self._command.commits:
                self._fail(problem)
                return
            self._backend.abandon()  # the request may have written, which only the end of its transaction undoes for sure
            self._backend.aborts += 1
            self._fail(error("TRANSACTION_LOST"))
        else:
            self.end(replies)

    def wants_file(self, data: bytes) -> None:
        raise AssertionError("a row store's statements never read a file")

    def discard(self) -> None:
        self._pieces = []

    def break_off(self) -> None:
        raise AssertionError("a collector's reply is discarded instead")

    def fail(self, problem: Exception) -> None:
        if isinstance(problem, StaleCatalog) and problem.version == EVICTED:
            self._end_evicted(list)
        elif isinstance(problem, StaleCatalog):
            self._attempt += 1
            self.after(self._backend.catalog.catch_up(problem.version), self.send)
        else:
            self._fail(problem)

    def _fail(self, problem: Exception) -> None:
        if not self.is_done:
            self.end(partial(raise_, naming_shard(problem, self._target.name()) if isinstance(problem, SqlError) else problem))


def _replies_after(own: int, data: bytes, deprecate_eof: bool) -> list[Reply]:
    replies = replies_of(data, deprecate_eof)
    if len(replies) <= own and replies[-1].error is not None:
        raise replies[-1].error
    return replies[own:]


class Link:
    """A `rowstore.server.ShardServer` whose connection has fixed settings.

    backend  the session on the primary
    assumed  further assignments for the next request
    """

    def __init__(self, target: Target, settings: Mapping[str, str]) -> None:
        self.backend = BackendSession(target.pool, _CAPABILITIES)
        self.on_wait: Callable[[], None] | None = None
        self.requests = 0
        self.assumed: Mapping[str, str] = {}
        self._target = target
        self._bridge = target.bridge
        self._fixed = settings
        self._stopping: asyncio.Task[None] | None = None

    def run(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None) -> list[Reply]:
        return self.start(statements, effect, check)()

    def start(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None) -> Pending:
        self._bridge.must_be_in_thread()
        return partial(self._replies, self._send(statements, effect, check), effect)

    def requesting(
        self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None
    ) -> Steps[list[Reply]]:
        exchange = self._send(statements, effect, check)
        self._awaiting(effect)
        yield exchange
        return self._replies(exchange, effect)

    def complete[Result](self, steps: Steps[Result]) -> Result:
        return self._bridge.complete(steps)

    def _send(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None) -> _Exchange:
        self.requests += 1
        exchange = _Exchange(self, self._target, statements, effect, check)
        self._bridge.soon(exchange.send)
        return exchange

    def _awaiting(self, effect: Effect) -> None:
        """Note that the caller waits for a reply."""

    def _replies(self, exchange: _Exchange, effect: Effect) -> list[Reply]:
        return exchange.result()

    def wanted_settings(self) -> Mapping[str, str]:
        return self._fixed

    def assume(self, assignments: Mapping[str, str]) -> None:
        self.assumed = assignments

    def detach(self) -> Link:
        other = Link(self._target, {})
        other.backend, self.backend = self.backend, other.backend
        self.backend.aborts, self.backend.author = other.backend.aborts, other.backend.author
        self.backend.next_tag, other.backend.next_tag = other.backend.next_tag, self.backend.next_tag
        return other

    def stop(self) -> None:
        """Stop the running statement on the data node.  Any thread may call this."""
        self._bridge.soon(self._stop_on_server)

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        return self._bridge.loop

    def _stop_on_server(self) -> None:
        self._stopping = self._bridge.loop.create_task(self._target.kills.stop(self.backend))

    def abandon(self) -> None:
        self._bridge.soon(self.backend.abandon)

    def close(self) -> None:
        self._bridge.soon(self.backend.end)

    def settings_changed(self) -> None:
        self.backend.remembered.settings.pop("autocommit", None)

    def hold(self, state: str, *, taken: bool) -> None:
        held = self.backend.remembered.lost
        self.backend.remembered.lost = {**held, state: None} if taken else {each: None for each in held if each != state}

    @property
    def has_transaction(self) -> bool:
        return self.backend.has_transaction

    @property
    def has_lost_locks(self) -> bool:
        return self.backend.has_lost_locks

    def holds(self, state: str) -> bool:
        return state in self.backend.remembered.lost

    @property
    def author(self) -> str | None:
        return self.backend.author if self._target.pool.keeps_chain else None

    def stamp(self) -> CommitStamp:
        return self.backend.stamp()

    @property
    def aborts(self) -> int:
        return self.backend.aborts

    @property
    def is_retired(self) -> bool:
        return self._target.pool.is_closed

    @property
    def thread(self) -> int:
        connection = self.backend.backend
        return connection.connection_id if connection is not None else 0


class RowLink(Link):
    """The link of a client's session, whose backend session passed-through statements share.

    has_written  the row store has written since this was last cleared, which may have changed LAST_INSERT_ID() there
    """

    def __init__(self, target: Target, session: State, shard: int) -> None:
        super().__init__(target, {})
        self.settings = SharedSettings(session)
        self.backend.author = f"{session.client.user}@{session.client.host}"
        self.backend.next_tag = lambda: session.stamped_commits.next_tag(shard)
        self.has_written = False
        self._watch = session.watch

    def _awaiting(self, effect: Effect) -> None:
        if effect not in (Effect.COMMITS, Effect.ROLLS_BACK):
            self._watch.stop_waiting = self.stop

    def _replies(self, exchange: _Exchange, effect: Effect) -> list[Reply]:
        if not exchange.is_done:
            self._awaiting(effect)
        self.has_written |= effect in (Effect.WRITES, Effect.WRITES_AND_COMMITS)
        try:
            return exchange.result()
        finally:
            self._watch.stop_waiting = None

    def assume(self, assignments: Mapping[str, str]) -> None:
        self.assumed = assignments
        self.settings.note_changed(assignments.keys())

    def unsent_settings(self) -> dict[str, str]:
        """Return the assignments that must precede a passed-through statement."""
        current = self.backend.remembered.settings
        return {name: each for name, each in self.settings.for_pass_through().items() if current.get(name) != each}

    def wanted_settings(self) -> Mapping[str, str]:
        return self.settings.for_row_store(self.backend.remembered.settings, in_transaction=self.backend.in_transaction)


def naming_shard(problem: SqlError, shard: int | None) -> SqlError:
    """Add the shard's number to the error that it has no primary."""
    return error("SHARD_DOWN", shard, problem.message) if shard is not None and problem.errno == _NO_PRIMARY else problem
