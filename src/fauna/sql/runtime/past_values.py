"""Functions that convert a column's historical values to its later type; see `sql.bind.later_types`.

past_value_(x, rule, column)   x as a strict assignment stores it, or NULL with a warning if that fails
past_instant_(zone, text)      a local time in UTC; one that no TIMESTAMP can hold stays as it is
zero_padded_(bytes, n)         a byte string padded as BINARY(n) pads it, but never cut
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

import apsw

from fauna.errors import SqlError
from fauna.plan.context import DateModes, StatementContext, current, using
from fauna.sql.convert import conversion_of
from fauna.sql.convert.timestamp import instant_of_shown
from fauna.sqltypes import Stored

_STRICT: Final = "strict for past values"


def _past_value(value: Stored, rule: str, column: str) -> Stored:
    context = current()
    strict = context.scratch.get(_STRICT)
    if not isinstance(strict, StatementContext):  # the reader's sql_mode must not apply
        strict = replace(context, strict=True, storing=True, muted=False, warnings=[], dates=DateModes(), scratch={})
        context.scratch[_STRICT] = strict
    try:
        with using(strict):
            return conversion_of(rule)(value)
    except SqlError:
        context.warn("PAST_VALUE_UNFIT", column)
        return None


def _zero_padded(value: Stored, length: int) -> Stored:
    return value.ljust(length, b"\0") if isinstance(value, bytes) else value


_FUNCTIONS: Final[tuple[tuple[str, Callable[..., Any], int], ...]] = (
    ("past_value_", _past_value, 3),
    ("past_instant_", instant_of_shown, 2),
    ("zero_padded_", _zero_padded, 2),
)


def register_past_values(connection: apsw.Connection) -> None:
    """Make the functions above known to `connection`."""
    for name, function, arguments in _FUNCTIONS:
        connection.create_scalar_function(name, function, arguments, deterministic=True)
