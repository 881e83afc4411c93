"""A query node session for front ends other than the MySQL port; statements are routed in the same way.

Its calls block on the data node, so they are made in threads; the routing itself runs on the event loop.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from dataclasses import dataclass
from typing import Any, Final, TypeVar

from fauna.errors import SqlError
from fauna.parser.lexer import tokenize
from fauna.result import LocalInfile, Result
from fauna.router.backend.catalog_version import StaleCatalog, may_be_stale
from fauna.router.backend.text_results import result_of
from fauna.router.dispatch import dispatch
from fauna.router.session import Forward, RouterSession
from fauna.router.shared_statements import SharedStatements
from fauna.session.session import Session
from fauna.session.statement import Params
from fauna.sqltypes import MustMove
from fauna.wire.protocol import CLIENT_DEPRECATE_EOF, CLIENT_MULTI_RESULTS, MARIADB_CLIENT_EXTENDED_METADATA

CAPABILITIES: Final = CLIENT_DEPRECATE_EOF | CLIENT_MULTI_RESULTS | MARIADB_CLIENT_EXTENDED_METADATA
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
        self._shared = SharedStatements(statements)
        self._loop = asyncio.get_running_loop()
        self._prepared: list[Prepared] = []

    def use(self, database: str) -> None:
        """Select the database before the first statement, which passes it to the data node.  System schemas stay local."""
        self._session.use(database)
        if self._session.catalog.database(database) is not None or database.lower() == "information_schema":
            self._server.remembered.database = database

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
        """Execute with each ? replaced by a literal of the value's type."""
        text = self._statements.with_arguments(self._prepared[statement_id].text, params)
        return self.execute(text, inline=inline)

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
        try:
            route, text = statements.routed(text, several=False)
        except SqlError as problem:
            if may_be_stale(problem):
                await self._server.confirm_catalog()
            raise
        step = dispatch(statements, self._shared, route, text)
        found = step if step is None or isinstance(step, Forward) else await step
        if isinstance(found, Forward):
            return await self._forward(found, text)
        if found is None:
            statements.hand_to_session()
        return found

    async def _forward(self, found: Forward, text: str) -> bytes:
        statements, server = self._statements, found.server or self._server
        reply = await server.whole(_COM_QUERY + statements.encoded(found.text), found.route.command)
        return await statements.after(found.route, found.authorised or text, reply) if found.route.after else reply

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
