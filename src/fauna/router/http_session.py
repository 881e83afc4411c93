"""A query node session for front ends other than the MySQL port; statements are routed in the same way.

Its calls block on the data node, so they are made in threads; the routing itself runs on the event loop.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Final, TypeVar

from fauna.catalog.values import to_python
from fauna.parser.lexer import NO_BACKSLASH_ESCAPES, tokenize
from fauna.result import LocalInfile, Result
from fauna.router.backend.catalog_version import StaleCatalog
from fauna.router.backend.text_results import result_of
from fauna.router.classify import LOCAL, Route
from fauna.router.dispatch import dispatch
from fauna.router.prepared import NOT_UNDERSTOOD
from fauna.router.session import Forward, RouterSession
from fauna.session.session import Session
from fauna.session.statement import Params
from fauna.sqltypes import CHARS, FLOATS, MustMove, SqlType, Stored
from fauna.wire.protocol import (
    CLIENT_DEPRECATE_EOF,
    CLIENT_MULTI_RESULTS,
    CLIENT_MULTI_STATEMENTS,
    MARIADB_CLIENT_EXTENDED_METADATA,
)

CAPABILITIES: Final = CLIENT_DEPRECATE_EOF | CLIENT_MULTI_RESULTS | CLIENT_MULTI_STATEMENTS | MARIADB_CLIENT_EXTENDED_METADATA
"""The capabilities of the backend session."""
_COM_QUERY: Final = b"\x03"
Given = TypeVar("Given")


@dataclass(frozen=True, slots=True)
class Prepared:
    """A prepared statement whose columns are known only when it runs."""

    statement_id: int
    text: str
    param_count: int
    columns: None = None


class RouterHttpSession:
    def __init__(self, session: Session, statements: RouterSession) -> None:
        self._session = session
        self._statements = statements
        self._server = statements.server
        self._loop = asyncio.get_running_loop()
        self._prepared: list[Prepared] = []

    def use(self, database: str) -> None:
        self._session.use(database)

    def execute(self, text: str, *, inline: bool) -> Result | LocalInfile:
        if inline:
            raise MustMove
        reply = self._from_loop(self._run(text))
        if reply is None:
            return self._session.execute(text, inline=False)
        return result_of(reply, extended=self._server.extended)

    def prepare(self, text: str) -> Prepared:
        tokens = tokenize(text, self._session.scope.flags)
        made = Prepared(len(self._prepared), text, sum(token.key == "?" for token in tokens))
        self._prepared.append(made)
        return made

    def execute_prepared(self, statement_id: int, params: Params, *, inline: bool) -> Result | LocalInfile:
        """Execute in the local session with parameters, or pass through with a literal of its type for each."""
        if inline:
            raise MustMove
        session, text = self._session, self._prepared[statement_id].text
        reply = self._from_loop(self._run(_with_arguments(text, params, session.scope.flags)))
        if reply is None:
            return session.run_prepared(session.prepared.anonymous(text), params, inline=False)
        return result_of(reply, extended=self._server.extended)

    async def _run(self, text: str) -> bytes | None:
        """Return the data node's reply, or None if the local session must answer."""
        self._statements.begin_statement(text)
        attempt = 0
        try:
            while True:
                self._server.begin_routing(attempt)
                try:
                    return await self._attempt(text)
                except StaleCatalog as stale:
                    await self._server.catalog.catch_up(stale.version)
                attempt += 1
        finally:
            self._statements.end_statement()

    async def _attempt(self, text: str) -> bytes | None:
        statements = self._statements
        route, forwarded = statements.routed(text, several=False)
        found = await self._dispatched(route, forwarded)
        if found is not None:
            statements.passing(route, text, found.server)
            reply = await (found.server or self._server).whole(_COM_QUERY + statements.encoded(found.text), route.command)
            if reply[4] != 0xFF or int.from_bytes(reply[5:7], "little") not in NOT_UNDERSTOOD or route.procedure is not None:
                return reply
            await self._dispatched(LOCAL, text)
        statements.hand_to_session(route)
        return None

    async def _dispatched(self, route: Route, text: str) -> Forward | None:
        step = dispatch(self._statements, route, text)
        return step if step is None or isinstance(step, Forward) else await step

    def _from_loop(self, work: Coroutine[Any, Any, Given]) -> Given:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result()

    def interrupt(self) -> None:
        """Interrupt the running statement.  Any thread may call this."""
        self._session.interrupt()

    def close(self) -> None:
        self._loop.call_soon_threadsafe(self._end)
        self._session.close()

    def _end(self) -> None:
        self._server.end()
        self._statements.leave_replica()


def _with_arguments(text: str, arguments: Params, flags: int) -> str:
    markers = [token for token in tokenize(text, flags) if token.key == "?"]
    for marker, (sql_type, value) in zip(reversed(markers), reversed(arguments), strict=True):
        text = text[: marker.start] + _literal(sql_type, value, flags) + text[marker.end :]
    return text


def _literal(sql_type: SqlType, value: Stored, flags: int) -> str:
    if isinstance(value, str) and sql_type.kind in CHARS:
        quoted = value.replace("'", "''")
        return f"'{quoted if flags & NO_BACKSLASH_ESCAPES else quoted.replace(chr(92), chr(92) * 2)}'"
    plain = to_python(sql_type)(value) if value is not None else None
    if plain is None:
        return "NULL"
    if isinstance(plain, (bytes, bytearray)):
        return f"X'{plain.hex()}'"
    if sql_type.kind in FLOATS:
        return f"{plain!r}e0" if "e" not in repr(plain) else repr(plain)
    if isinstance(plain, (int, Decimal)):
        return str(plain)
    return f"_utf8mb4 X'{str(plain).encode('utf-8', 'surrogateescape').hex()}'"
