"""Functions that convert a column's historical values to its later type; see `sql.bind.expressions.later_types`.

past_value_(x, rule)           x as a strict assignment stores it, or NULL if that fails
exact_(x, is_kept, column)     x, or error 1525 if it is not the value that was converted
past_instant_(zone, text)      a local time in UTC; one that no TIMESTAMP can hold stays as it is
zero_padded_(bytes, n)         a byte string padded as BINARY(n) pads it, but never cut
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

import apsw

from fauna.errors import SqlError, error
from fauna.plan.context import DateModes, StatementContext, current, using
from fauna.sql.convert import conversion_of
from fauna.sql.convert.timestamp import instant_of_shown
from fauna.sqltypes import Stored

_STRICT: Final = "strict for past values"


def _past_value(value: Stored, rule: str) -> Stored:
    context = current()
    strict = context.scratch.get(_STRICT)
    if not isinstance(strict, StatementContext):  # the reader's sql_mode must not apply
        strict = replace(context, strict=True, storing=True, muted=False, warnings=[], dates=DateModes(), scratch={})
        context.scratch[_STRICT] = strict
    try:
        with using(strict):
            return conversion_of(rule)(value)
    except SqlError:
        return None


def _exact(value: Stored, is_kept: Stored, column: str) -> Stored:
    if not is_kept:
        raise error("PAST_VALUE_UNFIT", column)
    return value


def _zero_padded(value: Stored, length: int) -> Stored:
    return value.ljust(length, b"\0") if isinstance(value, bytes) else value


_FUNCTIONS: Final[tuple[tuple[str, Callable[..., Any], int], ...]] = (
    ("past_value_", _past_value, 2),
    ("exact_", _exact, 3),
    ("past_instant_", instant_of_shown, 2),
    ("zero_padded_", _zero_padded, 2),
)


def register_past_values(connection: apsw.Connection) -> None:
    """Make the functions above known to `connection`."""
    for name, function, arguments in _FUNCTIONS:
        connection.create_scalar_function(name, function, arguments, deterministic=True)
