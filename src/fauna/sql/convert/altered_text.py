"""The conversions of text by ALTER TABLE that differ from an assignment."""

from __future__ import annotations

import re
from string import whitespace
from typing import Final

from fauna import deferred
from fauna.errors import error
from fauna.plan.context import current
from fauna.sql.convert.modes import Reporter, StoreLabel
from fauna.sqltypes import Stored

_INTEGER: Final = deferred.pattern(r"\s*([-+]?\d+)?", re.ASCII)


def leading_integer(value: Stored) -> Stored:
    """Return the integer that a text begins with, as text.  Anything else in it is error 1292, or a warning."""
    if not isinstance(value, (str, bytes)):
        return value
    text = value if isinstance(value, str) else value.decode("latin-1")
    found = _INTEGER.match(text)
    assert found is not None
    if found[1] is None or text[found.end() :].strip(whitespace):
        context = current()
        if context.strict:
            raise error("TRUNCATED_WRONG_VALUE", "INTEGER", text)
        context.warn("TRUNCATED_WRONG_VALUE", "INTEGER", text)
    digits = found[1] or "0"
    return digits if isinstance(value, str) else digits.encode()


def shortened(value: Stored, length: int, column: str) -> Stored:
    """Cut a text to `length` characters.  Unlike in an assignment, losing white space is error 1265 too, or a warning."""
    if not isinstance(value, str) or len(value) <= length:
        return value
    Reporter(StoreLabel("", "", column)).truncated()
    return value[:length]
