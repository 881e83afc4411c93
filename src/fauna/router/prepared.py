"""COM_STMT_* on a query node.

A statement that may pass through is prepared on the data node, which has its own id for it. Each execution is routed again, and
the local session prepares the statement too when it first has to run it.
https://mariadb.com/kb/en/com_stmt_prepare/
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from fauna.errors import SqlError, error
from fauna.router.backend.replies import error_in
from fauna.router.backend.response_parser import PREPARED, ROWS
from fauna.router.backend.session import IN_TRANSACTION, BackendSession, Command
from fauna.router.backend.session_state import Prepared
from fauna.router.classify import LOCAL, Route
from fauna.router.prepared_on_shards import ShardPrepared
from fauna.router.relay_threads import Relayed
from fauna.router.session import Forward, RouterSession
from fauna.router.shards.direct import Start
from fauna.router.verdicts import Arguments, SlowBinding
from fauna.session.long_planning import preparing
from fauna.session.prepared_statement import Home, PreparedStatement
from fauna.session.statement import Params
from fauna.wire import protocol, replies
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.parameter_types import sent_types, values_of
from fauna.wire.prepared_statements import PreparedStatements

NOT_UNDERSTOOD: Final = frozenset({
    1046, 1055, 1064, 1093, 1109, 1140, 1235, 1267, 1270, 1271, 1273, 1305, 1463, 1582, 1630, 4017,
})  # fmt: skip
"""The errors with which MariaDB refuses, before it runs anything, syntax, groups or collations that a plan may accept."""
Then = Callable[[Forward | None], None]
_SERVER_IS_FULL: Final = 1461  # the data node's own max_prepared_stmt_count
_PREPARE: Final = Command(PREPARED)
_FETCH: Final = Route(True, Command(ROWS))
_OF_THE_NODE: Final = Route(confirms=False)


@dataclass(slots=True)
class _OnServer:
    """A statement that the data node has prepared.

    context   the database, literal collation, parser flags, codec and time limit that it was prepared with
    is_plain  the data node has the client's own text
    is_local  the local session has prepared it too; `ran_locally` says that it has run the last execution
    """

    text: str
    route: Route
    context: tuple[Any, ...]
    is_plain: bool
    is_local: bool = False
    ran_locally: bool = False


class RouterPrepared:
    """A client's prepared statements.

    when_ready  dispatches a route, and then calls a function with the result
    reply_with  awaits a coroutine that returns a reply, or None for which it calls a function
    direct      tries to run an execution on the event loop, and otherwise does what `when_ready` does
    """

    def __init__(
        self,
        here: PreparedStatements,
        statements: RouterSession,
        charsets: ClientCharsets,
        when_ready: Callable[[Route, str, Then], None],
        forward: Callable[[Route, bytes, BackendSession | None], None],
        reply_with: Callable[[Coroutine[Any, Any, bytes | None], Callable[[], None]], None],
        direct: Callable[[Route, bytes, Start, Then], None],
    ) -> None:
        self._local_statements = here
        self._statements = statements
        self._server = statements.server
        self._charsets = charsets
        self._when_ready = when_ready
        self._forward = forward
        self._reply_with = reply_with
        self._direct = direct
        self._prepared: dict[int, Prepared] = statements.server.remembered.prepared
        self._on_server: dict[int, _OnServer] = {}
        self._local_routes: dict[int, Route] = {}
        self._on_shards = ShardPrepared(here, statements, charsets)
        self._last = 0

    def forget(self) -> None:
        self._on_shards.forget()
        self._on_server.clear()
        self._local_routes.clear()

    def _context(self, route: Route) -> tuple[Home, int, str, float]:
        scope = self._statements.session.current_scope()
        return scope.home, scope.flags, self._statements.codec, self._statements.time_limit_s(route)

    # --- prepare ---

    def com_stmt_prepare(self, payload: bytes) -> None:
        self._last = 0
        sent = self._charsets.decoded(payload[1:])
        route, text = self._statements.routed_prepared(sent, Arguments(is_pending=True))
        self._when_ready(route, text, partial(self._prepare, payload, sent, route))

    def _prepare(self, payload: bytes, sent: str, route: Route, found: Forward | None) -> None:
        locally = partial(self._prepare_locally, payload, route)
        if found is None:
            locally()
        else:
            command = payload if found.text is sent else b"\x16" + self._statements.encoded(found.text)
            self._reply_with(
                self._prepare_on_server(command, _OnServer(sent, route, self._context(route), found.text is sent)), locally
            )

    def _prepare_locally(self, payload: bytes, route: Route) -> None:
        number = self._statements.session.prepared.next_number
        self._local_routes[number] = replace(route, passes=False) if route.passes else route
        if route.is_repeatable:
            self._on_shards.add(number, self._context(route))
        self._statements.hand_to_session()
        self._local_statements.com_stmt_prepare(payload)

    async def _prepare_on_server(self, command: bytes, statement: _OnServer) -> bytes | None:
        session = self._statements.session
        try:
            number = session.prepared.take_number()
        except SqlError:
            return None  # the local session reports its limit
        try:
            return await self._prepare_as(number, command, statement)
        finally:
            if number not in self._on_server:
                session.prepared.close(number)

    async def _prepare_as(self, number: int, command: bytes, statement: _OnServer) -> bytes | None:
        reply = await self._server.whole(command, _PREPARE)
        session = self._statements.session
        if reply[4] != 0:
            problem = error_in(reply[4:])
            if problem.errno in NOT_UNDERSTOOD or problem.errno == _SERVER_IS_FULL:
                return None
            await self._statements.take_outcome()  # an outcome that is read later would replace this error
            session.refused(statement.text, problem)
            return reply
        session.status_counters.count("Com_stmt_prepare")
        self._last = number
        self._server.remembered.add_prepared(number, command, reply)
        self._on_server[number] = statement
        return reply[:5] + number.to_bytes(4, "little") + reply[9:]

    # --- execute ---

    def begin_execution(self, payload: bytes) -> None:
        """Take the types and the long data of an execution, once, before it is routed: it may fail on its way."""
        number = self._number(payload)
        if number in self._on_server:
            self._prepared[number].begin_execution(payload)
        elif (statement := self._local_statements.find(number)) is not None:
            statement.begin_execution(sent_types(payload, statement.param_count), self._charsets.client)

    def com_stmt_execute(self, payload: bytes) -> None:
        self._run(payload, self._local_statements.com_stmt_execute)

    def com_stmt_bulk_execute(self, payload: bytes) -> None:
        self._run(payload, self._local_statements.com_stmt_bulk_execute)

    def _run(self, payload: bytes, here: Callable[[bytes], None]) -> None:
        number = self._number(payload)
        statement = self._on_server.get(number)
        if statement is None:
            route = self._local_routes.get(number, LOCAL)
            locally = partial(self._locally, here, payload)
            to_shard = self._on_shards.routed(number, payload, self._context(route))
            if to_shard is not None:
                self._when_ready(to_shard[0], to_shard[1], partial(self._execute_on_shard, number, payload, locally))
            elif self._statements.direct.is_candidate(route):
                self._direct(route, payload, partial(self._on_shards.direct, number, payload), locally)
            else:
                self._when_ready(route, "", locally)
            return
        self._statements.begin_statement(statement.text)
        prepared = self._prepared[number]
        is_lost = not prepared.backend_id  # its tables were missing when the session got its connection
        passes = not (is_lost or prepared.exceeds(self._local_statements.long_bytes_max))
        passes = passes and not (prepared.not_text and prepared.would_misread)
        passes = passes and self._passes(statement, Arguments(prepared.types, partial(self._values, prepared, payload)))
        route = statement.route if passes else replace(statement.route, passes=False)
        self._when_ready(route, statement.text, partial(self._execute, number, _with_number(payload, number), here))

    def _passes(self, statement: _OnServer, arguments: Arguments) -> bool:
        """Tell whether an execution may pass through. The server may prepare the text again, in today's modes."""
        route = statement.route
        return statement.context == self._context(route) and self._statements.may_pass(route, statement.text, arguments)

    def _values(self, prepared: Prepared, payload: bytes) -> Params | None:
        if prepared.long_data or payload[0] != protocol.COM_STMT_EXECUTE or not prepared.types:
            return None
        return values_of(payload, prepared.types, self._charsets.client)

    def plan_instead(self, payload: bytes) -> None:
        """Run an execution in the local session after MariaDB has not understood it."""
        number, local = self._number(payload), self._local_statements
        here = local.com_stmt_execute if payload[0] == protocol.COM_STMT_EXECUTE else local.com_stmt_bulk_execute
        then = (
            partial(self._execute, number, payload, here) if number in self._on_server else partial(self._locally, here, payload)
        )
        self._when_ready(LOCAL, "", then)

    def _locally(self, here: Callable[[bytes], None], payload: bytes, found: Forward | None) -> None:
        self._statements.hand_to_session()
        here(payload)

    def _execute(self, number: int, payload: bytes, here: Callable[[bytes], None], found: Forward | None) -> None:
        statement = self._on_server[number]
        statement.ran_locally = found is None
        if found is not None:
            self._statements.asked("Com_stmt_execute")
            self._statements.passing(statement.route, statement.text)
            self._forward(statement.route, payload, None)
            return
        self._statements.hand_to_session()
        execute = partial(self._execute_locally, number, payload, here)
        if statement.is_local:
            execute()
        else:
            self._local_statements.add(partial(self._prepare_in_session, number, statement), execute)

    def _prepare_in_session(self, number: int, statement: _OnServer) -> PreparedStatement:
        session, (home, flags, _, _) = self._statements.session, statement.context
        try:
            with preparing(session, statement.text):
                return session.prepared.add_as(number, statement.text, home, flags)
        except SqlError as problem:
            session.refused(statement.text, problem)
            raise

    def _execute_locally(self, number: int, payload: bytes, here: Callable[[bytes], None]) -> None:
        self._on_server[number].is_local = True
        prepared = self._prepared[number]
        for part in prepared.long_data:
            self._local_statements.com_stmt_send_long_data(_with_number(part, number))
        here(prepared.for_local_session(payload))

    def _execute_on_shard(self, number: int, payload: bytes, locally: Then, found: Forward | None) -> None:
        if found is None or found.server is None:
            locally(None)
        elif self._on_shards.is_ready_on(found.server, number):
            self._statements.begin_statement(found.text)
            self._statements.asked("Com_stmt_execute")
            self._statements.passing(found.route, found.text, found.server)
            self._forward(found.route, payload, found.server)
        else:
            self._reply_with(self._on_shards.prepare_on(found.server, number, found.text), partial(locally, None))

    def plain_route(self, number: int) -> Route | None:
        """Return the route of a statement whose executions a relay thread may forward."""
        statement = self._on_server.get(number)
        if statement is None or statement.ran_locally:
            return None
        try:
            return statement.route if self._passes(statement, Arguments(self._prepared[number].types)) else None
        except SqlError, SlowBinding:
            return None

    def relayed_to_shards(self, number: int, sessions: Sequence[BackendSession | None]) -> tuple[Relayed, Route] | None:
        """Return the form and the route of a query whose shard a relay thread may choose."""
        return self._on_shards.relayed(number, self._context(self._local_routes.get(number, LOCAL)), sessions)

    def text_of(self, payload: bytes) -> str:
        """Return the client's text of the statement being executed."""
        return self.text_by_number(self._number(payload))

    def text_by_number(self, number: int) -> str:
        statement = self._on_server.get(number)
        if statement is not None:
            return statement.text
        return self._statements.session.prepared.must_get(number, "mysqld_stmt_execute").text

    # --- the other commands ---

    def com_stmt_fetch(self, payload: bytes) -> None:
        number = self._number(payload)
        statement = self._on_server.get(number)
        if statement is None or statement.ran_locally:
            self._in_session(number, payload, self._local_statements.com_stmt_fetch)
        elif self._prepared[number].cursor:
            self._forward(_FETCH, _with_number(payload, number), None)
        else:
            raise error("STMT_HAS_NO_OPEN_CURSOR", number)

    def com_stmt_reset(self, payload: bytes) -> None:
        """Reset a statement without the data node, whose next execution closes any cursor.

        The command must not report a failover: libmysqlclient would repeat that error after later, successful executions."""
        number = self._number(payload)
        statement = self._on_server.get(number)
        if statement is not None:
            self._prepared[number].next_long_data.clear()
            self._prepared[number].cursor = False
        if statement is None or statement.ran_locally and statement.is_local:
            self._in_session(number, payload, self._local_statements.com_stmt_reset)
        else:
            self._reply_with(self._ok(), _never)

    async def _ok(self) -> bytes:
        return replies.ok(1, 0, 0, self._statements.session.status | IN_TRANSACTION * self._server.has_transaction, 0)

    def _in_session(self, number: int, payload: bytes, here: Callable[[bytes], None]) -> None:
        payload = _with_number(payload, number) if number in self._on_server else payload
        self._when_ready(_OF_THE_NODE, "", partial(self._locally, here, payload))

    def com_stmt_send_long_data(self, payload: bytes) -> None:
        """Handle COM_STMT_SEND_LONG_DATA, which has no reply."""
        number = self._number(payload)
        if number in self._on_server:
            self._prepared[number].keep_long_data(payload, self._local_statements.long_bytes_max)
        else:
            self._local_statements.com_stmt_send_long_data(payload)

    def com_stmt_close(self, payload: bytes) -> None:
        """Handle COM_STMT_CLOSE, which has no reply."""
        number = self._number(payload)
        self._local_routes.pop(number, None)
        statement = self._on_server.pop(number, None)
        if statement is None:
            self._on_shards.close(number)
            self._local_statements.com_stmt_close(payload)
            return
        self._server.close_prepared(number)
        if statement.is_local:
            self._local_statements.com_stmt_close(_with_number(payload, number))
        else:
            self._statements.session.status_counters.count("Com_stmt_close")
            self._statements.session.close_prepared(number)

    def _number(self, payload: bytes) -> int:
        if len(payload) < 5:
            raise error("MALFORMED_COMMUNICATION_PACKET", "the command packet is too short")
        number = int.from_bytes(payload[1:5], "little")
        return self._last if number == protocol.LAST_PREPARED else number


def _with_number(payload: bytes, number: int) -> bytes:
    """Replace the id that means "the last prepared statement" with `number`."""
    return payload[:1] + number.to_bytes(4, "little") + payload[5:]


def _never() -> None:
    raise AssertionError("the reply is always given")
