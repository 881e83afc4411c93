"""Number formats of workbook cells: the leading zeros and kinds of dates that they show."""

from __future__ import annotations

import operator
import re
from decimal import Decimal
from functools import lru_cache
from typing import Final

LOCAL_DATE_IDS: Final = frozenset({*range(27, 37), *range(50, 59), *range(71, 82)})
"""The built-in date and time formats of Chinese, Japanese, Korean and Thai Excel, which a workbook does not spell out."""
_TOKEN: Final = re.compile(r'"[^"]*"|\[[^\]]*\]|[\\_*].|General|.', re.IGNORECASE | re.DOTALL)
_CONDITION: Final = re.compile(r"\[(<=|>=|<>|<|>|=)\s*(-?[0-9]+(?:\.[0-9]+)?)\]")
_COMPARISONS: Final = {
    "<": operator.lt, "<=": operator.le, "=": operator.eq, "<>": operator.ne, ">": operator.gt, ">=": operator.ge,
}  # fmt: skip
_PLACEHOLDERS: Final = ("0", "#", "?")
_OF_QUANTITIES: Final = frozenset("%Ee?@")  # percentages, exponents, fractions; @ is the text format
_NO_GROUPING: Final = re.compile(r",(?![0#]{3})")  # such a comma scales the number
_FRACTION: Final = re.compile(r"[^0]*0(?:\.[0#]+|,[0#]{1,2})[^0#]*")  # with a literal mark, it scales the number
_CURRENCY_SIGN: Final = re.compile(r"[$¢£¥\u20a0-\u20cf]")
_CURRENCY: Final = re.compile(r"\[\$([^\]-]+)(?:-([^\]]*))?\]")
_DIGITS: Final = re.compile(r"#|0\.0|\A[^A-Za-z]*0(?: *[A-Za-z]|\Z)")
_WORDS: Final = re.compile(r"(?i)(?!.*(?:yy|dd|hh|mmm))(?=.*[cfiklnoruvwx])(?:[^\W\d_]| )+")  # such as Standard or Padrão


@lru_cache(maxsize=256)
def _sections(number_format: str) -> tuple[tuple[str, ...], ...]:
    """Split a format at its semicolons, and each section into tokens."""
    sections: list[list[str]] = [[]]
    for token in _TOKEN.findall(number_format.replace("_)_(", "_);_(")):  # openpyxl's accounting format lacks its semicolons
        if token == ";":
            sections.append([])
        else:
            sections[-1].append("0" if token.lower() == "general" else token)
    return tuple(map(tuple, sections))


def has_digits(number_format: str) -> bool:
    """Tell whether a format shows a number, although an unquoted unit such as USD has the letters of a date."""
    shown = "".join(token for token in _sections(number_format)[0] if len(token) == 1)
    return bool(_DIGITS.search(shown) or _WORDS.fullmatch(number_format))


@lru_cache(maxsize=256)
def shows_day(number_format: str) -> bool:
    """Tell whether a date or time format shows the day or year, as opposed to a time alone."""
    tokens = {token.lower() for token in _sections(number_format)[0]}
    return bool(tokens & {"d", "y"}) or "m" in tokens and not tokens & {"h", "s"}


def conditional_section(value: float, number_format: str) -> str | None:
    """Return the section that a format's conditions choose for a number, or None if it has no conditions."""
    if "[" not in number_format or not _CONDITION.search(number_format):
        return None
    tokens = _section_for(Decimal(repr(value)), _sections(number_format))
    return "".join(token for token in tokens if not _CONDITION.fullmatch(token))


@lru_cache(maxsize=256)
def shows_time_or_date(section: str) -> bool:
    tokens = _sections(section)[0]
    return any(re.fullmatch(r"(?i)[dmyhs]|\[[hms]+\]", token) for token in tokens) and not has_digits(section)


def shows_only_time(number_format: str) -> bool:
    return shows_time_or_date(number_format) and not shows_day(number_format)


def shows_duration(section: str) -> bool:
    return re.search(r"(?i)\[[hms]+\]", section) is not None


def code_text(value: Decimal, number_format: str) -> str | None:
    """Return a number as its format shows it, if that format is one for codes with leading zeros; else None.

    Decimals that the format hides are kept."""
    if value < 0 or not any(map(_pads, _sections(number_format))):
        return None
    tokens = _section_for(value, _sections(number_format))
    if not _pads(tokens):
        return None
    whole, _, fraction = f"{value:f}".partition(".")
    point = tokens.index(".") if "." in tokens else len(tokens)
    if fraction or point < len(tokens) or "," in tokens:  # a quantity, whose unit and grouping are not part of the value
        digits = whole.zfill(tokens[:point].count("0"))
        decimals = fraction.ljust(tokens[point:].count("0"), "0")
        return f"{digits}.{decimals}".rstrip(".") if digits != whole else None
    shown = _filled(tokens, whole.lstrip("0")).strip()
    return shown if shown != whole else None


@lru_cache(maxsize=256)
def _pads(tokens: tuple[str, ...]) -> bool:
    """Tell whether a section can put a zero before a number, and is not one for amounts of money or other quantities."""
    if _OF_QUANTITIES.intersection(tokens) or any(
        _CURRENCY.fullmatch(token) or _CURRENCY_SIGN.search(_literal(token)) for token in tokens
    ):
        return False
    if _NO_GROUPING.search("".join(token[0] for token in tokens)) or _FRACTION.fullmatch("".join(map(_literal, tokens))):
        return False
    whole = tokens[: tokens.index(".")] if "." in tokens else tokens
    places = [place for place, token in enumerate(whole) if token in _PLACEHOLDERS]
    return bool(places) and any("0" in _literal(token) for token in whole[: places[-1]])


def _section_for(value: Decimal, sections: tuple[tuple[str, ...], ...]) -> tuple[str, ...]:
    """Choose the section that formats a number, which may be negative only if the format has conditions."""
    conditions = [next(filter(None, map(_CONDITION.fullmatch, tokens)), None) for tokens in sections]
    if not any(conditions):
        return sections[2] if value == 0 and len(sections) > 2 else sections[0]
    for tokens, condition in zip(sections, conditions, strict=True):
        if condition is None or _COMPARISONS[condition[1]](value, Decimal(condition[2])):
            return tokens
    return ()


def _filled(tokens: tuple[str, ...], digits: str) -> str:
    """Fill the placeholders from the right; the first one takes all remaining digits."""
    first = next(place for place, token in enumerate(tokens) if token in _PLACEHOLDERS)
    parts = []
    for place, token in reversed(list(enumerate(tokens))):
        if token in _PLACEHOLDERS:
            taken, digits = (digits, "") if place == first else (digits[-1:], digits[:-1])
            parts.append(taken or ("0" if token == "0" else ""))
        else:
            parts.append(_literal(token))
    return "".join(reversed(parts))


def _literal(token: str) -> str:
    """Return the text that a token shows; colours, conditions and padding show none."""
    if token[0] == '"':
        return token[1:-1]
    return "" if token[0] in "[_*" else token[-1]
