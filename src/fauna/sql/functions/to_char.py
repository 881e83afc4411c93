"""TO_CHAR: a date and time in one of Oracle's formats."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from fauna import deferred
from fauna.errors import error
from fauna.sql.functions.locales import ENGLISH, Locale, locale_or_english
from fauna.sql.functions.registry import Arg, ArgInfo, Function, register
from fauna.sql.functions.results import string_type
from fauna.sql.functions.temporal_format import format_fields
from fauna.sql.functions.temporal_parse import Fields, fields_of
from fauna.sqltypes import STRINGS, SqlType

_DEFAULT_FORMAT: Final = "YYYY-MM-DD HH24:MI:SS"
# The DATE_FORMAT pattern and the width of each element.  A longer element precedes its prefixes.
_ELEMENTS: Final = {
    "YYYY": ("%Y", 4), "YYY": ("%Y", 3), "YY": ("%y", 2), "Y": ("%y", 1), "RRRR": ("%Y", 4), "RR": ("%y", 2),
    "MONTH": ("%M", 9), "MON": ("%b", 3), "MM": ("%m", 2), "DAY": ("%W", 9), "DY": ("%a", 3), "DD": ("%d", 2),
    "HH24": ("%H", 2), "HH12": ("%h", 2), "HH": ("%h", 2), "MI": ("%i", 2), "SS": ("%s", 2),
    "AM": ("%p", 2), "PM": ("%p", 2), "A.M.": ("%p", 4), "P.M.": ("%p", 4),
    "AD": ("AD", 2), "BC": ("AD", 2), "A.D.": ("A.D.", 4), "B.C.": ("A.D.", 4),
}  # fmt: skip
_PIECE: Final = deferred.pattern("|".join(map(re.escape, _ELEMENTS)) + r'|"[^"]*"?|.', re.IGNORECASE | re.DOTALL | re.ASCII)
# An unquoted letter must belong to an element.  The exception is T, which separates date and time in ISO 8601.
_STRAY_LETTER: Final = deferred.pattern("[A-SU-Za-z]")


def _element(fields: Fields, name: str, locale: Locale) -> str | None:
    pattern, width = _ELEMENTS[name]
    text = format_fields(fields, pattern, locale)
    if text is None:
        return None
    if name in ("MONTH", "DAY"):
        return text.ljust(max(map(len, locale.months if name == "MONTH" else locale.days)))
    if name in ("A.M.", "P.M."):
        return f"{text[0]}.M."
    return text[-width:] if name[0] == "Y" else text


def _to_char(moment: str, pattern: str = _DEFAULT_FORMAT, *, locale: str = ENGLISH.name) -> str | None:
    fields, names = fields_of(moment), locale_or_english(locale)
    parts = []
    for match in _PIECE.finditer(pattern):
        piece = match.group()
        if (name := piece.upper()) in _ELEMENTS:
            text = _element(fields, name, names)
        elif _STRAY_LETTER.fullmatch(piece):
            raise error("INVALID_ARGUMENT", f"date format not recognized at {pattern[match.start() :][:8]}", "to_char")
        else:
            text = piece.strip('"')
        if text is None:
            return None
        parts.append(text)
    return "".join(parts)


def _result_type(args: Sequence[ArgInfo]) -> SqlType:
    pattern = args[1].constant() if len(args) > 1 and args[1].type.kind in STRINGS else _DEFAULT_FORMAT
    if not isinstance(pattern, str):
        return string_type(64)
    pieces = [piece.upper() for piece in _PIECE.findall(pattern)]
    return string_type(sum(_ELEMENTS[piece][1] if piece in _ELEMENTS else len(piece.strip('"')) for piece in pieces))


register(Function("TO_CHAR", (Arg.DATETIME, Arg.STRING), 1, 2, _result_type, _to_char, setting="locale"))
