"""The link between a session's row store, which runs in worker threads, and its backend session on the event loop."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine, Mapping, Sequence
from concurrent.futures import wait
from contextlib import suppress
from typing import Any, Final, TypeVar

from fauna.access.acl import Name
from fauna.errors import error
from fauna.router.backend.catalog_version import CHECKED_ATTEMPTS, StaleCatalog
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import replies_of
from fauna.router.backend.session import COMMIT, DDL, READ, ROLLBACK, BackendSession, Command
from fauna.router.backend.settings import SharedSettings
from fauna.router.metadata.global_variables import GroupSettings
from fauna.router.metadata.kills import Kills
from fauna.rowstore.engines import Engines
from fauna.rowstore.server import Effect, Reply
from fauna.rowstore.store import RowStore, SessionView
from fauna.session.instance.instance import Instance
from fauna.session.state import State
from fauna.sqltypes import MustMove
from fauna.wire.protocol import CLIENT_DEPRECATE_EOF, CLIENT_MULTI_RESULTS, CLIENT_MULTI_STATEMENTS

_CAPABILITIES: Final = CLIENT_DEPRECATE_EOF | CLIENT_MULTI_RESULTS | CLIENT_MULTI_STATEMENTS
_COMMANDS: Final = {
    Effect.READS: READ,
    Effect.WRITES: Command(writes=True, uncommitted=True),
    Effect.COMMITS: COMMIT,
    Effect.ROLLS_BACK: ROLLBACK,
    Effect.AUTOCOMMITS: DDL,
}
_LOOK_S: Final = 1.0
Given = TypeVar("Given")


class NodeServices:
    """The `session.remote.node.QueryNode` of a running query node. It is created on the event loop."""

    def __init__(self, instance: Instance, pool: Pool, kills: Kills, settings: GroupSettings) -> None:
        self.pool = pool
        self.kills = kills
        self.loop = asyncio.get_running_loop()
        self._loop_thread = threading.get_ident()
        self._settings = settings
        self._engines = Engines(instance.configure)

    def open_store(self, session: State) -> RowStore:
        assert session.instance.cluster is not None
        view = SessionView(
            session.watch,
            lambda: session.variables.values,
            lambda: (session.scope.catalog, session.storage.catalog),
            session.instance.cluster,
            session.zone,
            session.instance.secrets.settle_shared,
        )
        return RowStore(RowLink(self, session), self._engines, view)

    def is_local(self, connection: int) -> bool:
        return connection in self.kills.ids or connection <= 0

    def kill(self, connection: int, account: tuple[str, str] | None, *, query_only: bool) -> None:
        self.wait_for(lambda: self.kills.elsewhere(connection, account and Name(*account), query_only=query_only))

    def share_globals(self, names: Sequence[str], before: Mapping[str, Any]) -> None:
        self.wait_for(lambda: self._settings.share(names, before))

    def wait_for(self, work: Callable[[], Coroutine[Any, Any, Given]]) -> Given:
        """Run a coroutine on the event loop, and block until it ends. Raise MustMove on the loop itself."""
        if threading.get_ident() == self._loop_thread:
            raise MustMove
        if self.loop.is_running():
            future = asyncio.run_coroutine_threadsafe(work(), self.loop)
            while not wait([future], _LOOK_S).done and self.loop.is_running():
                pass
            if future.done() and not future.cancelled():
                return future.result()
        raise error("SERVER_SHUTDOWN")

    def soon(self, call: Callable[[], object]) -> None:
        """Call a function on the event loop: at once if this is its thread, and never if it has stopped."""
        if threading.get_ident() != self._loop_thread:
            with suppress(RuntimeError):
                self.loop.call_soon_threadsafe(call)
        elif self.loop.is_running():
            call()


class RowLink:
    """The `rowstore.server.Server` of one session.

    backend       the session on the primary, which passed-through statements share
    has_written   the row store has written since this was last cleared, which may have changed LAST_INSERT_ID() there
    """

    def __init__(self, node: NodeServices, session: State) -> None:
        self.backend = BackendSession(node.pool, _CAPABILITIES)
        self.settings = SharedSettings(session)
        self.has_written = False
        self._node = node
        self._watch = session.watch
        self._stopping: asyncio.Task[None] | None = None

    def run(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None) -> list[Reply]:
        if effect not in (Effect.COMMITS, Effect.ROLLS_BACK):
            self._watch.stop_waiting = self.stop
        try:
            data, deprecate_eof, assigned = self._node.wait_for(lambda: self._exchange(statements, effect, check))
        finally:
            self._watch.stop_waiting = None
        self.has_written |= effect is Effect.WRITES
        replies = replies_of(data, deprecate_eof)
        if assigned and replies[0].error is not None:
            raise replies[0].error
        return replies[assigned:]

    async def _exchange(
        self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None
    ) -> tuple[bytes, bool, bool]:
        backend, attempt = self.backend, 0
        current = backend.remembered.settings
        wanted = self.settings.for_row_store(current, in_transaction=backend.in_transaction)
        changes = {name: assignment for name, assignment in wanted.items() if current.get(name) != assignment}
        texts = [f"SET {', '.join(changes.values())}", *statements] if changes else statements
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
            await self._node.kills.acknowledged()
        return data, deprecate_eof, bool(changes)

    def stop(self) -> None:
        """Stop the running statement on the data node.  Any thread may call this."""
        self._node.soon(self._stop_there)

    def _stop_there(self) -> None:
        self._stopping = self._node.loop.create_task(self._node.kills.stop(self.backend))

    def abandon(self) -> None:
        self._node.soon(self.backend.abandon)

    def close(self) -> None:
        self._node.soon(self.backend.end)

    def settings_changed(self) -> None:
        self.backend.remembered.settings.pop("autocommit", None)

    def hold(self, state: str, *, taken: bool) -> None:
        held = self.backend.remembered.lost
        self.backend.remembered.lost = {**held, state: None} if taken else {each: None for each in held if each != state}

    def holds(self, state: str) -> bool:
        return state in self.backend.remembered.lost

    @property
    def aborts(self) -> int:
        return self.backend.aborts
