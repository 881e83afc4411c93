"""Virtual number tables such as `seq_1_to_10_step_3`, which exist in every database, as with MariaDB's SEQUENCE engine."""

from __future__ import annotations

from collections.abc import Callable

from fauna.errors import error
from fauna.ir.expressions import (
    RECURSIVE,
    BoundCte,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    Const,
    CteSource,
    Op,
    OutputColumn,
    Typed,
)
from fauna.ir.operations import Arithmetic, Comparison, NumberAfter
from fauna.sql.bind.context import BindContext
from fauna.sqltypes import BIGINT_TYPE, INT64_MAX, UBIGINT_TYPE, UINT64_MAX, to_unsigned


def number_rows(context: BindContext, schema: str, name: str) -> BoundQuery | None:
    """Return the query for the number table of that name, with its one column `seq`; None if the name is not one."""
    from fauna.catalog.number_table import ENGINE, numbers_of

    numbers = numbers_of(schema, name)
    if numbers is None:
        return None
    first, last = (min(number, UINT64_MAX - 1) for number in numbers[:2])
    step = numbers[2]
    if not step:
        raise error("GET_ERRNO", 140, "Wrong create options", ENGINE)
    count = min(abs(last - first) // step, INT64_MAX)  # the numbers after the first
    sign = "+" if first <= last else "-"
    if first > last:  # a descending table has the numbers of the ascending one
        first = last + count * step
    if max(first, last) <= INT64_MAX:
        end = first + count * step if first <= last else first - count * step
        return _counted(context, first, sign, step, end, lambda number: number)
    start = Const(UBIGINT_TYPE, False, to_unsigned(first))
    following = NumberAfter(step, sign == "+")
    return _counted(context, 0, "+", 1, count, lambda number: Op(UBIGINT_TYPE, False, sign, (start, number), following))


def _counted(context: BindContext, first: int, sign: str, step: int, last: int, shown: Callable[[Typed], Typed]) -> BoundQuery:
    """Build a recursion from `first` to `last`, up or down by `step`; `shown` turns a number into the column."""
    table, inner, outer = f"w{context.new_alias()}", context.new_alias(), context.new_alias()
    number = ColumnRef(UBIGINT_TYPE, False, inner, "k1", "seq")
    seed = BoundSelect((OutputColumn("seq", "k1", Const(UBIGINT_TYPE, False, first)),))
    following = Op(UBIGINT_TYPE, False, "NEXT", (number, Const(UBIGINT_TYPE, False, step)), Arithmetic(sign, "FITTING"))
    others = BoundSelect(
        (OutputColumn("seq", "k1", following),),
        CteSource(table, inner),
        Op(BIGINT_TYPE, False, "<>", (number, Const(UBIGINT_TYPE, False, last)), Comparison("<>")),
    )
    rows = BoundSetOperation(f"{RECURSIVE} UNION ALL", seed, others, seed.outputs)
    column = shown(ColumnRef(UBIGINT_TYPE, False, outer, "k1", "seq"))
    return BoundSelect((OutputColumn("seq", "k1", column),), CteSource(table, outer), ctes=(BoundCte(table, ("k1",), rows),))
