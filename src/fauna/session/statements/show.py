"""SHOW and DESCRIBE."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache

from fauna.parser import ast
from fauna.result import Result
from fauna.session.accounts import show_accounts, show_policies
from fauna.session.as_of import DEFAULT
from fauna.session.remote.innodb_tables import engine_status
from fauna.session.state import State
from fauna.session.status.information import show_context
from fauna.sqltypes import BIGINT_TYPE, Kind, MustMove, ResultColumn, Row, SqlType, varchar

_OPENS_TABLE = frozenset({"COLUMNS", "INDEX", "CREATE TABLE", "CREATE VIEW"})
_WITHOUT_SELECT_LIMIT = ("CREATE", "PROCESSLIST", "PRIVILEGES", "MASTER", "SLAVE", "BINARY")

_OF_DATABASE = ("TABLES", "TABLE STATUS", "TRIGGERS")  # these listings have no temporary tables


def columns_of(session: State, statement: ast.Statement) -> tuple[ResultColumn, ...] | None:
    """Return the result columns of SHOW and similar statements, for COM_STMT_PREPARE."""
    if isinstance(statement, ast.Explain):
        from fauna.session.explain.table import EXPLAIN_COLUMNS  # on first use, which keeps it out of an idle server's memory

        return None if statement.analyze or statement.format else EXPLAIN_COLUMNS
    if isinstance(statement, ast.Show):
        return show(session, replace(statement, where=None, limit=None)).columns
    if isinstance(statement, ast.Describe):
        return show(session, statement).columns
    return None


def table_result(names: Sequence[str], rows: list[Row], session: State) -> Result:
    """Return a small result of strings and integers."""
    columns = []
    for i, name in enumerate(names):
        values = [r[i] for r in rows if r[i] is not None]
        number = bool(values) and all(isinstance(v, int) for v in values)
        if name == "Msg_text":
            columns.append(ResultColumn(name, SqlType(Kind.MEDIUMTEXT, collation="utf8mb3_general_ci")))
            continue
        columns.append(ResultColumn(name, BIGINT_TYPE if number else varchar(max([64, *(len(str(v)) for v in values)]))))
    return Result(tuple(columns), iter(rows), status=session.status, ready=True)


def show(session: State, statement: ast.Show | ast.Describe) -> Result:
    from fauna.sql.show import listings as show

    if isinstance(statement, ast.Show) and statement.what in ("WARNINGS", "ERRORS", "COUNT WARNINGS", "COUNT ERRORS"):
        return _show_warnings(session, statement)
    if isinstance(statement, ast.Show) and statement.what in ("GRANTS", "CREATE USER"):
        session.new_context(storing=False)
        return show_accounts.show(session, statement)
    if isinstance(statement, ast.Show) and statement.what in ("POLICIES", "CREATE POLICY"):
        session.new_context(storing=False)
        return show_policies.show(session, statement)
    if isinstance(statement, ast.Show) and statement.where is not None and session.statement.inline:
        raise MustMove  # the condition may take any time
    if isinstance(statement, ast.Describe) or statement.what in _OPENS_TABLE:
        session.transactions.must_open_tables()
    context = show_context(session, temporaries=not (isinstance(statement, ast.Show) and statement.what in _OF_DATABASE))
    if session.variables.values["system_versioning_asof"] != DEFAULT:
        from fauna.session.status.past_catalog import at_session_time

        context = replace(context, info=at_session_time(session, statement, context.info))
    session.new_context(storing=False)
    result = show.show(statement, context)
    rows = result.rows
    if session.instance.node is not None and isinstance(statement, ast.Show) and statement.what == "ENGINE STATUS":
        rows = engine_status(session)
    if result.filter is not None:
        kept = session.run_statement(ast.QueryStatement(result.filter), (), False)
        assert isinstance(kept, Result)
        rows = result.kept([int(position) for (position,) in kept.rows])  # type: ignore[arg-type]
    if isinstance(statement, ast.Describe) or not statement.what.startswith(_WITHOUT_SELECT_LIMIT):
        rows = rows[: min(len(rows), int(session.variables.values["sql_select_limit"]))]
    return Result(_of_tables(result.columns), iter(rows), status=session.status, ready=True)


@lru_cache(maxsize=256)
def _of_tables(columns: tuple[ResultColumn, ...]) -> tuple[ResultColumn, ...]:
    """Mark the columns as table columns.  The same tuple is returned each time, so the protocol layer can cache its encoding."""
    return tuple([c if c.org_name else replace(c, org_name=c.name) for c in columns])


def _show_warnings(session: State, statement: ast.Show) -> Result:
    conditions, shows_all = session.diagnostics.context.conditions, statement.what.endswith("WARNINGS")
    if statement.what.startswith("COUNT"):
        column = ResultColumn(
            f"@@session.{'warning' if shows_all else 'error'}_count",
            SqlType(Kind.BIGINT, 21, unsigned=True),
        )
        total = conditions.count if shows_all else conditions.errors
        return Result((column,), iter([(total,)]), status=session.status, ready=True)
    rows: list[Row] = [(w.level, w.errno, w.message) for w in conditions.listed if shows_all or w.level == "Error"]
    if statement.limit is not None:
        count = getattr(statement.limit.count, "value", len(rows))
        offset = getattr(statement.limit.offset, "value", 0) if statement.limit.offset is not None else 0
        rows = rows[offset : offset + count]
    columns = (
        ResultColumn("Level", varchar(7), False),
        ResultColumn("Code", SqlType(Kind.INT, 4, unsigned=True), False),
        ResultColumn("Message", varchar(512), False),
    )
    return Result(columns, iter(rows), warnings=len(session.diagnostics.context.warnings), status=session.status, ready=True)
