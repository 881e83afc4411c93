"""SQLite text for arithmetic: native if the result must fit, checked by functions such as `ck`, or else FaunaDB's own."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.literals import sqlite_literal
from fauna.ir.operations import Arithmetic, LimitPlusOffset, NumberAfter, Quotient, Rounded, WideProduct
from fauna.sqltypes import to_wide

# {shown} is the expression as error 1690 prints it; any template with that placeholder may raise the error.
ARITHMETIC: Final[dict[tuple[str, str], str]] = {
    ("+", "FITTING"): "({0} + {1})",
    ("-", "FITTING"): "({0} - {1})",
    ("*", "FITTING"): "({0} * {1})",
    ("NEG", "FITTING"): "(-{0})",
    ("ABS", "FITTING"): "abs({0})",
    ("+", "INTEGER"): "ck({0} + {1}{shown})",
    ("-", "INTEGER"): "ck({0} - {1}{shown})",
    ("*", "INTEGER"): "ck({0} * {1}{shown})",
    ("DIV", "INTEGER"): "idiv({0}, {1}{shown})",
    ("%", "INTEGER"): "imod({0}, {1})",
    ("NEG", "INTEGER"): "ck(-{0}{shown})",
    ("ABS", "INTEGER"): "i_abs({0}{shown})",
    ("-", "SIGNED"): "s_sub({0}, {1}{shown})",
    ("+", "UNSIGNED"): "u_add({0}, {1}{shown})",
    ("-", "UNSIGNED"): "u_sub({0}, {1}{shown})",
    ("*", "UNSIGNED"): "u_mul({0}, {1}{shown})",
    ("DIV", "UNSIGNED"): "u_div({0}, {1}{shown})",
    ("%", "UNSIGNED"): "u_mod({0}, {1})",
    ("NEG", "UNSIGNED"): "u_neg({0}{shown})",
    ("|", "BITS"): "u_or({0}, {1})",
    ("&", "BITS"): "u_and({0}, {1})",
    ("^", "BITS"): "u_xor({0}, {1})",
    ("<<", "BITS"): "u_shl({0}, {1})",
    (">>", "BITS"): "u_shr({0}, {1})",
    ("~", "BITS"): "u_not({0})",
    ("+", "NARROW"): "ckd({0} + {1})",
    ("-", "NARROW"): "ckd({0} - {1})",
    ("*", "NARROW"): "ckd({0} * {1})",
    ("+", "WIDE"): "dec_add({0}, {1}{shown})",
    ("-", "WIDE"): "dec_sub({0}, {1}{shown})",
    ("*", "WIDE"): "dec_mul({0}, {1}{shown})",
    ("DIV", "WIDE"): "dec_intdiv({0}, {1}{shown})",
    ("DIV", "WIDE UNSIGNED"): "dec_u_intdiv({0}, {1}{shown})",
    ("%", "WIDE"): "dec_mod({0}, {1})",
    ("NEG", "WIDE"): f"dec_sub(x'{to_wide(0).hex()}', {{0}}{{shown}})",
    ("ABS", "WIDE"): "dec_abs({0})",
    ("+", "REAL"): "ckr({0} + {1}{shown})",
    ("-", "REAL"): "ckr({0} - {1}{shown})",
    ("*", "REAL"): "ckr({0} * {1}{shown})",
    ("/", "REAL"): "rdiv({0}, {1}{shown})",
    ("DIV", "REAL"): "rintdiv({0}, {1}{shown})",
    ("%", "REAL"): "rmod({0}, {1})",
}


def arithmetic(operation: Arithmetic, operands: Sequence[str]) -> str:
    text = ARITHMETIC[operation.operator, operation.numbers]
    if not operation.shown:
        return text.format(*operands, shown="")
    return f"({text.format(*operands, shown=', ' + sqlite_literal(operation.shown))})"


def quotient(operation: Quotient, operands: Sequence[str]) -> str:
    dividend, divisor = operands
    if operation.wide:
        return f"dec_div({dividend}, {operation.dividend}, {divisor}, {operation.divisor}, {operation.scale})"
    return f"dn_div({dividend}, {divisor}, {operation.scale - operation.dividend + operation.divisor})"


def wide_product(operation: WideProduct, operands: Sequence[str]) -> str:
    return f"dec_mul({operands[0]}, {operands[1]}, {operation.digits}, {operation.scale})"


def rounded(operation: Rounded, operands: Sequence[str]) -> str:
    digits = operands[1] if operation.digits is None else operation.digits
    function = "dec_rt" if operation.wide else "dn_rt"
    return f"{function}({operands[0]}, {operation.at}, {digits}, {operation.scale}, {int(operation.cut)})"


def number_after(operation: NumberAfter, operands: Sequence[str]) -> str:
    first, steps = operands
    return f"{'u_add' if operation.up else 'u_sub'}({first}, {steps} * {operation.step}, '')"


def rows_of_all(operation: LimitPlusOffset, operands: Sequence[str]) -> str:
    limit, offset = operands
    return f"iif({limit} < 0 OR {limit} > 9223372036854775807 - {offset}, -1, {limit} + {offset})"
