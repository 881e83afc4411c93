"""A query node session for front ends other than the MySQL port; statements are routed in the same way.

Its calls block on the data node, so they are made in threads; the routing itself runs on the event loop.
"""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Any, Final

from fauna.catalog.values import to_python
from fauna.errors import SqlError
from fauna.parser.lexer import NO_BACKSLASH_ESCAPES, STRING, tokenize
from fauna.result import LocalInfile, Result
from fauna.router.backend.catalog_version import StaleCatalog
from fauna.router.backend.text_results import result_of, streamed_result_of
from fauna.router.classify import LOCAL, Route
from fauna.router.dispatch import dispatch
from fauna.router.prepared import NOT_UNDERSTOOD
from fauna.router.session import Forward, RouterSession
from fauna.router.streamed_reply import StreamedReply
from fauna.router.verdicts import SlowBinding
from fauna.session.diagnostics import Diagnostics
from fauna.session.session import Session
from fauna.session.statement import Params
from fauna.sqltypes import CHARS, FLOATS, MustMove, SqlType, Stored
from fauna.wire.protocol import (
    CLIENT_DEPRECATE_EOF,
    CLIENT_MULTI_RESULTS,
    CLIENT_MULTI_STATEMENTS,
    MARIADB_CLIENT_EXTENDED_METADATA,
    SERVER_STATUS_IN_TRANS,
)

CAPABILITIES: Final = CLIENT_DEPRECATE_EOF | CLIENT_MULTI_RESULTS | CLIENT_MULTI_STATEMENTS | MARIADB_CLIENT_EXTENDED_METADATA
"""The capabilities of the backend session."""
_CLAUSE_TAKES_LITERALS: Final = {
    "SELECT": False, "BY": False, "RETURNING": False, "FROM": True, "WHERE": True, "HAVING": True, "LIMIT": True, "SET": True,
    "VALUES": True, "VALUE": True, "CALL": True,
}  # fmt: skip
_BEFORE_VALUES: Final = frozenset(
    {"=", "<", ">", "<=", ">=", "<>", "!=", "<=>", "(", ",", "+", "-", "*", "LIKE", "BETWEEN", "AND", "LIMIT", "OFFSET"}
)
_SEPARATORS: Final = " =<>(),+-*"
_COM_QUERY: Final = b"\x03"


@dataclass(frozen=True, slots=True)
class Prepared:
    """A prepared statement whose columns are known only when it runs."""

    statement_id: int
    text: str
    param_count: int
    columns: None = None


