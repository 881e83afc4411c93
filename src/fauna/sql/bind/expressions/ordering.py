"""Sort keys of values whose order is not that of their text: INET4, INET6, UUID, and values of MySQL's JSON type.

An index on the stored text serves equality.  For INET4, INET6 and UUID, a second index on the sort key serves the order.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final

from fauna.ir.expressions import Op, OrderKey, QueryOp, Typed, WindowOp
from fauna.ir.operations import CallbackFunction
from fauna.sql.bind.expressions.coerce import mapped, to_text
from fauna.sql.bind.expressions.extracted import is_json_typed
from fauna.sql.bind.expressions.forms import declared_word, form_of
from fauna.sql.runtime.declared import BYTES_IN, order_key
from fauna.sqltypes import CHARS, Kind, varbinary

_ORDERINGS: Final = frozenset({"<", "<=", ">", ">=", "BETWEEN"})
_COMPARISONS: Final = _ORDERINGS | {"=", "<=>", "<>", "IN"}


def sorted_by(key: OrderKey) -> OrderKey:
    """Return the key of ORDER BY that sorts `key` in the order of its type."""
    node = key.expr
    if isinstance(node, (QueryOp, WindowOp)) and node.type.kind in (Kind.ENUM, Kind.SET):  # only a column sorts by index
        text = to_text(node, node.type.collation)
        return replace(key, expr=text, position=0, collation=text.type.collation)
    if node is None or node.type.kind not in CHARS:
        return key
    word = declared_word(node)
    if word:
        return replace(key, expr=declared_key(node, word), position=0, collation="")
    return replace(key, expr=_json_key(node), position=0, collation="") if is_json_typed(node) else key


def unsorted(key: Typed) -> Typed:
    """Return the value whose sort key this is."""
    return key.args[0] if isinstance(key, Op) and key.name == "SORT KEY" else key


def compared_by(operands: list[Typed], word: str, operation: str) -> list[Typed]:
    """Return the operands of a comparison as sort keys where their type needs that.  word: their declared type, or ''."""
    if word:
        if operation not in _ORDERINGS:
            return operands
        return [declared_key(node, word) if node.type.kind in CHARS else node for node in operands]
    if operation in _COMPARISONS and any(map(is_json_typed, operands)) and all(form_of(node) == "json" for node in operands):
        return [_json_key(node) for node in operands]
    return operands


def declared_key(node: Typed, word: str) -> Typed:
    """Return the sort key of a value of a declared type."""
    return mapped(
        node, varbinary(BYTES_IN[word]), partial(order_key, word=word), "SORT KEY", CallbackFunction("declared_key", (word,))
    )


def _json_key(node: Typed) -> Typed:
    return Op(varbinary(node.type.length), node.nullable, "SORT KEY", (node,), CallbackFunction("json_key"))
