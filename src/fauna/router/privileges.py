"""Privilege checks on a query node, against the local catalog: the data node knows no client accounts."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Final, TypeVar

from fauna.access.privileges import RequiredPrivilege
from fauna.bounded_cache import BoundedCache
from fauna.catalog.schema import Procedure, Table, View
from fauna.errors import error, unsupported
from fauna.parser import ast, parse, parse_expression
from fauna.parser.ast.events import AlterEvent, CreateEvent
from fauna.parser.ast.triggers import CreateTrigger
from fauna.parser.normalize import normalize
from fauna.parser.trees import walk
from fauna.plan.plan import Plan
from fauna.plan.required_privileges import RequiredPrivileges
from fauna.router import restrictions
from fauna.router.classify import innermost
from fauna.router.references import StatementReferences
from fauna.router.rewrite.row_conditions import RowConditions
from fauna.router.rewrite.row_security import OF_ROWS
from fauna.router.rewrite.view_barriers import reads_guarded_view
from fauna.router.route_cache import TEXT_CHARACTERS_MAX
from fauna.router.set_statement import is_stored_call
from fauna.session.binding import bind_context, planned
from fauna.session.privileges.check import may_explain, may_name, must_hold, must_hold_all
from fauna.session.privileges.definers import as_definer
from fauna.session.privileges.required_set import required_to_set
from fauna.session.privileges.row_visibility import is_held
from fauna.session.routines.procedures import statements_of
from fauna.session.session import CACHED, Session
from fauna.session.state import State
from fauna.session.statement import Statement
from fauna.session.statements.dispatch import KINDS
from fauna.session.statements.load_data import as_insert
from fauna.sql.bind.context import SlotTypes
from fauna.sql.parameter_substitution import deciding, filled
from fauna.sqltypes import NULL_TYPE

_ALLOWED_MAX: Final = 1024
_TRIES_MAX: Final = 50
Given = TypeVar("Given")
_RUN_THERE: Final = (CreateTrigger, CreateEvent, AlterEvent)


class PrivilegeChecker:
    """The privilege checker of one session.

    An allowed statement is cached, also for texts that differ in their literals, until the privileges or the catalog change.
    """

    def __init__(self, session: Session, hashed: Callable[[], frozenset[tuple[str, str]]]) -> None:
        """Create the checker.  `hashed` returns the tables with HASHED columns."""
        self._session = session
        self._hashed = hashed
        self.needs_barrier = False  # the last checked text may need one: see `view_barriers`
        self._allowed: BoundedCache[tuple[str, int, str | None], tuple[bool, bool]] = BoundedCache(_ALLOWED_MAX)
        self._known: tuple[object, object, object] = (None, None, None)
        self._asking: list[Procedure] = []  # the routines being checked

    @property
    def catalog(self) -> object:
        """Return the catalog of the last check."""
        return self._known[1]

    def check_privileges(self, text: str, flags: int) -> bool:
        """Check privileges, raising error 1142 or similar; return whether row policies apply to the statement's tables."""
        session = self._session
        known = (session.security.granted_privileges, session.storage.catalog, session.instance.accounts.acl)
        if known[0] is not self._known[0] or known[1] is not self._known[1] or known[2] is not self._known[2]:
            self._allowed.clear()
            self._known = known
        found = self._allowed.get((text, flags, session.database))
        if found is None:
            normalized = normalize(text, flags)
            digest = normalized.digest if normalized is not None else text
            found = self._allowed.get((digest, flags, session.database))
            if found is None:
                found = on_one_catalog(session, lambda: self._ask(text, flags))
            self._allowed.put((digest, flags, session.database), found)
            if len(text) <= TEXT_CHARACTERS_MAX:
                self._allowed.put((text, flags, session.database), found)
        secured, self.needs_barrier = found
        return secured

    def _ask(self, text: str, flags: int) -> tuple[bool, bool]:
        session = self._session
        with self._checking(text):
            statement = parse(text, flags)
            hashed = self._names_hashed(statement)
            if session.security.granted_privileges is not None or hashed:
                self._must_hold(statement)
            else:
                self._must_run_called(statement)
            return hashed or self._is_secured(statement), reads_guarded_view(session, statement)

    @contextmanager
    def _checking(self, text: str) -> Iterator[None]:
        session = self._session
        session.statement = Statement(text, (), False, time.time())
        session.current_scope()
        session.new_context(storing=False)
        try:
            yield
        finally:
            session.statement.runs = False

    def _must_run_called(self, statement: ast.Statement) -> None:
        """Check the routines that a statement calls against the privileges of their definers."""
        statement = innermost(statement)
        if not isinstance(statement, (ast.CreateProcedure, ast.CreateView, *_RUN_THERE)):
            for function in self._functions(statement, self._session.database or "", set()):
                self._must_run(function)
        if isinstance(statement, ast.CallProcedure):
            self._must_call(statement)

    def _functions(self, tree: object, schema: str, seen: set[int]) -> Iterator[Procedure]:
        """Find the stored functions that a tree calls, also through views and row policies."""
        catalog = self._session.catalog
        for node in walk(tree):
            if isinstance(node, ast.Call):  # the server may lack a function that is native here
                found = catalog.routine("FUNCTION", node.schema or schema, node.name)
                if found is not None:
                    yield found
            elif isinstance(node, ast.TableName) and isinstance(tree, OF_ROWS):
                relation = catalog.relation(node.schema or schema, node.name)
                exempt = isinstance(relation, Table) and not seen and not is_held(self._session.security.subject(), relation)
                if not exempt and id(relation) not in seen:
                    seen.add(id(relation))
                    for inner in _trees_of(relation):
                        yield from self._functions_behind(relation, inner, node.schema or schema, seen)

    def _functions_behind(self, relation: object, tree: object, schema: str, seen: set[int]) -> Iterator[Procedure]:
        """Yield the functions behind a relation.  In a definer's view, a SQL SECURITY INVOKER function runs as that definer."""
        for found in self._functions(tree, schema, seen):
            if isinstance(relation, View) and relation.security != "INVOKER" and found.security != "DEFINER":
                found = replace(found, security="DEFINER", definer=relation.definer)
            yield found

    def names_hashed(self, text: str) -> bool:
        return self._names_hashed(parse(text, self._session.scope.flags))

    def _names_hashed(self, statement: ast.Statement) -> bool:
        """Return whether the statement reads or writes a table with HASHED columns."""
        hashed, database = self._hashed(), self._session.database or ""
        return (
            bool(hashed)
            and isinstance(statement, OF_ROWS)
            and any(
                isinstance(each, ast.TableName) and (each.schema or database, each.name) in hashed for each in walk(statement)
            )
        )

    def _is_secured(self, statement: ast.Statement) -> bool:
        catalog, database = self._session.catalog, self._session.database or ""
        if not (catalog.is_secured or self._hashed()):
            return False
        rows = RowConditions(self._session, matches={})
        tables = [each for each in walk(statement) if isinstance(each, ast.TableName)]
        return any(rows.hold_on(catalog.relation(each.schema or database, each.name)) for each in tables)

    def must_evaluate(self, expressions: Sequence[ast.Expr]) -> None:
        """Check expressions that the server evaluates outside of a query: the values of SET and of USING."""
        statement = ast.Do(tuple(expressions))
        StatementReferences(statement)
        self._session.new_context(storing=False)
        if self._session.security.granted_privileges is None:
            self._must_run_called(statement)
        else:
            self._must_hold(statement)

    def _bind(self, statement: ast.Statement, ask: Callable[[State, RequiredPrivileges], None] = must_hold_all) -> Plan:
        """Bind a statement whose markers may have any value."""
        statement = filled(statement, dict.fromkeys(deciding(statement), (NULL_TYPE, None)))
        return planned(self._session, bind_context(self._session, SlotTypes(()), None), statement, ask)

    def _must_hold(self, statement: ast.Statement) -> None:
        session = self._session
        self._must_run_called(statement)
        named = [node for node in walk(statement) if isinstance(node, ast.TableName)]
        if "information_schema" in {(each.schema or session.database or "").lower() for each in named}:
            raise unsupported(
                "combining information_schema with other tables on a cluster, unless the account can see all objects"
            )
        if isinstance(statement, ast.Explain):
            may_explain(session, self._bind(statement.statement).requirements)
        elif isinstance(statement, ast.SetForStatement):
            must_hold(
                session,
                [
                    requirement
                    for item in statement.settings
                    for requirement in required_to_set(item.name.lower(), of_server=False)
                ],
            )
            self._must_hold(statement.statement)
        elif isinstance(statement, CACHED):
            self._bind(statement)
        elif isinstance(statement, (ast.Do, ast.CallProcedure, ast.SetStatement)):
            self._must_read(statement)
        else:
            self._must_define(statement)
        if session.security.granted_privileges is not None:
            restrictions.check(session, statement, hashed=bool(self._hashed()), in_routine=bool(self._asking))

    def _must_read(self, statement: ast.Do | ast.CallProcedure | ast.SetStatement) -> None:
        if isinstance(statement, ast.SetStatement):
            settings = [item.name.lower() for item in statement.items if isinstance(item, ast.SetSystemVariable)]
            must_hold(self._session, [requirement for name in settings for requirement in required_to_set(name, of_server=False)])
            expressions = values_of(statement)
        else:
            expressions = statement.exprs if isinstance(statement, ast.Do) else statement.args
        items = tuple([ast.SelectItem(expr, "v", "") for expr in expressions])
        if items:
            self._bind(ast.QueryStatement(ast.Select(items), is_value=True))

    def _must_define(self, statement: ast.Statement) -> None:
        """Check a statement that has no plan."""
        session = self._session
        must_hold(session, tuple(KINDS[type(statement)].requirements(session, statement)))
        if isinstance(statement, _RUN_THERE) and session.security.granted_privileges is not None:
            raise unsupported("CREATE or ALTER of triggers and events on a cluster, unless the account has all privileges")
        if isinstance(statement, ast.CreateView):
            self._bind(ast.QueryStatement(statement.query), may_name)
        elif isinstance(statement, ast.CreateTable) and statement.query is not None:
            self._bind(ast.QueryStatement(statement.query))
        elif isinstance(statement, ast.LoadData) and session.security.granted_privileges is not None:
            self._bind(as_insert(session, statement))
        if isinstance(statement, (ast.LoadData, ast.CreateTable, ast.AlterTable)):
            self._must_read_inside(statement)

    def _must_read_inside(self, statement: ast.LoadData | ast.CreateTable | ast.AlterTable) -> None:
        """Check the subqueries, sequences and stored functions in LOAD DATA … SET and in the defaults of columns."""
        for node in walk(statement, without=() if isinstance(statement, ast.LoadData) else (ast.Query,)):
            if isinstance(node, (ast.NextValue, ast.SetValue)):
                self._must_read(ast.Do((node,)))
            elif isinstance(node, ast.Query) and isinstance(statement, ast.LoadData):
                self._bind(ast.QueryStatement(node))
            elif isinstance(node, ast.Call) and isinstance(statement, ast.LoadData) and is_stored_call(node):
                self._must_read(ast.Do((replace(node, args=(ast.Marker(0),) * len(node.args)),)))

    def _must_call(self, statement: ast.CallProcedure) -> None:
        """Check a CALL.  The data node runs it with all privileges, so the body is checked against the definer or the caller."""
        session = self._session
        schema = statement.name[0] if len(statement.name) > 1 else session.database or ""
        must_hold(session, (RequiredPrivilege("EXECUTE", schema, statement.name[-1].lower(), None, "PROCEDURE"),))
        procedure = session.catalog.procedure(schema, statement.name[-1])
        if procedure is not None:
            self._must_run(procedure)
        elif session.security.granted_privileges is not None:  # the data node may have one whose body is unchecked
            raise error("SP_DOES_NOT_EXIST", "PROCEDURE", f"{schema}.{statement.name[-1]}")

    def _must_run(self, procedure: Procedure) -> None:
        session = self._session
        if procedure in self._asking:
            return  # it calls itself
        definer = procedure.definer if procedure.security == "DEFINER" else ""
        database, session.database = session.database, procedure.schema
        session.scope_changed()
        self._asking.append(procedure)
        try:
            with as_definer(session, definer):
                for each in statements_of(session, procedure):
                    self._must_run_in_body(each)
        finally:
            self._asking.pop()
            session.database = database
            session.scope_changed()

    def _must_run_in_body(self, statement: ast.Statement) -> None:
        if self._session.security.granted_privileges is None:
            self._must_run_called(statement)
            return
        if isinstance(innermost(statement), (ast.PrepareStatement, ast.ExecuteStatement, ast.ExecuteImmediate)):
            raise unsupported("dynamic SQL in a procedure on a cluster, unless the account has all privileges")
        self._must_hold(statement)
        if self._is_secured(statement):
            raise unsupported("a procedure on tables with row policies that apply to its definer, on a cluster")


def on_one_catalog(session: Session, work: Callable[[], Given]) -> Given:
    """Repeat `work` until no table was reloaded meanwhile: a table that is missing for a moment would have no policies."""
    for _ in range(_TRIES_MAX):
        catalog = session.storage.catalog
        found = work()
        if session.storage.catalog is catalog:
            return found
    raise error("LOCK_WAIT_TIMEOUT")


def values_of(statement: ast.SetStatement) -> tuple[ast.Expr, ...]:
    """Return the expressions that a SET evaluates; a bare word is a setting's value, not a column."""
    values = [item.value for item in statement.items if not isinstance(item, ast.SetNames)]
    return tuple([each for each in values if each is not None and not isinstance(each, ast.Name)])


def _trees_of(relation: object) -> Iterator[object]:
    """Yield the query of a view, or the conditions of a table's row policies."""
    if isinstance(relation, View):
        yield parse(relation.text)
    elif isinstance(relation, Table):
        for policy in relation.row_security.policies:
            yield ast.Do(tuple([parse_expression(text) for text in policy.texts if text]))
