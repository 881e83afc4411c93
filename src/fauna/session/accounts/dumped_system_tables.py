"""Restore of the `mysql` database, which a dump of all databases creates, fills and locks like any other.

Account rows become accounts; everything else is skipped with a warning.  See `information_schema.dumped_accounts`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from fauna.access.acl import AclSnapshot
from fauna.errors import error, unsupported
from fauna.parser import ast, parse
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.evaluation import evaluate
from fauna.sql.bind.writes.target_table import SystemTableWritten
from fauna.sql.information_schema import mysql_tables
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.session.state import State

_LOGS: Final = frozenset({"general_log", "slow_log"})


# ── definitions ──────────────────────────────────────────────────────────────────────────────────────────────────


def defines(session: State, statement: ast.Statement) -> bool:
    """Return whether the statement is DDL that a dump runs on `mysql`."""
    if isinstance(statement, ast.CreateDatabase):
        return statement.name == mysql_tables.SCHEMA and statement.if_not_exists
    if isinstance(statement, ast.CreateTable) and not (statement.temporary or statement.like or statement.query):
        return _is_known(session, statement.table)
    if isinstance(statement, ast.AlterTable) and all(isinstance(each, ast.EnableKeys) for each in statement.actions):
        return _is_known(session, statement.table)
    if isinstance(statement, ast.CreateProcedure):
        return (statement.procedure.schema or session.database) == mysql_tables.SCHEMA
    return isinstance(statement, ast.CreateView) and _is_known(session, statement.view)


def _is_known(session: State, table: ast.TableName) -> bool:
    name = table.name.lower()
    known = name in mysql_tables.COLUMNS or name in _LOGS or name in mysql_tables.ONLY_IN_DUMPS
    return known and (table.schema or session.database) == mysql_tables.SCHEMA


def skip_dump_ddl(session: State, statement: ast.Statement) -> Result:
    """Skip the DDL, but remember a table's columns for its rows: they differ between MySQL and MariaDB versions."""
    session.new_context(storing=False)
    if isinstance(statement, ast.CreateTable):
        columns = [each.name.lower() for each in statement.elements if isinstance(each, ast.ColumnDef)]
        session.dump.columns[statement.table.name.lower()] = tuple(columns)
        session.diagnostics.context.warn("SYSTEM_TABLE", statement.table.name, level="Note")
    elif isinstance(statement, ast.CreateView):
        session.diagnostics.context.warn("SYSTEM_TABLE", statement.view.name, level="Note")
    elif isinstance(statement, ast.CreateProcedure):
        session.diagnostics.context.warn("SYSTEM_ROWS", "proc")
    elif isinstance(statement, ast.CreateDatabase):
        session.diagnostics.context.warn("DB_CREATE_EXISTS", statement.name, level="Note")
    return session.done()


# ── rows ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def write(session: State, refused: SystemTableWritten) -> Result:
    """Apply a write to a table of `mysql`.  Re-raise `refused` unless the session has all privileges and the table is there."""
    from fauna.session.accounts import mysql_table_writes

    if session.security.granted_privileges is not None:
        denied = error("DBACCESS_DENIED", *session.security.effective, refused.schema)
        raise denied if refused.errno == denied.errno else refused  # the binder does not know the account
    if refused.schema != mysql_tables.SCHEMA:
        raise refused
    session.new_context(storing=False)
    statement = parse(session.statement.text, session.scope.flags, markers=bool(session.statement.params))
    if isinstance(statement, ast.Update | ast.Delete):
        return mysql_table_writes.write(session, refused.name, statement)
    if not isinstance(statement, ast.Insert):
        raise refused  # the write is nested in another statement
    return _insert(session, refused.name, statement)


def _insert(session: State, table: str, statement: ast.Insert) -> Result:
    from fauna.session.accounts import dumped_procedures
    from fauna.session.accounts.changed_accounts import change
    from fauna.sql.information_schema.dumped_accounts import TAKERS, lost_access, with_row

    if session.statement.inline:
        raise MustMove
    session.must_be_writable()
    context = session.diagnostics.context
    if table not in TAKERS and table != "proc":
        context.warn("SYSTEM_ROWS", table)
        return session.done()
    if table == "user" and table not in session.dump.columns:
        raise error("VIEW_INVALID", mysql_tables.SCHEMA, table)  # as in MariaDB; `user` is a table only in dumps that create it
    if statement.query is not None or statement.on_duplicate:
        raise unsupported(f"INSERT … SELECT and ON DUPLICATE KEY UPDATE for mysql.{table}")
    if session.instance.audit.rules.on:
        hooks.stated(session, statement)
    rows = _rows(session, table, statement)
    if table == "proc":
        for row in rows:
            dumped_procedures.take(session, row)
        return session.done(affected=len(rows))
    unnamed = [row for row in rows if not row["user"]]

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for row in rows:
            acl = with_row(acl, table, row) if row["user"] else acl
        return acl

    change(session, changed)
    for row in rows:
        for lost in lost_access(row) if row["user"] and table == "user" else ():
            context.warn("NOT_SUPPORTED_YET", lost)
    for _ in unnamed:
        context.warn("UNNAMED_NOT_TAKEN", table)
    return session.done(affected=len(rows) - len(unnamed))


def _rows(session: State, table: str, statement: ast.Insert) -> list[dict[str, Any]]:
    """Return the inserted rows, keyed by column name."""
    names = statement.columns or session.dump.columns.get(table) or [each.name for each in mysql_tables.COLUMNS[table]]
    rows: list[dict[str, Any]] = []
    for values in statement.rows:
        if len(values) != len(names):
            raise error("WRONG_VALUE_COUNT_ON_ROW", len(rows) + 1)
        row = {name.lower(): _value(session, each) for name, each in zip(names, values, strict=True)}
        rows.append({"host": "", "user": ""} | row)
    return rows


def _value(session: State, expr: ast.Expr) -> Any:
    if isinstance(expr, ast.Literal) and expr.kind in (ast.LiteralKind.STRING, ast.LiteralKind.INTEGER, ast.LiteralKind.NULL):
        return expr.value
    return evaluate(session, expr)[1]
