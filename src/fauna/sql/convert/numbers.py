"""Parsing and rounding of numbers, and the numeric values of dates and times.

Exact values are Python integers with a scale, here as everywhere; no float comes between them.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from enum import Enum
from typing import Any, Final

from fauna import deferred
from fauna.sqltypes import EXACT, FLOATS, INT64_MIN, Kind, SqlType, from_unsigned, scaled_of

_NUMBER: Final = deferred.pattern(r"[ \t\n\v\f\r]*([+-]?)(?:(\d+)(?:\.(\d*))?|\.(\d+))(?:[eE]([+-]?\d+))?", re.ASCII)
_INTEGER: Final = deferred.pattern(r"[ \t\n\v\f\r]*([+-]?\d+)", re.ASCII)
_SPACES: Final = " \t\n\v\f\r"
DOUBLE_MAX: Final = 1.7976931348623157e308
DIGITS_MAX: Final = 100  # past the 65 digits of a DECIMAL and the 20 of a BIGINT: out of range for all of them
SCALE_MAX: Final = 400
PLAIN_MAX: Final = 80


class Rest(Enum):
    """The kind of text that follows a leading number."""

    NOTHING = 0
    SPACES = 1
    GARBAGE = 2
    NO_NUMBER = 3


def _rest(text: str, end: int) -> Rest:
    if end == len(text):
        return Rest.NOTHING
    return Rest.SPACES if not text[end:].strip(_SPACES) else Rest.GARBAGE


def round_away(value: int, digits: int) -> int:
    """Return `value` without its last `digits` decimal digits, rounded half away from zero."""
    factor: int = 10**digits
    size = (abs(value) + factor // 2) // factor
    return size if value >= 0 else -size


def cut(value: int, digits: int) -> int:
    """Return `value` without its last `digits` decimal digits, towards zero."""
    size: int = abs(value) // 10**digits
    return size if value >= 0 else -size


def rescale(value: int, scale: int, target: int) -> int:
    """Return a scaled integer at another scale, rounded half away from zero."""
    if scale <= target:
        return value * int(10 ** (target - scale))
    return round_away(value, scale - target)


def exact_prefix(text: str) -> tuple[int, int, Rest]:
    """Return the leading number of `text` as (scaled integer, scale, what follows).  Huge values are clamped."""
    whole, point, fraction = text.partition(".")
    digits = whole[1:] if whole[:1] == "-" else whole
    if len(text) < PLAIN_MAX and text.isascii() and digits.isdigit() and (fraction.isdigit() or not point):
        return int(whole + fraction), len(fraction), Rest.NOTHING
    match = _NUMBER.match(text)
    if match is None:
        return 0, 0, Rest.NO_NUMBER
    sign, whole, fraction, bare_fraction, exponent = match.groups()
    whole, fraction = whole or "", fraction or bare_fraction or ""
    scaled, scale = _digits(whole + fraction, len(fraction), int(exponent) if exponent else 0)
    return (-scaled if sign == "-" else scaled), scale, _rest(text, match.end())


def _digits(digits: str, scale: int, exponent: int) -> tuple[int, int]:
    digits = digits.lstrip("0")
    scale -= exponent
    if not digits:
        return 0, 0
    if len(digits) - scale > DIGITS_MAX:
        return int(10**DIGITS_MAX), 0
    if scale > SCALE_MAX:
        keep = len(digits) - (scale - SCALE_MAX)
        return (int(digits[:keep]) if keep > 0 else 0), SCALE_MAX
    if len(digits) > SCALE_MAX:
        digits, scale = digits[:SCALE_MAX], scale - (len(digits) - SCALE_MAX)
    return (int(digits), scale) if scale >= 0 else (int(digits) * int(10**-scale), 0)


def integer_prefix(text: str) -> tuple[int, Rest]:
    """Return the digits at the start of `text`, as CAST AS SIGNED reads them: no point, no exponent."""
    match = _INTEGER.match(text)
    if match is None:
        return 0, Rest.NO_NUMBER
    digits = match.group(1)
    return int(digits[:DIGITS_MAX]), _rest(text, match.end())


def double_prefix(text: str) -> tuple[float, Rest]:
    """Return the double at the start of `text`; may be infinite."""
    match = _NUMBER.match(text)
    if match is None:
        return 0.0, Rest.NO_NUMBER
    return float(match.group()), _rest(text, match.end())


def exact_of_double(value: float) -> tuple[int, int]:
    """Return (scaled integer, scale) of the shortest digits that give the double back."""
    scaled, scale, _ = exact_prefix(repr(value))
    return scaled, scale


def nearest_even(value: float) -> int:
    """Round half to even, like rint().  Infinite values become large finite ones."""
    return round(value) if math.isfinite(value) else int(math.copysign(10**DIGITS_MAX, value))


def as_int64(value: float) -> int:
    """Convert to a 64-bit integer as the processor does: a value out of range becomes the minimum."""
    return int(value) if -(2.0**63) <= value < 2.0**63 else INT64_MIN


def text_of_bytes(value: bytes | str) -> str:
    """Return a byte string as text for reading a number or a date from it; text (of a function that promised bytes) as it is."""
    if isinstance(value, str):
        return value
    try:
        return value.decode()
    except UnicodeDecodeError:
        return value.decode("latin-1")


# ── the exact value of a stored value ──────────────────────────────────────────────────────────────────────────


def exact_reader(source: SqlType) -> tuple[Callable[[Any], int], int]:
    """Return a function that reads the scaled integer from a stored exact or temporal value, and its scale."""
    kind = source.kind
    if kind is Kind.DECIMAL:
        return (scaled_of if source.wide else _same), source.scale
    if kind is Kind.DATE:
        return date_number, 0
    if kind in (Kind.DATETIME, Kind.TIMESTAMP):
        return datetime_number, source.scale
    if kind is Kind.TIME:
        return time_number(source.scale), source.scale
    return (from_unsigned if source.is_big_unsigned or kind is Kind.SET else _same), 0


def _same(value: Any) -> Any:
    return value


def is_exact(source: SqlType) -> bool:
    """Return whether `exact_reader` supports this type."""
    return source.kind in EXACT or source.kind in (
        Kind.DATE,
        Kind.DATETIME,
        Kind.TIMESTAMP,
        Kind.TIME,
        Kind.ENUM,
        Kind.SET,
    )


def is_float(source: SqlType) -> bool:
    return source.kind in FLOATS


def date_number(value: str) -> int:
    return int(value[:4] + value[5:7] + value[8:10])


def datetime_number(value: str) -> int:
    """Return YYYYMMDDHHMMSS and the fraction's digits behind it."""
    return int(value[:4] + value[5:7] + value[8:10] + value[11:13] + value[14:16] + value[17:19] + value[20:])


def time_number(digits: int) -> Callable[[int], int]:
    """Convert a TIME to the number HHMMSS, followed by the digits of its fraction."""
    unit = 10 ** (6 - digits)

    def number(value: int) -> int:
        seconds, fraction = divmod(abs(value), 1_000_000)
        minutes, second = divmod(seconds, 60)
        hour, minute = divmod(minutes, 60)
        size: int = (hour * 10000 + minute * 100 + second) * int(10**digits) + fraction // unit
        return -size if value < 0 else size

    return number


_NO_FRACTION: Final = 2.0**53  # doubles from here on are whole


def round_real(value: float, digits: int) -> float:
    """Round a DOUBLE for ROUND and FORMAT.  Halves are decided on the scaled binary value, as by rint() in MariaDB."""
    if digits < 0:
        return float(round(value / 10.0**-digits)) * 10.0**-digits if digits > -300 else 0.0
    scaled = value * 10.0**digits if digits < 300 else math.inf
    return round(scaled) / 10.0**digits if abs(scaled) < _NO_FRACTION else value
