"""Conditions that an index can serve, derived from the terms of WHERE and ON that hide a column.

A comparison may have to convert a column (a TIMESTAMP to local time, a DATE to a DATETIME, a DECIMAL to a DOUBLE, a text to
bytes), and LIKE is a function call.  Such a term is replaced by an equivalent one on the bare column, or gets an implied range
beside it.  The result is true for exactly the same rows; it may differ between false and NULL, so NOT is not entered.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from operator import is_not
from typing import Final

from fauna.catalog.charsets import find_collation
from fauna.catalog.values import implicit_default
from fauna.errors import error
from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    Const,
    Op,
    QueryOp,
    SessionValue,
    Slot,
    Typed,
    ValueList,
    all_of,
    conjuncts,
    runtime_scale,
)
from fauna.ir.operations import (
    SAME,
    Among,
    Between,
    CallbackFunction,
    Cast,
    Collated,
    Comparison,
    Converted,
    Followed,
    GreatestOrLeast,
    InSubquery,
    Is,
    Like,
    Native,
    Real,
    Rescaled,
    RescaledUnsigned,
)
from fauna.nodes import immutable, replace
from fauna.parser import ast
from fauna.plan.parameters import ConstantRefused
from fauna.sql.bind.bound_trees import sources_read, with_parts
from fauna.sql.bind.call_effects import has_call_with_effects
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import is_utf8, mapped
from fauna.sql.bind.expressions.exact_constants import MIRRORED
from fauna.sql.bind.expressions.instants import converted_instant
from fauna.sql.bind.expressions.operators import EXACT_KINDS, any_of, collation_beside, is_test
from fauna.sql.bind.queries.terms import mentions
from fauna.sql.bind.security.barrier import is_leakproof
from fauna.sql.runtime.index_bounds import FUNCTIONS, HIGH, LOW, like_range, number_form
from fauna.sqltypes import BIGINT_TYPE, BLOBS, BOOL_TYPE, BYTES, CHARS, INTEGERS, TEXTS, Kind, Stored, varchar

_EQUALITIES: Final = ("=", "<=>")
_LOWER_BOUNDS: Final = (">", ">=")
_UPPER_BOUNDS: Final = ("<", "<=")
_NEGATED: Final = {"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}
_LARGE_STRINGS: Final = TEXTS | BLOBS | {Kind.JSON}
_BY_CHARACTER: Final = ("binary", "_bin", "_general_ci", "_general_nopad_ci", "latin1_swedish_ci")
"""Endings of the collations under which equal strings have equal prefixes."""
_PAGING_BRANCHES_MAX: Final = 6
_OR_BRANCHES_MAX: Final = 16
_SCALE_NOT_FIXED: Final = 31


def with_index_conditions(context: BindContext, condition: Typed, *, of_outer_join: bool = False) -> Typed:
    """Rewrite the condition of a WHERE or ON."""
    if isinstance(condition, QueryOp):
        return _among_rows(condition)
    if not isinstance(condition, Op):
        return condition
    operation = condition.operation
    if condition.name in ("AND", "OR"):
        args = [with_index_conditions(context, arg, of_outer_join=of_outer_join) for arg in condition.args]
        if any(map(is_not, args, condition.args, strict=True)):
            condition = replace(condition, args=tuple(args))
        return all_of([*_conditions_by_table(condition), _with_paging_bound(condition)]) if condition.name == "OR" else condition
    if isinstance(operation, (Comparison, Between, Among)) and has_call_with_effects(context, condition):
        # An index would have the function called once, instead of once for each row.
        return Op(condition.type, True, "COALESCE", (condition, Const(condition.type, True, None)), Native("COALESCE"))
    if isinstance(operation, Comparison):
        return _comparison(context, condition, operation)
    if isinstance(operation, Between) and not operation.negated:
        return _between(context, condition)
    if isinstance(operation, Among) and not operation.negated and len(operation.collations) == 1:
        return _among(context, condition, operation.collations[0])
    if isinstance(operation, Like) and not operation.negated:
        return _like(context, condition, operation)
    if isinstance(operation, Is):
        return _is_test(condition, operation, of_outer_join=of_outer_join)
    return _negation(context, condition, of_outer_join=of_outer_join) if condition.name == "NOT" else condition


def _negation(context: BindContext, test: Op, *, of_outer_join: bool) -> Typed:
    (operand,) = test.args
    if isinstance(operand, Op) and isinstance(operand.operation, Comparison) and operand.operation.operator in _NEGATED:
        opposite = replace(operand.operation, operator=_NEGATED[operand.operation.operator])
        return _comparison(context, replace(operand, name=opposite.operator, operation=opposite), opposite)
    if _is_indexed_integer(operand):
        return _compared(operand, "=", Const(BIGINT_TYPE, False, 0))
    return test if of_outer_join else with_zero_dates_as_null(test)


# ── inverses of conversions ──────────────────────────────────────────────────────────────────────────────────────


@immutable
class _Inverse:
    """The inverse of a column conversion, from a compared value back to the column's stored values.

    suffix    the text that the conversion appended to the column's
    function  gives the bounds, see `sql.runtime.index_bounds`; constants: its arguments between the value and the side
    exact     the two bounds are one value, and comparing the column with it is the whole test
    discrete  an equal value of the column is one of the two bounds
    """

    column: ColumnRef
    suffix: str = ""
    function: str = ""
    constants: tuple[str | int, ...] = ()
    exact: bool = False
    discrete: bool = True

    def bound(self, value: Typed, side: int) -> Typed:
        """Return the least or greatest stored value that may equal `value`."""
        if self.suffix:
            ending = Const(varchar(len(self.suffix) + 1), False, self.suffix + "$")
            value = Op(self.column.type, value.nullable, "BOUND", (value, ending), Native("WITHOUT ENDING"))
        if not self.function:
            return value
        return Op(self.column.type, value.nullable, "BOUND", (value,), CallbackFunction(self.function, (*self.constants, side)))

    def listed_bounds(self, values: ValueList, side: int) -> Typed:
        """Return `bound` for each constant of a long list."""

        def bound(value: Stored) -> Stored:
            value = value.removesuffix(self.suffix) if isinstance(value, str) else value
            return FUNCTIONS[self.function](value, *self.constants, side) if self.function else value

        return replace(values, items=tuple([mapped(item, self.column.type, bound, "BOUND", SAME) for item in values.items]))

    @property
    def sides(self) -> tuple[int, ...]:
        """Return the bounds that an equality has to test."""
        return (LOW, HIGH) if self.function == "instant_bound" and not self.exact else (LOW,)


def _inverse(context: BindContext, node: Typed, *, is_join_key: bool = False) -> _Inverse | None:
    """Recognize a conversion of a column that keeps the order of its values.

    is_join_key  it is equated with another column, so the engine can build an index that the column lacks"""
    if not isinstance(node, Op) or len(node.args) != 1:
        return None
    operation, (inner,) = node.operation, node.args
    if operation is SAME and node.name == "CONVERT":
        return _inverse(context, inner, is_join_key=is_join_key)
    if isinstance(operation, Followed):
        if _is_plain(inner):
            assert isinstance(inner, ColumnRef)
            return _Inverse(inner, operation.text, exact=True)
        found = _inverse(context, inner)
        return replace(found, suffix=operation.text) if found is not None and not found.suffix else None
    if not isinstance(inner, ColumnRef) or not _is_plain(inner):
        return None
    if converted_instant(node) is not None:
        zone = context.scope.time_zone
        return _Inverse(inner, "", "instant_bound", (zone,), exact=zone.startswith(("+", "-")))
    is_rescaled = isinstance(operation, (Rescaled, RescaledUnsigned))
    if inner.type.kind not in EXACT_KINDS or not (_is_indexed(inner) or is_join_key and is_rescaled):
        return None
    form = runtime_scale(inner), number_form(inner.type)
    if isinstance(operation, (Rescaled, RescaledUnsigned)) and operation.at <= operation.scale:
        return _Inverse(inner, "", "number_bound", (operation.scale, *form))
    if isinstance(operation, (Real, Cast, Converted)) and node.type.kind is Kind.DOUBLE and node.type.scale >= _SCALE_NOT_FIXED:
        return _Inverse(inner, "", "number_bound", (0, *form), discrete=False)
    return None


def _is_plain(node: Typed) -> bool:
    return isinstance(node, ColumnRef) and (node.column is None or not node.column.secret)


def _is_indexed(column: ColumnRef) -> bool:
    """Tell whether an index may have the column.  The table behind a view's column is not known here."""
    if column.column is None or column.column.secret:
        return False
    if column.table is None:
        return True
    name = column.column.name.lower()
    indexes = [index for index in column.table.indexes if index.kind not in ("FULLTEXT", "SPATIAL")]
    return any(part.column.lower() == name for index in indexes for part in index.parts)


