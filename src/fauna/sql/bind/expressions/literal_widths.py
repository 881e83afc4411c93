"""Types of normalized literals that are valid for every text which a cached plan serves.

A literal's type includes its length, which the statement's digest does not.  A literal that can decide the type of a result
column is *exposed*: it keeps its exact type, and the plan is cached for that width only.  Every other literal gets the widest
type of its class, so one plan serves all widths.
"""

from __future__ import annotations

from typing import Final

from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sqltypes import Kind, SqlType, decimal_type

_STRING_LENGTH_MAX: Final = 1 << 30  # the largest max_allowed_packet
_INT32_MAX: Final = (1 << 31) - 1
_WIDEST_INT: Final = SqlType(Kind.INT, 10)
_LEAVES: Final = (str, int, type(None), ast.Name, ast.TableName)  # most of a tree; they contain no literal
# Their types do not depend on their operands' types; the select list of a subquery is visited on its own.
_OPAQUE: Final = (*_LEAVES, ast.Query, ast.InList, ast.InQuery, ast.Like, ast.Between, ast.IsTest, ast.Match)
_COMPARISONS: Final = frozenset({"=", "<=>", "<>", "<", "<=", ">", ">="})


def exposed_literals(statement: ast.Statement) -> frozenset[int]:
    """Find the literals of select lists and table value constructors, other than operands of predicates."""
    found: set[int] = set()
    for node in walk(statement, without=(*_LEAVES, ast.Literal)):
        if isinstance(node, ast.SelectItem) and not isinstance(node.expr, ast.Name):
            found |= _value_literals(node.expr)
        elif isinstance(node, ast.ValuesQuery):
            found |= _value_literals(node.rows)
    return frozenset(found)


def _value_literals(tree: object) -> set[int]:
    literals: set[int | None] = set()
    compared: set[int | None] = set()
    for node in walk(tree, without=_OPAQUE):
        if isinstance(node, ast.Literal):
            literals.add(node.index)
        elif isinstance(node, ast.Binary) and node.op in _COMPARISONS:
            compared.update(side.index for side in (node.left, node.right) if isinstance(side, ast.Literal))
    return {index for index in literals - compared if index is not None}


def usual_type(node: ast.Literal, collation: str) -> SqlType | None:
    """Return `widest_type` of a small integer or an ordinary string, whose value needs no conversion; otherwise None."""
    if node.kind is ast.LiteralKind.INTEGER:
        return _WIDEST_INT if isinstance(node.value, int) and node.value <= _INT32_MAX else None
    if node.kind is ast.LiteralKind.STRING and not node.charset and collation != "binary":
        return SqlType(Kind.VARCHAR, _STRING_LENGTH_MAX, collation=collation)
    return None


def widest_type(node: ast.Literal, exact: SqlType) -> SqlType:
    """Return the type that holds every literal of this literal's class (see `parser.normalize`)."""
    if node.kind is ast.LiteralKind.INTEGER:
        if exact.kind is Kind.DECIMAL or exact.unsigned:
            return exact
        assert isinstance(node.value, int)
        return _WIDEST_INT if node.value <= _INT32_MAX else SqlType(Kind.BIGINT, 19)
    if node.kind is ast.LiteralKind.DECIMAL:
        return decimal_type(len(str(node.value)) - 1, exact.scale)
    return exact if node.kind is ast.LiteralKind.FLOAT else exact.with_(length=_STRING_LENGTH_MAX)
