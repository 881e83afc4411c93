"""The command phase of a query node's client: commands for the primary, and their replies, are forwarded as bytes.

The local session answers all other commands, as on a standalone server (`CommandPhase`).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from dataclasses import replace
from functools import partial
from typing import Any, Final

from fauna.errors import SqlError
from fauna.router.backend.catalog_version import StaleCatalog, may_be_stale
from fauna.router.backend.response_parser import ROWS
from fauna.router.backend.session import BackendSession, Command
from fauna.router.classify import Route, RouteKind
from fauna.router.dispatch import confirmed, dispatch
from fauna.router.offload import CommandOffloader
from fauna.router.prepared import RouterPrepared
from fauna.router.session import Forward, RouterSession
from fauna.router.shared_statements import SharedStatements
from fauna.session.charset import LONG_BYTES
from fauna.session.status.session_counters import ASKED
from fauna.wire import commands, protocol
from fauna.wire.backend import Session
from fauna.wire.command_phase import CommandPhase
from fauna.wire.connection import Connection
from fauna.wire.framing import frame

_FIELDS: Final = Route(RouteKind.BACKEND, Command(ROWS))
_Handler = Callable[[bytes], None]


class RouterCommands(CommandPhase):
    """The command phase on a query node.  It is the `Client` that receives the replies of a `backend.session.BackendSession`."""

    def __init__(self, connection: Connection, session: Session, capabilities: int, statements: RouterSession) -> None:
        super().__init__(connection, session, capabilities)
        self._statements = statements
        self.reply.on_end = statements.end_statement
        self._shared = SharedStatements(statements)
        self._server: BackendSession = statements.server
        self._answering = self._server
        self._relayed_prepared = RouterPrepared(self._prepared, statements, self._charsets, self.forward, self._await)
        self._offloaded = CommandOffloader(connection, statements, self._relayed_prepared, self._charsets, self._adopt)
        self._after: tuple[Route, str] | None = None  # a command that needs follow-up work
        self._attempt: tuple[_Handler, bytes, int] | None = None  # the current command, should it have to be routed again
        self._task: asyncio.Task[bytes | Forward | None] | None = None

    def _function(self, command: int) -> Callable[[bytes], None]:
        prepared = self._relayed_prepared
        relayed: dict[int, Callable[[bytes], None]] = {
            protocol.COM_QUERY: self._com_query,
            protocol.COM_INIT_DB: self._com_init_db,
            protocol.COM_PROCESS_KILL: self._com_process_kill,
            protocol.COM_FIELD_LIST: partial(self.forward, _FIELDS),
            protocol.COM_STMT_PREPARE: prepared.com_stmt_prepare,
            protocol.COM_STMT_EXECUTE: prepared.com_stmt_execute,
            protocol.COM_STMT_BULK_EXECUTE: prepared.com_stmt_bulk_execute,
            protocol.COM_STMT_SEND_LONG_DATA: prepared.com_stmt_send_long_data,
            protocol.COM_STMT_FETCH: prepared.com_stmt_fetch,
            protocol.COM_STMT_RESET: prepared.com_stmt_reset,
            protocol.COM_STMT_CLOSE: prepared.com_stmt_close,
        }
        if command == protocol.COM_FIELD_LIST:  # the data node checks no privileges, and the account's may change later
            security = self._statements.session.security
            is_free = security.granted_privileges is None and not security.restricted
            return partial(self._route, relayed[command]) if is_free else self._simple.com_field_list
        function = relayed.get(command)
        if function is None:
            return super()._function(command)
        if command not in (protocol.COM_STMT_SEND_LONG_DATA, protocol.COM_STMT_CLOSE):
            function = partial(self._route, function)
        self._used[command] = function
        return function

    # --- the catalog version check (`backend.catalog_version`) ---

    def _route(self, handler: _Handler, payload: bytes, attempt: int = 0) -> None:
        """Run a command's handler under the catalog version that is loaded now."""
        self._attempt = handler, payload, attempt
        self._server.begin_routing(attempt)
        try:
            handler(payload)
        except SqlError as problem:
            if not (may_be_stale(problem) and self._server.is_unconfirmed):
                raise
            self._await(self._fail_confirmed(problem), payload)

    async def _fail_confirmed(self, problem: SqlError) -> None:
        await self._server.confirm_catalog()
        raise problem

    def _route_again(self, stale: StaleCatalog) -> None:
        """Reload the catalog, and then start the command again."""
        self._after = None
        self._task = self.reply.workers.loop.create_task(self._server.catalog.catch_up(stale.version))
        self._task.add_done_callback(partial(self._awaited, self._reloaded))

    def _reloaded(self, task: asyncio.Task[bytes | Forward | None]) -> None:
        task.result()
        assert self._attempt is not None
        handler, payload, attempt = self._attempt
        self._route(handler, payload, attempt + 1)

    # --- texts -------------------------------------------------------------------------------------------------------

    def _com_query(self, payload: bytes) -> None:
        self._statements.asked(ASKED)
        if len(payload) > LONG_BYTES:
            self.reply.work(partial(self._route_of, payload), partial(self._go, payload))
        else:
            self._go(payload, self._route_of(payload))

    def _route_of(self, payload: bytes) -> tuple[Route, str, bool]:
        """Return the route, the authorised text, and whether that is the client's own."""
        text = self._charsets.decoded(payload[1:])
        self._statements.begin_statement(text)
        route, plain = self._statements.routed(text, several=self._texts.multi_statements)
        return route, plain, plain is text

    def _go(self, payload: bytes, routed: tuple[Route, str, bool]) -> None:
        route, text, as_sent = routed
        found = dispatch(self._statements, self._shared, route, text)
        if found is None:
            self._statements.hand_to_session()
            self._texts.answer(payload)
        elif not isinstance(found, Forward):
            self._await(found, payload)
        elif found.authorised:
            self.forward(route, self._query(found.text), text=text)
        elif as_sent:
            self.forward(route, payload)
        else:
            self.forward(replace(route, written=True), self._query(text), text=text)

    def _query(self, text: str) -> bytes:
        """Return the COM_QUERY payload for a text."""
        return b"\x03" + self._statements.encoded(text)

    def _com_init_db(self, payload: bytes) -> None:
        self._statements.session.must_be_free()
        self._await(confirmed(self._statements, partial(self._shared.use, self._charsets.decoded(payload[1:]))), payload)

    def _com_process_kill(self, payload: bytes) -> None:
        self._statements.session.must_be_free()
        connection = commands.ComProcessKill.parse(payload).connection_id
        self._await(self._shared.kill(connection, query_only=False), payload)

    def forward(self, route: Route, payload: bytes, server: BackendSession | None = None, text: str = "") -> None:
        """Forward a command; `answer` receives the reply.  `text` is the client's original if the payload was rewritten."""
        if route.after:
            if payload[0] != protocol.COM_QUERY:
                text = self._relayed_prepared.text_of(payload)
            self._after = route, text or self._charsets.decoded(payload[1:])
        elif route.is_plain:
            self._offloaded.forwarded(payload)
        self.reply.begin_wait()
        self._answering = server or self._server
        self._answering.run(payload, route.command, self, route.is_repeatable)

    def _adopt(self, payload: bytes, route: Route) -> None:
        """Take over a command that a relay thread has sent."""
        is_text = payload[0] == protocol.COM_QUERY
        text = self._charsets.decoded(payload[1:]) if is_text else self._relayed_prepared.text_of(payload)
        self._statements.begin_statement(text)
        self._incoming.commands += 1
        self.reply.sequence = 1
        self.reply.begin_wait()
        self._answering = self._server
        self._attempt = self._com_query if is_text else self._relayed_prepared.com_stmt_execute, payload, 0
        self._server.adopt(payload, route.command, self, route.is_repeatable)

    def _await(self, work: Coroutine[Any, Any, bytes | Forward | None], payload: bytes) -> None:
        """Run work that needs several backend commands.  It returns the reply, a command to forward, or None for the local
        session.
        """
        self.reply.begin_wait()
        self._task = self.reply.workers.loop.create_task(work)
        self._task.add_done_callback(partial(self._awaited, partial(self._tell, payload)))

    def _awaited(self, then: Callable[..., None], task: asyncio.Task[bytes | Forward | None]) -> None:
        self._task = None
        if not task.cancelled() and not self._connection.lost:
            if isinstance(problem := task.exception(), StaleCatalog):
                self._route_again(problem)
            else:
                self.reply.resume(then, task)

    def _tell(self, payload: bytes, task: asyncio.Task[bytes | Forward | None]) -> None:
        found = task.result()
        if found is None:
            self._statements.hand_to_session()
            if payload[0] == protocol.COM_QUERY:
                self._texts.answer(payload)
                return
            here = super()._function(payload[0])
            del self._used[payload[0]]  # the next command may be forwarded again
            here(payload)
        elif isinstance(found, Forward):
            self.forward(found.route, self._query(found.text), found.server, found.authorised)
        else:
            self._charsets.read()
            self.answer(found, last=True)

    # --- replies from the data node (`backend.session.Client`) ---

    def answer(self, data: bytes, *, last: bool) -> None:
        connection = self._connection
        if connection.lost:
            if last and self._is_defining:
                self._note_unheard(data)
            return
        if last and self._server.killed:
            self._server.killed = False
            self._await(self._when_acknowledged(data), b"")
            return
        if last and self._after is not None:
            (route, text), self._after = self._after, None
            self._await(self._statements.after(route, text, data), b"")
            return
        connection.write(data)
        if last:
            self.reply.end(self._error_in(data))
            if self._offloaded.earned:
                self._offloaded.offload_socket()
        elif connection.write_paused:
            connection.on_writable = self._answering.pause()

    def _error_in(self, data: bytes) -> int:
        """Return the error number with which a reply ends, or 0. The backend's last error may be an earlier statement's."""
        if data[3:5] == b"\x01\xff":
            return int.from_bytes(data[5:7], "little")
        backend = self._answering.backend
        errno = backend.end.error if backend is not None else 0
        return errno if errno and b"\xff" + errno.to_bytes(2, "little") + b"#" in data else 0

    async def _when_acknowledged(self, reply: bytes) -> bytes:
        await self._statements.kills.acknowledged()
        return reply

    def fail(self, problem: Exception) -> None:
        if self._is_defining and self._connection.lost:
            if isinstance(problem, StaleCatalog):  # the statement has not run
                self._end_session()
            else:
                self._note_unheard(b"")
            return
        self._after = None
        if self._connection.lost:
            return
        if isinstance(problem, StaleCatalog):
            self._route_again(problem)
        else:
            self.reply.fail(problem)

    def break_off(self) -> None:
        """Abort the client's connection: it has part of a reply, and no packet can report that the rest is lost."""
        self._connection.abort()

    def wants_file(self, data: bytes) -> None:
        """Forward the file request.  The client's next payloads are the file, up to an empty one."""
        incoming = self._incoming
        incoming.reader.expect(data[3] + 1)
        incoming.on_payload = self._file_payload
        self._connection.write(data)
        incoming.busy = False
        self.reply.workers.loop.call_soon(self.reply.resume, incoming.pump)

    def _file_payload(self, payload: bytes) -> None:
        incoming = self._incoming
        self._server.send_file(frame(payload, incoming.reader.sequence - 1))
        if not payload:
            incoming.on_payload = self.payload
            self.reply.begin_wait()

    # --- reset and change of user ---

    def _com_reset_connection(self, payload: bytes) -> None:
        self._relayed_prepared.forget()
        self._shared.forget()
        self._server.forget()
        super()._com_reset_connection(payload)

    def _was_reset(self, _: None) -> None:
        self._statements.begin()
        super()._was_reset(_)

    @property
    def _is_defining(self) -> bool:
        return self._after is not None and self._statements.may_define(self._after[0])

    def _note_unheard(self, reply: bytes) -> None:
        """Record DDL whose client has disconnected: later statements are authorised on the local catalog."""
        assert self._after is not None
        (route, text), self._after = self._after, None
        self._task = self.reply.workers.loop.create_task(self._statements.after(route, text, reply))
        self._task.add_done_callback(self._noted)

    def _noted(self, task: asyncio.Task[bytes | Forward | None]) -> None:
        self._end_session()
        if not task.cancelled():
            task.result()

    def _end_session(self) -> None:
        if self._is_defining and self._server.running:
            return  # the server finishes the statement in any case; `_noted` ends the session
        self._statements.end_statement()
        self._server.end()
        self._statements.leave_replica()
        super()._end_session()