def _is_indexed_integer(node: Typed) -> bool:
    return isinstance(node, ColumnRef) and node.type.kind in INTEGERS and _is_indexed(node)


def _is_search_value(node: Typed, column: ColumnRef) -> bool:
    """Tell whether a value is known before the column's row is read, and may be computed more than once."""
    return not mentions(node, column.source) and _is_repeatable(node)


def _is_repeatable(node: Typed) -> bool:
    if not isinstance(node, Op):
        return isinstance(node, (ColumnRef, Const, Slot, SessionValue, ValueList))
    if node.deterministic:
        return all(map(_is_repeatable, node.args))
    return any(isinstance(arg, SessionValue) and arg.name in ("now", "utc_now") for arg in node.args)


def _reads_columns(node: Typed) -> bool:
    return isinstance(node, ColumnRef) or isinstance(node, Op) and any(map(_reads_columns, node.args))


def _compared(column: Typed, operator: str, value: Typed) -> Typed:
    collation = collation_beside(column, column.type.collation) if column.type.kind in CHARS else ""
    return Op(BOOL_TYPE, operator != "<=>", operator, (column, value), Comparison(operator, collation))


def _untyped(node: Typed) -> Typed:
    """Hide the engine's column type, which would keep the index of a BIGINT UNSIGNED column from being searched."""
    return Op(node.type, node.nullable, "UNTYPED", (node,), Native("UNTYPED"))


