"""What a client of a query node has said: where each text goes, and what is kept of it for another connection."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from fauna.answer import CHARS, SqlType, Stored
from fauna.errors import FaunaError, SqlError, unsupported
from fauna.session import routine_grants
from fauna.session.accounts_named import account_of
from fauna.session.evaluation import evaluate
from fauna.session.held_back import must_go_on
from fauna.session.session import Session
from fauna.sql import ast
from fauna.sql.ast.accounts import CURRENT_USER
from fauna.sql.parse import parse
from fauna.sql.parse.deparse import quote_name
from fauna.sql.parse.lexer import NO_BACKSLASH_ESCAPES, tokenize
from fauna.wire.relay import policy_statements
from fauna.wire.relay.definitions import Definitions
from fauna.wire.relay.dialect import Dialect
from fauna.wire.relay.door import DoorClosed
from fauna.wire.relay.group_settings import GroupSettings
from fauna.wire.relay.hashed_columns import HashedText, Matches
from fauna.wire.relay.key_errors import without_hidden_names
from fauna.wire.relay.kills import Kills
from fauna.wire.relay.local_catalog import ROUTINES, Named
from fauna.wire.relay.permission import Permission
from fauna.wire.relay.primary_status import PrimaryStatus
from fauna.wire.relay.replicas import Replicas
from fauna.wire.relay.routes import Routes
from fauna.wire.relay.routing import HERE, Route, Way
from fauna.wire.relay.row_views import FORBIDDEN, REFUSED, RowViews
from fauna.wire.relay.secured_text import SecuredText
from fauna.wire.relay.server_session import AUTOCOMMIT, IN_TRANSACTION, READ, Command, ServerSession
from fauna.wire.relay.settings import NAMES, assignments, literal
from fauna.wire.relay.text_rows import Row, rows_of
from fauna.wire.relay.user_variables import values_there

log = logging.getLogger("fauna")
# With which a session begins, whatever the server's own are.
_FIRST: Final = (NAMES, "sql_mode", "time_zone", "innodb_snapshot_isolation")
_ALL_READS: Final = Route(Way.DOOR)
_OF_TRANSACTIONS: Final = IN_TRANSACTION | AUTOCOMMIT


class Forward(NamedTuple):
    """What goes to the server in place of a text.  server: another one than the client's."""

    route: Route
    text: str
    server: ServerSession | None = None


class Shared(NamedTuple):
    """What all clients of a query node have in common."""

    routes: Routes
    definitions: Definitions
    settings: GroupSettings
    kills: Kills
    replicas: Replicas
    row_views: RowViews
    status: PrimaryStatus


