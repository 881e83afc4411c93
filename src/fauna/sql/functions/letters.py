"""The type letters of bound arguments, for functions and aggregates with `pass_types`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.answer import BOOL_TYPE, CHARS
from fauna.shard.typed import AggregateOp, Const, Op, QueryOp, Typed
from fauna.sql.bind.forms import form_of
from fauna.sql.functions.registry import FUNCTIONS
from fauna.sql.functions.results import type_letter

_BOOLEAN_FUNCTIONS: Final = frozenset({
    "JSON_VALID", "JSON_EXISTS", "JSON_CONTAINS", "JSON_CONTAINS_PATH", "JSON_OVERLAPS", "JSON_EQUALS", "REGEXP_LIKE", "IS_IPV4",
    "IS_IPV6", "IS_IPV4_COMPAT", "IS_IPV4_MAPPED", "IS_FREE_LOCK", "JSON_MEMBER_OF",
})  # fmt: skip


def letters_of(args: Sequence[Typed]) -> str:
    """One letter per argument, as `type_letter` has them.

    What an expression is decides, not its type alone: TRUE and comparisons are booleans while 1 is a number, though both
    are INT(1); the result of a JSON function is JSON while a string that looks like it is a string.
    """
    return "".join(_letter(arg) for arg in args)


def _letter(node: Typed) -> str:
    if node.type.kind in CHARS and form_of(node) == "json":
        return "j"
    name = node.name if isinstance(node, (Op, AggregateOp)) else ""
    return type_letter(node.type, name, boolean=_is_boolean(node))


def _is_boolean(node: Typed) -> bool:
    if isinstance(node, Op) and node.name in FUNCTIONS:
        return node.name in _BOOLEAN_FUNCTIONS
    if isinstance(node, AggregateOp):
        return node.name in ("MIN", "MAX") and _is_boolean(node.args[0])
    if isinstance(node, Const):
        return node.boolean
    return node.type == BOOL_TYPE and isinstance(node, (Op, QueryOp))
