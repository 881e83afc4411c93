"""Results of JSON_EXTRACT in a numeric or string context, where they count as the scalar and not as its JSON text."""

from __future__ import annotations

from fauna.ir.expressions import BoundSelect, ColumnRef, Op, OutputColumn, Typed
from fauna.ir.operations import SAME, CallbackFunction
from fauna.sql.bind.expressions.forms import EXTRACTED, JSON_TYPED, exact_form, output_form
from fauna.sql.convert import Mode
from fauna.sqltypes import BIGINT_TYPE, CHARS, DOUBLE_TYPE, FLOATS, INTEGERS, STRINGS, SqlType


def json_typed(node: Typed) -> Typed:
    return Op(node.type, node.nullable, JSON_TYPED, (node,), SAME)


def is_json_typed(node: Typed) -> bool:
    return node.type.kind in CHARS and exact_form(node) == JSON_TYPED


def without_json_type(node: Typed) -> Typed:
    """Return what `->` finds as JSON_EXTRACT has it, for the operand of CASE: MySQL compares that as a number or a string."""
    if isinstance(node, Op) and node.name == JSON_TYPED and node.args:
        return node.args[0] if is_extracted(node.args[0]) else node
    return _as_extracted(node) if is_json_typed(node) else node


def _as_extracted(node: Typed) -> Typed:
    return Op(node.type, node.nullable, "JSON_EXTRACT", (node,), SAME)


def as_json_text(node: Typed) -> Typed:
    """Return a result of JSON_EXTRACT as ordinary text, with its quotes.  CASE compares it so with a string."""
    return Op(node.type, node.nullable, "JSON TEXT", (node,), SAME) if is_extracted(node) else node


def compared_as(expr: Typed, column: Typed) -> Typed:
    """Mark a subquery's `column` as a result of JSON_EXTRACT if `expr`, which the subquery selects, is one."""
    return _as_extracted(column) if is_extracted(expr) and not is_extracted(column) else column


def is_extracted(node: Typed) -> bool:
    return isinstance(node, Op) and node.name == "JSON_EXTRACT" or is_json_typed(node)


def has_json_number(node: Typed) -> bool:
    """Tell whether the value, where a number is wanted, is the JSON scalar that it holds."""
    return is_extracted(node) or isinstance(node, ColumnRef) and node.form == EXTRACTED


def merged_form(output: OutputColumn, query: object) -> str:
    """Return the form of a column of `query` in FROM.  MariaDB merges a plain SELECT into the query around it."""
    form = output_form(output)
    is_merged = isinstance(query, BoundSelect) and not (query.group_by or query.distinct or query.limit)
    return EXTRACTED if form == "json" and is_merged and has_json_number(output.expr) else form


def unquoted(node: Typed) -> Typed:
    return Op(node.type, node.nullable, "JSON_UNQUOTE", (node,), CallbackFunction("f_json_unquote"))


def scalar_to_store(node: Typed) -> Typed:
    """Prepare a value for a numeric or temporal column, which takes a JSON string's text and reads true as 1, as in MySQL."""
    return Op(node.type, node.nullable, "JSON_STORED", (node,), CallbackFunction("json_stored")) if is_json_typed(node) else node


def read_as_number(node: Typed, target: SqlType, mode: Mode) -> Typed:
    """Prepare a JSON scalar for use as a number: a string gives its text, and true 1.  Only CAST AS SIGNED reads the JSON."""
    if mode is Mode.CAST and target.kind in INTEGERS and not is_json_typed(node):
        return node
    if target.kind in FLOATS:
        return Op(DOUBLE_TYPE, node.nullable, "JSON_NUMBER", (node,), CallbackFunction("json_real"))
    if target.kind in INTEGERS and mode is Mode.IMPLICIT:
        return Op(BIGINT_TYPE, node.nullable, "JSON_NUMBER", (node,), CallbackFunction("json_integer"))
    return Op(node.type, node.nullable, "JSON_NUMBER", (node,), CallbackFunction("json_number"))


def beside(left: Typed, right: Typed, *, both_json: bool) -> tuple[Typed, Typed]:
    """Prepare the operands of a comparison: a JSON scalar beside a string is a string; two JSON values compare unchanged."""
    if both_json and (is_json_typed(left) or is_json_typed(right)):
        return left, right
    out = []
    for node, other in ((left, right), (right, left)):
        if is_extracted(node) and other.type.kind in STRINGS and not is_extracted(other):
            node = Op(node.type, node.nullable, "JSON SCALAR", (node,), CallbackFunction("f_json_unquote"))  # as coercible as it
        out.append(node)
    return out[0], out[1]
