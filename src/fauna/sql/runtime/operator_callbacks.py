"""Functions that SQLite calls back, behind the operators: checks that a result stayed in range, and integer division.

Those that may raise 1690 take the expression's text as one more argument (`bind/expression_text`).

    ck(x)          BIGINT result: a REAL means that SQLite's integer arithmetic overflowed, error 1690
    ckd(x)         narrow DECIMAL result: an overflow raises NarrowOverflow, and the statement runs again in wide decimals
    ckr(x)         DOUBLE result: infinity is error 1690
    dn_div(a,b,k)  a * 10**k / b, truncated; NULL with a warning when b is 0
    dn_real(a,k)   a / 10^k as the nearest double
    dn_round(a,k)  a without its last k digits, rounded half away from zero
    dn_scale(a,k)  a * 10**k, checked
    idiv, imod     DIV and % of integers; rdiv, rmod, rintdiv: of doubles
    in_range(x, low, high, column)   a recursive CTE's integer; error 1264 outside
    s_sub          - of integers, signed whatever they are (NO_UNSIGNED_SUBTRACTION)
"""

from __future__ import annotations

import math
from collections.abc import Callable
from decimal import Decimal
from typing import Any, Final

import apsw

from fauna.errors import error
from fauna.plan.context import current
from fauna.plan.parameters import pick
from fauna.sql.bind.expressions.coerce import round_scaled
from fauna.sql.runtime.arithmetic import THE_EXPRESSION, division_by_zero, quotient, remainder
from fauna.sql.runtime.functions_in_c import register_scalar
from fauna.sql.runtime.narrow import NarrowOverflow, narrow
from fauna.sql.runtime.value_callbacks import register_value_callbacks
from fauna.sqltypes import INT64_MAX, INT64_MIN, from_unsigned


def _ck(value: Any, text: str = THE_EXPRESSION) -> Any:
    if type(value) is float:
        raise error("DATA_OUT_OF_RANGE", "BIGINT", text)
    return value


def _ckd(value: Any) -> Any:
    if type(value) is float:
        raise NarrowOverflow
    return value


def _ckr(value: Any, text: str = THE_EXPRESSION) -> Any:
    if value is not None and (value == math.inf or value == -math.inf):
        raise error("DATA_OUT_OF_RANGE", "DOUBLE", text)
    return value


def _dn_div(a: Any, b: Any, digits: int) -> Any:
    if a is None or b is None:
        return None
    if b == 0:
        return division_by_zero()
    if digits >= 0:
        return narrow(quotient(a * 10**digits, b))
    return narrow(quotient(a, b * 10**-digits))


def _dn_real(value: Any, scale: int) -> Any:
    return None if value is None else value / 10**scale


def _dn_round(value: Any, digits: int) -> Any:
    return None if value is None else round_scaled(value, digits)


def _dn_scale(value: Any, digits: int) -> Any:
    return None if value is None else narrow(value * 10**digits)


def _idiv(a: Any, b: Any, text: str = THE_EXPRESSION) -> Any:
    if a is None or b is None:
        return None
    if b == 0:
        return division_by_zero()
    result = quotient(a, b)
    if result > INT64_MAX:
        raise error("DATA_OUT_OF_RANGE", "BIGINT", text)
    return result


def _imod(a: Any, b: Any) -> Any:
    if a is None or b is None:
        return None
    if b == 0:
        return division_by_zero()
    return remainder(a, b)


def _in_range(value: Any, low: int, high: int, column: str) -> Any:
    if value is not None and (type(value) is float or not low <= value <= high):
        raise error("WARN_DATA_OUT_OF_RANGE", column, current().row)
    return value


def _s_sub(a: Any, b: Any, text: str = THE_EXPRESSION) -> Any:
    if a is None or b is None:
        return None
    result = from_unsigned(a) - from_unsigned(b)
    if not INT64_MIN <= result <= INT64_MAX:
        raise error("DATA_OUT_OF_RANGE", "BIGINT", text)
    return result


def _rdiv(a: Any, b: Any, text: str = THE_EXPRESSION) -> Any:
    if a is None or b is None:
        return None
    if b == 0:
        return division_by_zero()
    return _ckr(a / b, text)


def _rmod(a: Any, b: Any) -> Any:
    if a is None or b is None:
        return None
    if b == 0:
        return division_by_zero()
    return math.fmod(a, b)


def _rintdiv(a: Any, b: Any, text: str = THE_EXPRESSION) -> Any:
    if a is None or b is None:
        return None
    # DIV reads a DOUBLE as the decimal number that it shows, so 0.3e0 DIV 0.1 is 3.
    (a_top, a_bottom), (b_top, b_bottom) = Decimal(str(a)).as_integer_ratio(), Decimal(str(b)).as_integer_ratio()
    if b_top == 0:
        return division_by_zero()
    result = quotient(a_top * b_bottom, a_bottom * b_top)
    if not INT64_MIN <= result <= INT64_MAX:
        raise error("DATA_OUT_OF_RANGE", "BIGINT", text)
    return result


_FUNCTIONS: Final[tuple[tuple[str, Callable[..., Any], int], ...]] = (
    ("pick", pick, 2),
    ("ck", _ck, 1),
    ("ck", _ck, 2),
    ("ckd", _ckd, 1),
    ("ckr", _ckr, 1),
    ("ckr", _ckr, 2),
    ("dn_div", _dn_div, 3),
    ("dn_real", _dn_real, 2),
    ("dn_round", _dn_round, 2),
    ("dn_scale", _dn_scale, 2),
    ("idiv", _idiv, 2),
    ("idiv", _idiv, 3),
    ("s_sub", _s_sub, 2),
    ("s_sub", _s_sub, 3),
    ("in_range", _in_range, 4),
    ("imod", _imod, 2),
    ("rdiv", _rdiv, 2),
    ("rdiv", _rdiv, 3),
    ("rmod", _rmod, 2),
    ("rintdiv", _rintdiv, 2),
    ("rintdiv", _rintdiv, 3),
)


def register_operator_callbacks(connection: apsw.Connection) -> None:
    """Make the functions above known to `connection`."""
    for name, function, arguments in _FUNCTIONS:
        register_scalar(connection, name, function, arguments)
    register_value_callbacks(connection)