# ── comparisons ──────────────────────────────────────────────────────────────────────────────────────────────────


def _comparison(context: BindContext, test: Op, operation: Comparison) -> Typed:
    operator, (left, right) = operation.operator, test.args
    implied: list[Typed] = []
    rest: Typed = test
    for side, facing, value in ((left, operator, right), (right, MIRRORED.get(operator, operator), left)):
        if isinstance(side, (Slot, Const)):
            continue
        inverse = _inverse(context, side, is_join_key=operator == "=" and _reads_columns(value))
        if inverse is None:
            implied += _implied_by_unconverted(side, facing, value, operation.collation)
        elif _is_search_value(value, inverse.column):
            if inverse.exact and not _reads_columns(value):
                return _compared(inverse.column, facing, inverse.bound(value, LOW))
            implied += _bounds(inverse, facing, value)
            if facing in (*_LOWER_BOUNDS, *_UPPER_BOUNDS) and not _reads_columns(value):
                # Rows strictly beyond the other bound pass without being converted.
                surely = _compared(inverse.column, facing[0], inverse.bound(value, HIGH if facing in _LOWER_BOUNDS else LOW))
                rest = any_of([surely, test]) if inverse.function == "instant_bound" else test
    if not implied:
        return rest
    # If no index serves a join, its test rejects a pair of rows at less cost than the bounds do.
    return all_of([rest, *implied] if _reads_columns(left) and _reads_columns(right) else [*implied, rest])


def _bounds(inverse: _Inverse, operator: str, value: Typed) -> list[Typed]:
    column = inverse.column
    # The planner prefers any range of constants to a range for each row of a join, so a join searches for both bounds.
    if inverse.discrete and (operator == "<=>" or operator == "=" and (len(inverse.sides) == 1 or _reads_columns(value))):
        tests = [_compared(column, operator, inverse.bound(value, side)) for side in inverse.sides]
        return tests if len(tests) == 1 else [any_of(tests)]
    if operator == "<=>":
        return [any_of([all_of(_bounds(inverse, "=", value)), is_test(column, "NULL", False)])]
    bounds = [_compared(column, ">=", inverse.bound(value, LOW))] if operator in ("=", *_LOWER_BOUNDS) else []
    return bounds + ([_compared(column, "<=", inverse.bound(value, HIGH))] if operator in ("=", *_UPPER_BOUNDS) else [])


def _implied_by_unconverted(side: Typed, operator: str, value: Typed, collation: str) -> list[Typed]:
    if isinstance(side, ColumnRef) and side.type.is_big_unsigned:
        typed = isinstance(value, (ColumnRef, Op)) and not value.type.is_big_unsigned and operator != "<>"
        wanted = typed and _is_indexed(side) and _is_search_value(value, side)
        return [_compared(side, operator, _untyped(value))] if wanted else []
    if isinstance(side, ColumnRef) and operator == "=" and _is_own_collation(side, value, collation):
        return _equal_prefixes(side, value)
    column = _compared_more_strictly(side, collation) if operator in _EQUALITIES else None
    if column is None or not _is_search_value(value, column):
        return []
    return [_compared(column, operator, _as_text(value, column))]


