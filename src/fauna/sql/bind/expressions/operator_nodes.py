"""Binding of operator syntax: the operands are bound here, and `operators` builds the result."""

from __future__ import annotations

from fauna.catalog.charsets import charset_of
from fauna.errors import unsupported
from fauna.ir.expressions import Const, Op, Typed, all_of
from fauna.ir.operations import SAME, Case
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.expressions.coerce import shown, to_boolean, to_bytes, unrounded
from fauna.sql.bind.expressions.declared import in_bytes
from fauna.sql.bind.expressions.extracted import as_json_text, without_json_type
from fauna.sql.bind.expressions.forms import form_of
from fauna.sql.bind.expressions.merge import aggregate_collation
from fauna.sql.bind.expressions.operators import (
    any_of,
    arithmetic,
    between,
    bitwise,
    compare,
    complement,
    is_test,
    like,
    logic,
    negated,
    not_,
)
from fauna.sql.bind.expressions.row_values import row_comparison
from fauna.sql.bind.expressions.unify import unified_unrounded, with_branch_scales
from fauna.sql.bind.expressions.volatile import evaluated_once
from fauna.sql.bind.expressions.years import as_plain_number
from fauna.sql.bind.security.hashed import hidden, must_not_have
from fauna.sqltypes import BYTES, CHARS, INT64_MAX, STRINGS, Kind, decimal_type, to_wide, varbinary

_ARITHMETIC = frozenset({"+", "-", "*", "/", "DIV", "%"})
_COMPARISON = frozenset({"=", "<=>", "<>", "<", "<=", ">", ">="})
_ROWS = (ast.RowExpr, ast.Subquery)
_LOGIC = frozenset({"AND", "OR", "XOR"})
_BITWISE = frozenset({"|", "&", "^", "<<", ">>"})


def unary(binder: Binder, node: ast.Unary) -> Typed:
    from fauna.sql.bind.expressions import functions as core
    from fauna.sql.bind.expressions.expression_text import with_overflow_text

    if node.op in ("NOT", "!"):
        return not_(binder.scalar(node.operand))
    if node.op == "-":
        operand_ = node.operand
        if isinstance(operand_, ast.Literal) and isinstance(operand_.value, int) and operand_.value > INT64_MAX:
            binder.pin(operand_)
            if operand_.value > INT64_MAX + 1:  # past BIGINT a negative integer literal is a DECIMAL
                digits = len(str(operand_.value))
                return Const(decimal_type(digits, 0, wide=True), False, to_wide(-operand_.value))
        return with_overflow_text(negated(binder.context, binder.scalar(node.operand)), node, binder.scope, binder.context.slots)
    if node.op == "+":
        return binder.scalar(node.operand)
    if node.op == "~":
        return complement(binder.scalar(node.operand))
    if node.op == "BINARY":
        operand = binder.scalar(node.operand)
        if hidden(operand) is not None:
            return operand  # it is compared byte by byte in any case
        if operand.type.kind is Kind.NULL:
            return Const(varbinary(0), True, None)
        return core.as_binary(to_bytes(in_bytes(shown(operand))))
    raise unsupported(node.op)


def binary(binder: Binder, node: ast.Binary) -> Typed:
    op = node.op
    if op in ("AND", "OR"):
        return _chain(binder, node)
    if op in _COMPARISON:
        if isinstance(node.left, _ROWS) or isinstance(node.right, _ROWS):
            return row_comparison(binder, node)
        return compare(binder.context, op, binder.scalar(node.left), binder.scalar(node.right))
    from fauna.sql.bind.expressions import functions as core
    from fauna.sql.bind.expressions.arguments import must_not_be_rows
    from fauna.sql.bind.expressions.expression_text import with_overflow_text

    if op in _ARITHMETIC and op != "DIV":
        must_not_be_rows(binder, "MOD" if op == "%" else op, (node.left, node.right))
    left, right = binder.scalar(node.left), binder.scalar(node.right)
    must_not_have(op, [left, right])
    if op in _ARITHMETIC:
        return with_overflow_text(arithmetic(binder.context, op, left, right), node, binder.scope, binder.context.slots)
    if op in _LOGIC:
        return logic(op, left, right)
    if op in _BITWISE:
        return bitwise(op, left, right)
    if op == "REGEXP":
        return core.call(binder.context, "REGEXP_LIKE", [left, right], [node.left, node.right], binder)
    if op == "SOUNDS LIKE":
        sounds = [core.call(binder.context, "SOUNDEX", [n], [node.left], binder) for n in (left, right)]
        return compare(binder.context, "=", sounds[0], sounds[1])
    raise unsupported(op)


