"""The links between row stores, which run in worker threads, and backend sessions on the event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from fauna.errors import SqlError, error
from fauna.router.backend.catalog_version import CHECKED_ATTEMPTS, StaleCatalog
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import replies_of
from fauna.router.backend.session import COMMIT, DDL, READ, ROLLBACK, BackendSession, Command
from fauna.router.backend.settings import SharedSettings
from fauna.router.loop_bridge import Call, LoopBridge
from fauna.router.metadata.kills import Kills
from fauna.rowstore.server import Effect, Pending, Reply
from fauna.session.state import State
from fauna.wire.protocol import CLIENT_DEPRECATE_EOF, CLIENT_MULTI_RESULTS, CLIENT_MULTI_STATEMENTS

_CAPABILITIES: Final = CLIENT_DEPRECATE_EOF | CLIENT_MULTI_RESULTS | CLIENT_MULTI_STATEMENTS
_COMMANDS: Final = {
    Effect.READS: READ,
    Effect.WRITES: Command(writes=True, uncommitted=True),
    Effect.COMMITS: COMMIT,
    Effect.ROLLS_BACK: ROLLBACK,
    Effect.AUTOCOMMITS: DDL,
}
_NO_PRIMARY: Final = 1429


class Target(NamedTuple):
    """A replica group as a link reaches it. `name` returns its shard, or None while the cluster has only one."""

    bridge: LoopBridge
    pool: Pool
    kills: Kills
    name: Callable[[], int | None]


class Link:
    """A `rowstore.server.ShardServer` whose connection has fixed settings.

    backend  the session on the primary
    """

    def __init__(self, target: Target, settings: Mapping[str, str]) -> None:
        self.backend = BackendSession(target.pool, _CAPABILITIES)
        self.on_wait: Callable[[], None] | None = None
        self._target = target
        self._bridge = target.bridge
        self._fixed = settings
        self._stopping: asyncio.Task[None] | None = None

    def run(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None) -> list[Reply]:
        return self.start(statements, effect, check)()

    def start(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None) -> Pending:
        return partial(self._replies, self._bridge.start(partial(self._exchange, statements, effect, check)), effect)

    def _replies(self, call: Call[tuple[bytes, bool, int]], effect: Effect) -> list[Reply]:
        try:
            data, deprecate_eof, own = call.result(self.on_wait)
        except SqlError as problem:
            raise naming_shard(problem, self._target.name()) from None
        replies = replies_of(data, deprecate_eof)
        if len(replies) <= own and replies[-1].error is not None:
            raise replies[-1].error
        return replies[own:]

    def _wanted_settings(self) -> Mapping[str, str]:
        return self._fixed

    async def _exchange(
        self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None
    ) -> tuple[bytes, bool, int]:
        backend, attempt = self.backend, 0
        current = backend.remembered.settings
        changes = {name: assignment for name, assignment in self._wanted_settings().items() if current.get(name) != assignment}
        stamp = backend.take_stamp() if effect is Effect.COMMITS else ""
        own = [f"SET {', '.join(changes.values())}"] * bool(changes) + [stamp] * bool(stamp)
        texts = [*own, *statements]
        payload = b"\x03" + ";".join(texts).encode("utf-8", "surrogateescape")
        while True:
            if backend.ended:
                raise error("SERVER_SHUTDOWN")
            if check is not None:
                check()
            backend.begin_routing(attempt if check is not None else CHECKED_ATTEMPTS)
            try:
                data = await backend.whole(payload, _COMMANDS[effect])
                break
            except StaleCatalog as stale:
                await backend.catalog.catch_up(stale.version)
            attempt += 1
        deprecate_eof = bool(backend.capabilities & CLIENT_DEPRECATE_EOF)
        if data[4] != 0xFF:
            current.update(changes)
        if backend.killed:  # the statement may have committed without a replica's acknowledgement
            backend.killed = False
            await self._target.kills.acknowledged()
        return data, deprecate_eof, len(own)

    def detach(self) -> Link:
        other = Link(self._target, {})
        other.backend, self.backend = self.backend, other.backend
        self.backend.aborts, self.backend.author = other.backend.aborts, other.backend.author
        return other

    def stop(self) -> None:
        """Stop the running statement on the data node.  Any thread may call this."""
        self._bridge.soon(self._stop_there)

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        return self._bridge.loop

    def _stop_there(self) -> None:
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

    def holds(self, state: str) -> bool:
        return state in self.backend.remembered.lost

    @property
    def author(self) -> str | None:
        return self.backend.author if self._target.pool.keeps_chain else None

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

    def __init__(self, target: Target, session: State) -> None:
        super().__init__(target, {})
        self.settings = SharedSettings(session)
        self.backend.author = f"{session.client.user}@{session.client.host}"
        self.has_written = False
        self._watch = session.watch

    def _replies(self, call: Call[tuple[bytes, bool, int]], effect: Effect) -> list[Reply]:
        if effect not in (Effect.COMMITS, Effect.ROLLS_BACK):
            self._watch.stop_waiting = self.stop
        self.has_written |= effect is Effect.WRITES
        try:
            return super()._replies(call, effect)
        finally:
            self._watch.stop_waiting = None

    def _wanted_settings(self) -> Mapping[str, str]:
        return self.settings.for_row_store(self.backend.remembered.settings, in_transaction=self.backend.in_transaction)


def naming_shard(problem: SqlError, shard: int | None) -> SqlError:
    """Add the shard's number to the error that it has no primary."""
    return error("SHARD_DOWN", shard, problem.message) if shard is not None and problem.errno == _NO_PRIMARY else problem
