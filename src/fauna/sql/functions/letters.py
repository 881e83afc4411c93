"""The type letters of bound arguments, for functions and aggregates with `pass_types`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.schema import View
from fauna.ir.expressions import AggregateOp, ColumnRef, Const, Op, OutputColumn, QueryOp, Typed, WindowOp
from fauna.sql.bind.expressions.forms import form_of
from fauna.sql.bind.expressions.selectors import value_places
from fauna.sql.bind.queries.merged_queries import is_merged
from fauna.sql.functions.results import type_letter
from fauna.sqltypes import CHARS, Kind

_PREDICATES: Final = frozenset({
    "=", "<=>", "<>", "<", "<=", ">", ">=", "AND", "OR", "XOR", "NOT", "IN", "NOT IN", "LIKE", "NOT LIKE", "BETWEEN",
    "NOT BETWEEN", "EXISTS", "ANY", "ALL", "ISNULL",
    "JSON_VALID", "JSON_EXISTS", "JSON_CONTAINS", "JSON_CONTAINS_PATH", "JSON_OVERLAPS", "JSON_EQUALS", "REGEXP_LIKE", "IS_IPV4",
    "IS_IPV6", "IS_IPV4_COMPAT", "IS_IPV4_MAPPED", "IS_FREE_LOCK", "JSON_MEMBER_OF",
})  # fmt: skip


def letters_of(args: Sequence[Typed]) -> str:
    """Return one `type_letter` per argument.

    The letter depends on the expression, not only on its type.  TRUE and comparisons are booleans while 1 is a number,
    although both are INT(1).  The result of a JSON function is JSON, while a string that looks like JSON is a string.
    """
    return "".join(_letter(arg) for arg in args)


def _letter(node: Typed) -> str:
    if _is_json(node):
        return "j"
    name = node.name if isinstance(node, (Op, AggregateOp)) else ""
    return type_letter(node.type, name, boolean=_is_boolean(node))


def _is_json(node: Typed) -> bool:
    """Tell whether the value is JSON, also after CONVERT … USING."""
    if node.type.kind not in CHARS:
        return False
    return _is_json(node.args[0]) if isinstance(node, Op) and node.name == "CONVERT" else form_of(node) == "json"


def is_merged_boolean(output: OutputColumn, query: object, view: View | None) -> bool:
    """Tell whether a column of `query` in FROM stays a truth value: it does where MariaDB merges the query into the outer one."""
    is_number = view is not None and isinstance(output.expr, Const)  # a view stores TRUE as 1
    return _is_boolean(output.expr) and not is_number and is_merged(query, view)


def _is_boolean(node: Typed) -> bool:
    """Tell a truth value from a number of one digit, which has the same type."""
    if isinstance(node, (Const, ColumnRef)):
        return node.boolean
    if isinstance(node, QueryOp) and node.name == "SUBQUERY":
        return _is_boolean(node.query.outputs[0].expr)
    if isinstance(node, WindowOp):
        return _is_boolean(node.function)
    if not isinstance(node, (Op, AggregateOp, QueryOp)):
        return False
    if node.name in _PREDICATES or node.name.startswith("IS "):
        return True
    values = [node.args[place] for place in value_places(node)] if not isinstance(node, QueryOp) else []
    return bool(values) and all(_is_boolean(value) for value in values if value.type.kind is not Kind.NULL)
