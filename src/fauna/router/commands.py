"""The command phase of a query node's client: commands that pass through, and their replies, are forwarded as bytes.

The local session answers all other commands, as on a standalone server (`CommandPhase`).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from dataclasses import replace
from functools import partial
from typing import Any, Final

from fauna.errors import SqlError
from fauna.router.backend.catalog_version import StaleCatalog
from fauna.router.backend.session import BackendSession
from fauna.router.classify import LOCAL, Route
from fauna.router.dispatch import dispatch
from fauna.router.file_upload import FileUpload
from fauna.router.loop_bridge import LoopSteps
from fauna.router.offload import CommandOffloader
from fauna.router.prepared import NOT_UNDERSTOOD, RouterPrepared, Then
from fauna.router.session import Forward, RouterSession
from fauna.router.shards.direct import Joined, Outcome, Start
from fauna.router.verdicts import SlowBinding
from fauna.session.charset import LONG_BYTES
from fauna.session.long_planning import LONG_CHARACTERS
from fauna.session.statement import Statement
from fauna.session.status.session_counters import ASKED
from fauna.wire import commands, protocol
from fauna.wire.backend import Session
from fauna.wire.command_phase import CommandPhase
from fauna.wire.connection import Connection
from fauna.wire.parameter_types import EXECUTIONS

_Handler = Callable[[bytes], None]
_NEED_CATALOG: Final = (protocol.COM_INIT_DB, protocol.COM_FIELD_LIST, protocol.COM_REFRESH)
_NEED_STATUS: Final = (protocol.COM_PING, protocol.COM_PROCESS_INFO, protocol.COM_SET_OPTION)
_NEVER_WAIT: Final = (protocol.COM_PING, protocol.COM_SET_OPTION)  # their handlers do not end a suspended command
_OF_THE_NODE: Final = Route(confirms=False)


class RouterCommands(CommandPhase):
    """The command phase on a query node.  It is the `Client` that receives the replies of a `backend.session.BackendSession`."""

    def __init__(self, connection: Connection, session: Session, capabilities: int, statements: RouterSession) -> None:
        super().__init__(connection, session, capabilities)
        self._statements = statements
        self.reply.on_end = statements.end_statement
        self._server: BackendSession = statements.server
        self._answering = self._server
        self._relayed_prepared = RouterPrepared(
            self._prepared,
            statements,
            self._charsets,
            self._when_ready_on_primary,
            self.forward,
            self._reply_with,
            self._direct,
        )
        self._offloaded = CommandOffloader(connection, statements, self._relayed_prepared, self._charsets, self._adopt)
        self._attempt: tuple[_Handler, bytes, int] | None = None  # the current command, should it have to be routed again
        # The command that the local session runs if MariaDB does not understand it.
        self._fallback: tuple[Route, bytes] | None = None
        self._task: asyncio.Task[Any] | None = None
        self._upload: FileUpload | None = None

    @property
    def in_transaction(self) -> bool:
        """Whether the client has a transaction open.  The server transaction of a planned autocommit write does not count."""
        return self._server.in_transaction and not self.reply.working or super().in_transaction

    def _function(self, command: int) -> _Handler:
        prepared = self._relayed_prepared
        routed: dict[int, _Handler] = {
            protocol.COM_QUERY: self._com_query,
            protocol.COM_PROCESS_KILL: self._com_process_kill,
            protocol.COM_STMT_PREPARE: prepared.com_stmt_prepare,
            protocol.COM_STMT_EXECUTE: prepared.com_stmt_execute,
            protocol.COM_STMT_BULK_EXECUTE: prepared.com_stmt_bulk_execute,
            protocol.COM_STMT_FETCH: prepared.com_stmt_fetch,
            protocol.COM_STMT_RESET: prepared.com_stmt_reset,
        }
        function: _Handler
        if command in EXECUTIONS:
            function = partial(self._execute, routed[command])
        elif command in routed:
            function = partial(self._route, routed[command])
        elif command in _NEED_CATALOG or command in _NEED_STATUS:
            route = LOCAL if command in _NEED_CATALOG else _OF_THE_NODE
            function = partial(self._route, partial(self._local_command, route, super()._function(command)))
        elif command == protocol.COM_STMT_SEND_LONG_DATA:
            function = prepared.com_stmt_send_long_data
        elif command == protocol.COM_STMT_CLOSE:
            function = prepared.com_stmt_close
        else:
            return super()._function(command)
        self._used[command] = function
        return function

    # --- waiting, and the catalog version check (`backend.catalog_version`) ---

    def _route(self, handler: _Handler, payload: bytes, attempt: int = 0) -> None:
        """Run a command's handler under the catalog version that is loaded now."""
        self._attempt, self._fallback = (handler, payload, attempt), None
        self._server.begin_routing(attempt)
        try:
            handler(payload)
        except SlowBinding as slow:
            self.reply.work(slow.finish, lambda _: self._route(handler, payload, attempt + 1))

    def _execute(self, handler: _Handler, payload: bytes) -> None:
        self._relayed_prepared.begin_execution(payload)
        self._route(handler, payload)

    def _route_again(self, stale: StaleCatalog) -> None:
        """Reload the catalog, and then start the command again."""
        assert self._attempt is not None
        handler, payload, attempt = self._attempt
        self._await(self._server.catalog.catch_up(stale.version), lambda _: self._route(handler, payload, attempt + 1))

    def _await(self, work: Coroutine[Any, Any, Any], then: Callable[[Any], None]) -> None:
        self.reply.begin_wait()
        self._task = self.reply.workers.loop.create_task(work)
        self._task.add_done_callback(partial(self._awaited, then))

    def _awaited(self, then: Callable[[Any], None], task: asyncio.Task[Any]) -> None:
        self._task = None
        if not task.cancelled():
            problem = task.exception()
            if isinstance(problem, StaleCatalog) and not self._connection.lost:
                self._route_again(problem)
            else:
                self.reply.resume(lambda: then(task.result()))

    def _when_ready(self, route: Route, text: str, then: Then, primary_only: bool = False) -> None:
        found = dispatch(self._statements, route, text, primary_only=primary_only)
        if found is None or isinstance(found, Forward):
            then(found)
        else:
            self._await(found, then)

    def _when_ready_on_primary(self, route: Route, text: str, then: Then) -> None:
        self._when_ready(route, text, then, True)

    def _reply_with(self, work: Coroutine[Any, Any, bytes | None], otherwise: Callable[[], None]) -> None:
        """Send the reply that `work` returns; for None, call `otherwise` once the local session is ready."""

        def send_result(reply: bytes | None) -> None:
            if reply is None:
                self._when_ready(LOCAL, "", lambda _: otherwise())
            else:
                self.answer(reply, last=True)

        self._await(work, send_result)

    # --- commands ---

    def _local_command(self, route: Route, handler: _Handler, payload: bytes) -> None:
        def run(found: Forward | None) -> None:
            self._statements.hand_to_session()
            handler(payload)
            if payload[0] in _NEVER_WAIT and not self._incoming.idle:
                self.reply.end()

        if payload[0] == protocol.COM_PING and self._statements.is_synced and not self._server.has_transaction:
            handler(payload)  # its status flags are right, and it changes nothing
        else:
            self._when_ready(route, "", run)

    def _com_query(self, payload: bytes) -> None:
        if self._attempt is None or not self._attempt[2]:
            self._statements.asked(ASKED)
        if len(payload) > LONG_CHARACTERS:
            self.reply.work(partial(self._route_of, payload), partial(self._send_routed, payload))
        else:
            self._send_routed(payload, self._route_of(payload))

    def _route_of(self, payload: bytes) -> tuple[Route, str, str]:
        """Return the route, the text to forward, and the client's text."""
        sent = self._charsets.decoded(payload[1:])
        self._statements.begin_statement(sent)
        route, text = self._statements.routed(sent, several=self._texts.multi_statements, to_any_shard=True)
        return route, text, sent

    def _send_routed(self, payload: bytes, routed: tuple[Route, str, str]) -> None:
        route, text, sent = routed
        then = partial(self._send_text, payload, route, sent)
        if len(payload) <= LONG_BYTES and self._statements.direct.is_candidate(route):
            self._direct(route, payload, partial(self._statements.direct.of_text, sent, self._texts.multi_statements), then)
        else:
            self._when_ready(route, text, then)

    # --- direct statements (`shards.direct`) ---

    def _direct(self, route: Route, payload: bytes, start: Start, planned: Then) -> None:
        """Run a statement on the event loop if `start` returns its steps.  Otherwise, or if they give up, call `planned`."""
        statements = self._statements
        if statements.has_unread_outcome:
            self._await(statements.take_outcome(), lambda _: self._direct(route, payload, start, planned))
            return
        routed = statements.session.routed
        statements.hand_to_session()
        otherwise = partial(self._route, partial(self._plan, route, planned, routed), payload)
        steps = start()
        if steps is None:
            otherwise()
        else:
            self.reply.begin_work()
            LoopSteps(
                self.reply.workers.loop, steps, partial(self._after_steps, otherwise, payload[0] != protocol.COM_QUERY)
            ).advance()

    def _plan(self, route: Route, planned: Then, routed: Statement | None, payload: bytes) -> None:
        self._statements.session.routed = routed
        self._when_ready(route, "", planned)

    def _after_steps(self, otherwise: Callable[[], None], binary: bool, rest: Callable[[], Outcome], blocks: bool) -> None:
        def send_result(result: Outcome) -> None:
            if result is None:
                otherwise()
            elif isinstance(result, Joined):
                assert self._attempt is not None
                handler, payload, attempt = self._attempt
                self._route(handler, payload, attempt + 1)
            else:
                self._texts.send_result(result, binary=binary)

        if not blocks:
            self.reply.end_work(lambda: send_result(rest()))
            return
        try:
            self.reply.work(rest, send_result)
        except SqlError as problem:  # the node is shutting down
            self.reply.end_work(self.reply.fail, problem)

    def _send_text(self, payload: bytes, route: Route, sent: str, found: Forward | None) -> None:
        if found is None:
            self._statements.hand_to_session()
            self._texts.com_query(payload, is_counted=True)
            return
        self._statements.passing(route, sent, found.server)
        self.forward(route, payload, found.server, None if found.text is sent else b"\x03" + self._statements.encoded(found.text))

    def _com_process_kill(self, payload: bytes) -> None:
        self._statements.session.must_be_free()
        connection = commands.ComProcessKill.parse(payload).connection_id
        self._send_text_locally(LOCAL, f"\x03KILL {connection}".encode())

    def _send_text_locally(self, route: Route, payload: bytes) -> None:
        self._when_ready(route, "", partial(self._send_text, payload, route, ""))

    def forward(self, route: Route, payload: bytes, server: BackendSession | None = None, rewritten: bytes | None = None) -> None:
        """Forward a client's command, or its rewritten form; `answer` receives the reply."""
        if rewritten is None:
            self._offloaded.forwarded(payload)
        self._fallback = (route, payload) if payload[0] != protocol.COM_STMT_FETCH else None
        self.reply.begin_wait()
        self._answering = server or self._server
        self._answering.run(rewritten or payload, route.command, self, route.is_repeatable)

    def _plan_instead(self, route: Route, payload: bytes) -> None:
        if payload[0] == protocol.COM_QUERY:
            self._send_text_locally(replace(route, passes=False), payload)
        else:
            self._relayed_prepared.plan_instead(payload)

    def _adopt(self, payload: bytes, route: Route, server: BackendSession) -> None:
        """Take over a command that a relay thread has sent."""
        is_text = payload[0] == protocol.COM_QUERY
        text = self._charsets.decoded(payload[1:]) if is_text else self._relayed_prepared.text_of(payload)
        self._statements.begin_statement(text)
        self._incoming.commands += 1
        self.reply.sequence = 1
        self.reply.begin_wait()
        self._answering = server
        self._attempt = self._com_query if is_text else self._relayed_prepared.com_stmt_execute, payload, 0
        self._fallback = route, payload
        server.adopt(payload, route.command, self, route.is_repeatable)

    # --- replies from the data node (`backend.session.Client`) ---

    def answer(self, data: bytes, *, last: bool) -> None:
        connection = self._connection
        if connection.lost:
            return
        if last and self._answering is not self._server:  # it has only read, so no commit awaits a replica
            self._answering.killed = False
        if last and self._server.killed:
            self._server.killed = False
            self._await(self._statements.kills.acknowledged(), lambda _: self.answer(data, last=True))
            return
        fallback, self._fallback = self._fallback, None
        if fallback is not None and data[3:5] == b"\x01\xff" and int.from_bytes(data[5:7], "little") in NOT_UNDERSTOOD:
            if fallback[0].procedure is None:  # a procedure on MariaDB may have run in part
                self.reply.resume(self._plan_instead, *fallback)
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

    def fail(self, problem: Exception) -> None:
        if self._connection.lost:
            return
        if isinstance(problem, StaleCatalog):
            self._route_again(problem)
        elif self._upload is not None:
            self._upload.fail(problem)
        else:
            self.reply.fail(problem)

    def break_off(self) -> None:
        """Abort the client's connection: it has part of a reply, and no packet can report that the rest is lost."""
        self._connection.abort()

    def wants_file(self, data: bytes) -> None:
        """Forward the file request.  The client's next payloads are the file, up to an empty one."""
        self._fallback = None
        self._upload = FileUpload(self.reply, self._server, self._end_upload)
        self._upload.start(data)

    def _end_upload(self) -> None:
        self._upload, self._incoming.on_payload = None, self.payload

    # --- reset and change of user ---

    def _com_reset_connection(self, payload: bytes) -> None:
        self._statements.session.must_be_free()
        self._await(self._statements.take_outcome(), partial(self._reset, payload))

    def _reset(self, payload: bytes, _: None) -> None:
        self._relayed_prepared.forget()
        self._statements.forget()
        super()._com_reset_connection(payload)

    def _end_session(self) -> None:
        self._statements.end_statement()
        self._server.end()
        self._statements.leave_replica()
        super()._end_session()