def _is_own_collation(column: ColumnRef, value: Typed, collation: str) -> bool:
    """Tell whether a comparison uses the column's collation.  Where it names none, either operand's may be meant."""
    if collation:
        return collation == column.type.collation
    return not isinstance(value, (ColumnRef, Op)) or value.type.collation == column.type.collation


def _equal_prefixes(column: ColumnRef, value: Typed) -> list[Typed]:
    """Compare the prefixes that indexes hold in place of the whole column: unique ones, and those on TEXT and BLOB."""
    if column.table is None or not _is_plain(column) or not (column.type.collation or "").endswith(_BY_CHARACTER):
        return []
    lengths = {
        part.length
        for index in column.table.indexes
        for part in index.parts
        if part.length and part.column.lower() == column.name.lower() and (index.unique or column.type.kind in _LARGE_STRINGS)
    }
    if not lengths or not _is_search_value(value, column):
        return []

    def cut(node: Typed, length: int) -> Typed:
        return Op(column.type, True, "PREFIX", (node,), CallbackFunction("substr", (1, length)))

    # An empty BLOB's substr() is NULL, on both sides.
    return [_compared(cut(column, length), "<=>", cut(value, length)) for length in sorted(lengths)]


def _text_column(node: Typed) -> ColumnRef | None:
    """Return the indexed text column that `node` is, with another collation or as UTF-8 bytes."""
    while isinstance(node, Op) and len(node.args) == 1:
        keeps_bytes = node.operation is SAME and node.type.kind in BYTES and node.args[0].type.kind in BYTES
        if not keeps_bytes and not isinstance(node.operation, Collated) and node.operation != Cast("BLOB"):
            return None
        node = node.args[0]
    if not isinstance(node, ColumnRef) or node.type.kind not in CHARS or not _is_indexed(node):
        return None
    stored = node.column.sql_type if node.column is not None else node.type
    return node if stored.kind in CHARS and stored.collation == node.type.collation else None  # the index has that order


def _compared_more_strictly(side: Typed, collation: str) -> ColumnRef | None:
    """Return the text column of a comparison by bytes or code points, which implies equality in its own collation."""
    column = _text_column(side)
    if column is None:
        return None
    if side.type.kind in BYTES:
        return column if is_utf8(column.type) else None
    if not collation.endswith("_bin") or collation == column.type.collation or not collation.startswith("utf"):
        return None
    own, strict = find_collation(column.type.collation), find_collation(collation)
    return column if own is not None and strict is not None and (own.pad or not strict.pad) else None


def _as_text(value: Typed, column: ColumnRef) -> Typed:
    if value.type.kind in BYTES:
        return Op(column.type, value.nullable, "BOUND", (value,), CallbackFunction("read_", ("utf-8",)))
    while isinstance(value, Op) and isinstance(value.operation, Collated):
        value = value.args[0]
    return Op(column.type, value.nullable, "COLLATE", (value,), Collated(column.type.collation))


def _between(context: BindContext, test: Op) -> Typed:
    value, low, high = test.args
    if not all(map(_is_repeatable, test.args)) or all(_inverse(context, arg) is None for arg in test.args):
        return test
    halves = [Op(BOOL_TYPE, True, op, (value, end), Comparison(op)) for op, end in ((">=", low), ("<=", high))]
    return all_of([with_index_conditions(context, half) for half in halves])


def _among(context: BindContext, test: Op, collation: str) -> Typed:
    operand, *items = test.args
    inverse = _inverse(context, operand)
    column = inverse.column if inverse is not None else _compared_more_strictly(operand, collation)
    if column is None or not all(_is_search_value(item, column) for item in items):
        return test
    among = Among((collation_beside(column, column.type.collation) if column.type.kind in CHARS else "",))
    if inverse is None:
        texts = [item if isinstance(item, ValueList) else _as_text(item, column) for item in items]
        return all_of([replace(test, args=(column, *texts), operation=among), test])
    if not inverse.discrete:
        ranges = [] if isinstance(items[0], ValueList) else [all_of(_bounds(inverse, "=", item)) for item in items]
        return all_of([any_of(ranges), test]) if ranges else test
    if isinstance(items[0], ValueList):
        if inverse.function == "number_bound":  # its results may be bytes, which a list cannot hold
            return test
        lists = [[inverse.listed_bounds(items[0], side)] for side in inverse.sides]
    else:
        lists = [[inverse.bound(item, side) for item in items for side in inverse.sides]]
    tests: list[Typed] = [replace(test, args=(column, *each), operation=among) for each in lists]
    found = tests[0] if len(tests) == 1 else any_of(tests)
    return found if inverse.exact else all_of([found, test])


