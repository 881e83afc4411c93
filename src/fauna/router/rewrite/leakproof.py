"""Leakproof conditions, which cannot reveal a row through an error, a warning or a variable.  Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from fauna.catalog.schema import Table, View
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sqltypes import BYTES, CHARS, Kind

_TEXTS: Final = CHARS | BYTES | {Kind.ENUM, Kind.SET}
_COMPARES: Final = frozenset({"=", "<=>", "<>", "<", "<=", ">", ">="})
_JOINS: Final = frozenset({"AND", "OR", "XOR"})
_SAFE: Final = frozenset({"LOWER", "UPPER", "COALESCE", "IFNULL", "IF", "CHAR_LENGTH", "LENGTH", "TRIM"})
_LEAKPROOF: Final = (
    ast.Name, ast.Star, ast.Literal, ast.Marker, ast.IsTest, ast.Exists, ast.AggregateCall, ast.RowExpr, ast.Like,
    ast.Between, ast.InList, ast.Case,
)  # fmt: skip


class Kinds:
    """The value kinds of the columns of a statement's tables; other columns may hold anything."""

    def __init__(self, relations: Iterable[object], *, views: bool = False) -> None:
        """Collect the kinds.  With `views`, the columns of views count as stored ones."""
        self._texts: dict[str, set[bool]] = {}
        for relation in relations:
            of_view = relation.result_columns if views and isinstance(relation, View) else ()
            for column in relation.columns if isinstance(relation, Table) else of_view:
                self._texts.setdefault(column.name.lower(), set()).add(column.sql_type.kind in _TEXTS)

    def differ(self, names: Iterable[str] | None) -> bool:
        """Tell whether one of these names, or any name, stands for a text in one table and for something else in another."""
        return any(len(self._texts.get(name.lower(), ())) != 1 for name in (self._texts if names is None else names))

    def of(self, node: object) -> set[bool]:
        """Return the node's possible kinds: True for text, False for anything else.  A string literal fits either."""
        if isinstance(node, ast.Literal):
            return set() if isinstance(node.value, str) or node.value is None else {False}
        if isinstance(node, ast.Name):
            return self._texts.get(node.parts[-1].lower(), {True, False})
        if isinstance(node, ast.AggregateCall):
            return self.of(node.args[0]) if node.name in ("MIN", "MAX") else {False}
        return {True, False}


def is_leakproof(statement: ast.Statement, kinds: Kinds) -> bool:
    """Return whether everything that MariaDB may evaluate on a row before checking its visibility is leakproof."""
    conditions = _count_conditions(statement)
    return all(all(_findings(node, kinds, conditions)) for node in walk(statement))


def _count_conditions(tree: object) -> int:
    parts = ("where", "having", "on", "using", "natural")
    holders = [each for each in walk(tree) if isinstance(each, (ast.Select, ast.Update, ast.Delete, ast.Join))]
    return sum(bool(getattr(each, part, None)) for each in holders for part in parts)


def _findings(node: object, kinds: Kinds, conditions: int) -> Iterator[bool]:
    """Yield whether each part is leakproof.  `conditions` counts all in the statement, as MariaDB may push outer ones down."""
    if isinstance(node, (ast.Select, ast.Update, ast.Delete)):
        yield is_leakproof_condition(node.where, kinds)
    if isinstance(node, ast.WindowCall):  # if keys fix all rows, MariaDB then skips conditions that call stored functions
        yield False
    elif isinstance(node, ast.Select) and node.having is not None:
        yield is_leakproof_condition(node.having, kinds) and _keeps_names(node)
    elif isinstance(node, ast.Join):
        yield is_leakproof_condition(node.on, kinds) and not kinds.differ(None if node.natural else node.using)
    elif isinstance(node, (ast.CreateView, ast.DerivedTable, ast.Cte)):
        is_filtered = isinstance(node, ast.CreateView) or _count_conditions(node) < conditions
        yield not is_filtered or not node.columns and isinstance(node.query, ast.Select) and _keeps_names(node.query)


def _keeps_names(select: ast.Select) -> bool:
    """Return whether no column is computed or renamed; a condition on such a column is pushed down to its expression."""
    return all(
        isinstance(item.expr, (ast.Star, ast.AggregateCall)) or isinstance(item.expr, ast.Literal) and item.alias is None
        or isinstance(item.expr, ast.Name) and (item.alias or item.expr.parts[-1]).lower() == item.expr.parts[-1].lower()
        for item in select.items
    )  # fmt: skip


def is_leakproof_condition(condition: object, kinds: Kinds) -> bool:
    return all(_is_leakproof_node(node, kinds) for node in walk(condition) if isinstance(node, ast.Expr))


def _is_leakproof_node(node: ast.Expr, kinds: Kinds) -> bool:
    if isinstance(node, ast.Binary):
        return node.op in _JOINS or node.op in _COMPARES and _are_alike((node.left, node.right), kinds)
    if isinstance(node, ast.Unary):
        return node.op in ("NOT", "!") or isinstance(node.operand, ast.Literal)
    if isinstance(node, ast.Between):
        return _are_alike((node.operand, node.low, node.high), kinds)
    if isinstance(node, ast.InList):
        return _are_alike((node.operand, *node.items), kinds)
    if isinstance(node, ast.InQuery):
        found = node.query.items[0].expr if isinstance(node.query, ast.Select) else node.operand
        return isinstance(node.query, ast.Select) and _are_alike((node.operand, found), kinds)
    if isinstance(node, ast.Call):
        return node.name in _SAFE
    return isinstance(node, _LEAKPROOF)


def _are_alike(operands: Iterable[ast.Expr], kinds: Kinds) -> bool:
    """Return whether no stored text is converted to a number, which would quote it in a warning."""
    found: set[bool] = set()
    for each in operands:
        found |= kinds.of(each)
    return len(found) < 2
