"""ROWNUM(): the number that the current row gets if it is accepted.

Rows are numbered by a window function in a derived table.  A row that WHERE rejects does not advance the number, so a condition
on ROWNUM() that rejects one row rejects all later ones: a comparison holds for a row if it holds for its position and for 1.
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace
from typing import Any, Final

from fauna.answer import INTEGERS, Kind, SqlType
from fauna.errors import error, unsupported
from fauna.shard.operations import Between, Comparison, Outermost, Window
from fauna.shard.typed import BoundSelect, ColumnRef, Const, DerivedSource, Op, Slot, Typed, WindowOp, is_volatile_call
from fauna.sql import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import contains, rewritten
from fauna.sql.bind.operators import all_of
from fauna.sql.bind.stages import Stage, split_after_where
from fauna.sql.bind.terms import conjuncts

OF_ROW: Final = "row"
OF_RESULT: Final = "result"
"""The placeholders: of a row of FROM, and of a row of the result, which may be a group."""
_TYPE: Final = SqlType(Kind.BIGINT, 21, unsigned=True)
_POSITION: Final = WindowOp(_TYPE, False, Op(_TYPE, False, "ROW_NUMBER", (), Window("ROW_NUMBER")), (), (), "")


def rownum(binder: Binder, node: ast.Call) -> Typed:
    """Bind ROWNUM() as a placeholder, which `numbered` replaces."""
    if node.args:
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", node.written or node.name)
    state = binder.scope.select
    if state is None:
        raise unsupported("ROWNUM() outside of a SELECT, or in ON")
    statement = binder.context.statement
    if isinstance(statement, ast.QueryStatement) and statement.is_value and binder.scope.parent is None:
        return Const(_TYPE, False, 0)  # an expression outside of any query has no row
    state.rownum = state.rownum or binder.context.new_alias()
    is_of_row = state.in_aggregate or binder.scope.clause in ("WHERE", "GROUP")
    return ColumnRef(_TYPE, False, state.rownum, OF_ROW if is_of_row else OF_RESULT, "")


def numbered(
    stage: Stage, select: BoundSelect, own: set[str], alias: str, placeholders: Container[str], groups: Stage | None
) -> BoundSelect:
    """Split `select` behind its WHERE, where the rows get their numbers.  alias, placeholders: what stands for the number."""
    position = stage.carry(_POSITION)

    def is_number(node: Any) -> bool:
        return isinstance(node, ColumnRef) and node.source == alias and node.physical in placeholders

    def with_number(tree: Any, number: Typed) -> Any:
        return rewritten(tree, lambda node: number if is_number(node) else None)

    terms = conjuncts(select.where) if select.where is not None else []
    counting = [term for term in terms if contains(term, is_number)]
    for term in counting:
        if not _is_interval(term, alias):
            raise unsupported("ROWNUM() in a condition other than a comparison with a constant")
    others = [term for term in terms if not contains(term, is_number)]
    if groups is not None:
        groups.outputs[:] = with_number(tuple(groups.outputs), position)
    select = with_number(replace(select, where=all_of(others) if others else None), position)
    second = split_after_where(stage, select, own, (), groups)
    assert isinstance(second.source, DerivedSource)
    first = replace(second.source.query, limit=next(filter(None, map(_row_limit, counting)), None))
    tests = [with_number(term, number) for term in counting for number in (position, Const(_TYPE, False, 1))]
    return replace(second, source=replace(second.source, query=first), where=all_of(tests) if tests else None)


def _is_interval(term: Typed, alias: str) -> bool:
    """Tell whether the numbers that meet the condition have no gap between them, and depend on nothing else of the row."""
    if not isinstance(term, Op) or contains(term, is_volatile_call):
        return False
    if contains(term, lambda node: isinstance(node, ColumnRef) and node.source != alias and not node.outer):
        return False
    mentions = [arg for arg in term.args if contains(arg, lambda node: isinstance(node, ColumnRef) and node.source == alias)]
    if len(mentions) != 1 or not isinstance(mentions[0], ColumnRef):
        return False
    operation = term.operation
    return isinstance(operation, Comparison) and term.name != "<>" or isinstance(operation, Between) and not operation.negated


def _row_limit(term: Typed) -> Typed | None:
    """Return a LIMIT that keeps at least the rows which meet the condition, so that no others are read."""
    assert isinstance(term, Op)
    if not isinstance(term.operation, Comparison):
        return None
    left, right = term.args
    bound, operators = (right, ("<", "<=", "=")) if isinstance(left, ColumnRef) else (left, (">", ">=", "="))
    if term.name not in operators or not isinstance(bound, (Const, Slot)) or bound.nullable:
        return None
    if bound.type.kind not in INTEGERS or bound.type.is_big_unsigned:
        return None
    return Op(_TYPE, False, "GREATEST", (bound, Const(_TYPE, False, 0)), Outermost(greatest=True))
