"""Conditions on stored rows that any thread can evaluate at any time, and what they say about equal columns."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from fauna.catalog.schema import Column
from fauna.catalog.sqlite.columns import column_class, column_collation
from fauna.ir import operations as o
from fauna.ir.ciphertext import searched
from fauna.ir.expressions import ColumnRef, Const, Op, SessionValue, Slot, Typed, ValueList
from fauna.nodes import replace
from fauna.sqltypes import BOOL_TYPE, CHARS, INTEGERS, NUMERIC

Resolve = Callable[[ColumnRef], ColumnRef | None]
"""A function that returns the column of a table reference whose value a column has, or None if it has no such source."""

NUMBERS: Final = "numbers"
"""The `domain` of all columns that store numbers."""

_OF_ARGUMENTS: Final = (
    o.Same, o.Case, o.Position, o.GreatestOrLeast, o.Arithmetic, o.Quotient, o.WideProduct, o.Rounded, o.NumberAfter,
    o.LimitPlusOffset, o.Cast, o.Rescaled, o.RescaledUnsigned, o.Real, o.Followed, o.Joined, o.Collated, o.Comparison, o.Between,
    o.Among, o.Like, o.Logic, o.ShortCircuit, o.Is, o.NotZero,
)  # fmt: skip
# The time of these is an argument.
_CLOCKS: Final = frozenset({"f_now", "f_curdate", "f_utc_timestamp", "f_utc_date"})
_FUNCTIONS: Final = _CLOCKS | {
    "number_bound", "instant_bound", "like_bound", "text_bound_", "substr", "tsl", "declared_key", "refer_", "f_lower", "f_upper",
    "encode_", "f_hex", "f_unhex", "f_from_base64", "f_uuid_to_bin", "f_inet_aton", "f_inet6_aton", "f_md5", "f_sha1", "f_sha2",
    "f_replace", "f_trim", "f_left", "f_right",
}  # fmt: skip
_DATE_STEPS: Final = frozenset({"f_date_add", "f_date_sub", "f_adddate", "f_subdate"})


@dataclass(frozen=True, slots=True, eq=False)
class Term:
    """A conjunct over columns of table references, parameters and constants.

    aliases   the references that it names
    required  those for which it is not true if all their columns are NULL
    equal     for an equality in the column's own collation: that column, and the other column or the value
    """

    node: Typed
    aliases: frozenset[str]
    required: frozenset[str]
    equal: tuple[ColumnRef, Typed] | None


def term_of(condition: Typed, resolve: Resolve) -> Term | None:
    """Return a conjunct as a term, or None if its value depends on more than stored rows and parameters."""
    node = _search_of_ciphertext(condition, resolve) or resolved(condition, resolve)
    if node is None:
        return None
    return Term(node, frozenset([each.source for each in columns_in(node)]), _required(node), _equal(node))


def resolved(node: Typed, resolve: Resolve) -> Typed | None:
    """Return an expression over the columns of table references, or None if it has a part that is not on the allow-list."""
    if isinstance(node, ColumnRef):
        stored = resolve(node)
        return None if stored is None or is_decrypted(node) or is_decrypted(stored) else stored
    if not isinstance(node, Op):
        return node if isinstance(node, (Const, Slot, SessionValue, ValueList)) else None
    if not _is_of_arguments(node):
        return None
    args = [found for arg in node.args if (found := resolved(arg, resolve)) is not None]
    return replace(node, args=tuple(args)) if len(args) == len(node.args) else None


def is_decrypted(node: Typed) -> bool:
    return isinstance(node, ColumnRef) and node.column is not None and node.column.is_encrypted


def _is_of_arguments(node: Op) -> bool:
    """Tell whether an operation's value depends only on its operands, and not on a session's modes or state."""
    match node.operation:
        case o.CallbackFunction(name) if name in _DATE_STEPS:  # modes decide which other dates are valid, and round fractions
            return _is_clock(node.args[0]) and node.args[1].type.kind in INTEGERS
        case o.CallbackFunction("f_timestampadd"):
            return _is_clock(node.args[-1]) and node.args[-2].type.kind in INTEGERS
        case o.CallbackFunction("f_unix_timestamp"):
            return all(isinstance(arg, SessionValue) or _is_clock(arg) for arg in node.args)
        case o.CallbackFunction("f_from_unixtime"):
            return node.args[0].type.kind in INTEGERS and node.type.kind not in CHARS
        case o.CallbackFunction(name):
            return name in _FUNCTIONS
        case o.Native(name):
            return name != "QUIETLY"
        case o.Converted(rule):  # a rule that stores a value depends on strictness
            return not rule.startswith("s") and node.type.kind in NUMERIC and node.args[0].type.kind in NUMERIC
    return isinstance(node.operation, _OF_ARGUMENTS)


def _is_clock(node: Typed) -> bool:
    return isinstance(node, Op) and isinstance(node.operation, o.CallbackFunction) and node.operation.name in _CLOCKS


def _search_of_ciphertext(node: Typed, resolve: Resolve) -> Typed | None:
    """Return a test for `column = value` or `column IN (…)` on a DETERMINISTIC column.  It holds where the keys are missing."""
    if not isinstance(node, Op) or not _rejects_null(node.operation):
        return None
    column = searched(node.operation, node.args)
    stored = None if column is None else resolve(column)
    if stored is None or stored.column is None or not stored.column.is_deterministic:
        return None
    args = [stored if arg is column else resolved(arg, lambda other: None) for arg in node.args]
    if any(arg is None for arg in args):
        return None
    test = replace(node, args=tuple([arg for arg in args if arg is not None]))
    return both(is_not(replace(stored, column=None), "NULL"), is_not(test, "FALSE"))


def is_not(node: Typed, what: str) -> Typed:
    return Op(BOOL_TYPE, False, f"IS NOT {what}", (node,), o.Is(what, negated=True))


def both(one: Typed, other: Typed) -> Typed:
    return Op(BOOL_TYPE, True, "AND", (one, other), o.AND)


def compared(left: Typed, operator: str, right: Typed) -> Typed:
    return Op(BOOL_TYPE, True, operator, (left, right), o.PLAIN[operator])


def implied_by(condition: Typed | None) -> Iterator[Typed]:
    """Yield conditions that are all true if this one is."""
    match condition:
        case None:
            return
        case Op(operation=o.Logic("AND") | o.ShortCircuit("AND") | o.Is("TRUE", False), args=args):
            for arg in args:
                yield from implied_by(arg)
        case Op(operation=o.Case(), args=(test, value) | (test, value, Const(value=None | 0))):
            yield from implied_by(test)
            yield from implied_by(value)
        case _:
            yield condition


def columns_in(node: Typed) -> Iterator[ColumnRef]:
    if isinstance(node, ColumnRef):
        yield node
    elif isinstance(node, Op):
        for arg in node.args:
            yield from columns_in(arg)


def domain(column: Column | None) -> str:
    """Return a name that columns share if equality means the same for all their values.  None is the hidden rowid."""
    kind = "INTEGER" if column is None else column_class(column)
    return NUMBERS if column is None or kind in ("INTEGER", "REAL", "ANY") else kind + column_collation(column)


def _rejects_null(operation: o.Operation) -> bool:
    """Tell whether a test is never true if its first operand is NULL."""
    match operation:
        case o.Comparison(operator):
            return operator != "<=>"
        case o.Among(collations, negated):
            return len(collations) == 1 and not negated
        case o.Is("NULL", True) | o.Between() | o.Like() | o.NotZero():
            return True
    return False


def _required(node: Typed) -> frozenset[str]:
    if not isinstance(node, Op):
        return frozenset([node.source] if isinstance(node, ColumnRef) else [])
    if node.operation in (o.AND, o.OR):
        first, *others = [_required(arg) for arg in node.args]
        return first.union(*others) if node.operation == o.AND else first.intersection(*others)
    operands = node.args[: 2 if isinstance(node.operation, o.Comparison) else 1] if _rejects_null(node.operation) else ()
    return frozenset([each.source for each in operands if isinstance(each, ColumnRef)])


def as_equality(term: Term) -> Term:
    """Return a term that filters stored rows, with `<=>` as `=` if its column is NOT NULL."""
    match term.node:
        case Op(operation=o.Comparison("<=>") as test, args=(ColumnRef(column=column), _)) as node:
            if column is None or not column.nullable:
                return replace(term, equal=_equal(replace(node, operation=replace(test, operator="="))))
    return term


def _equal(node: Typed) -> tuple[ColumnRef, Typed] | None:
    match node:
        case Op(operation=o.Comparison("=", collation), args=(left, right)):
            pairs = [(left, right), (right, left)]
        case Op(operation=o.Among((collation,), False), args=(left, right)) if not isinstance(right, ValueList):
            pairs = [(left, right)]
        case _:
            return None
    for column, other in pairs:
        if not isinstance(column, ColumnRef) or collation and collation != _collation(column):
            continue
        if isinstance(other, ColumnRef):
            return (column, other) if domain(column.column) == domain(other.column) else None
        if not any(columns_in(other)) and (collation or not _has_collation(other)):
            return column, other
    return None


def _collation(node: ColumnRef) -> str:
    column = node.column
    return column.sql_type.collation if column is not None and column.sql_type.kind in CHARS else ""


def _has_collation(node: Typed) -> bool:
    """Tell whether the text of an expression may name a collation, which would override that of a column."""
    return isinstance(node, Op) and node.type.kind in CHARS
