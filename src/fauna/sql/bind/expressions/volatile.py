"""Expressions such as RAND(), which are evaluated once for each row and each mention in the statement's text."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import Final

from fauna.catalog.schema import Column, Table, View
from fauna.ir.expressions import (
    VARYING_CALL,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    Const,
    DerivedSource,
    Op,
    Slot,
    Typed,
    extra_scale,
    is_random_call,
    is_volatile_call,
)
from fauna.ir.operations import CallbackFunction, Case
from fauna.sql.bind.bound_trees import contains, everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.forms import HASH, HASHED, IN_FORM, form_of, read_as_column
from fauna.sql.bind.queries.merged_queries import is_merged
from fauna.sqltypes import BOOL_TYPE

_COPIED_PARTS_MAX: Final = 100  # a larger value is saved for later assignments: `a = a + a` doubles its size each time


def evaluated_once(context: BindContext, operand: Typed, build: Callable[[Typed], Typed]) -> Typed:
    """Return `build(operand)`, which may use the operand several times, so that a volatile operand is evaluated only once."""
    if not contains(operand, is_volatile_call):
        return build(operand)
    save, recall = _variable(context, operand)
    return _after(save, build(recall))


def first_and_later(context: BindContext, operand: Typed) -> tuple[Typed, ...]:
    """Return the operand for its first use in a row and, only if it is volatile, what reads that value for a later use."""
    if not contains(operand, is_volatile_call):
        return (operand,)
    save, recall = _variable(context, operand)
    return _after(save, recall), recall


def _variable(context: BindContext, operand: Typed) -> tuple[Op, Op]:
    """Return the call that saves the operand's value, and the one that reads it back."""
    key = (context.new_alias(),)
    name = form_of(operand).upper() or "RECALL"  # `forms` knows a UUID by the name of the call that makes it
    if form_of(operand) in (HASH, HASHED):
        name = IN_FORM + HASH
    save = Op(BOOL_TYPE, False, "SAVE", (operand,), CallbackFunction("save_", first=key), deterministic=False)
    return save, Op(
        operand.type, operand.nullable, name, (), CallbackFunction("recall_", key), extra_scale(operand), deterministic=False
    )


def _after(save: Op, body: Typed) -> Typed:
    return Op(body.type, body.nullable, "CASE", (save, body), Case(), extra_scale(body))


def any_volatile(values: Iterable[Typed | None]) -> bool:
    """Tell whether it matters how often one of the expressions is evaluated."""
    return any(contains(value, is_volatile_call) for value in values)


def _may_change(node: object) -> bool:
    """Tell whether the node is volatile, or reads a user variable that the statement may assign."""
    return is_volatile_call(node) or isinstance(node, Op) and node.name == "@"


class AssignedValues:
    """The values of one row's assignments, which later assignments may read: `x = UUID(), y = x` generates one UUID.

    The values must be evaluated in their order, once each."""

    def __init__(self, context: BindContext) -> None:
        self._context = context
        self._variables: dict[int, tuple[Op, Op]] = {}  # by the id of the value, which its `save` keeps alive

    def reference(self, table: Table, column: Column, value: Typed) -> Typed:
        """Return what stands for `column` in later assignments, once it has been assigned `value`."""
        return read_as_column(self._recalled(value), table, column)

    def _recalled(self, value: Typed) -> Typed:
        if isinstance(value, (Slot, Const)):
            return value
        if not contains(value, _may_change) and next(islice(everything(value), _COPIED_PARTS_MAX, None), None) is None:
            return value
        if id(value) not in self._variables:
            self._variables[id(value)] = _variable(self._context, value)
        return self._variables[id(value)][1]

    def references(self, table: Table, sets: Sequence[tuple[Column, Typed]]) -> list[tuple[Column, Typed]]:
        """Apply `reference` to each assignment."""
        return [(column, self.reference(table, column, value)) for column, value in sets]

    def saved(self, sets: Sequence[tuple[Column, Typed]]) -> list[tuple[Column, Typed]]:
        """Return the assignments, of which those that others refer to also save their value."""
        if not self._variables:
            return list(sets)
        called = [part.operation for _, value in sets for part in everything(value) if isinstance(part, Op)]
        read = {key: _after(save, recall) for key, (save, recall) in self._variables.items() if recall.operation in called}
        return [(column, read.get(id(value), value)) for column, value in sets]


def all_evaluated_once(context: BindContext, operands: list[Typed], build: Callable[[list[Typed]], Typed]) -> Typed:
    """Apply `evaluated_once` to several operands."""
    place = next((i for i, each in enumerate(operands) if contains(each, is_volatile_call)), None)
    if place is None:
        return build(operands)
    before, after = operands[:place], operands[place + 1 :]
    return evaluated_once(context, operands[place], lambda value: all_evaluated_once(context, [*before, value, *after], build))


def has_random_column(query: BoundQuery, view: View | None = None) -> bool:
    """Tell whether a query's rows must be stored before another query reads them, lest each mention get a new value.

    As in MariaDB, a stored function runs for each mention if the query is merged."""
    is_staged = isinstance(query, BoundSelect) and isinstance(query.source, DerivedSource) and query.source.materialized
    runs_once = is_staged or not is_merged(query, view)  # a stage hides the LIMIT or the grouping that prevents merging
    if runs_once and any(isinstance(part, Op) and part.name == VARYING_CALL for part in everything(query)):
        return True
    return _selects_random_value(query)


def _selects_random_value(query: BoundQuery) -> bool:
    if isinstance(query, BoundSetOperation):
        return _selects_random_value(query.left) or _selects_random_value(query.right)
    if isinstance(query, BoundSelect):
        return any(contains(output.expr, is_random_call) for output in query.outputs)
    return any(contains(value, is_random_call) for row in query.rows for value in row)
