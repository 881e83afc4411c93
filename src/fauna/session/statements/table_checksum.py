"""CHECKSUM TABLE, which gives MariaDB's order-independent checksum of a table's rows."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.schema import Table
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.plan.query import QueryPlan
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.binding import bind_context, planned
from fauna.session.evaluation import batches
from fauna.session.state import State
from fauna.session.statements.row_checksum import RowChecksum
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.queries.query import find_relation
from fauna.sqltypes import BIGINT_TYPE, ResultColumn, Row, varchar

_COLUMNS = (ResultColumn("Table", varchar(128)), ResultColumn("Checksum", BIGINT_TYPE))


def checksum_tables(session: State, statement: ast.AdminTables) -> Result:
    """Return each table's checksum; NULL, with an error in the warning list, for an object that has none."""
    rows: list[Row] = []
    for name in statement.tables:
        schema = name.schema or session.database
        if schema is None:
            raise error("NO_DB")
        try:
            relation = find_relation(session.catalog, schema, name.name)
            if not isinstance(relation, Table):
                raise error("WRONG_OBJECT", schema, name.name, "BASE TABLE")
            # QUICK reports only a stored checksum, which InnoDB does not keep.
            counted = None if "QUICK" in statement.options else _checksum(session, relation)
        except SqlError as problem:
            if problem.errno not in _REPORTED_ERRORS:
                raise
            session.diagnostics.context.warn_error(problem, "Error")
            counted = None
        rows.append((f"{schema}.{name.name}", counted))
    warnings = session.diagnostics.context.warnings_count
    return Result(_COLUMNS, iter(rows), warnings=warnings, status=session.status, ready=True)


_REPORTED_ERRORS = frozenset({1146, 1347})


def _checksum(session: State, table: Table) -> int:
    kept = [column for column in table.columns if column.stored or not column.generated]
    items = tuple(ast.SelectItem(ast.Name((column.name,)), None, column.name) for column in kept)
    items = items or (ast.SelectItem(ast.Literal(ast.LiteralKind.INTEGER, 1), None, "1"),)  # every column is virtual
    source = ast.NamedTable(ast.TableName(table.name, table.schema))
    context = bind_context(session, SlotTypes())
    if not table.row_security.enabled:  # a policy compares times in the session's zone
        context.scope = replace(context.scope, time_zone="UTC")  # the sum is of the stored instants
    plan = planned(session, context, ast.QueryStatement(ast.Select(items, source, no_cache=True)))
    assert isinstance(plan, QueryPlan)
    if session.security.audited:
        hooks.planned(session, plan)
    total = RowChecksum(kept)
    for batch in batches(session, plan):
        for row in batch:
            total.add(row[: len(kept)])
    return total.total
