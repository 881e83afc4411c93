"""Python values as SQL literals, for `{value:l}` in a template and for the rows of a data frame."""

from __future__ import annotations

import math
from collections.abc import Callable
from datetime import date
from decimal import Decimal
from typing import Any, Final

from fauna.catalog.literals import plain_text, quote_plain
from fauna.catalog.values import from_python
from fauna.client.plain_values import RepeatedTime, plain_value
from fauna.client.session_rules import SessionRules
from fauna.errors import SqlError
from fauna.link.exceptions import ProgrammingError
from fauna.link.placeholders import must_have_items
from fauna.sqltypes import CHARS, NUMERIC, Kind

_DECIMAL_CHARACTERS_MAX: Final = 66


def literal(value: Any, rules: SessionRules) -> str:
    """Return the literal for a value that could be a parameter. Dates and times are written as strings."""
    simple = _SIMPLE.get(type(value))
    if simple is not None and (text := simple(value)):
        return text
    value = plain_value(value, rules)
    if type(value) is str:
        return _string(value, rules)
    if type(value) is RepeatedTime:
        return f"FROM_UNIXTIME({value.unix_time:f})"
    if type(value) is list:
        must_have_items(value)
        return "(" + ", ".join([literal(item, rules) for item in value]) + ")"
    try:
        sql_type, stored = from_python(value)
    except SqlError as problem:
        raise ProgrammingError(0, problem.message) from None
    if sql_type.kind in CHARS:
        return _string(str(stored), rules)
    if sql_type.kind in (Kind.NULL, Kind.DOUBLE, Kind.VARBINARY):
        return _SIMPLE[type(stored)](stored)
    return plain_text(stored, sql_type) if sql_type.kind in NUMERIC else f"'{plain_text(stored, sql_type)}'"


def _string(text: str, rules: SessionRules) -> str:
    if not text.isascii():
        try:
            text.encode()
        except UnicodeEncodeError:
            raise ProgrammingError(0, "a value has a lone surrogate, which is not Unicode text; pass bytes instead") from None
    return quote_plain(text.replace("\\", "\\\\") if "\\" in text and rules.has_backslash_escapes else text)


def _float(value: float) -> str:
    text = repr(value).replace("e+", "e") if math.isfinite(value) else ""
    return text + "e0" if text and "e" not in text else text  # without an exponent it would be a DECIMAL


def _decimal(value: Decimal) -> str:
    text = str(value)
    return text if value.is_finite() and "E" not in text.upper() and len(text) <= _DECIMAL_CHARACTERS_MAX else ""


_SIMPLE: Final[dict[type, Callable[[Any], str]]] = {
    type(None): lambda value: "NULL",
    int: str,
    float: _float,
    Decimal: _decimal,
    bytes: lambda value: f"X'{value.hex()}'",
    date: lambda value: f"'{value}'",
    str: lambda value: quote_plain(value) if value.isascii() and "\\" not in value else "",
}
"""The writers of common values, for speed. They return "" for the others."""
