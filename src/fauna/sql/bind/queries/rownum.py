"""ROWNUM(): the number that the current row gets if it is accepted.

Rows are numbered by a window function in a derived table.  A row that WHERE rejects does not advance the number, so a condition
on ROWNUM() that rejects one row rejects all later ones: a comparison holds for a row if it holds for its position and for 1.
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace
from typing import Any, Final

from fauna.errors import error, unsupported
from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    Slot,
    Typed,
    WindowOp,
    all_of,
    conjuncts,
    is_volatile_call,
)
from fauna.ir.operations import Between, Comparison, GreatestOrLeast, Window
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import contains, rewritten
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.stages import Stage, split_after_where
from fauna.sqltypes import INT64_MAX, INTEGERS, Kind, SqlType

OF_ROW: Final = "row"
OF_RESULT: Final = "result"
"""The placeholders: of a row of FROM, and of a row of the result, which may be a group."""
_TYPE: Final = SqlType(Kind.BIGINT, 21, unsigned=True)
_POSITION: Final = WindowOp(_TYPE, False, Op(_TYPE, False, "ROW_NUMBER", (), Window("ROW_NUMBER")), (), (), "")


def rownum(binder: Binder, node: ast.Call) -> Typed:
    """Bind ROWNUM() as a placeholder, which `numbered` replaces."""
    if node.args:
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", node.written or node.name)
    scope, statement = binder.scope, binder.context.statement
    if scope.row_number:
        return Const(_TYPE, False, scope.row_number)
    state = scope.select
    if state is None:
        if scope.clause == "SET" and scope.parent is None and isinstance(statement, ast.Update) and _is_plain(statement):
            return _POSITION
        raise unsupported("ROWNUM() in this place")
    if isinstance(statement, ast.QueryStatement) and statement.is_value and binder.scope.parent is None:
        return Const(_TYPE, False, 0)  # an expression outside of any query has no row
    state.rownum = state.rownum or binder.context.new_alias()
    is_of_row = state.in_aggregate or binder.scope.clause in ("WHERE", "GROUP")
    return ColumnRef(_TYPE, False, state.rownum, OF_ROW if is_of_row else OF_RESULT, "")


def _is_plain(statement: ast.Update | ast.Delete) -> bool:
    """Tell whether a write takes the rows of one table as it finds them, and skips none."""
    return isinstance(statement.source, ast.NamedTable) and not statement.order_by and not statement.ignore


def with_rownum_as_limit[Write: (ast.Update, ast.Delete)](context: BindContext, statement: Write) -> Write:
    """Turn `WHERE … AND ROWNUM() <= n` of an UPDATE or DELETE into LIMIT n."""
    if statement.where is None or statement.limit is not None or not _is_plain(statement):
        return statement
    if isinstance(statement, ast.Delete) and statement.targets:
        return statement
    rest, term = None, statement.where
    if isinstance(term, ast.Binary) and term.op == "AND":
        rest, term = (term.right, term.left) if _is_upper_bound(term.left) else (term.left, term.right)
    if not _is_upper_bound(term) or context.catalog.routine("FUNCTION", context.scope.database or "", "ROWNUM") is not None:
        return statement
    assert isinstance(term, ast.Binary) and isinstance(term.right, ast.Literal) and isinstance(term.right.value, int)
    if term.right.index is not None:
        context.slots.pinned.add(term.right.index)
    count = min(max(term.right.value - (term.op == "<"), 0), INT64_MAX)
    return replace(statement, where=rest, limit=ast.Limit(ast.Literal(ast.LiteralKind.INTEGER, count)))


def _is_upper_bound(term: ast.Expr) -> bool:
    if not isinstance(term, ast.Binary) or term.op not in ("<", "<=") or not isinstance(term.left, ast.Call):
        return False
    is_rownum = term.left.name == "ROWNUM" and term.left.schema is None and not term.left.args
    return is_rownum and isinstance(term.right, ast.Literal) and term.right.kind is ast.LiteralKind.INTEGER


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
    return Op(_TYPE, False, "GREATEST", (bound, Const(_TYPE, False, 0)), GreatestOrLeast(greatest=True))
