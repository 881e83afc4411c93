"""Views and routines of accounts without all privileges, in the form in which a data node may store them.

A statement is authorised on the query node's copy of the definitions, and runs with the definitions that the data node has at
that moment.  An account can replace its own view or routine in between.  So whatever it stores must be harmless even if it runs
unchecked:

    a routine that its creator could not call       is stored disabled: its body starts with a SIGNAL
    a view that its creator could not read whole    is refused
    a view whose tables its creator may not write   is stored with ALGORITHM=TEMPTABLE, which is not updatable
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Parameter, Procedure, View
from fauna.ddl.procedures import Kind
from fauna.errors import SqlError, unsupported
from fauna.parser import ast, parse
from fauna.parser.lexer import WORD, tokenize
from fauna.parser.trees import walk
from fauna.router import restrictions
from fauna.router.classify import innermost
from fauna.router.privileges import PrivilegeChecker
from fauna.router.set_statement import is_stored_call
from fauna.session.accounts.names import lacks
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.definers import as_definer, definer_of, with_kept_clauses
from fauna.session.statements.dispatch import KINDS
from fauna.session.system_tables import SYSTEM_SCHEMAS
from fauna.sqltypes import NULL_TYPE

DISABLED: Final = (
    "BEGIN SIGNAL SQLSTATE '42000' SET MYSQL_ERRNO = 1235, "
    "MESSAGE_TEXT = 'This routine is disabled: its creator was not allowed to run it. Create it again.'; "
)
_MISSING: Final = frozenset({1049, 1054, 1146, 1305, 4091})  # database, column, table, routine, sequence
_WRITES: Final = ("INSERT", "UPDATE", "DELETE")
_CHECKED_BY_NAME: Final = (
    ast.QueryStatement, ast.Do, ast.Insert, ast.Update, ast.Delete, ast.CallProcedure, ast.SetStatement, ast.CreateTable,
)  # fmt: skip


class StoredDefinitions(PrivilegeChecker):
    """The check of a definition for one session.  Unlike a statement that runs, a body may name what does not exist yet."""

    def stored(self, text: str) -> str:
        """Return the text that the data node may run in place of an authorised one; the same object if that is harmless."""
        session = self._session
        outer = parse(text, session.scope.flags)
        statement = innermost(outer)
        if isinstance(statement, ast.CreateView):
            statement = with_kept_clauses(session, statement)
        if isinstance(statement, (ast.RenameTable, ast.AlterTable)):
            with self._checking(text):
                self._must_move_harmless_views(statement)
        if not isinstance(statement, (ast.CreateView, ast.CreateProcedure)) or self._has_other_definer(statement):
            return text
        if any(isinstance(each, ast.SetForStatement) and _sets_mode(each) for each in walk(outer)):
            raise unsupported("SET STATEMENT sql_mode in a view or routine on a cluster, unless the account has all privileges")
        with self._checking(text):
            if isinstance(statement, ast.CreateProcedure):
                return text if self._may_run(statement) else _disabled(text, statement.text)
            self._must_read_whole(statement.query)
            return _not_updatable(text, session.scope.flags) if self.is_read_only(statement) else text

    def is_read_only(self, statement: ast.CreateView) -> bool:
        """Tell whether the data node gets the view with another algorithm than the stated one."""
        if statement.algorithm == "TEMPTABLE" or self._has_other_definer(statement):
            return False
        return not self._may_write(statement.query, self._session.database or "")

    def _has_other_definer(self, statement: ast.CreateView | ast.CreateProcedure) -> bool:
        """An account that may name another definer can act as any account."""
        return definer_of(self._session, statement.definer) != definer_of(self._session, None)

    # --- views -------------------------------------------------------------------------------------------------------------

    def _must_read_whole(self, query: ast.Query) -> None:
        statement = ast.QueryStatement(query)
        self._must_hold(statement)
        if self._is_secured(statement):
            raise unsupported(
                "this view on a cluster (it reads a table whose row policies or HASHED columns restrict your account)"
            )

    def _may_write(self, query: ast.Query, schema: str) -> bool:
        """Tell whether the account may make every change that an updatable view with this query can pass on."""
        sources = walk(query.source, without=(ast.Query,)) if isinstance(query, ast.Select) else ()
        names = [(each.table.schema or schema, each.table.name) for each in sources if isinstance(each, ast.NamedTable)]
        return not any(
            any(lacks(self._session, RequiredPrivilege(privilege, *name)) for privilege in _WRITES)
            or not self._passes_no_more(*name)
            for name in names
        )

    def _passes_no_more(self, schema: str, name: str) -> bool:
        """Tell whether a relation passes on only changes that its definer, or else the current account, may make."""
        view = self._session.catalog.relation(schema, name)
        if not isinstance(view, View) or view.algorithm == "TEMPTABLE" or not view.updatable:
            return True
        with as_definer(self._session, "" if view.security == "INVOKER" else view.definer):
            return self._may_write(_query_of(view), view.schema)

    def _must_move_harmless_views(self, statement: ast.RenameTable | ast.AlterTable) -> None:
        """Check a renamed view like a new one: a query node may still take the new name for a table."""
        for name in restrictions.renamed_tables(statement):
            key = self._key(name)
            if isinstance(self._session.catalog.relation(*key), View):
                self._must_read_whole(_all_of(name))
                if not self._passes_no_more(*key):
                    raise unsupported(
                        "renaming this view on a cluster (its definer lacks write privileges on its tables; create it "
                        "under the new name)"
                    )

    # --- routines ----------------------------------------------------------------------------------------------------------

    def _may_run(self, statement: ast.CreateProcedure) -> bool:
        parameters = [Parameter(each.name, NULL_TYPE, each.text, each.mode) for each in statement.parameters]
        routine = Procedure(
            self._key(statement.procedure)[0], statement.procedure.name, tuple(parameters), statement.text,
            str(self._session.variables.values["sql_mode"]), "INVOKER",
            returns=None if statement.returns is None else Parameter("", NULL_TYPE, statement.returns.text),
        )  # fmt: skip
        try:
            self._must_run(routine)
        except SqlError:
            return False
        return True

    def _must_run(self, procedure: Procedure) -> None:
        if not procedure.body.startswith(DISABLED):
            super()._must_run(procedure)

    def _must_run_in_body(self, statement: ast.Statement) -> None:
        try:
            super()._must_run_in_body(statement)
        except SqlError as problem:
            if problem.errno not in _MISSING or not isinstance(statement, _CHECKED_BY_NAME):
                raise
            self._must_hold_by_name(statement)

    def _must_hold_by_name(self, statement: ast.Statement) -> None:
        """Check a statement that cannot be bound yet: it needs the privileges for whole tables."""
        session = self._session
        must_hold(session, [*self._needs_to_write(statement)])
        for node in walk(statement):
            if isinstance(node, ast.TableName):
                self._must_read_by_name(node)
            elif isinstance(node, ast.Call) and is_stored_call(node):
                self._must_call_by_name("FUNCTION", node.schema, node.name)
            elif isinstance(node, ast.CallProcedure):
                self._must_call_by_name("PROCEDURE", node.name[0] if len(node.name) > 1 else None, node.name[-1])
            elif isinstance(node, (ast.NextValue, ast.SetValue)):
                must_hold(session, [RequiredPrivilege("INSERT", *self._key(node.sequence))])
            elif isinstance(node, ast.Select) and node.into_outfile is not None:
                raise unsupported("SELECT … INTO OUTFILE")
            elif isinstance(node, ast.SetSystemVariable):
                self._must_read(ast.SetStatement((replace(node, value=None),)))
        if session.security.granted_privileges is not None:
            restrictions.check(session, statement, hashed=bool(self._hashed()), in_routine=True)

    def _needs_to_write(self, statement: ast.Statement) -> Iterator[RequiredPrivilege]:
        if isinstance(statement, ast.CreateTable):
            yield from KINDS[ast.CreateTable].requirements(self._session, statement)
        for name in walk(statement, without=(ast.Query,)):
            if isinstance(name, ast.TableName) and isinstance(statement, (ast.Insert, ast.Update, ast.Delete)):
                key = self._key(name)
                if not self._passes_no_more(*key):
                    raise unsupported(
                        "writing through this view (its definer needs INSERT, UPDATE and DELETE on the view's tables)"
                    )
                yield from [RequiredPrivilege(privilege, *key) for privilege in _privileges_to_write(statement)]

    def _must_read_by_name(self, name: ast.TableName) -> None:
        key = self._key(name)
        if key[0].lower() in SYSTEM_SCHEMAS:
            raise unsupported("system tables together with tables that do not exist")
        must_hold(self._session, [RequiredPrivilege("SELECT", *key)])
        if self._session.catalog.relation(*key) is not None:
            self._must_read_whole(_all_of(name))

    def _must_call_by_name(self, kind: Kind, schema: str | None, name: str) -> None:
        session = self._session
        schema = schema or session.database or ""
        routine = session.catalog.routine(kind, schema, name)
        if routine is not None or lacks(session, RequiredPrivilege("CREATE ROUTINE", schema)):  # a creator is granted EXECUTE
            must_hold(session, [RequiredPrivilege("EXECUTE", schema, name.lower(), None, kind)])
        if routine is not None:
            self._must_run(routine)

    def _key(self, name: ast.TableName) -> tuple[str, str]:
        return name.schema or self._session.database or "", name.name


def _sets_mode(statement: ast.SetForStatement) -> bool:
    """Return whether the statement sets sql_mode for a definition; the data node would store it and parse the text in it."""
    return any(each.name.lower() == "sql_mode" for each in statement.settings) and isinstance(
        innermost(statement), (ast.CreateView, ast.CreateProcedure)
    )


def _privileges_to_write(statement: ast.Insert | ast.Update | ast.Delete) -> list[str]:
    if isinstance(statement, ast.Insert):
        return ["INSERT", *["DELETE"] * statement.replace, *["UPDATE"] * bool(statement.on_duplicate)]
    return ["UPDATE" if isinstance(statement, ast.Update) else "DELETE"]


def _all_of(name: ast.TableName) -> ast.Query:
    return ast.Select((ast.SelectItem(ast.Star(), None, "*"),), ast.NamedTable(name))


def _query_of(view: View) -> ast.Query:
    statement = parse(view.text)
    assert isinstance(statement, ast.QueryStatement)
    return statement.query


def _disabled(text: str, body: str) -> str:
    return f"{text[: text.rindex(body)]} {DISABLED}{body}; END"


def _not_updatable(text: str, flags: int) -> str:
    tokens = tokenize(text, flags)
    verb = next(place for place, token in enumerate(tokens) if token.kind == WORD and token.key in ("CREATE", "ALTER"))
    first = verb + (3 if tokens[verb + 1].key == "OR" else 1)
    rest = first + (3 if tokens[first].key == "ALGORITHM" else 0)
    return f"{text[: tokens[first].start]}ALGORITHM=TEMPTABLE {text[tokens[rest].start :]}"
