"""Expressions such as RAND(), which are evaluated once for each row and each mention in the statement's text."""

from __future__ import annotations

from collections.abc import Callable

from fauna.answer import BOOL_TYPE
from fauna.shard.operations import Case, Ours
from fauna.shard.typed import (
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    Op,
    Typed,
    extra_scale,
    is_random_call,
    is_volatile_call,
)
from fauna.sql.bind.bound_trees import contains
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.forms import form_of


def evaluated_once(context: BindContext, operand: Typed, build: Callable[[Typed], Typed]) -> Typed:
    """Return `build(operand)`, which may use the operand several times, so that a volatile operand is evaluated only once."""
    if not contains(operand, is_volatile_call):
        return build(operand)
    key = (context.new_alias(),)
    name = form_of(operand).upper() or "RECALL"  # `forms` knows a UUID by the name of the call that makes it
    save = Op(BOOL_TYPE, False, "SAVE", (operand,), Ours("save_", first=key), deterministic=False)
    body = build(Op(operand.type, operand.nullable, name, (), Ours("recall_", key), extra_scale(operand), deterministic=False))
    return Op(body.type, body.nullable, "CASE", (save, body), Case(), extra_scale(body))


def all_evaluated_once(context: BindContext, operands: list[Typed], build: Callable[[list[Typed]], Typed]) -> Typed:
    """Do the same for several operands."""
    place = next((i for i, each in enumerate(operands) if contains(each, is_volatile_call)), None)
    if place is None:
        return build(operands)
    before, after = operands[:place], operands[place + 1 :]
    return evaluated_once(context, operands[place], lambda value: all_evaluated_once(context, [*before, value, *after], build))


def has_random_column(query: BoundQuery) -> bool:
    """Tell whether a query's rows must be stored before another query reads them, lest each mention get a new value."""
    if isinstance(query, BoundSetOperation):
        return has_random_column(query.left) or has_random_column(query.right)
    if isinstance(query, BoundSelect):
        return any(contains(output.expr, is_random_call) for output in query.outputs)
    return any(contains(value, is_random_call) for row in query.rows for value in row)