class ClientStatements:
    """session   this node's own, which answers what the server does not
    server       the client's session there
    reads_replicas  it has asked for them
    """

    def __init__(self, session: Session, server: ServerSession, shared: Shared) -> None:
        self.session = session
        session.table_locks.relays = True
        self.server = server
        self.permission = Permission(session, shared.definitions.hashed_tables)
        self.settings = shared.settings
        self.kills = shared.kills
        self.status = shared.status
        self._loop = asyncio.get_running_loop()
        self._stopping: asyncio.Task[None] | None = None
        self._replicas = shared.replicas
        self._reader: ServerSession | None = None  # at a replica
        self._routes = shared.routes
        self.definitions = shared.definitions
        self._row_views = shared.row_views
        self._last = HERE
        server.remembered.database = session.database
        server.telling = self._telling
        self.begin()

    def begin(self) -> None:
        """As just connected, but for the database."""
        self.reads_replicas = False
        remembered = self.server.remembered
        remembered.keep_settings(assignments(self.session, (*_FIRST, *self.settings.of_sessions)))
        if self.session.variables.values["max_statement_time"]:  # the account has a limit
            remembered.keep_settings(assignments(self.session, ["max_statement_time"]))

    # --- where to --------------------------------------------------------------------------------------------------------

    def must_be_allowed(self, text: str, route: Route) -> bool:
        """Before each run of what goes to the server: SqlError for what this client may not have done, or not any more.

        Whether row policies hold on its tables."""
        session = self.session
        self.must_go_on(text)
        if session.security.rights is not None or route.calls or self.definitions.hashed_tables():
            return self.permission.must_be_given(text, session.scope.flags)
        return False

    def must_go_on(self, text: str) -> None:
        """Before a statement that does not go to the session here, which asks itself: errors 1820, 1226 and 1927."""
        if self.session.security.held_back:
            must_go_on(self.session, text, again=False)

    def route(self, text: str, *, several: bool) -> Route:
        """several: the client may send more than one statement in a text.  SqlError for what he may not have done."""
        if several and ";" in text:
            texts = self.session.split(text)
            if len(texts) > 1:
                return _of_all([self.route(each, several=False) for each in texts])
        session = self.session
        flags = session.scope.flags
        route = self._routes.find(text, flags, session.database)
        if session.security.rights is not None and route.way is Way.LISTS:
            route = HERE
        if route.way is Way.DOOR or route.way is Way.LISTS:
            if self.must_be_allowed(text, route):
                route = replace(route, secured=True)
            if route.defines:
                policy_statements.must_keep(session, self._defined(route), text)
        elif route.way is not Way.HERE:
            self.must_go_on(text)
        if route.way is Way.LAST:
            return self._last
        if route.way is Way.HERE:
            self.stay_here()
        else:
            self.go_there()
        return route

    def plain_route(self, text: str, route: Route | None = None) -> Route | None:
        """Of a text that may go to the primary as it is, until the catalog or the rights change; else None.

        For a session that is not held back.  route: that with which it was prepared."""
        try:
            route = route or self._routes.find(text, self.session.scope.flags, self.session.database)
            return route if route.is_plain and not self.must_be_allowed(text, route) else None
        except SqlError:
            return None

    def wants_replica(self, route: Route) -> bool:
        """Whether a replica is to answer: nothing but a read, and not in a transaction, whose snapshot is the primary's."""
        return (
            route.way is Way.DOOR and route.command is READ and not (route.after or route.written or route.secured)
            and self.server.status & _OF_TRANSACTIONS == AUTOCOMMIT
        )  # fmt: skip

    async def at_replica(self, text: str) -> Forward:
        if self._reader is None or self._reader.remembered.settings != self.server.remembered.settings:
            self.leave_replica()
            self._reader = self._replicas.session(self.server)
        ready = await self._replicas.ready(self._reader)
        return Forward(_ALL_READS, text, self._reader if ready else None)

    def leave_replica(self) -> None:
        """The session there would not be as it is to be, or is over."""
        if self._reader is not None:
            self._reader.end()
            self._reader = None

    def count(self, route: Route, times: int = 1) -> None:
        """For SHOW STATUS: it is sent there."""
        for name in route.counted:
            self.session.tally[name] += times

    def asked(self, counter: str, times: int = 1) -> None:
        """Likewise a client's commands.  counter: `ASKED` for texts, else that of executions."""
        self.session.tally[counter] += times
        self.session.node.sessions.counters.questions += times

    def go_there(self) -> None:
        """The server is about to answer.  Whoever stops the session then stops it there."""
        self._last = _ALL_READS
        self.session.watch.stop_waiting = self._stop

    def _stop(self) -> None:
        """Called by any thread."""
        self._loop.call_soon_threadsafe(self._stop_there)

    def _stop_there(self) -> None:
        self._stopping = self._loop.create_task(self.kills.stop(self.server))

    def stay_here(self) -> None:
        """The session of this node is about to answer."""
        self._last = HERE
        self.session.transactions.status_elsewhere = self.server.status & _OF_TRANSACTIONS

    def written(self, text: str) -> str:
        """In the server's dialect, and with this client where it asks who that is."""
        flags = self.session.scope.flags
        return Dialect(text, flags, parse(text, flags), self._value_of).written()

    async def secured(self, text: str) -> str:
        """The same with what row policies ask, and with hashes for HASHED columns; the server then has what the text needs."""
        matches: Matches = {}
        if self.definitions.hashed_tables():
            hashed = HashedText(self.session, text, self._ask)
            await hashed.write()
            text, matches = hashed.text, hashed.matches
        return await self._with_policies(text, matches)

    def with_arguments(self, text: str, arguments: Sequence[tuple[SqlType, Stored]]) -> str:
        """A prepared statement with them in the place of its markers."""
        flags = self.session.scope.flags
        markers = [token for token in tokenize(text, flags) if token.key == "?"]
        for marker, (sql_type, value) in zip(reversed(markers), reversed(arguments), strict=True):
            written = literal(sql_type, value)
            if isinstance(value, str) and sql_type.kind in CHARS:
                plain = value.replace("'", "''")
                written = f"'{plain if flags & NO_BACKSLASH_ESCAPES else plain.replace(chr(92), chr(92) * 2)}'"
            text = text[: marker.start] + written + text[marker.end :]
        return text

    async def _ask(self, query: str) -> Sequence[Row]:
        """In the client's own session there."""
        text = await self._with_policies(query, None)
        reply = await self.server.whole(b"\x03" + text.encode("utf-8", "surrogateescape"), READ)
        return rows_of(reply, self.server.deprecate_eof)

    async def _with_policies(self, text: str, matches: Matches | None) -> str:
        found = SecuredText(self.session, text, matches)
        written = found.written()
        for view in found.views:
            await self._row_views.have(view)
        if FORBIDDEN in written:
            await self._row_views.have_function()
        return self.written(written)

    def _telling(self, reply: bytes, errno: int) -> bytes:
        """A reply that ends with this error, without the names that the client may not know."""
        if errno == REFUSED:
            return self._row_views.named(reply)
        rights = self.session.security.rights
        return reply if rights is None else without_hidden_names(reply, errno, rights)

    def _value_of(self, function: str) -> str:
        return literal(*evaluate(self.session, ast.Call(function)))

    # --- afterwards --------------------------------------------------------------------------------------------------------

    async def after(self, route: Route, text: str, reply: bytes) -> bytes:
        """Note what a statement has left behind, before the client has the end of its reply."""
        door = self.server.door
        done = door is not None and not door.end.error
        if route.defines:
            try:
                await asyncio.to_thread(self.definitions.changed, self._defined(route), self._definer(text) if done else "")
                if done and (text.lstrip()[:4].lower() == "drop" or not route.defines[0][1]):  # or replaces a database
                    await asyncio.to_thread(self.definitions.forget_options, self._defined(route))
                if done and route.defines[0][2] in ROUTINES:
                    await asyncio.to_thread(self._grant_procedure, text)
            except (FaunaError, DoorClosed) as problem:  # it is done, whatever the other nodes know of it
                log.warning("query nodes do not know of a definition: %s", problem)
        if done:
            lost = self.server.remembered.lost
            for each in route.takes:
                lost.pop(each, None)
            lost |= dict.fromkeys(route.leaves)
            if route.variables:
                there = await values_there(self.server, route.variables)
                self.server.remembered.variables |= there
            if self.session.security.rights is not None and (route.leaves or route.takes) and "temporary" in text.lower():
                self.session.execute(text, inline=False)  # so that it can be asked what may be done with that table
        return reply

    def _defined(self, route: Route) -> list[Named]:
        return [Named(database or self.session.database or "", *rest) for database, *rest in route.defines]

    def _grant_procedure(self, text: str) -> None:
        """Who makes one may call it, and with it goes what was granted on it."""
        statement = parse(text, self.session.scope.flags)
        if isinstance(statement, ast.CreateProcedure):
            routine_grants.routine_made(self.session, statement)
        elif isinstance(statement, ast.DropProcedure):
            routine_grants.routine_dropped(self.session, statement)

    def _definer(self, text: str) -> str:
        """Who has made the view or the procedure that is made there, as CREATE has him."""
        if not text.lstrip()[:6].lower().startswith(("create", "alter")):
            return ""
        statement = parse(text, self.session.scope.flags)
        if not isinstance(statement, (ast.CreateView, ast.CreateProcedure)):
            return ""
        user, host = account_of(self.session, statement.definer or CURRENT_USER)
        security = f" SQL SECURITY {statement.security}" if isinstance(statement, ast.CreateView) else ""
        return f"DEFINER={quote_name(user)}@{quote_name(host)}{security}"


def _of_all(routes: list[Route]) -> Route:
    """Of a text with these statements."""
    if all(route.way is Way.HERE for route in routes):
        return HERE
    if any(route.way not in (Way.DOOR, Way.LISTS) or route.written or route.secured for route in routes):
        raise unsupported("SET, USE and what a query node answers itself in one text with other statements")
    command = Command(
        writes=any(route.command.writes for route in routes), commits=any(route.command.commits for route in routes)
    )
    return Route(
        Way.DOOR,
        command,
        tuple([name for route in routes for name in route.variables]),
        tuple([each for route in routes for each in route.leaves]),
        tuple([each for route in routes for each in route.takes]),
        tuple([each for route in routes for each in route.defines]),
        counted=tuple([name for route in routes for name in route.counted]),
    )