def _chain(binder: Binder, node: ast.Binary) -> Typed:
    """Bind a OR b OR c … as a flat list, so that thousands of terms do not nest."""
    terms: list[ast.Expr] = []
    stack: list[ast.Expr] = [node]
    while stack:
        item = stack.pop()
        if isinstance(item, ast.Binary) and item.op == node.op:
            stack.extend((item.right, item.left))
        else:
            terms.append(item)
    statement = binder.context.statement
    # In a routine body, the first term may guard a variable in a later one
    if isinstance(statement, ast.QueryStatement) and statement.is_value:
        bound = [to_boolean(each) for each in (binder.scalar(terms[0]), *binder.conditional(terms[1:]))]
    else:
        bound = [to_boolean(binder.scalar(t)) for t in terms]
    return any_of(bound) if node.op == "OR" else all_of(bound)


def is_node(binder: Binder, node: ast.IsTest) -> Typed:
    return is_test(binder.scalar(node.operand), node.what, node.negated)


def between_node(binder: Binder, node: ast.Between) -> Typed:
    operand, low, high = binder.scalar(node.operand), binder.scalar(node.low), binder.scalar(node.high)
    return evaluated_once(binder.context, operand, lambda value: between(binder.context, value, low, high, node.negated))


def like_node(binder: Binder, node: ast.Like) -> Typed:
    escape = binder.scalar(node.escape) if node.escape is not None else None
    return like(binder.context, binder.scalar(node.operand), binder.scalar(node.pattern), escape, node.negated)


def case(binder: Binder, node: ast.Case) -> Typed:
    binder.context.conditionals += 1
    try:
        if node.operand is None:
            return _case(binder, node, None)
        return evaluated_once(binder.context, binder.scalar(node.operand), lambda operand: _case(binder, node, operand))
    finally:
        binder.context.conditionals -= 1


def _in_common_collation(binder: Binder, operand: Typed, whens: list[Typed]) -> Typed:
    """Return the operand of CASE in the one collation in which it is compared with all texts after WHEN."""
    texts = [each for each in whens if each.type.kind in CHARS]
    if texts and operand.type.kind in CHARS and not form_of(operand) and any(each.type.kind in BYTES for each in whens):
        return to_bytes(operand)
    if operand.type.kind not in CHARS or len(texts) < 2 or any(form_of(each) for each in (operand, *texts)):
        return operand
    collation = aggregate_collation([operand, *texts], "case", binder.context.scope.collation)
    is_own = collation == operand.type.collation
    if is_own or charset_of(collation) != charset_of(operand.type.collation or collation):
        return operand
    return Op(operand.type.with_(collation=collation), operand.nullable, "COLLATE", (operand,), SAME)


def _case_equals(binder: Binder, operand: Typed, when: Typed) -> Typed:
    """Compare as CASE does. Unlike `=`, it uses all digits of a quotient, gives a year no century and keeps JSON's quotes."""
    pair = [as_plain_number(unrounded(each)) for each in (operand, when)]
    if all(each.type.kind in STRINGS for each in pair):
        pair = [as_json_text(without_json_type(each)) for each in pair]
    return compare(binder.context, "=", *pair)


def _case(binder: Binder, node: ast.Case, operand: Typed | None) -> Typed:
    whens = [binder.scalar(when) for when, _ in node.whens]
    if operand is None:
        conditions = [to_boolean(when) for when in whens]
    else:
        compared = _in_common_collation(binder, without_json_type(operand), whens)
        conditions = [_case_equals(binder, compared, when) for when in whens]
    branches = [binder.scalar(then) for _, then in node.whens]
    if node.default is not None:
        branches.append(binder.scalar(node.default))
    values, sql_type, extra = unified_unrounded(binder.context, branches, "CASE")
    nullable = node.default is None or any(v.nullable for v in values)
    return with_branch_scales(Op(sql_type, nullable, "CASE", (*conditions, *values), Case(), extra), branches)
