"""Statements that affect both the local and the backend session: SET, USE, PREPARE and EXECUTE."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Sequence
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast, parse
from fauna.parser.ast.policies import AlterPolicy, CreatePolicy, DropPolicy
from fauna.parser.ast.routines import NoArgument
from fauna.parser.deparse import deparse, quote_name, quote_string
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES, tokenize
from fauna.parser.raw_text import raw
from fauna.parser.trees import walk
from fauna.router import policy_statements
from fauna.router.backend.session import COMMIT, READ, Command
from fauna.router.backend.text_rows import error_in, rows_of
from fauna.router.backend.user_variables import backend_user_variables
from fauna.router.classify import Route, RouteKind, locks_taken
from fauna.router.metadata.poller import STALE_S
from fauna.router.privileges import values_of
from fauna.router.references import StatementReferences
from fauna.router.rewrite.plain_text import in_mode
from fauna.router.session import Forward, Origin, RouterSession
from fauna.router.set_statement import Assigned, assigned, assignments, is_stored_call, name_there, variable_assignments
from fauna.session.accounts.names import lacks
from fauna.session.evaluation import evaluate
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.required_set import required_to_set
from fauna.session.session import Session
from fauna.session.system_tables import SYSTEM_SCHEMAS

_COM_QUERY: Final = b"\x03"
_OF_TRANSACTIONS: Final = ("transaction_isolation", "transaction_read_only")
_READS: Final = Route(RouteKind.BACKEND)
_SHARED: Final = (RouteKind.SET, RouteKind.USE, RouteKind.KILL, RouteKind.POLICY)
_NUMBER: Final = re.compile(r"-?[0-9]+(?:\.[0-9]+)?")
_OK: Final = Forward(_READS, "DO 0")


class SharedStatements:
    """The handlers of one client.  Each returns the data node's reply, a text to forward, or None for the local session."""

    def __init__(self, statements: RouterSession) -> None:
        self._statements = statements
        self._session: Session = statements.session
        self._server = statements.server
        self._named: dict[str, tuple[str, Origin]] = {}  # texts that the server has prepared

    async def run(self, text: str) -> bytes | Forward | None:
        statement = parse(text, self._session.scope.flags, markers=False)
        if isinstance(statement, ast.SetStatement):
            return await self._set(statement, text)
        if isinstance(statement, ast.SetTransaction):
            return await self._set_transaction(statement, text)
        if isinstance(statement, ast.Use):
            return await self.use(statement.database)
        if isinstance(statement, ast.PrepareStatement):
            return await self._prepare(statement)
        if isinstance(statement, ast.Kill):
            _, value = evaluate(self._session, statement.connection)
            return await self.kill(value if isinstance(value, int) else 0, query_only=statement.query_only)
        if isinstance(statement, ast.ExecuteImmediate):
            return await self._execute_immediate(statement)
        if isinstance(statement, (CreatePolicy, AlterPolicy, DropPolicy, ast.AlterTable)):
            return await self._define_policy(text)
        assert isinstance(statement, (ast.ExecuteStatement, ast.DeallocateStatement))
        return await self._of_named(statement, text)

    # --- SET -------------------------------------------------------------------------------------------------------------

    async def _set(self, statement: ast.SetStatement, text: str) -> bytes | Forward | None:
        """Run SET in both sessions, or in neither."""
        session, remembered = self._session, self._server.remembered
        for_next = [isinstance(item, ast.SetSystemVariable) and item.for_next_transaction for item in statement.items]
        changes = assigned(statement)
        if any(for_next):
            if not all(for_next) or not changes.known_here:
                raise unsupported(
                    "this SET on a cluster (set @@tx_isolation or @@tx_read_only to a constant, in a separate statement)"
                )
            return await self._set_next_transaction(text)
        if session.security.granted_privileges is not None and _reads_only_system_tables(statement):
            changes = changes._replace(known_here=True)  # the session here knows what the account may see
        if not changes.known_here:
            self._must_set_there(statement, changes)
        variables = session.variables
        before, before_own = dict(variables.values), dict(variables.user_defined)
        if changes.of_all:
            if changes.settings or changes.variables or not changes.known_here:
                raise unsupported("SET GLOBAL together with other settings, or to a value from a table, on a cluster")
            return await self._set_global(text, changes.of_all)
        flags, codec = session.scope.flags, self._statements.codec  # in which the server reads the SET itself
        command = COMMIT if "autocommit" in changes.settings else READ
        try:
            if changes.known_here:
                session.execute(text, inline=False)
                self._statements.reads_replicas = variables.values["read_from"] == "replica"
                sent = in_mode(self._told(changes), flags)
                if not sent:
                    variables.values, variables.user_defined = before, before_own
                    return None  # it is for this node alone
            else:
                sent = text if session.security.granted_privileges is None else await self._statements.secured(text)
            reply = await self._must(sent, command, codec)
            if not changes.known_here:
                remembered.lost |= dict.fromkeys(locks_taken(StatementReferences(statement)))
                await self._adopt_settings(changes.settings)
        except SqlError:
            variables.values, variables.user_defined = before, before_own
            session.scope_changed()
            session.current_scope()
            raise
        if changes.known_here:
            remembered.variables |= variable_assignments(session, changes.variables)
        elif changes.variables:
            remembered.variables |= await backend_user_variables(self._server, changes.variables)
        remembered.keep_settings(assignments(session, changes.settings))
        if (session.current_scope().flags ^ flags) & (ANSI_QUOTES | NO_BACKSLASH_ESCAPES) or self._statements.codec != codec:
            self._statements.quoting_changes += 1
        return reply

    def _must_set_there(self, statement: ast.SetStatement, changes: Assigned) -> None:
        """Check a SET whose values the server computes."""
        self._statements.permission.must_evaluate(values_of(statement))
        names = [*changes.settings, *changes.once]
        if any(isinstance(item, ast.SetNames) for item in statement.items) or any(name_there(name) is None for name in names):
            raise unsupported(
                "this SET on a cluster (move the assignments that use a subquery or stored function to a separate statement)"
            )
        must_hold(self._session, [requirement for name in names for requirement in required_to_set(name, of_server=False)])

    async def _adopt_settings(self, names: Sequence[str]) -> None:
        """Take over the values that the server has computed, or undo them there: both sides must parse in the same mode."""
        if not names:
            return
        before = ", ".join(assignments(self._session, names).values())
        try:
            columns = ", ".join([f"CAST(@@SESSION.{name_there(name)} AS BINARY)" for name in names])
            [row] = rows_of(await self._must(f"SELECT {columns} LIMIT 1", READ), self._server.deprecate_eof)
            items = [f"{name}={_setting_literal(value)}" for name, value in zip(names, row, strict=True)]
            self._session.execute(in_mode(f"SET SESSION {', '.join(items)}", self._session.scope.flags), inline=False)
        except SqlError:
            try:
                await self._must(f"SET {before}", READ)
            except SqlError:
                if self._server.backend is not None:
                    self._server.backend.abandon()
            raise

    async def _must(self, text: str, command: Command, codec: str = "") -> bytes:
        """Run a statement in the client's session at the server, and raise its error."""
        reply = await self._server.whole(_COM_QUERY + raw(text, codec or self._statements.codec), command)
        if reply[4] == 0xFF:
            raise error_in(reply[4:])
        return reply

    async def _set_global(self, text: str, names: Sequence[str]) -> Forward:
        """Set global variables on this node, then publish them to the others."""
        variables = self._session.instance.variables
        before = dict(variables.values)
        await asyncio.to_thread(self._session.execute, text, inline=False)
        if not variables.values["local_infile"]:  # the data nodes would still allow it
            variables.values = before
            raise unsupported("SET GLOBAL local_infile = OFF on a cluster")
        await self._statements.settings.share(names, before)
        return _OK

    def _told(self, changes: Assigned) -> str:
        """Return a SET with the local session's current values."""
        there = assignments(self._session, [*changes.settings, *changes.once])
        there |= variable_assignments(self._session, changes.variables)
        return f"SET {', '.join(filter(None, there.values()))}" if there else ""

    async def _set_next_transaction(self, text: str) -> bytes:
        """Compute the characteristics here, and give them to the server, which has the transactions."""
        self._session.execute(text, inline=False)
        chosen = self._session.transactions.next
        parts = [] if chosen.isolation is None else [f"ISOLATION LEVEL {chosen.isolation.name.replace('_', ' ')}"]
        parts += [] if chosen.read_only is None else ["READ ONLY" if chosen.read_only else "READ WRITE"]
        self._session.transactions.end_autocommit_read()
        return await self._server.whole(_COM_QUERY + f"SET TRANSACTION {', '.join(parts)}".encode(), READ)

    async def _set_transaction(self, statement: ast.SetTransaction, text: str) -> bytes | Forward:
        if statement.scope == "GLOBAL":
            return await self._set_global(text, _OF_TRANSACTIONS)
        reply = await self._server.whole(_COM_QUERY + text.encode(), READ)
        if statement.scope == "SESSION" and reply[4] != 0xFF:
            self._session.execute(text, inline=False)
            self._server.remembered.keep_settings(assignments(self._session, _OF_TRANSACTIONS))
        return reply

    async def kill(self, connection: int, *, query_only: bool) -> Forward | None:
        """Handle KILL or COM_PROCESS_KILL, for a connection of this or another query node."""
        session, kills = self._session, self._statements.kills
        if connection in kills.ids or connection <= 0:
            return None
        anybody = not lacks(session, RequiredPrivilege("CONNECTION ADMIN", instead=("SUPER",)))
        await kills.elsewhere(connection, None if anybody else session.security.account, query_only=query_only)
        return _OK

    async def commit(self) -> None:
        """Commit on the data node, before a local statement that ends transactions."""
        reply = await self._server.whole(b"\x03COMMIT", COMMIT)
        if reply[4] == 0xFF:
            raise error_in(reply[4:])

    async def _define_policy(self, text: str) -> Forward:
        if self._server.in_transaction:
            await self.commit()
        await asyncio.to_thread(policy_statements.define, self._session, self._statements.definitions, text)
        if await self._statements.kills.has_other_nodes():
            await asyncio.sleep(STALE_S)  # by then each of them applies the change, or forwards nothing
        return _OK

    # --- USE -------------------------------------------------------------------------------------------------------------

    async def use(self, database: str) -> bytes | None:
        """Handle USE or COM_INIT_DB.  A system schema is selected only in the local session."""
        before = self._session.database
        self._session.use(database)
        if self._session.catalog.database(database) is None and database.lower() != "information_schema":
            return None
        reply = await self._server.whole(b"\x02" + database.encode("utf-8", "surrogateescape"), READ)
        if reply[4] == 0xFF:
            self._session.database = before
            self._session.scope_changed()
        else:
            self._server.remembered.database = database
            self._statements.leave_replica()
            if self._server.backend is not None:
                self._server.backend.database = database
        return reply

    # --- PREPARE, EXECUTE and DEALLOCATE ---

    async def _text_of(self, source: ast.Expr, what: str) -> str:
        if isinstance(source, ast.Literal):
            return str(source.value)
        self._must_be_simple((source,), what)
        text = f"SELECT {self._deparsed(source)} LIMIT 1"
        return rows_of(await self._must(text, READ), self._server.deprecate_eof)[0][0] or ""

    def _must_be_simple(self, expressions: Sequence[ast.Expr], what: str) -> None:
        """Check the source or the arguments of dynamic SQL; error 1970 for subqueries and stored functions."""
        values = [each for each in expressions if not isinstance(each, (ast.Literal, ast.UserVariable, NoArgument))]
        if any(isinstance(node, ast.Query) or is_stored_call(node) for each in values for node in walk(each)):
            raise error("SUBQUERIES_NOT_SUPPORTED", what)
        if values:
            self._statements.permission.must_evaluate(values)

    def _routed(self, text: str) -> tuple[Route, str]:
        """Route a text for PREPARE; raise error 1295 if it cannot be prepared."""
        route, text = self._statements.routed(text, several=False)
        if route.way is RouteKind.NAMED:
            raise error("UNSUPPORTED_PS")
        return route, text

    def _as_literal(self, text: str) -> str:
        """Write a statement for PREPARE as bytes, which no quoting mode or character set changes."""
        return f"X'{self._statements.encoded(text).hex()}'"

    async def _prepare(self, statement: ast.PrepareStatement) -> Forward | None:
        name = statement.name.lower()
        try:
            route, text = self._routed(await self._text_of(statement.source, "PREPARE..FROM"))
        except SqlError:  # a failed PREPARE still drops the old statement of that name
            await self._drop(name)
            raise
        await self._drop(name)
        if route.way is RouteKind.HERE:
            return None
        self._named[name] = text, self._statements.origin(text, route)
        if route.way in _SHARED:
            return _OK
        if route.secured:
            raise unsupported("PREPARE on tables with row policies or HASHED columns, on a cluster")
        written = self._as_literal(self._statements.written(text))
        self._server.remembered.named[quote_name(name)] = written, self._session.database
        return Forward(_READS, f"PREPARE {quote_name(name)} FROM {written}")

    async def _drop(self, name: str) -> None:
        """Drop the named statement, locally or on the data node."""
        there = quote_name(name) in self._server.remembered.named
        self._forget(name)
        if there:
            await self._server.whole(_COM_QUERY + self._statements.encoded(f"DEALLOCATE PREPARE {quote_name(name)}"), READ)
        else:
            with contextlib.suppress(SqlError):
                self._session.named.drop(name)

    async def _execute_immediate(self, statement: ast.ExecuteImmediate) -> bytes | Forward | None:
        route, text = self._routed(await self._text_of(statement.source, "EXECUTE IMMEDIATE"))
        if route.way is RouteKind.HERE:
            return None
        self._must_be_simple(statement.using, "EXECUTE..USING")
        if route.way in _SHARED:
            return await self.run(self._with_arguments(text, statement.using)) or _OK
        using = f" USING {', '.join(map(self._deparsed, statement.using))}" if statement.using else ""
        written = await self._statements.secured(text) if route.secured else self._statements.written(text)
        return Forward(route, f"EXECUTE IMMEDIATE {self._as_literal(written)}{using}", authorised=text)

    async def _of_named(self, statement: ast.ExecuteStatement | ast.DeallocateStatement, text: str) -> bytes | Forward | None:
        name = statement.name.lower()
        if name not in self._named:
            return None
        if isinstance(statement, ast.ExecuteStatement):
            prepared, origin = self._named[name]
            with self._statements.as_prepared(origin):
                route, _ = self._routed(prepared)
            self._must_be_simple(statement.using, "EXECUTE..USING")
            if route.way in _SHARED:
                return await self.run(self._with_arguments(prepared, statement.using)) or _OK
            if route.secured:
                raise unsupported("PREPARE on tables with row policies or HASHED columns, on a cluster")
            return Forward(route, text, authorised=prepared)
        there = quote_name(name) in self._server.remembered.named
        self._forget(name)
        return Forward(_READS, text) if there else _OK

    def _with_arguments(self, text: str, using: Sequence[ast.Expr]) -> str:
        """Return the text with the USING values in place of its markers."""
        markers = [token for token in tokenize(text, self._session.scope.flags) if token.key == "?"]
        if len(markers) != len(using):
            raise error("WRONG_ARGUMENTS", "EXECUTE")
        for marker, argument in zip(reversed(markers), reversed(using), strict=True):
            text = text[: marker.start] + self._deparsed(argument) + text[marker.end :]
        return text

    def _deparsed(self, expr: ast.Expr) -> str:
        return in_mode(deparse(expr), self._session.scope.flags)

    def _forget(self, name: str) -> None:
        self._named.pop(name, None)
        self._server.remembered.named.pop(quote_name(name), None)

    def forget(self) -> None:
        """Drop all named statements, for COM_RESET_CONNECTION."""
        self._named.clear()


def _reads_only_system_tables(statement: ast.SetStatement) -> bool:
    used = StatementReferences(statement)
    return bool(used.tables) and used.schemas <= SYSTEM_SCHEMAS and not (used.calls_stored or used.takes_values)


def _setting_literal(value: str | None) -> str:
    if value is None:
        return "NULL"
    return value if _NUMBER.fullmatch(value) else quote_string(value)