def _among_rows(test: QueryOp) -> Typed:
    """Let `unsigned_column IN (SELECT integer …)` search the column's index."""
    query, operation = test.query, test.operation
    if not isinstance(operation, InSubquery) or operation.alias or len(test.args) != 1 or not isinstance(query, BoundSelect):
        return test
    (column,), (output,) = test.args, query.outputs
    if not isinstance(column, ColumnRef) or not column.type.is_big_unsigned or output.expr.type.is_big_unsigned:
        return test
    return replace(test, query=replace(query, outputs=(replace(output, expr=_untyped(output.expr)),)))


def _is_test(test: Op, operation: Is, *, of_outer_join: bool) -> Typed:
    (operand,) = test.args
    if operation.what == "FALSE" and not operation.negated and _is_indexed_integer(operand):
        return _compared(operand, "=", Const(BIGINT_TYPE, False, 0))
    if operation.what != "NULL":
        return test
    if (instant := converted_instant(operand)) is not None:
        return replace(test, args=(instant,))
    return test if of_outer_join else with_zero_dates_as_null(test)


def with_zero_dates_as_null(test: Typed, under_not: bool = False) -> Typed:
    """Make IS NULL in a condition find the zero date of a NOT NULL column, because ODBC drivers show that date as NULL.

    under_not  an odd number of NOTs encloses the test.  MariaDB removes them first, so the rule then applies to IS NOT NULL."""
    if not isinstance(test, Op):
        return test
    if test.name in ("AND", "OR", "NOT"):
        args = with_parts(test.args, partial(with_zero_dates_as_null, under_not=under_not != (test.name == "NOT")))
        return test if args is test.args else replace(test, args=args)
    if not isinstance(test.operation, Is) or test.operation.what != "NULL" or test.operation.negated != under_not:
        return test
    (operand,) = test.args
    if not isinstance(operand, ColumnRef) or operand.column is None:
        return test
    if operand.column.nullable or operand.type.kind not in (Kind.DATE, Kind.DATETIME):
        return test
    zero = _compared(operand, "<>" if under_not else "=", Const(operand.type, False, implicit_default(operand.column)))
    return (all_of if under_not else any_of)([test, zero]) if operand.nullable or operand.table is None else zero


# ── OR over several tables ───────────────────────────────────────────────────────────────────────────────────────


def _conditions_by_table(test: Op) -> list[Typed]:
    """Derive `a.x = 1 OR a.x = 2` from `a.x = 1 AND b.y = 2 OR a.x = 2 AND b.y = 1`, so that a join filters `a` early."""
    if len(test.args) > _OR_BRANCHES_MAX or len(sources_read(test)) < 2:
        return []
    branches = [
        [(sources_read(term), term) for term in conjuncts(arg) if _is_repeatable(term) and is_leakproof(term)]
        for arg in test.args
    ]
    implied = []
    for source in sorted({source for sources, _ in branches[0] for source in sources}):
        own = [[term for sources, term in branch if sources == {source}] for branch in branches]
        if all(own):
            implied.append(any_of([all_of(terms) for terms in own]))
    return implied


# ── keyset pagination ────────────────────────────────────────────────────────────────────────────────────────────


def _with_paging_bound(test: Op) -> Typed:
    """Add `a >= min(x, y)` to `a > x OR (a = y AND …)`, so that one index range gives the rows in order."""
    if len(test.args) > _PAGING_BRANCHES_MAX:
        return test
    branches = [[found for term in conjuncts(arg) if (found := _column_test(term)) is not None] for arg in test.args]
    for column, operator, _ in [each for branch in branches for each in branch]:
        if operator not in (*_LOWER_BOUNDS, *_UPPER_BOUNDS):
            continue
        alike = ("=", *(_LOWER_BOUNDS if operator in _LOWER_BOUNDS else _UPPER_BOUNDS))
        values = [next((v for c, op, v in branch if c == column and op in alike), None) for branch in branches]
        known = [value for value in values if value is not None]
        if len(known) == len(values) and any(len(conjuncts(arg)) > 1 for arg in test.args):
            return all_of([_compared(column, alike[2], _outermost(column, known, greatest=operator in _UPPER_BOUNDS)), test])
    return test


