"""The router session of a client: routes and authorises each text, and records state for restoring on another connection."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from time import time
from typing import Final, NamedTuple

from fauna.errors import FaunaError, SqlError, unsupported
from fauna.parser import ast, parse
from fauna.parser.ast.accounts import CURRENT_USER
from fauna.parser.deparse import quote_name
from fauna.parser.lexer import NO_BACKSLASH_ESCAPES, tokenize
from fauna.parser.raw_text import raw
from fauna.router import policy_statements, restrictions
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.primary_status import PrimaryStatus
from fauna.router.backend.replicas import Replicas
from fauna.router.backend.session import AUTOCOMMIT, IN_TRANSACTION, READ, BackendSession, Command
from fauna.router.backend.text_rows import Row, rows_of
from fauna.router.backend.user_variables import backend_user_variables
from fauna.router.classify import HERE, ReadAt, Route, RouteKind, innermost
from fauna.router.metadata.global_variables import GroupSettings
from fauna.router.metadata.kills import Kills
from fauna.router.metadata.routine_ddl import Effects, RoutineDdl
from fauna.router.metadata.schema_log import SchemaLog
from fauna.router.metadata.schema_tracker import Named
from fauna.router.privileges import PrivilegeChecker, on_one_catalog
from fauna.router.rewrite import view_locks
from fauna.router.rewrite.dialect import Dialect
from fauna.router.rewrite.hashed_columns import HashedText, Matches
from fauna.router.rewrite.key_errors import without_hidden_names
from fauna.router.rewrite.plain_text import may_have_comments, without_comments
from fauna.router.rewrite.row_security import SecuredText
from fauna.router.rewrite.row_views import FORBIDDEN, REFUSED, RowViews
from fauna.router.rewrite.stored_definitions import StoredDefinitions
from fauna.router.rewrite.view_barriers import BarrierText, reads_guarded_view
from fauna.router.route_cache import Routes
from fauna.router.set_statement import NAMES, assignments, literal
from fauna.session import lifecycle
from fauna.session.accounts import routine_grants
from fauna.session.accounts.names import definer_named
from fauna.session.charset import UTF8MB4, charset_named
from fauna.session.evaluation import evaluate
from fauna.session.privileges.definers import with_kept_clauses
from fauna.session.privileges.restrictions import must_go_on
from fauna.session.session import Session
from fauna.sqltypes import CHARS, SqlType, Stored

log = logging.getLogger("fauna")
# Settings that every backend session gets first, regardless of the server's defaults.
_FIRST: Final = (NAMES, "sql_mode", "time_zone", "innodb_snapshot_isolation")
_PLAIN_READ: Final = Route(RouteKind.BACKEND)
_DIAGNOSTICS_READ: Final = Route(RouteKind.BACKEND, read_at=ReadAt.PREVIOUS)
"""The route of SHOW WARNINGS and SHOW ERRORS after a statement that ran on a data node."""
_OF_TRANSACTIONS: Final = IN_TRANSACTION | AUTOCOMMIT
_UTF8: Final = ("utf8mb4", "utf8mb3")
_SYNTAX: Final = 1064


class Origin(NamedTuple):
    """The context in which a statement was prepared.

    database    the session's database
    quoting     `RouterSession.quoting_changes`; None for a text that parses alike in all modes and character sets
    definition  for DDL, its text and the form in which the data node may store it
    """

    database: str | None
    quoting: int | None
    definition: tuple[str, str] | None = None


class Forward(NamedTuple):
    """A text to forward in place of the client's.

    server      a backend session other than the client's
    authorised  the statement that runs, if `text` is a rewriting of it or an EXECUTE
    """

    route: Route
    text: str
    server: BackendSession | None = None
    authorised: str = ""


class Shared(NamedTuple):
    """The components that all clients of a query node share."""

    routes: Routes
    definitions: SchemaLog
    settings: GroupSettings
    kills: Kills
    replicas: Replicas
    row_views: RowViews
    status: PrimaryStatus


class RouterSession:
    """The routing state of one client.

    session          the local session, which answers what the data node does not
    server           the client's session on the data node
    reads_replicas   the client has asked for replica reads
    quoting_changes  the number of changes to ANSI_QUOTES, NO_BACKSLASH_ESCAPES or the character set
    """

    def __init__(self, session: Session, server: BackendSession, shared: Shared) -> None:
        self.session = session
        self.server = server
        self.permission = PrivilegeChecker(session, shared.definitions.hashed_tables)
        self._stored = StoredDefinitions(session, shared.definitions.hashed_tables)
        self._routine_ddl = RoutineDdl(session)
        self.settings = shared.settings
        self.kills = shared.kills
        self.status = shared.status
        self._loop = asyncio.get_running_loop()
        self._stopping: asyncio.Task[None] | None = None
        self._replicas = shared.replicas
        self._reader: BackendSession | None = None  # at a replica
        self._at_replica = self._previous_at_replica = False  # where the current and the previous statement ran
        self._routes = shared.routes
        self.definitions = shared.definitions
        self._row_views = shared.row_views
        self._last = HERE
        self.quoting_changes = 0
        server.remembered.database = session.database
        server.telling = self._telling
        self.begin()

    def begin(self) -> None:
        """Set up the state of a new connection, keeping the database."""
        self.reads_replicas = False
        remembered = self.server.remembered
        remembered.keep_settings(assignments(self.session, (*_FIRST, *self.settings.of_sessions)))
        if self.session.variables.values["max_statement_time"]:  # the account has a limit
            remembered.keep_settings(assignments(self.session, ["max_statement_time"]))

    # --- routing ---

    def must_be_allowed(self, text: str, route: Route) -> bool:
        """Check privileges before each forwarded execution, raising SqlError; return whether row policies apply."""
        session = self.session
        self.must_go_on(text)
        checked = session.security.granted_privileges is not None or bool(route.calls) or self.definitions.needs_checks()
        secured = checked and self.permission.check_privileges(text, session.scope.flags)
        if route.defines:
            policy_statements.must_keep(session, self._defined(route), innermost(parse(text, session.scope.flags)))
        if route.calls:
            self._routine_ddl.check(route.calls)
        if route.locks:
            view_locks.must_lock(session.catalog, route.locks, session.database or "", self.definitions.is_materialised)
        return secured

    def must_go_on(self, text: str) -> None:
        """Check a restricted session before a statement that bypasses the local session; raise error 1820, 1226 or 1927."""
        if self.session.security.restricted:
            must_go_on(self.session, text, again=False)

    def routed(self, text: str, *, several: bool) -> tuple[Route, str]:
        """Return the route of a client's text, and the text that was authorised for it: only that may go to the server.

        several: the client may send more than one statement in a text.  SqlError for what the client may not do."""
        if several and ";" in text:
            texts = self.session.split(text)
            if len(texts) > 1:
                found = [self.routed(each, several=False) for each in texts]
                if self.session.security.granted_privileges is not None:
                    restrictions.check_several(self.session, [(route, text) for route, text in found if route.after])
                return _of_all([route for route, _ in found]), ";".join([text for _, text in found])
        session = self.session
        if session.security.granted_privileges is not None and session.variables.values["character_set_client"] not in _UTF8:
            restrictions.check_charset(session, text)
        if not may_have_comments(text):
            return self._route(text), text
        plain = without_comments(text, session.scope.flags)
        try:
            return self._route(plain), plain
        except SqlError as problem:
            if problem.errno == _SYNTAX:
                parse(text, session.scope.flags)  # its error quotes what the client wrote
            raise

    @property
    def codec(self) -> str:
        """Return the codec of the client's character set, in which the data node reads statements."""
        return (charset_named(str(self.session.variables.values["character_set_client"])) or UTF8MB4).codec

    def encoded(self, text: str) -> bytes:
        return raw(text, self.codec)

    def origin(self, text: str, route: Route) -> Origin:
        """Record what the meaning of a statement that is prepared now depends on."""
        reads_alike = text.isascii() and '"' not in text and "\\" not in text
        definition = (text, self._as_stored(text)) if route.defines else None
        return Origin(self.session.database, None if reads_alike else self.quoting_changes, definition)

    def _as_stored(self, text: str) -> str:
        if self.session.security.granted_privileges is None:
            return text
        return on_one_catalog(self.session, lambda: self._stored.stored(text))

    def _must_define_alike(self, origin: Origin) -> None:
        if origin.definition is not None and self._as_stored(origin.definition[0]) != origin.definition[1]:
            raise unsupported("a prepared DDL statement after a change of the privileges that it needs, on a cluster")

    @contextmanager
    def as_prepared(self, origin: Origin) -> Iterator[None]:
        """Resolve names as the server does for a prepared statement.

        Error 1235 when the server may have prepared it again in another mode than the one that it was authorised in."""
        session = self.session
        if session.security.granted_privileges is not None and origin.quoting not in (None, self.quoting_changes):
            raise unsupported("a prepared statement after a change of its quoting mode or character set, on a cluster")
        database = session.database
        if database == origin.database:
            self._must_define_alike(origin)
            yield
            return
        session.database = origin.database
        session.scope_changed()
        try:
            self._must_define_alike(origin)
            yield
        finally:
            session.database = database
            session.scope_changed()

    def _route(self, text: str) -> Route:
        session = self.session
        flags = session.scope.flags
        route = self._routes.find(text, flags, session.database)
        if session.security.granted_privileges is not None and route.way is RouteKind.LISTS:
            route = HERE
        if route.way is RouteKind.BACKEND or route.way is RouteKind.LISTS:
            if self.must_be_allowed(text, route):
                route = replace(route, secured=True)
            if session.security.granted_privileges is not None and (
                route.defines and self._as_stored(text) is not text or self.permission.needs_barrier
            ):
                route = replace(route, written=True)
        elif route.way is not RouteKind.HERE:
            self.must_go_on(text)
        if route.way is RouteKind.LAST:
            return self._last
        if route.way is RouteKind.HERE:
            self.stay_here()
        else:
            self.go_there()
        return route

    def plain_route(self, text: str, route: Route | None = None) -> Route | None:
        """Return the route if the text may be forwarded unchanged until the catalog or privileges change; else None.

        The session must not be restricted.  `route` is the route with which the text was prepared.
        """
        try:
            if without_comments(text, self.session.scope.flags) is not text:
                return None
            route = route or self._routes.find(text, self.session.scope.flags, self.session.database)
            if not route.is_plain or self.must_be_allowed(text, route):
                return None
            return None if self.session.security.granted_privileges is not None and self.permission.needs_barrier else route
        except SqlError:
            return None

    def wants_replica(self, route: Route) -> bool:
        """Return whether a replica should run the statement.

        A replica runs only plain reads outside transactions, and only while the session has no temporary tables or locks and
        has called no procedure. A query for diagnostics follows the previous statement."""
        if route.read_at is ReadAt.PREVIOUS:
            return self._previous_at_replica and route.is_plain
        state = self.server.remembered
        return (
            route.read_at is ReadAt.REPLICA and route.is_plain and not (state.lost or state.called)
            and self.server.status & _OF_TRANSACTIONS == AUTOCOMMIT
        )  # fmt: skip

    async def at_replica(self, route: Route, text: str) -> Forward:
        if self._reader is None or self._reader.ended or self._reader.remembered.settings != self.server.remembered.settings:
            self.leave_replica()
            self._reader = self._replicas.session(self.server)
        # Waiting for the replica is a statement too, which would replace the previous statement's diagnostics.
        is_connected = route.read_at is ReadAt.PREVIOUS and self._reader.backend is not None
        self._at_replica = is_connected or await self._replicas.ready(self._reader)
        return Forward(_PLAIN_READ, text, self._reader if self._at_replica else None)

    def leave_replica(self) -> None:
        """End the replica session, whose state is outdated or no longer needed."""
        if self._reader is not None:
            self._reader.end()
            self._reader = None

    def begin_statement(self, text: str) -> None:
        """Run the prologue for a statement. `end_statement` or `hand_to_session` must follow."""
        self._previous_at_replica, self._at_replica = self._at_replica, False
        lifecycle.begin(self.session, text, (), True, time(), True).is_unsent = True

    def end_statement(self) -> None:
        """Run the epilogue for the statement that was begun, if there is one."""
        session = self.session
        statement = session.routed
        if statement is not None:
            session.routed = None
            lifecycle.end(session, statement, 1)

    def hand_to_session(self) -> None:
        """Leave the statement to the local session, which begins and ends it itself."""
        self.session.routed = None
        self.stay_here()

    def count(self, route: Route, times: int = 1) -> None:
        """Count a forwarded statement for SHOW STATUS."""
        for name in route.counted:
            self.session.status_counters[name] += times

    def asked(self, counter: str, times: int = 1) -> None:
        """Count a client's commands.  `counter` is `ASKED` for texts, else the counter of executions."""
        self.session.status_counters[counter] += times
        self.session.instance.sessions.counters.questions += times

    def go_there(self) -> None:
        """Note that the data node runs the statement, so that an interrupt stops it there."""
        self._last = _DIAGNOSTICS_READ
        self.session.watch.stop_waiting = self._stop

    def _stop(self) -> None:
        """Stop the statement on the data node.  Any thread may call this."""
        self._loop.call_soon_threadsafe(self._stop_there)

    def _stop_there(self) -> None:
        self._stopping = self._loop.create_task(self.kills.stop(self.server))

    def stay_here(self) -> None:
        """Note that the local session runs the statement."""
        self._last = HERE
        self.session.transactions.status_elsewhere = self.server.status & _OF_TRANSACTIONS

    def written(self, text: str) -> str:
        """Rewrite the text in MariaDB's dialect, with this client's identity in place of functions that ask for it."""
        session = self.session
        flags = session.scope.flags
        statement = parse(text, flags)
        if session.security.granted_privileges is not None:
            safe = self._as_stored(text) if isinstance(innermost(statement), (ast.CreateView, ast.CreateProcedure)) else text
            if reads_guarded_view(session, statement):
                safe = BarrierText(session, safe, None).written()
            if safe is not text:
                text, statement = safe, parse(safe, flags)
        return Dialect(text, flags, statement, self._value_of).written()

    async def secured(self, text: str) -> str:
        """Rewrite like `written`, adding row policies and hashes for HASHED columns, and create the helper objects needed."""
        matches: Matches = {}
        if self.definitions.hashed_tables():
            hashed = HashedText(self.session, text, self._ask)
            await hashed.write()
            text, matches = hashed.text, hashed.matches
        return await self._with_policies(text, matches)

    def with_arguments(self, text: str, arguments: Sequence[tuple[SqlType, Stored]]) -> str:
        """Return a prepared statement's text with the arguments in place of its markers."""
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
        """Run a query in the client's own session on the data node."""
        text = await self._with_policies(query, None)
        reply = await self.server.whole(b"\x03" + self.encoded(text), READ)
        return rows_of(reply, self.server.deprecate_eof)

    async def _with_policies(self, text: str, matches: Matches | None) -> str:
        found, written = on_one_catalog(self.session, lambda: self._secured_text(text, matches))
        for table, columns in found.checked:
            await self._row_views.must_have_no_trigger(table, columns, self.definitions.number)
        for view in found.views:
            await self._row_views.have(view)
        if FORBIDDEN in written:
            await self._row_views.have_function()
        return self.written(written)

    def _secured_text(self, text: str, matches: Matches | None) -> tuple[SecuredText, str]:
        if matches is not None and self.session.storage.catalog is not self.permission.catalog:
            self.permission.check_privileges(text, self.session.scope.flags)
        found = SecuredText(self.session, text, matches)
        written = found.written()
        if written is not text:
            restrictions.must_hide_nothing(self.session)
        return found, written

    def _telling(self, reply: bytes, errno: int) -> bytes:
        """Remove the names that the client may not see from a reply that ends with this error."""
        if errno == REFUSED:
            return self._row_views.named(reply)
        granted_privileges = self.session.security.granted_privileges
        return reply if granted_privileges is None else without_hidden_names(reply, errno, granted_privileges)

    def _value_of(self, function: str) -> str:
        return literal(*evaluate(self.session, ast.Call(function)))

    # --- afterwards --------------------------------------------------------------------------------------------------------

    async def after(self, route: Route, text: str, reply: bytes) -> bytes:
        """Record a statement's effects before the client gets the end of its reply."""
        backend = self.server.backend
        done = backend is not None and not backend.end.error
        self.server.remembered.called |= bool(route.calls)
        try:
            for each in self.session.split(text) if route.defines else ():
                await asyncio.to_thread(self._announce_ddl, each, done=done)
            if route.calls and any(effects := self._routine_ddl.effects(route.calls)):  # also after an error: DDL commits
                await asyncio.to_thread(self._note_call, effects)
        except (FaunaError, BackendClosed) as problem:  # the statement has run even if other nodes do not know
            log.warning("could not announce a DDL statement to the query nodes: %s", problem)
        if done:
            lost = self.server.remembered.lost
            for each in route.takes:
                lost.pop(each, None)
            lost |= dict.fromkeys(route.leaves)
            if route.variables:
                there = await backend_user_variables(self.server, route.variables)
                self.server.remembered.variables |= there
            if self.session.security.granted_privileges is not None and (route.leaves or route.takes):
                self._follow_temporary_tables(text)
        return reply

    def _follow_temporary_tables(self, text: str) -> None:
        """Keep an empty local copy of each temporary table, against which statements are checked."""
        session = self.session
        for each in session.split(text):
            statement = innermost(parse(each, session.scope.flags))
            if isinstance(statement, ast.CreateTable) and statement.temporary:
                if not statement.if_not_exists:
                    self._drop_temporary(statement.table)  # a failover may have left the copy behind
                session.execute(each, inline=False)
            elif isinstance(statement, ast.DropTable):
                for name in statement.tables:
                    self._drop_temporary(name)

    def _drop_temporary(self, table: ast.TableName) -> None:
        named = Named(table.schema or self.session.database or "", table.name)
        if named[:2] in self.session.temporaries.by_name:
            self.session.execute(f"DROP TEMPORARY TABLE {named}", inline=False)

    def _announce_ddl(self, text: str, *, done: bool) -> None:
        """Announce a statement's changes to all query nodes.  This blocks, so it runs in a thread."""
        route = self._routes.find(text, self.session.scope.flags, self.session.database)
        if not route.defines:
            return
        statement, defined = innermost(parse(text, self.session.scope.flags)), self._defined(route)
        if done and isinstance(statement, ast.RenameTable):
            for before, after in zip(defined[::2], defined[1::2], strict=True):
                self.definitions.renamed(before, after)
        self.definitions.changed(defined, self._definer(statement, defined[0]) if done else "")
        if done and (isinstance(statement, ast.DropTable) or not defined[0].name):  # or it replaces a database
            self.definitions.forget_options(defined)
        if done and isinstance(statement, ast.CreateProcedure):
            routine_grants.routine_made(self.session, statement)
        elif done and isinstance(statement, ast.DropProcedure):
            routine_grants.routine_dropped(self.session, statement)

    def may_define(self, route: Route) -> bool:
        """Tell whether a statement is DDL, or calls a procedure that is known to have some."""
        return bool(route.defines or route.calls and self._routine_ddl.effects(route.calls).statements)

    def _note_call(self, effects: Effects) -> None:
        """Announce the changes of a procedure's DDL to all query nodes.  This blocks, so it runs in a thread."""
        definers = {}
        for statement, names, definer in effects.statements:
            if isinstance(statement, ast.CreateView):
                user, _, host = definer.rpartition("@")
                given = None if statement.definer == CURRENT_USER else statement.definer
                definers[names[0]] = self._definer_clause(given or ((user, host) if definer else CURRENT_USER))
        named = [name for each in effects.statements for name in each.names]
        self.definitions.may_have_changed(named, definers, unknown=effects.unknown)

    def _definer_clause(self, given: tuple[str, str]) -> str:
        """Return the DEFINER clause; a role has no host."""
        user, host = definer_named(self.session, given)
        return f"DEFINER={quote_name(user)}" + (f"@{quote_name(host)}" if host else "")

    def _defined(self, route: Route) -> list[Named]:
        return [Named(database or self.session.database or "", *rest) for database, *rest in route.defines]

    def _definer(self, statement: ast.Statement, named: Named) -> str:
        """Return the definer clauses, as in CREATE, of the view or procedure that the statement creates."""
        if not isinstance(statement, (ast.CreateView, ast.CreateProcedure)):
            return ""
        if isinstance(statement, ast.CreateView):
            statement = with_kept_clauses(self.session, statement)
        catalog = self.session.storage.catalog
        find = catalog.relation if isinstance(statement, ast.CreateView) else partial(catalog.routine, statement.kind)
        if statement.if_not_exists and find(named.database, named.name) is not None:
            return ""
        security = f" SQL SECURITY {statement.security}" if isinstance(statement, ast.CreateView) else ""
        algorithm = ""
        if isinstance(statement, ast.CreateView) and self._stored.is_read_only(statement):
            algorithm = f"ALGORITHM={statement.algorithm} "  # the server has another one
        return f"{algorithm}{self._definer_clause(statement.definer or CURRENT_USER)}{security}"


def _of_all(routes: list[Route]) -> Route:
    """Return the combined route of a multi-statement text."""
    if all(route.way is RouteKind.HERE for route in routes):
        return HERE
    if any(route.way not in (RouteKind.BACKEND, RouteKind.LISTS) or route.written or route.secured for route in routes):
        raise unsupported("SET, USE or a statement that the query node executes itself, in a multi-statement query")
    command = Command(
        writes=any(route.command.writes for route in routes), commits=any(route.command.commits for route in routes)
    )
    return Route(
        RouteKind.BACKEND,
        command,
        tuple([name for route in routes for name in route.variables]),
        tuple([each for route in routes for each in route.leaves]),
        tuple([each for route in routes for each in route.takes]),
        tuple([each for route in routes for each in route.defines]),
        calls=tuple([each for route in routes for each in route.calls]),
        counted=tuple([name for route in routes for name in route.counted]),
    )
