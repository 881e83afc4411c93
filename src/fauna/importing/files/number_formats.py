"""Number formats of workbook cells: the leading zeros, units and kinds of dates that they show."""

from __future__ import annotations

import operator
import re
from decimal import Decimal
from functools import lru_cache
from typing import Final, NamedTuple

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
_LAYOUT: Final = "0123456789 \xa0\u202f()+-.,/:"  # escaped characters that group digits or show a sign
_SYMBOL: Final = re.compile(r"[$'<>~]|[^\x00-\x7f\s]")
_ZONE_OR_WORD: Final = re.compile(r"[0-9]|[A-Za-z]{2}")
_UNQUOTED_ZONE: Final = re.compile(r"[-+][0-9][0-9:]*|\b(?:UTC|[A-Z]{2,3}T|MES?Z)\b")
_CURRENCY: Final = re.compile(r"\[\$([^\]-]+)(?:-([^\]]*))?\]")
_ONE_CURRENCY: Final = re.compile(r"€|[A-Z]{3}")
_DIGITS: Final = re.compile(r"#|0\.0|\A[^A-Za-z]*0(?: *[A-Za-z]|\Z)")
_WORDS: Final = re.compile(r"(?i)(?!.*(?:yy|dd|hh|mmm))(?=.*[cfiklnoruvwx])(?:[^\W\d_]| )+")  # such as Standard or Padrão
_LOCALE_DIGITS: Final = 4  # the digits before these choose a calendar and numerals


class Unit(NamedTuple):
    """The currency or text beside a number. `locale` tells apart currencies that share a symbol, and is "" if unknown."""

    symbol: str
    locale: str

    def differs(self, other: Unit) -> bool:
        return self.symbol != other.symbol or bool(self.locale and other.locale and self.locale != other.locale)

    def __str__(self) -> str:
        return f"{self.symbol}-{self.locale}" if self.locale else self.symbol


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


@lru_cache(maxsize=256)
def unit_of(number_format: str) -> Unit:
    """Return the unit that a format shows beside a positive number."""
    symbol = locale = ""
    tokens = _sections(number_format)[0]
    for token, following in zip(tokens, (*tokens[1:], ""), strict=False):
        if currency := _CURRENCY.fullmatch(token):
            symbol += currency[1]
            locale = "" if _ONE_CURRENCY.fullmatch(currency[1]) else currency[2] or ""
        elif token[0] == '"' or token[0] == "\\" and token[-1] not in _LAYOUT or len(token) == 1 and _SYMBOL.match(token):
            symbol += _literal(token)
        elif token.isalpha() and not (token in "Ee" and following in ("+", "-")):
            symbol += token
    if re.fullmatch(r"[0-9A-Fa-f]+", locale):
        locale = locale[-_LOCALE_DIGITS:].lstrip("0").upper()
    return Unit(symbol.strip(), locale)


def section_of(value: float, number_format: str) -> str:
    """Return the section that shows a number's unit.  The usual section for zero, a dash, has none."""
    if (chosen := conditional_section(value, number_format)) is not None:
        return chosen
    sections = _sections(number_format)
    if value > 0 or len(sections) < (2 if value else 3):
        return number_format
    own = "".join(sections[1 if value else 2])
    return own if any(map(str.isalpha, unit_of(own).symbol.removeprefix(unit_of(number_format).symbol))) else number_format


@lru_cache(maxsize=256)
def text_beside_time(number_format: str) -> str:
    """Return the words or digits, such as a time zone, that a date or time format adds to its value; "" if it adds none."""
    literals = [_literal(token) if token[0] in '"\\' else " " for token in _sections(number_format)[0]]
    words = [word for word in "".join(literals).split() if _ZONE_OR_WORD.search(word)]
    return " ".join(words or _UNQUOTED_ZONE.findall("".join(map(_literal, _sections(number_format)[0]))))


@lru_cache(maxsize=256)
def added_text(number_format: str, *, of_text: bool) -> str:
    """Return what a format adds to a string, or the sign and digits that it adds to a positive number."""
    sections = _sections(number_format)
    if of_text:
        return "".join(_literal(token) for token in sections[-1] if token != "@").strip() if "@" in sections[-1] else ""
    if _pads(sections[0]) or "/" in sections[0]:
        return ""
    return "".join(re.findall(r"[1-9]|\A[-(]|-\Z", "".join(map(_literal, sections[0])).strip()))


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
    if value < 0 or not _may_pad(number_format):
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
def _may_pad(number_format: str) -> bool:
    return any(_pads(tokens) for tokens in _sections(number_format))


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
