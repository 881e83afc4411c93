"""COM_STMT_* on a query node.  The data node prepares the statements and has its own ids for them.

https://mariadb.com/kb/en/com_stmt_prepare/
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any, Final, NamedTuple

from fauna.errors import error, unsupported
from fauna.router.backend.response_parser import PREPARED, ROWS
from fauna.router.backend.session import Command
from fauna.router.backend.session_state import Prepared
from fauna.router.classify import Route, RouteKind
from fauna.router.session import Origin, RouterSession
from fauna.wire import protocol
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.prepared_statement import PreparedStatement
from fauna.wire.prepared_statements import PreparedStatements

_PREPARE: Final = Command(PREPARED)
_FETCH: Final = Route(RouteKind.BACKEND, Command(ROWS))
_RESET: Final = Route(RouteKind.BACKEND)
_EXECUTE: Final = b"\x17%b\0\1\0\0\0"
_LONG_DATA_MAX: Final = 1 << 30


class _Told(NamedTuple):
    """The data node's reply to COM_STMT_PREPARE."""

    statement_id: int
    param_count: int
    columns: None = None


class RouterPrepared:
    """A client's prepared statements.  Those that the local session answers have ids above the data node's."""

    def __init__(
        self,
        here: PreparedStatements,
        statements: RouterSession,
        charsets: ClientCharsets,
        forward: Callable[[Route, bytes], None],
        reply_with: Callable[[Coroutine[Any, Any, bytes], bytes], None],
    ) -> None:
        self._here = here
        self._statements = statements
        self._server = statements.server
        self._charsets = charsets
        self._forward = forward
        self._reply_with = reply_with
        self._prepared: dict[int, Prepared] = statements.server.remembered.prepared
        self._routes: dict[int, Route] = {}
        self._texts: dict[int, str] = {}  # as the client sent them
        self._origins: dict[int, Origin] = {}
        self._secured: dict[int, str] = {}  # as rewritten for row policies
        self._filled: dict[int, PreparedStatement] = {}  # statements whose arguments are inspected here
        self._last = 0

    def forget(self) -> None:
        self._routes.clear()
        self._texts.clear()
        self._origins.clear()
        self._secured.clear()
        self._filled.clear()

    def com_stmt_prepare(self, payload: bytes) -> None:
        self._last = 0
        sent = self._charsets.decoded(payload[1:])
        route, text = self._statements.routed(sent, several=False)
        if route.way is RouteKind.HERE:
            self._here.com_stmt_prepare(payload)
        elif route.way is RouteKind.BACKEND or route.way is RouteKind.LISTS:
            if route.written or text is not sent:
                payload = self._preparing(self._statements.written(text) if route.written else text)
            self._reply_with(self._prepare(payload, route, text), payload)
        else:
            raise unsupported("SET and USE as prepared statements on a cluster")

    async def _prepare(self, payload: bytes, route: Route, text: str) -> bytes:
        secured = await self._statements.secured(text) if route.secured else ""
        if secured:
            payload = self._preparing(secured)
        reply = await self._server.whole(payload, _PREPARE)
        if reply[4] == 0:
            number = there = int.from_bytes(reply[5:9], "little")
            while number in self._prepared:  # a previous server has already used this id
                number += 1
            origin = self._origins[number] = self._statements.origin(text, route)
            self._prepared[number] = Prepared(number, there, payload, int.from_bytes(reply[11:13], "little"), origin.database)
            self._routes[number] = route
            self._texts[number] = text
            if secured:
                self._secured[number] = secured
                if self._statements.permission.names_hashed(text):
                    told = _Told(number, self._prepared[number].parameters)
                    self._filled[number] = PreparedStatement(told, may_set=False)
            self._last = number
            reply = reply[:5] + number.to_bytes(4, "little") + reply[9:]
        return reply

    def com_stmt_execute(self, payload: bytes) -> None:
        self._run(payload, self._here.com_stmt_execute)

    def com_stmt_bulk_execute(self, payload: bytes) -> None:
        self._run(payload, self._here.com_stmt_bulk_execute)

    def _run(self, payload: bytes, here: Callable[[bytes], None]) -> None:
        number = self._number(payload)
        route = self._routes.get(number)
        if route is None:
            here(payload)
            return
        text, origin = self._texts[number], self._origins[number]
        self._statements.begin_statement(text)
        with self._statements.as_prepared(origin):
            secured = self._statements.must_be_allowed(text, route)
        if (secured or number in self._secured) and origin.database != self._statements.session.database:
            raise unsupported("a prepared statement on tables with row policies or HASHED columns after USE, on a cluster")
        self._statements.asked("Com_stmt_execute")
        self._statements.count(route)
        self._statements.go_there()
        if secured or number in self._secured:
            self._reply_with(self._run_secured(_with_number(payload, number), number, secured=secured), payload)
        else:
            self._prepared[number].begin_execution()
            self._forward(route, _with_number(payload, number))

    async def _run_secured(self, payload: bytes, number: int, *, secured: bool) -> bytes:
        """Execute a statement under row policies, whose conditions may have changed since it was prepared."""
        text = self._texts[number]
        if number in self._filled:
            return await self._run_filled(payload, number)
        written = await self._statements.secured(text) if secured else self._statements.written(text)
        prepared, server = self._prepared[number], self._server
        if written != self._secured.get(number):
            command = self._preparing(written)
            reply = await server.whole(command, _PREPARE)
            if reply[4] != 0:
                return reply
            server.prepared_again(prepared, command, int.from_bytes(reply[5:9], "little"))
            self._secured[number] = written
        prepared.begin_execution()
        return await server.whole(payload, self._routes[number].command)

    async def _run_filled(self, payload: bytes, number: int) -> bytes:
        """Execute with the arguments substituted, so that this node can hash and compare values for HASHED columns."""
        if payload[0] != protocol.COM_STMT_EXECUTE:
            raise unsupported("bulk operations on tables with HASHED columns, on a cluster")
        await self._server.confirm_catalog()  # a refusal would come after the long data is used up
        prepared, filled = self._prepared[number], self._filled[number]
        for part in prepared.long_data:
            filled.add_long_data(int.from_bytes(part[5:7], "little"), part[7:], _LONG_DATA_MAX)
        prepared.long_data.clear()
        text = self._texts[number]
        if filled.param_count:
            arguments = filled.params(payload, self._charsets.client, _LONG_DATA_MAX)
            text = self._statements.with_arguments(text, arguments)
        command = self._preparing(await self._statements.secured(text))
        reply = await self._server.whole(command, _PREPARE)
        if reply[4] != 0:
            return reply
        self._server.prepared_again(prepared, command, int.from_bytes(reply[5:9], "little"))
        prepared.parameters = 0
        return await self._server.whole(_EXECUTE % number.to_bytes(4, "little"), self._routes[number].command)

    def plain_route(self, number: int) -> Route | None:
        """Return the route of a statement whose executions may be forwarded unchanged; see `RouterSession.plain_route`."""
        route = self._routes.get(number)
        if route is None or not route.is_plain or number in self._secured:
            return None
        if self._origins[number] != self._statements.origin(self._texts[number], route):
            return None
        return self._statements.plain_route(self._texts[number], route)

    def text_by_number(self, number: int) -> str:
        return self._texts[number]

    def text_of(self, payload: bytes) -> str:
        """Return the client's text of the statement being executed."""
        return self._texts[self._number(payload)]

    def com_stmt_fetch(self, payload: bytes) -> None:
        number = self._number(payload)
        if number in self._prepared:
            self._forward(_FETCH, _with_number(payload, number))
        else:
            self._here.com_stmt_fetch(payload)

    def com_stmt_reset(self, payload: bytes) -> None:
        number = self._number(payload)
        if number in self._prepared:
            self._prepared[number].long_data.clear()
            self._forward(_RESET, _with_number(payload, number))
        else:
            self._here.com_stmt_reset(payload)

    def com_stmt_send_long_data(self, payload: bytes) -> None:
        """Handle COM_STMT_SEND_LONG_DATA, which has no reply."""
        prepared = self._prepared.get(self._number(payload))
        if prepared is None:
            self._here.com_stmt_send_long_data(payload)
        else:
            prepared.keep_long_data(payload)

    def com_stmt_close(self, payload: bytes) -> None:
        """Handle COM_STMT_CLOSE, which has no reply."""
        number = self._number(payload)
        if number in self._prepared:
            self._server.close_prepared(number)
            del self._routes[number], self._texts[number], self._origins[number]
            self._secured.pop(number, None)
            self._filled.pop(number, None)
        else:
            self._here.com_stmt_close(payload)

    def _preparing(self, text: str) -> bytes:
        return b"\x16" + self._statements.encoded(text)

    def _number(self, payload: bytes) -> int:
        if len(payload) < 5:
            raise error("MALFORMED_COMMUNICATION_PACKET", "the command packet is too short")
        number = int.from_bytes(payload[1:5], "little")
        return self._last if number == protocol.LAST_PREPARED else number


def _with_number(payload: bytes, number: int) -> bytes:
    """Replace the id that means "the last prepared statement" with `number`."""
    return payload[:1] + number.to_bytes(4, "little") + payload[5:]
