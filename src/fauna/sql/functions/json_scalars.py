"""Conversion of JSON scalars to numbers, as in MariaDB."""

from __future__ import annotations

import sys

from fauna.sql.convert.numbers import double_prefix, integer_prefix
from fauna.sql.functions.json_text import parse
from fauna.sqltypes import INT64_MAX, INT64_MIN


def number_text(json: str | None) -> str | None:
    """Return the text of a JSON number, or a string that may begin with one.  true is 1, and a non-scalar is 0."""
    if json is None:
        return None
    if json[:1] == '"':
        return str(parse(json))
    return "1" if json == "true" else json if json[:1] in "-0123456789" else "0"


def stored_text(json: str | None) -> str | None:
    """Return the text that a numeric or temporal column reads.  null and non-scalars are left for it to refuse."""
    return json if json is None or json[:1] in "n[{" else number_text(json)


def real_of(json: str | None) -> float | None:
    text = number_text(json)
    return None if text is None else min(max(double_prefix(text)[0], -sys.float_info.max), sys.float_info.max)


def integer_of(json: str | None) -> int | None:
    text = number_text(json)
    return None if text is None else min(max(integer_prefix(text)[0], INT64_MIN), INT64_MAX)
