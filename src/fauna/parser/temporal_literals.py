"""The form of the text of a DATE, TIME or TIMESTAMP literal."""

from __future__ import annotations

import re

from fauna.parser.ast import LiteralKind

_DATE_AND_TIME = re.compile(r"\s*(\d+\D+\d+\D+\d+\D+\d|\d{9}|\d{6,8}T\d)")
_STARTS_WITH_DATE = re.compile(r"\s*(\d+[-/]\d+[-/]\d|\d{9})")


def has_parts_of(kind: LiteralKind, text: str) -> bool:
    """Tell whether a typed literal has a date and a time exactly where its type has them."""
    if kind is LiteralKind.TIME:
        return _STARTS_WITH_DATE.match(text) is None
    return (_DATE_AND_TIME.match(text) is not None) == (kind is LiteralKind.TIMESTAMP)
