"""Locales: the names of months and days, and the format of numbers (locales.json, recorded by tools/locales.py)."""

from __future__ import annotations

import json
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Final

from fauna.errors import error
from fauna.nodes import immutable
from fauna.plan.context import current


@immutable
class Locale:
    """A locale's names and number format.

    days    the day names, from Monday on
    groups  the sizes of the digit groups from the right, of which the last one repeats; empty if digits are not grouped
    """

    name: str
    months: Sequence[str]
    short_months: Sequence[str]
    days: Sequence[str]
    short_days: Sequence[str]
    point: str
    separator: str
    groups: Sequence[int]

    def grouped(self, digits: str) -> str:
        """Return the digits of a whole number with this locale's separators."""
        parts: list[str] = []
        while self.groups and len(digits) > (size := self.groups[min(len(parts), len(self.groups) - 1)]):
            parts.append(digits[-size:])
            digits = digits[:-size]
        return self.separator.join([digits, *reversed(parts)])


_MONTHS: Final = tuple("January February March April May June July August September October November December".split())
_DAYS: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
ENGLISH: Final = Locale("en_US", _MONTHS, [name[:3] for name in _MONTHS], _DAYS, [name[:3] for name in _DAYS], ".", ",", (3,))


@cache
def _locales() -> dict[str, Locale]:
    text = Path(__file__).parent.joinpath("locales.json").read_text("utf-8")
    return {each["name"].lower(): Locale(**each) for each in json.loads(text)}


def find_locale(name: str) -> Locale | None:
    return ENGLISH if name == ENGLISH.name else _locales().get(name.lower())


def locale_or_english(name: str | None) -> Locale:
    """Return the locale of a function's argument; English, with warning 1649, for an unknown name."""
    found = find_locale(name or "")
    if found is None:
        current().warn("UNKNOWN_LOCALE", "NULL" if name is None else name)
    return found or ENGLISH


def locale_name(variable: str, value: object) -> str:
    """Check a value of lc_time_names, a locale's name or number, and return the name; error 1649 for an unknown one."""
    if value is None:
        raise error("WRONG_VALUE_FOR_VAR", variable, "NULL")
    if not isinstance(value, (int, str)):
        raise error("WRONG_TYPE_FOR_VAR", variable)
    known = _locales()
    found = known.get(value.lower()) if isinstance(value, str) else dict(enumerate(known.values())).get(value)
    if found is None:
        raise error("UNKNOWN_LOCALE", value)
    return found.name