class RouterHttpSession:
    """A routed session. With `as_text`, passed-through values stay as the data node printed them."""

    def __init__(self, session: Session, statements: RouterSession, *, as_text: bool = False) -> None:
        self._as_text = as_text
        self._passed = False  # the last statement has passed through
        self._is_repeatable = False  # and has no effect
        self._running: Future[bytes | None] | None = None
        self._may_pass = True
        self._receiving: StreamedReply | None = None
        self._session = session
        self._statements = statements
        self._server = statements.server
        self._loop = asyncio.get_running_loop()
        self._prepared: dict[int, Prepared] = {}
        self._statement_ids = itertools.count()

    @property
    def database(self) -> str | None:
        return self._session.database

    @property
    def status(self) -> int:
        status = self._session.status
        return status & ~SERVER_STATUS_IN_TRANS | self._server.has_transaction if self._passed else status

    @property
    def diagnostics(self) -> Diagnostics:
        """Return the diagnostics of the last statement, which must have ended."""
        if self._running is not None:
            wait([self._running])
        asyncio.run_coroutine_threadsafe(self._statements.take_outcome(), self._loop).result()
        return self._session.diagnostics

    def system_variable(self, name: str, scope: str | None) -> object:
        return self._session.system_variable(name, scope)

    def timed(self, errno: int) -> None:
        running = self._running
        if running is None or running.done():
            self._session.timed(errno)
        else:  # the statement's epilogue has yet to run
            running.add_done_callback(lambda _: self._session.timed(errno))

    def refused(self, text: str, problem: SqlError) -> None:
        self._session.refused(text, problem)

    def close_prepared(self, statement_id: int) -> None:
        del self._prepared[statement_id]

    def use(self, database: str) -> None:
        self._session.use(database)

    def execute(self, text: str, *, inline: bool) -> Result | LocalInfile:
        if inline:
            raise MustMove
        return self._passed_through(text) or self._session.execute(text, inline=False)

    def prepare(self, text: str) -> Prepared:
        tokens = tokenize(text, self._session.scope.flags)
        made = Prepared(next(self._statement_ids), text, sum(token.key == "?" for token in tokens))
        self._prepared[made.statement_id] = made
        return made

    def execute_prepared(self, statement_id: int, params: Params, *, inline: bool) -> Result | LocalInfile:
        """Execute in the local session with parameters, or pass through with a literal of its type for each."""
        if inline:
            raise MustMove
        session, text = self._session, self._prepared[statement_id].text
        flags = session.scope.flags
        passed = self._passed_through(_with_arguments(text, params, flags), may_pass=_takes_literals(text, flags))
        if passed is not None:
            return passed
        try:
            prepared = session.prepared.anonymous(text)
        except SqlError as problem:
            session.refused(text, problem)
            raise
        return session.run_prepared(prepared, params, inline=False)

    def _passed_through(self, text: str, *, may_pass: bool = True) -> Result | None:
        """Return the data node's result, or None if the local session must answer. A long result is read as it arrives."""
        if self._running is not None:
            wait([self._running])  # the previous statement's last packet has been read, and its epilogue follows
        long: Future[StreamedReply] = Future()
        values = self._session.variables.values
        is_utf8 = values["character_set_client"] == values["character_set_results"] == "utf8mb4"  # as HTTP's text always is
        self._passed, self._may_pass = True, may_pass and is_utf8
        running = self._running = asyncio.run_coroutine_threadsafe(self._run(text, long.set_result), self._loop)
        either: list[Future[Any]] = [long, running]
        wait(either, return_when=FIRST_COMPLETED)
        if long.done():
            return self._streamed(long.result(), running)
        reply = running.result()
        if reply is None:
            self._passed = False
            return None
        try:
            return result_of(reply, as_text=self._as_text)
        except SqlError as problem:
            self.timed(problem.errno)
            raise

    def _streamed(self, reply: StreamedReply, running: Future[bytes | None]) -> Result:
        running.add_done_callback(lambda _: reply.complete())

        def stop() -> None:
            if self._is_repeatable and not running.done():
                self.interrupt()

        packets = reply.packets(running.result)
        return streamed_result_of(packets, stop, as_text=self._as_text)

    async def _run(self, text: str, became_long: Callable[[StreamedReply], None]) -> bytes | None:
        """Return the data node's reply, b"" after a long one, or None if the local session must answer."""
        self._statements.begin_statement(text)
        attempt = 0
        try:
            while True:
                self._server.begin_routing(attempt)
                try:
                    return await self._attempt(text, became_long)
                except StaleCatalog as stale:
                    await self._server.catalog.catch_up(stale.version)
                except SlowBinding as slow:
                    await asyncio.to_thread(slow.finish)
                attempt += 1
        finally:
            self._statements.end_statement()

    async def _attempt(self, text: str, became_long: Callable[[StreamedReply], None]) -> bytes | None:
        statements = self._statements
        route, forwarded = statements.routed(text, several=False)
        verdict = statements.verdict(route, text) if route.passes and not route.controls else None
        if route.passes and (not self._may_pass or verdict is not None and verdict.returns_bits):
            route = replace(route, passes=False)
        found = await self._dispatched(route, forwarded)
        if found is not None:
            statements.passing(route, text, found.server)
            self._is_repeatable = route.is_repeatable
            reply = await self._reply(found, route, became_long)
            if (
                not reply
                or reply[4] != 0xFF
                or int.from_bytes(reply[5:7], "little") not in NOT_UNDERSTOOD
                or route.procedure is not None
            ):
                return reply
            await self._dispatched(LOCAL, text)
        statements.hand_to_session()
        return None

    async def _reply(self, found: Forward, route: Route, became_long: Callable[[StreamedReply], None]) -> bytes:
        server = found.server or self._server
        reply = self._receiving = StreamedReply(server, became_long)
        try:
            server.run(_COM_QUERY + self._statements.encoded(found.text), route.command, reply)
            await reply.ended
        finally:
            self._receiving = None
        if self._server.killed:  # a late KILL QUERY must not hit the next statement
            self._server.killed = False
            await self._statements.kills.acknowledged()
        return b"" if reply.is_long else reply.whole()

    async def _dispatched(self, route: Route, text: str) -> Forward | None:
        step = dispatch(self._statements, route, text)
        return step if step is None or isinstance(step, Forward) else await step

    def interrupt(self) -> None:
        """Interrupt the running statement.  Any thread may call this."""
        self._session.interrupt()

    def close(self) -> None:
        self._loop.call_soon_threadsafe(self._end)
        self._session.close()

    def _end(self) -> None:
        self._server.end()
        self._statements.leave_replica()
        if self._receiving is not None:
            self._receiving.break_off()


def _takes_literals(text: str, flags: int) -> bool:
    """Tell whether literals mean the same as the markers.

    A literal can become a column name or a sort position, or be concatenated with the next string.
    """
    clauses, previous = [""], ""  # by depth of parentheses
    for token, following in itertools.pairwise(tokenize(text, flags)):
        if token.key == "(":
            clauses.append(clauses[-1])
        elif token.key == ")" and len(clauses) > 1:
            clauses.pop()
        elif token.key in _CLAUSE_TAKES_LITERALS:
            clauses[-1] = token.key
        elif token.key == "?" and not (
            previous in _BEFORE_VALUES and following.kind != STRING and all(map(_CLAUSE_TAKES_LITERALS.get, clauses))
        ):
            return False
        previous = token.key
    return True


def _with_arguments(text: str, arguments: Params, flags: int) -> str:
    """Replace the markers with literals.  A space is added only where it is needed, because one after `--` begins a comment."""
    markers = [token for token in tokenize(text, flags) if token.key == "?"]
    for marker, (sql_type, value) in zip(reversed(markers), reversed(arguments), strict=True):
        before, after = text[: marker.start], text[marker.end :]
        left, right = ("" if neighbour in _SEPARATORS else " " for neighbour in (before[-1:], after[:1]))
        text = f"{before}{left}{_literal(sql_type, value, flags)}{right}{after}"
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
        return f"{plain:f}" if isinstance(plain, Decimal) else str(plain)
    return f"_utf8mb4 X'{str(plain).encode('utf-8', 'surrogateescape').hex()}'"
