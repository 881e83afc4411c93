"""Arithmetic, comparison, logic and bit operators: result types as MariaDB's, computed exactly.

Integers and narrow DECIMALs are SQLite integers, so + - * % and comparison are SQLite's own, watched by `ck` (BIGINT) and
`ckd` (DECIMAL) where a result might leave 64 bits: `ck` raises error 1690, `ckd` has the statement computed again in
28-byte decimals.  Source of the result types: MariaDB Knowledge Base, "Arithmetic Operators".
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.errors import error
from fauna.ir.expressions import ColumnRef, Const, Convert, Op, Slot, Typed, ValueList, all_of, is_fixed, runtime_scale
from fauna.ir.operations import (
    NOT,
    OR,
    PLAIN,
    SAME,
    Among,
    Arithmetic,
    Between,
    Comparison,
    Is,
    Like,
    Logic,
    Native,
    Numbers,
    Quotient,
    WideProduct,
)
from fauna.parser.long_lists import LISTED_MIN
from fauna.sql.bind.context import BindContext, ListOutOfPlace
from fauna.sql.bind.expressions import extracted
from fauna.sql.bind.expressions.coerce import (
    Constant,
    coercible_as_text,
    converted,
    exact_number,
    hex_number,
    is_hex,
    is_never_negative,
    mapped,
    numeric_operand,
    ordered_as_text,
    rescaled,
    retyped,
    to_bits,
    to_boolean,
    to_bytes,
    to_date,
    to_datetime,
    to_integer,
    to_real,
    to_text,
    to_time,
    wide_of,
)
from fauna.sql.bind.expressions.declared import compared_word, in_declared_form, must_not_meet_numbers
from fauna.sql.bind.expressions.enum_members import has_equal_members, is_member_text, member_positions
from fauna.sql.bind.expressions.exact_constants import constants_against
from fauna.sql.bind.expressions.fixed_floats import as_displayed, real_type
from fauna.sql.bind.expressions.forms import are_formless, form_of
from fauna.sql.bind.expressions.instants import all_instants, instant_of
from fauna.sql.bind.expressions.json_comparison import as_json_values
from fauna.sql.bind.expressions.merge import aggregate_collation, operand_length, operand_precision, precision_of
from fauna.sql.bind.expressions.ordering import compared_by
from fauna.sql.bind.expressions.years import as_plain_number, with_years
from fauna.sql.bind.security.hashed import compared, is_comparable, must_not_have
from fauna.sql.convert import Mode, conversion
from fauna.sql.convert.temporal import zero_datetime
from fauna.sqltypes import (
    BIGINT_TYPE,
    BOOL_TYPE,
    BYTES,
    CHARS,
    FLOATS,
    INT64_MAX,
    INTEGERS,
    NULL_TYPE,
    NUMERIC,
    STRINGS,
    TEMPORAL,
    UBIGINT_TYPE,
    Kind,
    SqlType,
    Stored,
    datetime_type,
    decimal_type,
    from_unsigned,
    time_type,
)

SMALL_INTS = frozenset({Kind.TINYINT, Kind.SMALLINT, Kind.MEDIUMINT, Kind.INT, Kind.YEAR})
EXACT_KINDS = INTEGERS | {Kind.DECIMAL, Kind.YEAR, Kind.BIT}


# ── arithmetic ───────────────────────────────────────────────────────────────────────────────────────────────────


def arithmetic(b: BindContext, op: str, left: Typed, right: Typed) -> Typed:
    """Bind + - * / DIV %."""
    must_not_meet_numbers((left, right), op)
    if op == "DIV":
        left, right = _exact_text(left), _exact_text(right)
    left, right = numeric_operand(left), numeric_operand(right)
    nullable = left.nullable or right.nullable or op in ("/", "DIV", "%")
    if op == "/":
        return _divide(b, left, right)
    if op == "DIV":
        return _divide_whole(b, left, right)
    if left.type.kind in FLOATS or right.type.kind in FLOATS:
        return _real_arithmetic(op, left, right, nullable)
    if left.type.kind is Kind.DECIMAL or right.type.kind is Kind.DECIMAL:
        return _decimal_arithmetic(b, op, left, right, nullable)
    if op == "-" and "NO_UNSIGNED_SUBTRACTION" in b.scope.sql_mode and _has_unsigned(left, right):
        return Op(BIGINT_TYPE, nullable, op, (left, right), Arithmetic(op, "SIGNED"))
    return _integer_arithmetic(op, left, right, nullable)


def _real_arithmetic(op: str, left: Typed, right: Typed, nullable: bool) -> Typed:
    return Op(real_type(left, right), nullable, op, (to_real(left), to_real(right)), Arithmetic(op, "REAL"))


def _has_unsigned(left: Typed, right: Typed) -> bool:
    return left.type.unsigned or right.type.unsigned or Kind.BIT in (left.type.kind, right.type.kind)


def _integer_arithmetic(op: str, left: Typed, right: Typed, nullable: bool) -> Typed:
    unsigned = _has_unsigned(left, right)
    if op == "%":
        unsigned = left.type.unsigned
        result = integer_of(operand_length(left), unsigned) if left.type.kind in INTEGERS else BIGINT_TYPE
        if left.type.is_big_unsigned or right.type.is_big_unsigned:
            return Op(UBIGINT_TYPE if unsigned else BIGINT_TYPE, True, op, (left, right), Arithmetic(op, "UNSIGNED"))
        return Op(result, True, op, (left, right), Arithmetic(op, "INTEGER"))
    lp, rp = operand_precision(left), operand_precision(right)
    precision = lp + rp if op == "*" else max(lp, rp) + 1
    small = left.type.kind in SMALL_INTS and right.type.kind in SMALL_INTS
    if unsigned:
        result = integer_of(min(precision, 21), True)
        both_32_bits = all(n.type.kind is Kind.INT and n.type.unsigned for n in (left, right))
        fits = small and (op == "+" or op == "*" and not both_32_bits) and is_never_negative(left) and is_never_negative(right)
        return Op(result, nullable, op, (left, right), Arithmetic(op, "FITTING" if fits else "UNSIGNED"))
    result = integer_of(min(precision + 1, 21), False)
    return Op(result, nullable, op, (left, right), Arithmetic(op, "FITTING" if small else "INTEGER"))


def integer_of(length: int, unsigned: bool) -> SqlType:
    """Return INT if that many characters surely fit one, otherwise BIGINT, as MariaDB types integer results."""
    return SqlType(Kind.INT if length < 10 else Kind.BIGINT, length, unsigned=unsigned)


def _decimal_arithmetic(b: BindContext, op: str, left: Typed, right: Typed, nullable: bool) -> Typed:
    ls, rs = _scale(left), _scale(right)
    lp, rp = precision_of(left.type), precision_of(right.type)
    run_l, run_r = runtime_scale(left), runtime_scale(right)
    if op == "*":
        scale, run = min(ls + rs, 38), run_l + run_r
        precision = lp + rp
    else:
        scale, run = max(ls, rs), max(run_l, run_r)
        precision = max(lp - ls, rp - rs) + scale + (1 if op in "+-" else 0)
    wide = (
        left.type.wide
        or right.type.wide
        or left.type.is_big_unsigned
        or right.type.is_big_unsigned
        or (b.again.wide and precision > 18)
        or run > 38
    )
    result = decimal_type(precision, scale, unsigned=left.type.unsigned and right.type.unsigned and op != "-", wide=wide)
    if op != "*":
        left, right = _at_scale(left, run, wide), _at_scale(right, run, wide)
    elif wide:
        left, right = wide_of(left), wide_of(right)
    extra = run - scale
    if op == "*" and run > 38:
        left, right = wide_of(left), wide_of(right)
        return Op(result, nullable, op, (left, right), WideProduct(run, scale))
    if wide:
        return Op(result, nullable, op, (left, right), Arithmetic(op, "WIDE"), extra)
    if op == "%":
        return Op(result, True, op, (left, right), Arithmetic(op, "INTEGER"), extra)
    return Op(result, nullable, op, (left, right), Arithmetic(op, "FITTING" if precision + extra <= 18 else "NARROW"), extra)


def _scale(node: Typed) -> int:
    return node.type.scale if node.type.kind is Kind.DECIMAL else 0


def _at_scale(node: Typed, scale: int, wide: bool) -> Typed:
    """Rescale `node` to `scale` digits; its type keeps the precision for further checks."""
    precision = min(precision_of(node.type) - _scale(node) + scale, 65)
    return rescaled(node, scale, decimal_type(precision, min(scale, 38), wide=wide))


def _divide(b: BindContext, left: Typed, right: Typed) -> Typed:
    if left.type.kind in FLOATS or right.type.kind in FLOATS:
        real = real_type(left, right, increment=b.scope.div_precision_increment)
        return Op(real, True, "/", (to_real(left), to_real(right)), Arithmetic("/", "REAL"))
    increment = b.scope.div_precision_increment
    scale = min(_scale(left) + increment, 38)
    precision = min(precision_of(left.type) + _scale(right) + increment, 65)
    left, right = (wide_of(n) if n.type.is_big_unsigned else n for n in (left, right))
    result, extra, quotient = division(b, left, right, scale, precision)
    return Op(result, True, "/", (left, right), quotient, extra)


def division(b: BindContext, left: Typed, right: Typed, scale: int, precision: int) -> tuple[SqlType, int, Quotient]:
    """Return the result type, extra digits and operation of an exact quotient with `scale` shown digits."""
    # MariaDB computes in words of nine digits: as many as both operands have together, and enough for the shown digits.
    words = -(-runtime_scale(left) // 9) - (-runtime_scale(right) // 9)
    needed = -(-(runtime_scale(left) + runtime_scale(right) + scale - _scale(left)) // 9)
    # Each division of a chain would add a word, so a chain is limited to two words and a single division to three.
    is_chained = runtime_scale(left) > _scale(left) or runtime_scale(right) > _scale(right)
    run = max(-(-scale // 9), min(max(words, needed), 2 if is_chained else 3)) * 9
    big = left.type.is_big_unsigned or right.type.is_big_unsigned
    wide = left.type.wide or right.type.wide or b.again.wide or big or run >= 18
    unsigned = left.type.unsigned and right.type.unsigned
    result = decimal_type(precision, scale, unsigned=unsigned, wide=wide)
    return result, run - scale, Quotient(runtime_scale(left), runtime_scale(right), run, wide)


def _beside_double(node: Typed) -> Typed:
    """Return an operand of DIV as a number, or as its digits if a DOUBLE would lose some."""
    if node.type.kind is Kind.DECIMAL and runtime_scale(node) == node.type.scale:
        return to_text(node, "utf8mb4_bin")
    if node.type.kind in INTEGERS:
        return to_text(node, "utf8mb4_bin") if node.type.is_big_unsigned else node
    return to_real(node)


def _divide_whole(b: BindContext, left: Typed, right: Typed) -> Typed:
    unsigned = left.type.unsigned or right.type.unsigned
    whole = precision_of(left.type) - _scale(left) + _scale(right)
    if left.type.kind in FLOATS or right.type.kind in FLOATS:
        whole = 9 if all(isinstance(n, Const) or isinstance(n, Slot) and n.literal for n in (left, right)) else 20
        unsigned = unsigned and all(map(is_never_negative, (left, right)))  # a negative quotient is returned, not refused
    result = integer_of(min(whole, 20), unsigned)
    if left.type.kind in FLOATS or right.type.kind in FLOATS:
        return Op(result, True, "DIV", (_beside_double(left), _beside_double(right)), Arithmetic("DIV", "REAL"))
    # A negative quotient of an unsigned operand is an error, which the unsigned operations raise.
    big = left.type.is_big_unsigned or right.type.is_big_unsigned or unsigned and not all(map(is_never_negative, (left, right)))
    if left.type.kind is Kind.DECIMAL or right.type.kind is Kind.DECIMAL:
        run = max(runtime_scale(left), runtime_scale(right))
        wide = left.type.wide or right.type.wide or big or b.again.wide
        left, right = _at_scale(left, run, wide), _at_scale(right, run, wide)
        numbers: Numbers = ("WIDE UNSIGNED" if unsigned else "WIDE") if wide else "INTEGER"
        return Op(result, True, "DIV", (left, right), Arithmetic("DIV", numbers))
    return Op(result, True, "DIV", (left, right), Arithmetic("DIV", "UNSIGNED" if big else "INTEGER"))


def negated(b: BindContext, node: Typed) -> Typed:
    """Bind unary minus."""
    node = numeric_operand(node)
    kind = node.type.kind
    if kind in FLOATS:
        return mapped(node, SqlType(Kind.DOUBLE, 23, node.type.scale), _minus, "NEG", Arithmetic("NEG", "FITTING"))
    if kind is Kind.DECIMAL:
        result, extra = node.type.with_(unsigned=False), runtime_scale(node) - node.type.scale
        if node.type.wide:
            return Op(result, node.nullable, "NEG", (node,), Arithmetic("NEG", "WIDE"), extra)
        return mapped(node, result, _minus, "NEG", Arithmetic("NEG", "FITTING"), extra=extra)
    if _may_be_least_literal(node):
        return negated(b, wide_of(node))
    if isinstance(node, (Slot, Const)) and (isinstance(node, Const) or node.literal):
        if node.type.is_big_unsigned:
            # 9223372036854775808 is BIGINT UNSIGNED, yet -9223372036854775808 is a BIGINT.
            return mapped(node, BIGINT_TYPE, _negate_unsigned, "NEG", Arithmetic("NEG", "UNSIGNED"))
        signed = node.type.with_(unsigned=False, length=node.type.length + 1)
        return mapped(node, signed, _negate_integer, "NEG", Arithmetic("NEG", "INTEGER"))
    if node.type.is_big_unsigned:
        if isinstance(node, Slot):  # a parameter is a constant, whose negation MariaDB makes a DECIMAL
            return negated(b, wide_of(node))
        return Op(BIGINT_TYPE, node.nullable, "NEG", (node,), Arithmetic("NEG", "UNSIGNED"))
    if kind in SMALL_INTS:
        return Op(integer_of(operand_length(node) + 1, False), node.nullable, "NEG", (node,), Arithmetic("NEG", "FITTING"))
    return Op(BIGINT_TYPE, node.nullable, "NEG", (node,), Arithmetic("NEG", "INTEGER"))


def _minus(value: Stored) -> Stored:
    return None if value is None else -value  # type: ignore[operator]


def _may_be_least_literal(node: Typed) -> bool:
    """Return whether the literal may be -9223372036854775808, the only BIGINT whose absolute value is not one."""
    if isinstance(node, Slot):
        return bool(node.convert) and node.convert[-1] is _negate_unsigned
    return isinstance(node, Const) and node.type.kind is Kind.BIGINT and node.value == -(1 << 63)


def _negate_integer(value: Stored) -> Stored:
    """Negate an integer; the negation of -9223372036854775808 is not a BIGINT."""
    if value is None:
        return None
    assert isinstance(value, int)
    number = -value
    if number > INT64_MAX:
        raise error("DATA_OUT_OF_RANGE", "BIGINT", f"-({value!r})")
    return number


def _negate_unsigned(value: Stored) -> Stored:
    if value is None:
        return None
    number = -from_unsigned(value)  # type: ignore[arg-type]
    if number < -(1 << 63):
        raise error("DATA_OUT_OF_RANGE", "BIGINT", f"-{-number}")
    return number


_SHIFTS: Final = frozenset({"<<", ">>"})


def bitwise(op: str, left: Typed, right: Typed) -> Typed:
    left, right = to_bits(left), to_integer(right) if op in _SHIFTS else to_bits(right)
    return Op(UBIGINT_TYPE.with_(length=21), left.nullable or right.nullable, op, (left, right), Arithmetic(op, "BITS"))


def complement(node: Typed) -> Typed:
    node = to_bits(node)
    return Op(UBIGINT_TYPE.with_(length=21), node.nullable, "~", (node,), Arithmetic("~", "BITS"))


# ── comparison ───────────────────────────────────────────────────────────────────────────────────────────────────


def comparable(b: BindContext, operands: list[Typed], operation: str) -> tuple[list[Typed], str]:
    """Convert `operands` so that SQLite's comparison gives MySQL's result; also return the collation ('' for none)."""
    if are_formless(operands):
        operands = with_years(operands, operation)
    else:
        must_not_have(operation, operands)
        must_not_meet_numbers(operands, operation)
        operands = as_json_values(operands, operation)
        operands = compared_by(with_years(in_declared_form(operands), operation), compared_word(operands), operation)
    kinds = [n.type.kind for n in operands if n.type.kind is not Kind.NULL]
    if not kinds or INTEGERS.issuperset(kinds):
        return operands, ""
    if Kind.TIMESTAMP in kinds and operation not in ("greatest", "least"):  # they return an operand, as a local time
        operands = all_instants(b, operands) or operands
    if not TEMPORAL.isdisjoint(kinds):
        temporal = _temporal_operands(operands, kinds)
        if temporal is not None:
            return temporal, ""
    if STRINGS.issuperset(kinds):
        return _string_operands(b, operands, operation)
    return _number_operands([hex_number(n) if is_hex(n) else n for n in operands], operation), ""


def _string_operands(b: BindContext, operands: list[Typed], operation: str) -> tuple[list[Typed], str]:
    if operation in _EQUALITIES and CHARS.issuperset([n.type.kind for n in operands]):
        return operands, aggregate_collation(operands, operation, b.scope.collation)
    members = _member_operands(operands) if operation in _EQUALITIES else None
    if members is not None:
        return members, ""
    operands = coercible_as_text(operands)
    if any(n.type.kind in BYTES for n in operands):
        return [n if n.type.kind is Kind.NULL else to_bytes(n) for n in operands], ""
    collation = aggregate_collation(operands, operation, b.scope.collation)
    if operation in ("<", "<=", ">", ">=", "BETWEEN"):
        operands = [ordered_as_text(n) for n in operands]
    return [n if n.type.kind is Kind.NULL else to_text(n, collation) for n in operands], collation


_EQUALITIES: Final = frozenset({"=", "<=>", "<>", "!=", "IN"})


def _member_operands(operands: list[Typed]) -> list[Typed] | None:
    """Compare an ENUM column with constants for equality by position, so that its index is usable.  Ordering, and telling
    non-member constants apart, still need the texts.
    """
    columns = [n for n in operands if isinstance(n, ColumnRef) and n.type.kind is Kind.ENUM]
    if len(columns) != 1 or len(operands) < 2 or len(operands) > 2 and operands[0] is not columns[0]:
        return None
    column = columns[0]
    if has_equal_members(column.type) or not all(n is column or is_member_text(n, column.type) for n in operands):
        return None
    return [retyped(n, BIGINT_TYPE) if n is column else member_positions(n, column.type)[0] for n in operands]


def _among_equal_members(operand: Typed, items: list[Typed], negate: bool) -> Typed | None:
    """Bind `column IN (constants)` by positions, for an ENUM in which one text has several.  None: the operands are others."""
    if not isinstance(operand, ColumnRef) or operand.table is None or not has_equal_members(operand.type):
        return None
    if len(items) >= LISTED_MIN or not all(is_member_text(item, operand.type) for item in items):
        return None
    positions = [position for item in items for position in member_positions(item, operand.type)]
    nullable = operand.nullable or any(item.nullable for item in items)
    word = "NOT IN" if negate else "IN"
    return Op(BOOL_TYPE, nullable, word, (retyped(operand, BIGINT_TYPE), *positions), Among(("",), negate))


def _temporal_operands(operands: list[Typed], kinds: Sequence[Kind]) -> list[Typed] | None:
    temporal = [k for k in kinds if k in TEMPORAL]
    others = [n for n in operands if n.type.kind not in TEMPORAL and n.type.kind is not Kind.NULL]
    numbers = [n for n in others if n.type.kind not in STRINGS]
    if all(k is Kind.TIME for k in temporal):
        if numbers:
            return None
        return [n if n.type.kind is Kind.NULL else _compared_time(n) for n in operands]
    if all(k is Kind.DATE for k in temporal) and not others:
        return [n if n.type.kind is Kind.NULL else to_date(n) for n in operands]
    if all(k is Kind.DATE for k in temporal) and all(isinstance(n, Constant) for n in others):
        return _date_against_constants(operands)
    scale = max((n.type.scale for n in operands if n.type.kind in TEMPORAL), default=0)
    if others and not all(isinstance(n, Constant) for n in others):
        scale = 6
    out = []
    for node in operands:
        if node.type.kind is Kind.NULL:
            out.append(node)
        elif node.type.kind in TEMPORAL:
            out.append(to_datetime(node, scale))
        else:
            out.append(_datetime_constant(node, scale))
    return out


def _compared_time(node: Typed) -> Typed:
    return converted(node, time_type(6), Mode.COMPARED) if node.type.kind in STRINGS else to_time(node)


def _datetime_constant(node: Typed, scale: int) -> Typed:
    """Convert a constant for comparison with a DATETIME column.  A longer fraction is kept, and sorts correctly as text."""
    if not isinstance(node, Constant):
        target = datetime_type(scale)
        if node.type.kind in STRINGS:
            return converted(node, target, Mode.COMPARED)
        zero = Const(target, False, zero_datetime(scale))  # what a number that is no date counts as
        date = Op(target, False, "COALESCE", (to_datetime(node, scale), zero), Native("COALESCE"))
        return Op(target, node.nullable, "NVL2", (node, date, Const(target, True, None)), Native("NVL2"))
    convert = conversion(node.type, SqlType(Kind.DATETIME, 0, 6), Mode.COMPARED)
    assert convert is not None
    whole = 19 + (scale + 1 if scale else 0)
    no_date = _of_no_date(node, zero_datetime(scale))

    def trimmed(value: Stored) -> Stored:
        text = None if value is None else convert(value)
        if text is None:
            return no_date if value is not None else None
        assert isinstance(text, str)
        return text[:whole] if not text[whole:].strip("0.") else text

    return mapped(node, SqlType(Kind.DATETIME, 0, scale), trimmed, "DATETIME", SAME)


def _date_against_constants(operands: list[Typed]) -> list[Typed]:
    """Prepare a DATE column and constants: the column stays bare for its index, and a constant at midnight loses its time."""
    out = []
    for node in operands:
        if node.type.kind in TEMPORAL or node.type.kind is Kind.NULL:
            out.append(to_date(node) if node.type.kind is not Kind.NULL else node)
            continue
        convert = conversion(node.type, SqlType(Kind.DATETIME, 0, 6), Mode.COMPARED)
        assert convert is not None
        out.append(mapped(node, SqlType(Kind.DATE), _date_or_datetime(convert, _of_no_date(node, "0000-00-00")), "DATE", SAME))
    return out


def _of_no_date(node: Typed, zero: str) -> str | None:
    """Return the date that an invalid constant counts as: the zero date, if it is a number."""
    return zero if node.type.kind in NUMERIC else None


def _date_or_datetime(convert: Convert, no_date: str | None) -> Convert:
    def shorten(value: Stored) -> Stored:
        text = None if value is None else convert(value)
        if text is None:
            return no_date if value is not None else None
        assert isinstance(text, str)
        return text[:10] if text[10:] == " 00:00:00.000000" else text

    return shorten


def _exact_text(node: Typed) -> Typed:
    """Convert a string to a DECIMAL, because a DOUBLE would lose the digits of a large integer."""
    is_text = node.type.kind in CHARS or node.type.kind in BYTES and not is_hex(node)
    return converted(node, decimal_type(65, 30, wide=True)) if is_text else node


def _number_operands(operands: list[Typed], operation: str) -> list[Typed]:
    """Prepare numbers, and strings that are compared with numbers."""
    columns = [n for n in operands if n.type.kind is not Kind.NULL and not isinstance(n, Constant)]
    if (
        len(columns) == 1
        and columns[0].type.kind in EXACT_KINDS
        and all(isinstance(n, Constant) or n is columns[0] or n.type.kind is Kind.NULL for n in operands)
    ):
        against = constants_against(columns[0], operands, operation)
        if against is not None:
            return against
    if any(n.type.kind in EXACT_KINDS for n in operands) and not any(n.type.kind in FLOATS for n in operands):
        operands = [_exact_text(n) for n in operands]
    numbers = [n if n.type.kind is Kind.NULL else exact_number(n) for n in operands]
    if any(n.type.kind in FLOATS for n in numbers):
        return [n if n.type.kind is Kind.NULL else to_real(n) for n in numbers]
    if not any(n.type.kind is Kind.DECIMAL for n in numbers):
        return numbers
    scale = max(runtime_scale(n) for n in numbers if n.type.kind is not Kind.NULL)
    wide = any(n.type.wide or n.type.is_big_unsigned for n in numbers) or any(
        precision_of(n.type) - _scale(n) + scale > 18
        for n in numbers
        if n.type.kind is not Kind.NULL and runtime_scale(n) < scale
    )
    return [n if n.type.kind is Kind.NULL else _at_scale(n, scale, wide) for n in numbers]


def collation_beside(node: Typed, collation: str) -> str:
    """Return the collation to specify for comparing `node`; "" if it is a column that already has it."""
    if isinstance(node, ColumnRef) and node.table is not None and node.type.collation == collation and node.type.kind in CHARS:
        return collation if node.unwritten else ""
    return collation


def compare(b: BindContext, op: str, left: Typed, right: Typed) -> Typed:
    """Bind = <=> <> < <= > >= over scalars."""
    has_forms = not are_formless((left, right))
    if has_forms and (asked := compared(b, op, left, right)) is not None:
        return asked
    if op == "=" and (left.type.members or right.type.members):
        if among := _among_equal_members(left, [right], False) or _among_equal_members(right, [left], False):
            return among
    if has_forms:
        left, right = as_json_values([left, right], op)
        left, right = extracted.beside(left, right, both_json=form_of(left) == form_of(right) == "json")
    if has_forms or left.type.kind not in INTEGERS or right.type.kind not in INTEGERS:
        (left, right), collation = comparable(b, list(as_displayed(left, right)), op)
    else:
        collation = ""
    nullable = op != "<=>" and (left.nullable or right.nullable)
    said = collation_beside(left, collation) if collation else ""
    return Op(BOOL_TYPE, nullable, op, (left, right), Comparison(op, said) if said else PLAIN[op])


def between(b: BindContext, operand: Typed, low: Typed, high: Typed, negate: bool) -> Typed:
    if operand.type.kind is Kind.TIME and (low.type.kind in CHARS) != (high.type.kind in CHARS):
        within = all_of([compare(b, ">=", operand, low), compare(b, "<=", operand, high)])  # a string stays a time
        return not_(within) if negate else within
    (operand, low, high), collation = comparable(b, [operand, low, high], "BETWEEN")
    word = "NOT BETWEEN" if negate else "BETWEEN"
    nullable = operand.nullable or low.nullable or high.nullable
    return Op(BOOL_TYPE, nullable, word, (operand, low, high), Between(collation_beside(operand, collation), negate))


def in_list(b: BindContext, operand: Typed, items: list[Typed], negate: bool) -> Typed:
    if len(items) > 1 and is_fixed(operand):  # only a YEAR on the left gives constants a century
        items = [as_plain_number(item) for item in items]
    word = "NOT IN" if negate else "IN"
    if not is_comparable(operand) and (members := _among_equal_members(operand, items, negate)) is not None:
        return members
    if len(items) == 1:
        operand, items[0] = as_displayed(operand, items[0])
    forms = {_family(n) for n in items if n.type.kind is not Kind.NULL}
    is_stored = isinstance(operand, ColumnRef) and operand.table is not None
    is_key_lookup = is_stored and isinstance(items[0], Constant) and not negate  # it then waits like `=`
    is_equality = len(items) == 1 and (is_key_lookup or extracted.is_extracted(operand) or extracted.is_extracted(items[0]))
    is_mixed = len(forms) > 1 and not _one_class(operand, items) or _mixes_instants(b, operand, items)
    if is_mixed or is_comparable(operand) or is_equality:
        # MySQL compares pair by pair when the list mixes types, and reads a list of one value as `=`.
        tests = [compare(b, "=", operand, item) for item in items]
        result = any_of(tests)
        return not_(result) if negate else result
    (operand, *items), collation = comparable(b, [operand, *items], "IN")
    nullable = operand.nullable or any(i.nullable for i in items)
    among = Among((collation_beside(operand, collation),), negate)
    if b.packs_lists and len(items) >= LISTED_MIN and all(is_listable(item) for item in items):
        return Op(BOOL_TYPE, nullable, word, (operand, ValueList(NULL_TYPE, True, tuple(items))), among)
    return Op(BOOL_TYPE, nullable, word, (operand, *items), among)


def in_normalized_list(b: BindContext, operand: Typed, sample: Slot, negate: bool) -> Typed:
    """Bind `operand IN (…)` for a list that was normalized into the single argument of `sample`, whose kind all items have."""
    if is_comparable(operand):
        raise ListOutOfPlace
    (operand, item), collation = comparable(b, [operand, sample], "IN")
    if not isinstance(item, Slot) or not is_listable(item):
        raise ListOutOfPlace
    word = "NOT IN" if negate else "IN"
    values = ValueList(NULL_TYPE, True, (item,), 0)
    return Op(BOOL_TYPE, operand.nullable, word, (operand, values), Among((collation_beside(operand, collation),), negate))


def is_listable(node: Typed) -> bool:
    """Return whether a `ValueList` may hold the node: a constant that is stored as a number or as text."""
    kind = node.type.kind
    return isinstance(node, Constant) and kind not in BYTES and not node.type.wide and not node.type.is_big_unsigned


def rows_in_list(b: BindContext, operands: list[Typed], columns: list[list[Typed]], negate: bool) -> Typed | None:
    """Bind (a, b) IN ((1, 2), …), given the items by column; None if they must be compared row by row."""
    left: list[Typed] = []
    collations: list[str] = []
    values: list[list[Typed]] = []
    if any(is_comparable(operand) for operand in operands):
        return None
    for operand, items in zip(operands, columns, strict=True):
        if len({_family(n) for n in items if n.type.kind is not Kind.NULL}) > 1 and not _one_class(operand, items):
            return None
        (operand, *items), collation = comparable(b, [operand, *items], "IN")
        if not all(is_listable(item) for item in items):
            return None
        collations.append(collation_beside(operand, collation))
        left.append(operand)
        values.append(items)
    word = "NOT IN" if negate else "IN"
    rows = ValueList(NULL_TYPE, True, tuple([item for row in zip(*values, strict=True) for item in row]), len(left))
    return Op(BOOL_TYPE, True, word, (*left, rows), Among(tuple(collations), negate))


def _family(node: Typed) -> str:
    kind = node.type.kind
    if kind in STRINGS:
        return "string"
    if kind in TEMPORAL:
        return "temporal"
    return "real" if kind in FLOATS else "number"


def _mixes_instants(b: BindContext, operand: Typed, items: list[Typed]) -> bool:
    """Return whether a TIMESTAMP is compared with both instants and local times."""
    if instant_of(b, operand) is None:
        return False
    return len({instant_of(b, item) is None for item in items if item.type.kind is not Kind.NULL}) > 1


def _one_class(operand: Typed, items: list[Typed]) -> bool:
    return (
        _family(operand) in ("temporal", "number")
        and all(isinstance(i, Constant) for i in items)
        and operand.type.kind is not Kind.BIT
        and not (_family(operand) == "number" and any(i.type.kind in TEMPORAL for i in items))
        and not (operand.type.kind is Kind.TIME and any(i.type.kind in NUMERIC for i in items))
    )


def any_of(tests: list[Typed]) -> Typed:
    return Op(BOOL_TYPE, any(t.nullable for t in tests), "OR", tuple(tests), OR)


# ── logic ────────────────────────────────────────────────────────────────────────────────────────────────────────


def logic(op: str, left: Typed, right: Typed) -> Typed:
    left, right = to_boolean(left), to_boolean(right)
    return Op(BOOL_TYPE, left.nullable or right.nullable, op, (left, right), Logic(op))


def not_(node: Typed) -> Typed:
    node = to_boolean(node)
    return Op(BOOL_TYPE, node.nullable, "NOT", (node,), NOT)


def is_test(node: Typed, what: str, negate: bool) -> Typed:
    if what in ("NULL", "UNKNOWN"):
        operand = node if what == "NULL" else to_boolean(node)
        return Op(BOOL_TYPE, False, "IS NULL", (operand,), Is("NULL", negate))
    operand = to_boolean(node)
    return Op(BOOL_TYPE, False, f"IS {what}", (operand,), Is(what, negate))


def like(b: BindContext, operand: Typed, pattern: Typed, escape: Typed | None, negate: bool) -> Typed:
    """Bind LIKE under the operands' collation; byte strings compare byte by byte."""
    must_not_have("LIKE", [operand, pattern])
    operand, pattern = coercible_as_text([operand, pattern])
    if {operand.type.kind, pattern.type.kind} & (BYTES | {Kind.BIT}):
        collation, args = "binary", [to_bytes(operand), to_bytes(pattern)]
    else:
        collation = aggregate_collation([operand, pattern], "like", b.scope.collation)
        args = [to_text(operand, collation), to_text(pattern, collation)]
    if escape is not None:
        args.append(to_text(escape, collation))
    escaped = escape is not None or "NO_BACKSLASH_ESCAPES" not in b.scope.sql_mode
    nullable = operand.nullable or pattern.nullable
    return Op(BOOL_TYPE, nullable, "NOT LIKE" if negate else "LIKE", tuple(args), Like(collation, escaped, negate))
