"""FETCH FIRST n ROWS WITH TIES: as many rows as LIMIT gives, and those after them that sort equal to the last.

The query without its limit becomes a derived table; `rank()` and `row_number()` over its sort keys say which rows stay.
"""

from __future__ import annotations

from dataclasses import replace

from fauna.errors import error, unsupported
from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    OrderKey,
    OutputColumn,
    Typed,
    WindowOp,
    is_volatile_call,
)
from fauna.ir.operations import Window, WithTiesTest
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.forms import HASH, output_form
from fauna.sql.bind.expressions.instants import in_session_zone, with_instants
from fauna.sql.bind.queries.sorted_first import already_decrypted
from fauna.sql.bind.security.hashed import refused
from fauna.sqltypes import BOOL_TYPE, Kind, SqlType

_NUMBER = SqlType(Kind.BIGINT, 21)


def with_ties(context: BindContext, query: BoundQuery) -> BoundQuery:
    """Rewrite a query with a limit WITH TIES as one without."""
    if isinstance(query, BoundSelect) and isinstance(query.source, DerivedSource) and query.limit is None:
        # `sorted_first` has moved the order and the limit into a derived table.
        return replace(query, source=replace(query.source, query=with_ties(context, query.source.query)))
    if not query.order_by:
        raise error("WITH_TIES_NEEDS_ORDER")
    original_outputs = query.outputs
    query = with_instants(context, query)  # TIMESTAMPs pass through the derived tables in UTC
    assert query.limit is not None
    keys, hidden = _keys(query)
    inner = context.new_alias()
    plain = replace(query, outputs=(*query.outputs, *hidden), order_by=(), limit=None, offset=None)
    order = tuple(replace(key, expr=_column(inner, output), position=0) for key, output in zip(query.order_by, keys, strict=True))
    places = (OutputColumn("", "rank", _window("RANK", order)), OutputColumn("", "number", _window("ROW_NUMBER", order)))
    columns = tuple(replace(o, expr=_column(inner, o)) for o in query.outputs)
    is_volatile = any(map(is_volatile_call, everything(plain)))  # the windows and the result must see the same values
    ranked = BoundSelect((*columns, *places), DerivedSource(plain, inner, materialized=is_volatile))
    outer = context.new_alias()
    rank, number = (_column(outer, place) for place in places)
    first = query.offset if query.offset is not None else Const(_NUMBER, False, 0)
    stays = Op(BOOL_TYPE, False, "TIES", (query.limit, first, rank, number), WithTiesTest())
    shown = tuple(
        replace(original, expr=_column(outer, output) if output is original else in_session_zone(context, _column(outer, output)))
        for original, output in zip(original_outputs, query.outputs, strict=True)
    )
    context.limited[outer] = query
    return BoundSelect(shown, DerivedSource(ranked, outer), stays, order_by=(OrderKey(number),))


def _keys(query: BoundQuery) -> tuple[list[OutputColumn], list[OutputColumn]]:
    """Return the output that holds each sort key, and those among them that had to be added."""
    keys: list[OutputColumn] = []
    hidden: list[OutputColumn] = []
    for number, key in enumerate(query.order_by):
        if key.position:
            keys.append(query.outputs[key.position - 1])
            continue
        if not isinstance(query, BoundSelect) or query.distinct or key.expr is None:
            raise unsupported("WITH TIES with an ORDER BY expression that is not in the select list")
        keys.append(OutputColumn("", f"h{number}", key.expr))
        hidden.append(keys[-1])
    return keys, hidden


def _window(function: str, order: tuple[OrderKey, ...]) -> Typed:
    return WindowOp(_NUMBER, False, Op(_NUMBER, False, function, (), Window(function)), (), order, "")


def _column(source: str, output: OutputColumn) -> Typed:
    """Return the output as a column of the derived table; the client still sees the base table's column."""
    expr = output.expr
    if isinstance(expr, ColumnRef):
        return replace(already_decrypted(expr), source=source, physical=output.alias, outer=False)
    return ColumnRef(
        expr.type, expr.nullable, source, output.alias, output.name, form=HASH if refused(expr) else output_form(output)
    )
