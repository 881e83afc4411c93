"""The rule for masks: a mask may only reach the client as a result column.  Any other use requires DECRYPT on the column."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Catalog, Column, Table
from fauna.errors import unsupported
from fauna.ir.expressions import BoundQuery, BoundSelect, Op, OutputColumn, Typed
from fauna.ir.operations import CallbackFunction
from fauna.parser import ast
from fauna.parser.privilege_words import DECRYPT
from fauna.parser.trees import walk
from fauna.sql.bind.context import BindContext
from fauna.sqltypes import CHARS

if TYPE_CHECKING:
    from fauna.sql.bind.secrets.flow import Flow, Secret


def check_result(context: BindContext, query: BoundQuery) -> None:
    """Apply the rule to the query of a SELECT, or of an expression outside any query."""
    if context.needed.has_secrets():
        outputs = _traced(context, query)
        is_displayed = _is_displayed(context.statement)
        _require(context, [secret for flow in outputs for secret in (flow.used if is_displayed else flow.masks)])


def check_returned(context: BindContext, values: Sequence[Typed]) -> None:
    """Apply the rule to the columns of RETURNING."""
    outputs = _traced(context, BoundSelect(tuple([OutputColumn("", "", value) for value in values])))
    _require(context, [secret for flow in outputs for secret in flow.used])


def check_conditions(context: BindContext, rows: BoundQuery) -> None:
    """Apply the rule to the clauses that choose the rows of a write."""
    if context.needed.has_secrets():
        _traced(context, rows)


def check_written(context: BindContext, values: BoundQuery, table: Table, targets: Sequence[Column]) -> None:
    """Apply the rule to stored values.  Warn where ENCRYPTED ones become plain, and record the hashes that are copied."""
    if not (context.needed.has_secrets() or context.needed.functions or any(column.secret for column in table.columns)):
        return
    from fauna.sql.bind.secrets.flow import secret_of

    for flow, target in zip(_traced(context, values), targets, strict=False):
        _require(context, flow.masks)
        for origin in sorted(flow.origins):
            if not origin.is_hashed:
                context.notes += [] if target.secret else [("SECRET_IN_PLAIN", target.name, f"{origin.table}.{origin.column}")]
            elif not target.is_hashed:
                _require(context, [origin])
            elif not origin.refusal:
                context.needed.hashes.copies[_decrypt(secret_of(table, target)), _decrypt(origin)] = None


def without_mask(table: Table, column: Column, written: ast.Expr | None, value: Typed) -> Typed:
    """Return the new value of an assignment, which fails if a client writes back the NULL that it was shown as a mask."""
    has_null_mask = column.is_encrypted and column.sql_type.kind not in CHARS
    if not has_null_mask or isinstance(written, ast.DefaultValue):
        return value
    check = CallbackFunction("no_mask_", (table.schema, table.name, column.name))
    return Op(value.type, value.nullable, "NO MASK", (value,), check)


def reveal_encrypted(context: BindContext, query: BoundQuery) -> list[bool]:
    """Tell for each column of the query whether it comes from an ENCRYPTED column, and so belongs in one."""
    from fauna.sql.bind.secrets.flow import Tracer

    outputs = Tracer(set(), partial(_returned, context.catalog)).outputs(query)
    return [any(not origin.is_hashed for origin in flow.origins) for flow in outputs]


def _is_displayed(statement: ast.Statement | None) -> bool:
    """Tell whether the rows go to a client to be looked at.  Dump programs, which store them, write SQL_NO_CACHE."""
    if not isinstance(statement, ast.QueryStatement) or statement.is_value or statement.is_into or statement.in_utc:
        return False
    return not any(isinstance(each, ast.Select) and (each.no_cache or each.into_variables) for each in walk(statement))


def _traced(context: BindContext, query: BoundQuery) -> list[Flow]:
    from fauna.sql.bind.secrets.flow import Tracer
    from fauna.sql.bind.secrets.orders import deciding_orders

    tracer = Tracer(deciding_orders(query, is_result=True), partial(_returned, context.catalog))
    outputs = tracer.outputs(query)
    _require(context, tracer.used)
    return outputs


def _returned(catalog: Catalog, schema: str, name: str) -> Iterator[Secret]:
    from fauna.sql.bind.secrets.flow import secret_of
    from fauna.sql.routines.secrets import encrypted_columns_read

    function = catalog.routine("FUNCTION", schema, name)
    for table, column in encrypted_columns_read(catalog, function) if function is not None else ():
        yield secret_of(table, column)


def _require(context: BindContext, secrets: Iterable[Secret]) -> None:
    for secret in sorted(secrets):  # also of a temporary table, whose values are masked like any others
        if secret.refusal:
            raise unsupported(secret.refusal)
        context.needed.columns[_decrypt(secret)] = None


def _decrypt(secret: Secret) -> RequiredPrivilege:
    return RequiredPrivilege(DECRYPT, secret.database, secret.table, (secret.column,) if secret.column else None)
