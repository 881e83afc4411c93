"""Functions that SQLite calls back for conversions and orderings that depend on a value's type.

snapped(x, stored_scale, scale, is_single)   a double in the stored form of a FLOAT(M,D) or DOUBLE(M,D)
round_temporal(x, digits, how, scale)        ROUND, TRUNCATE, FLOOR and CEILING of a TIME or a DATETIME
temporal_digits(text)                        the text of a date or a time as the text of a number
full_year(x), year_of_date(text)             a constant that is compared with a YEAR column
cast_year(x)                                 CAST(x AS YEAR) of an integer or a string
allowed_date(text, no_zero, no_zero_part)    the date, or NULL with a warning if sql_mode forbids it
declared_key(text, word)                     the sort key of an INET4, INET6 or UUID
declared_outermost(word, greatest, x, …)     GREATEST and LEAST of such values
last_argument(…)                             LAST_VALUE(a, …, z)
json_key(text)                               the sort key of a JSON value
json_cast(x, letter)                         CAST(x AS JSON)
json_value_as(…)                             JSON_VALUE with RETURNING, ON EMPTY or ON ERROR
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import apsw

from fauna import deferred
from fauna.catalog.values import single
from fauna.shard.supervisor import paced
from fauna.sql.convert.modes import report
from fauna.sql.convert.rounding import round_datetime, round_time
from fauna.sql.convert.store_numbers import round_double
from fauna.sql.convert.temporal import ZERO_DATE, with_digits
from fauna.sql.functions.json_text import JSON_COST
from fauna.sql.functions.json_values import json_cast, json_key, json_value_as
from fauna.sql.runtime.declared import order_key
from fauna.sqltypes import from_unsigned

_SEPARATORS: Final = deferred.pattern(r"(?<=\d)[-: ]")
_LEADING_YEAR: Final = deferred.pattern(r"\s*+\+?0*([0-9]{1,5})")
_SHORT_YEAR: Final = deferred.pattern(r"(?!0000$) *\+?0{0,20}[0-9]{1,2} *")  # only exactly '0000' is the year zero
_FIRST_OF_1900: Final = 70


def snapped(value: Any, stored_scale: int, scale: int, is_single: int) -> Any:
    """Return what a column with `stored_scale` decimals stores for `value`, if the two are equal at `scale` decimals."""

    if value is None:
        return None
    stored = round_double(value, stored_scale)
    if is_single:
        stored = single(stored)
    return value if (is_single or scale > stored_scale) and abs(stored - value) >= 0.5 * 10.0**-scale else stored


def _round_temporal(value: Any, digits: Any, how: str, scale: int) -> Any:
    if value is None or digits is None:
        return None
    digits = min(max(from_unsigned(digits), 0), scale)
    if isinstance(value, int):
        return round_time(value, digits, how)
    text = round_datetime(value, digits, how)
    return None if text is None else with_digits(text, scale)


def _temporal_digits(text: Any) -> Any:
    return None if text is None else _SEPARATORS.sub("", text)


def full_year(value: Any) -> Any:
    """Return a year of one or two digits with its century, and other values unchanged.  The number 0 is the year 0000."""
    if isinstance(value, str) and _SHORT_YEAR.fullmatch(value):
        return str(_with_century(int(value)))
    if isinstance(value, float) and value.is_integer() and 0 < value < 100:
        return float(_with_century(int(value)))
    return _with_century(value) if isinstance(value, int) and 0 < value < 100 else value


def _with_century(year: int) -> int:
    return year + (1900 if year >= _FIRST_OF_1900 else 2000)


def cast_year(value: Any) -> int | None:
    """Return the year by MySQL's rules, or NULL with a warning.  Unlike the number 0, the string '0' is the year 2000."""
    if value is None:
        return None
    value = value.decode("latin-1") if isinstance(value, bytes) else value
    year: int = full_year(value)
    if isinstance(value, str):
        digits = _LEADING_YEAR.match(value)
        if digits is not None and value[digits.end() :].strip():
            report("TRUNCATED_WRONG_VALUE", "YEAR", value[:128])
        year = -1 if digits is None else full_year(int(digits[1])) or 2000
    if year == 0 or 1901 <= year <= 2155:
        return year
    report("TRUNCATED_WRONG_VALUE", "YEAR", str(value)[:128])
    return None


def year_of_date(text: Any) -> Any:
    return None if text is None else int(text[:4])


def _allowed_date(text: Any, no_zero_date: int, no_zero_in_date: int) -> Any:
    if text is None or "-00" not in text or not (no_zero_date if text.startswith(ZERO_DATE) else no_zero_in_date):
        return text
    report("WRONG_VALUE", "datetime", text)
    return None


def _declared_outermost(word: str, greatest: int, *values: Any) -> Any:
    if None in values:
        return None
    return (max if greatest else min)(values, key=lambda value: order_key(value, word) or b"")


_FUNCTIONS: Final[tuple[tuple[str, Callable[..., Any], int], ...]] = (
    ("snapped", snapped, 4),
    ("round_temporal", _round_temporal, 4),
    ("temporal_digits", _temporal_digits, 1),
    ("full_year", full_year, 1),
    ("cast_year", cast_year, 1),
    ("year_of_date", year_of_date, 1),
    ("allowed_date", _allowed_date, 3),
    ("declared_key", order_key, 2),
    ("declared_outermost", _declared_outermost, -1),
    ("last_argument", lambda *values: values[-1], -1),
    ("json_key", json_key, 1),
    ("json_value_as", json_value_as, 8),
    ("json_cast", json_cast, 2),
)


def register_value_callbacks(connection: apsw.Connection) -> None:
    """Make the functions above known to `connection`."""
    for name, function, arguments in _FUNCTIONS:
        call = paced(connection, function, JSON_COST) if name.startswith("json_") else function
        connection.create_scalar_function(name, call, arguments, deterministic=True)
