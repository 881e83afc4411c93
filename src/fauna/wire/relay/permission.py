"""Whether a session may have a statement run at the server, which knows of no accounts: asked of the local catalog."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from typing import Final

from fauna.access.privileges import Need
from fauna.answer import NULL_TYPE
from fauna.catalog.schema import Procedure
from fauna.errors import unsupported
from fauna.plan.needs import Needs
from fauna.plan.plan import Plan
from fauna.session.binding import bind_context, planned
from fauna.session.definers import in_the_name_of
from fauna.session.rights import may_explain, may_name, must_hold, must_hold_all
from fauna.session.routines.procedures import statements_of
from fauna.session.session import CACHED, Session
from fauna.session.state import State
from fauna.session.statement import Statement
from fauna.session.statements import KINDS
from fauna.sql import ast
from fauna.sql.ast.events import AlterEvent, CreateEvent
from fauna.sql.ast.triggers import CreateTrigger
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.functions import is_native
from fauna.sql.parameter_substitution import deciding, filled
from fauna.sql.parse import parse
from fauna.sql.parse.trees import walk
from fauna.sql.shape import lift
from fauna.wire.relay.routes import TEXT_CHARACTERS_MAX
from fauna.wire.relay.row_conditions import RowConditions
from fauna.wire.relay.secured_text import OF_ROWS

_ALLOWED_MAX: Final = 1024


_RUN_THERE: Final = (CreateTrigger, CreateEvent, AlterEvent)


class Permission:
    """Of one session.  What was allowed once is not asked again until its rights or the catalog have changed: neither of the same
    text nor of one that differs in its literals."""

    def __init__(self, session: Session, hashed: Callable[[], frozenset[tuple[str, str]]]) -> None:
        """hashed: the tables with HASHED columns."""
        self._session = session
        self._hashed = hashed
        self._allowed: dict[tuple[str, int, str | None], bool] = {}
        self._known: tuple[object, object] = (None, None)
        self._asking: list[Procedure] = []  # routines of which it is being asked

    def must_be_given(self, text: str, flags: int) -> bool:
        """Errors 1142 and its like.  Whether row policies hold on what it reads or writes."""
        session = self._session
        known = (session.security.rights, session.storage.catalog)
        if known[0] is not self._known[0] or known[1] is not self._known[1]:
            self._allowed.clear()
            self._known = known
        secured = self._allowed.get((text, flags, session.database))
        if secured is None:
            lifted = lift(text, flags)
            shape = lifted.shape if lifted is not None else text
            secured = self._allowed.get((shape, flags, session.database))
            if secured is None:
                secured = self._ask(text, flags)
            if len(self._allowed) >= _ALLOWED_MAX:
                self._allowed.clear()
            self._allowed[shape, flags, session.database] = secured
            if len(text) <= TEXT_CHARACTERS_MAX:
                self._allowed[text, flags, session.database] = secured
        return secured

    def _ask(self, text: str, flags: int) -> bool:
        session = self._session
        session.statement = Statement(text, (), False, time.time())
        session.current_scope()
        session.new_context(storing=False)
        try:
            statement = parse(text, flags)
            hashed = self._names_hashed(statement)
            if session.security.rights is not None or hashed or self._calls_stored(statement):
                self._must_hold(statement)
            return hashed or self._is_secured(statement)
        finally:
            session.statement.runs = False

    def _calls_stored(self, statement: ast.Statement) -> bool:
        return isinstance(statement, ast.CallProcedure) or any(True for _ in self._functions(statement))

    def _functions(self, statement: ast.Statement) -> Iterator[Procedure]:
        """The stored functions that it calls, by itself."""
        session = self._session
        for node in walk(statement):
            if isinstance(node, ast.Call) and (node.schema is not None or not is_native(node.name)):
                found = session.catalog.routine("FUNCTION", node.schema or session.database or "", node.name)
                if found is not None:
                    yield found

    def names_hashed(self, text: str) -> bool:
        return self._names_hashed(parse(text, self._session.scope.flags))

    def _names_hashed(self, statement: ast.Statement) -> bool:
        """Whether it reads or writes a table with HASHED columns."""
        hashed, database = self._hashed(), self._session.database or ""
        return bool(hashed) and isinstance(statement, OF_ROWS) and any(
            isinstance(each, ast.TableName) and (each.schema or database, each.name) in hashed for each in walk(statement)
        )

    def _is_secured(self, statement: ast.Statement) -> bool:
        catalog, database = self._session.catalog, self._session.database or ""
        if not (catalog.is_secured or self._hashed()):
            return False
        rows = RowConditions(self._session, matches={})
        tables = [each for each in walk(statement) if isinstance(each, ast.TableName)]
        return any(rows.hold_on(catalog.relation(each.schema or database, each.name)) for each in tables)

    def must_be_given_in(self, statement: ast.SetStatement) -> None:
        """For the queries in its values."""
        self._session.new_context(storing=False)
        for query in [node for node in walk(statement) if isinstance(node, ast.Query)]:
            self._bind(ast.QueryStatement(query))

    def _bind(self, statement: ast.Statement, ask: Callable[[State, Needs], None] = must_hold_all) -> Plan:
        """Its markers are anything."""
        statement = filled(statement, dict.fromkeys(deciding(statement), (NULL_TYPE, None)))
        return planned(self._session, bind_context(self._session, SlotTypes(()), None), statement, ask)

    def _must_hold(self, statement: ast.Statement) -> None:
        session = self._session
        if not isinstance(statement, ast.CreateProcedure):
            for function in self._functions(statement):
                self._must_run(function)
        schemas = {(node.schema or "").lower() for node in walk(statement) if isinstance(node, ast.TableName)}
        if "information_schema" in schemas:
            raise unsupported("information_schema together with other tables, on a cluster, for who may not see everything")
        if isinstance(statement, ast.Explain):
            may_explain(session, self._bind(statement.statement).needs)
        elif isinstance(statement, ast.SetForStatement):
            self._must_hold(statement.statement)
        elif isinstance(statement, CACHED):
            self._bind(statement)
        elif isinstance(statement, ast.Do):
            items = tuple([ast.SelectItem(expr, "v", "") for expr in statement.exprs])
            self._bind(ast.QueryStatement(ast.Select(items), is_value=True))
        elif isinstance(statement, ast.CallProcedure):
            self._must_call(statement)
        else:
            must_hold(session, tuple(KINDS[type(statement)].needs(session, statement)))
            if isinstance(statement, _RUN_THERE) and session.security.rights is not None:
                raise unsupported("making triggers and events on a cluster, for who may not do everything: they do")
            if isinstance(statement, ast.CreateView):
                self._bind(ast.QueryStatement(statement.query), may_name)
            elif isinstance(statement, ast.CreateTable) and statement.query is not None:
                self._bind(ast.QueryStatement(statement.query))

    def _must_call(self, statement: ast.CallProcedure) -> None:
        """The server runs all of it with all rights: what it does is asked of who has made it, or of the caller."""
        session = self._session
        schema = statement.name[0] if len(statement.name) > 1 else session.database or ""
        must_hold(session, (Need("EXECUTE", schema, statement.name[-1].lower(), None, "PROCEDURE"),))
        procedure = session.catalog.procedure(schema, statement.name[-1])
        if procedure is not None:
            self._must_run(procedure)

    def _must_run(self, procedure: Procedure) -> None:
        session = self._session
        if procedure in self._asking:
            return  # it calls itself
        definer = procedure.definer if procedure.security == "DEFINER" else ""
        database, session.database = session.database, procedure.schema
        session.scope_changed()
        self._asking.append(procedure)
        try:
            with in_the_name_of(session, definer):
                if session.security.rights is not None:
                    for each in statements_of(session, procedure):
                        if isinstance(each, (ast.PrepareStatement, ast.ExecuteStatement, ast.ExecuteImmediate)):
                            raise unsupported("dynamic SQL in a procedure on a cluster, for who may not do everything")
                        self._must_hold(each)
                        if self._is_secured(each):
                            raise unsupported("a procedure on tables with row policies that hold for its definer, on a cluster")
        finally:
            self._asking.pop()
            session.database = database
            session.scope_changed()