def _column_test(term: Typed) -> tuple[ColumnRef, str, Typed] | None:
    """Return the parts of a comparison of an indexed column with a constant, in the column's collation."""
    if not isinstance(term, Op) or not isinstance(term.operation, Comparison) or term.operation.collation:
        return None
    column, value = term.args
    if not isinstance(column, ColumnRef) or not _is_indexed(column) or _reads_columns(value) or not _is_repeatable(value):
        return None
    return column, term.operation.operator, value


def _outermost(column: ColumnRef, values: Sequence[Typed], *, greatest: bool) -> Typed:
    """Return the least or greatest of the values that are not NULL."""
    known = [Op(column.type, True, "COALESCE", (value, *values), Native("COALESCE")) for value in values]
    collation = column.type.collation if column.type.kind in CHARS else ""
    return Op(column.type, True, "BOUND", tuple(known), GreatestOrLeast(greatest, collation))


# ── LIKE ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def _like(context: BindContext, test: Op, operation: Like) -> Typed:
    """Add the range of the pattern's prefix.

    A plan with the range would be slow for a pattern such as '%x', so such an argument has the statement planned again."""
    operand, pattern, *given = test.args
    column = _like_column(operand, operation.collation)
    if column is None or column.type.kind in _LARGE_STRINGS or not all(_is_search_value(arg, column) for arg in test.args[1:]):
        return test
    collation = column.type.collation if column.type.kind in CHARS else "binary"
    checked = _with_prefix_check(context, pattern, collation)
    if checked is None:
        return test
    args = (checked, given[0] if given else Const(varchar(1), False, "\\" if operation.escaped else ""))
    bounds = [CallbackFunction("like_bound", (collation, column.type.length, side)) for side in (LOW, HIGH)]
    low, high = (Op(column.type, True, "BOUND", args, bound) for bound in bounds)
    return all_of([_compared(column, ">=", low), _compared(column, "<=", high), test])


def _like_column(operand: Typed, collation: str) -> ColumnRef | None:
    """Return the indexed column whose own order keeps the matches of a prefix together."""
    if isinstance(operand, ColumnRef) and operand.type.kind in BYTES:
        return operand if _is_indexed(operand) else None
    column = _text_column(operand)
    if column is None or collation == "binary" and not is_utf8(column.type):
        return None
    is_strict = collation == "binary" or collation.startswith("utf") and collation.endswith("_bin")
    return column if is_strict or collation == column.type.collation else None


def _with_prefix_check(context: BindContext, pattern: Typed, collation: str) -> Typed | None:
    """Return the pattern with a check of its leading constant, such as the argument in CONCAT(?, '%'); None if that is known
    to give no prefix.  The check only chooses the plan: the bounds hold for every pattern."""
    if isinstance(pattern, Op) and pattern.args:
        first = _with_prefix_check(context, pattern.args[0], collation)
        return None if first is None else replace(pattern, args=(first, *pattern.args[1:]))
    if isinstance(pattern, Const):
        return pattern if _has_prefix(pattern.value, collation) else None
    if not isinstance(pattern, (Slot, SessionValue)) or context.again.constants_by_row:
        return None
    if not _can_be_planned_again(context.statement):
        return pattern
    return replace(pattern, convert=(*pattern.convert, partial(_require_prefix, collation)))


def _can_be_planned_again(statement: ast.Statement | None) -> bool:
    """Return whether the statement can restart.  The value of SET or DO is computed in mid-statement, so it cannot."""
    if isinstance(statement, ast.QueryStatement):
        return not statement.is_value
    return isinstance(statement, (ast.Insert, ast.Update, ast.Delete))


def _has_prefix(pattern: Stored, collation: str) -> bool:
    return not isinstance(pattern, (str, bytes)) or like_range(pattern, "", collation) is not None


def _require_prefix(collation: str, pattern: Stored) -> Stored:
    if not _has_prefix(pattern, collation):
        raise ConstantRefused(error("WRONG_ARGUMENTS", "LIKE"))
    return pattern
