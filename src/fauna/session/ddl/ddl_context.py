"""The session callbacks that DDL planning uses."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fauna.access.acl import PUBLIC, Name
from fauna.access.privileges import RequiredPrivilege
from fauna.access.subjects import GOVERNING
from fauna.catalog.schema import Catalog, Secret, Table
from fauna.ddl.planned import DdlContext, DefinerPrivileges, SelectedColumn
from fauna.errors import error
from fauna.ir.operations import Converted
from fauna.parser import ast
from fauna.parser.ast.accounts import AccountName
from fauna.parser.deparse import deparse
from fauna.parser.privilege_words import DECRYPT
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.required_privileges import RequiredPrivileges
from fauna.session.accounts.names import account_or_role, could_hold
from fauna.session.binding import planned
from fauna.session.ddl.table_expressions import compile_expression, convert_constant, fresh_context, parse_expression
from fauna.session.evaluation import evaluate
from fauna.session.privileges.check import may_describe, may_name, must_hold
from fauna.session.privileges.definers import definer_of
from fauna.session.state import State
from fauna.session.statements.stop_words import rules_of_new_keys
from fauna.session.variable_definitions import must_variable
from fauna.shard.sqlite.compile.table import expression
from fauna.sql.bind.queries.query import QueryBinder
from fauna.sql.bind.secrets.masks import reveal_encrypted
from fauna.sql.convert import Mode, StoreLabel, spec, store_conversion
from fauna.sql.convert.timestamp import lasting_name
from fauna.sqltypes import ResultColumn, SqlType, Stored


def ddl_context(session: State) -> DdlContext:
    """Return the DDL planning context of this session."""

    def evaluated(expr: ast.Expr) -> tuple[SqlType, Stored]:
        if session.statement.runs:  # a definition may have thousands of values, each too short for the progress handler
            session.watch.handled(0)
        return evaluate(session, expr)

    return DdlContext(
        session.database,
        lambda table, expr: compile_expression(session, table, expr),
        deparse,
        parse_expression,
        lambda expr, sql_type, name: convert_constant(session, expr, sql_type, name),
        _store_expression(session),
        lambda query: select_columns(session, query),
        sql_mode=session.current_scope().settings.sql_mode,
        evaluate=evaluated,
        now_utc=session.now(utc=True),
        now_local=session.now(),
        time_zone=lasting_name(session.zone()),
        auto_increment=(session.variables.values["auto_increment_increment"], session.variables.values["auto_increment_offset"]),
        compile_for_column=lambda table, expr, column: compile_expression(session, table, expr, column),
        compile_key_part=lambda table, expr: compile_expression(session, table, expr, of_index=True),
        foreign_key_checks=bool(session.variables.values["foreign_key_checks"]),
        character_set_client=str(session.variables.values["character_set_client"]),
        collation_connection=str(session.variables.values["collation_connection"]),
        collation_server=str(session.variables.values["collation_server"]),
        engine=str(session.variables.values["default_storage_engine"]),
        temporary_engine=session.variables.values["default_tmp_storage_engine"],
        user=definer_of(session, None),
        temporaries=session.temporaries.by_name,
        must_be_setting=must_variable,
        words=lambda: rules_of_new_keys(session),
        drops_instantly=session.instance.cluster is None and not session.instance.is_ledger,
        on_cluster=session.instance.cluster is not None,
        row_ids=session.instance.numbers.row_ids if session.instance.cluster is None else None,
        definer_privileges=DefinerPrivileges(
            must_govern=lambda table: must_hold(
                session, [RequiredPrivilege(each, table.schema, table.name) for each in GOVERNING]
            ),
            grantee=lambda name: grantee(session, name),
            must_have_master_key=session.instance.secrets.open,
            may_decrypt=session.security.may_decrypt,
            could_decrypt=lambda database, table, name: could_hold(session, RequiredPrivilege(DECRYPT, database, table, (name,))),
        ),
    )


def _store_expression(session: State) -> Callable[[SqlType, SqlType, str, str], str]:
    def text(source: SqlType, target: SqlType, sql: str, column: str) -> str:
        label = StoreLabel("", "", column)
        if store_conversion(source, target, label) is None:
            return sql
        return expression(Converted(spec(source, target, Mode.STORE, label)), (sql,))

    return text


def grantee(session: State, name: AccountName) -> Name:
    """Resolve the grantee of a policy; raise an error if there is no such account or role."""
    acl = session.instance.accounts.acl
    found = account_or_role(session, acl, name)
    embedded = found == session.security.account and session.client.account is None
    if acl.document(found) is None and found != Name(PUBLIC) and not embedded:
        raise error("PASSWORD_NO_MATCH")
    return found


def select_columns(session: State, query: ast.Query) -> list[SelectedColumn]:
    """Return the columns of a table that is created from a query."""
    context = fresh_context(session)
    context.users.define_columns = True
    columns = columns_of_plan(session, planned(session, context, ast.QueryStatement(query), may_describe))
    context = fresh_context(session)
    found = reveal_encrypted(context, QueryBinder(context).bind(query))
    return [
        column._replace(secret=column.secret or "ENCRYPTED") if is_secret else column
        for column, is_secret in zip(columns, found, strict=True)
    ]


def view_columns(session: State, statement: ast.Statement, query: ast.Query) -> list[SelectedColumn]:
    """Return the columns of a new view.  An account that may only write its tables may also name them.

    A query other than the statement's own only lists the columns of its tables, which requires no privilege on each of them.
    """
    is_probe = isinstance(statement, ast.CreateView) and query is not statement.query

    def ask(session: State, requirements: RequiredPrivileges) -> None:
        may_name(session, RequiredPrivileges(requirements.tables, (), ()) if is_probe else requirements)

    return columns_of_plan(session, planned(session, fresh_context(session), ast.QueryStatement(query), ask))


def columns_in(session: State, catalog: Catalog, database: str | None, query: ast.Query) -> list[SelectedColumn]:
    """Return the columns of a query that is bound to `catalog` and `database` instead of the session's."""
    context = fresh_context(session)
    context.catalog, context.scope = catalog, replace(context.scope, database=database)
    plan = planned(session, context, ast.QueryStatement(query), may_describe)
    assert isinstance(plan, QueryPlan)
    return [_selected(catalog, column) for column in plan.columns]


def columns_of_plan(session: State, plan: Plan) -> list[SelectedColumn]:
    assert isinstance(plan, QueryPlan)
    return [_selected(session.catalog, column) for column in plan.columns]


def _selected(catalog: Catalog, selected: ResultColumn) -> SelectedColumn:
    table = catalog.relation(selected.schema, selected.org_table) if selected.org_table else None
    column = table.column(selected.org_name) if isinstance(table, Table) else None
    secret: Secret = column.secret if column is not None and column.is_encrypted else ""
    return SelectedColumn(selected.name, selected.sql_type, selected.nullable, selected.form, secret, column)
