"""The conversion of text to an integer column by ALTER TABLE, which unlike an assignment does not round."""

from __future__ import annotations

import re
from string import whitespace
from typing import Final

from fauna.errors import error
from fauna.plan.context import current
from fauna.sqltypes import Stored

_INTEGER: Final = re.compile(r"\s*([-+]?\d+)?", re.ASCII)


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
