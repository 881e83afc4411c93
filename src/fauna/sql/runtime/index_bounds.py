"""Index range bounds: the stored values of a column between which a comparison or a LIKE can be true.

`sql.bind.queries.index_conditions` calls these functions from SQL, once for each value that is searched for.  None of them
raises an error or a warning, and each returns NULL for NULL.
"""

from __future__ import annotations

import datetime
from bisect import bisect_left, bisect_right
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final, Literal

from fauna.catalog.charsets import find_collation, string_codec
from fauna.sql.convert.timestamp import zone
from fauna.sql.runtime.collation import contractions_of, primary_weights
from fauna.sqltypes import INT64_MAX, UINT64_MAX, SqlType, Stored, scaled_of, to_unsigned, to_wide

NumberForm = Literal["SIGNED", "UNSIGNED", "WIDE"]
Rounding = Literal["EXACT", "UP", "DOWN"]
LOW: Final = 0
HIGH: Final = 1

# ── numbers ──────────────────────────────────────────────────────────────────────────────────────────────────────

_BEYOND_WIDE: Final = 10**66
_BEYOND_INTEGERS: Final = 1e30
_ABOVE_UNSIGNED: Final = b"\xff" * 9
_NO_INTEGER: Final = 0.5
_DOUBLE_MARGIN: Final = 1 << 50  # relative; more than the rounding error of a conversion to DOUBLE


def number_form(sql_type: SqlType) -> NumberForm:
    """Return how an exact number of this type is stored."""
    return "WIDE" if sql_type.wide else "UNSIGNED" if sql_type.is_big_unsigned else "SIGNED"


def stored_number(numerator: int, denominator: int, form: NumberForm, rounding: Rounding) -> Stored:
    """Return a quotient in a stored form.  Out of range, the result sorts before or after all stored values; with EXACT, a
    quotient that is not whole equals none of them."""
    number, rest = divmod(numerator, denominator)
    if rest and rounding == "EXACT":
        return to_wide(_BEYOND_WIDE) if form == "WIDE" else -1 if form == "UNSIGNED" else _NO_INTEGER
    if rest and rounding == "UP":
        number += 1
    if form == "WIDE":
        return to_wide(max(-_BEYOND_WIDE, min(number, _BEYOND_WIDE)))
    if number < -INT64_MAX - 1:
        return -_BEYOND_INTEGERS
    if number <= INT64_MAX:
        return number
    if form == "SIGNED":
        return _BEYOND_INTEGERS
    return to_unsigned(number) if number <= UINT64_MAX else _ABOVE_UNSIGNED


def number_bound(value: Any, value_scale: int, scale: int, form: NumberForm, side: int) -> Stored:
    """Bound a column with `scale` digits that is compared with a double, or with an exact number of `value_scale` digits."""
    if value is None:
        return None
    if isinstance(value, float):
        numerator, denominator = max(-1e300, min(value, 1e300)).as_integer_ratio()
        numerator = numerator * _DOUBLE_MARGIN + (abs(numerator) if side == HIGH else -abs(numerator))
        denominator *= _DOUBLE_MARGIN
    else:
        numerator, denominator = scaled_of(value), 10**value_scale
    bound = stored_number(numerator * 10**scale, denominator, form, "DOWN" if side == HIGH else "UP")
    # SQLite may put the bound of an equality in the column's place in other terms, so it must be a value of the column's form.
    if isinstance(bound, float):
        return INT64_MAX if bound > 0 else -INT64_MAX - 1
    return to_unsigned(UINT64_MAX) if bound == _ABOVE_UNSIGNED else bound


# ── TIMESTAMP ────────────────────────────────────────────────────────────────────────────────────────────────────


def instant_bound(local: Any, zone_name: str, side: int) -> Stored:
    """Return the earliest or latest UTC reading of a local time.  The two differ only where clocks skip or repeat it."""
    if not isinstance(local, str) or not "1969" <= local < "2107":
        return local  # type: ignore[no-any-return]  # NULL, zero, or on one side of all instants in any zone
    try:
        moment, fraction = datetime.datetime.fromisoformat(local[:19]), local[19:]
    except ValueError:
        moment, fraction = _second_before(local), ".9999999"
    tz = zone(zone_name)
    readings = [moment - (tz.utcoffset(moment.replace(fold=fold)) or datetime.timedelta()) for fold in (0, 1)]
    return f"{max(readings) if side == HIGH else min(readings)}{fraction}"


def _second_before(local: str) -> datetime.datetime:
    """Return the last second before a date that does not exist, such as 2024-03-00 or 2024-02-30."""
    year, month, day = int(local[:4]), int(local[5:7]), int(local[8:10])
    following = year * 12 + (month if month and day else max(month - 1, 0))
    return datetime.datetime(following // 12, following % 12 + 1, 1) - datetime.timedelta(seconds=1)


# ── LIKE ─────────────────────────────────────────────────────────────────────────────────────────────────────────

_PREFIX_MAX: Final = 255  # characters; a shorter prefix only widens the range
_COMMON_CHARACTERS: Final = (*range(1, 0x250), 0xFFFC)
_NEARBY: Final = 48  # code points on each side of a character among which its neighbours are sought


def like_bound(pattern: Any, escape: Any, collation: str, length: int, side: int) -> Stored:
    """Bound the values that match a pattern, in a column of that length."""
    if pattern is None:
        return None
    return (like_range(pattern, escape, collation) or _whole_range(collation, length))[side]


def _whole_range(collation: str, length: int) -> tuple[Stored, Stored]:
    """Return bounds that include every string.  Under PAD SPACE '' is not the least; SQLite sorts bytes after all texts."""
    if collation == "binary":
        return b"", b"\xff" * length
    return _least_character(collation) * (length + 1), b""


@lru_cache(maxsize=64)
def _least_character(collation: str) -> str:
    """Return the character that sorts first; under NO PAD none, because the empty text sorts before all others."""
    found = find_collation(collation)
    if found is None or not found.pad:
        return ""
    one_byte = "".join(bytes([byte]).decode(string_codec(collation), "ignore") for byte in range(256))
    return _ranked(collation, [*range(128), *map(ord, one_byte)])[0][1]


def like_range(pattern: Stored, escape: Stored, collation: str) -> tuple[Stored, Stored] | None:
    """Return inclusive bounds under `collation`, or None if the pattern has no usable prefix."""
    if not isinstance(pattern, (str, bytes)):
        return None
    escape = escape.decode("latin-1") if isinstance(escape, bytes) else "\\" if escape is None else str(escape)
    prefix, complete = _prefix(pattern if isinstance(pattern, str) else pattern.decode("latin-1"), escape)
    if isinstance(pattern, bytes):
        data = prefix.encode("latin-1")
        if collation == "binary":
            return (data, data) if complete else _byte_range(data)
        prefix, complete = _decoded_start(data), False
    elif collation == "binary":
        return like_range(pattern.encode("utf-8", "replace"), escape, collation)
    stem = _before_contractions(collation, prefix)
    if complete and stem == prefix:
        return prefix, prefix
    prefix = stem
    for end in range(len(prefix) - 1, -1, -1):
        neighbours = _neighbours(collation, prefix[end])
        if neighbours is not None:
            return prefix[:end] + neighbours[LOW], prefix[:end] + neighbours[HIGH]
    return None


def _before_contractions(collation: str, prefix: str) -> str:
    """Cut a prefix where a matching text may have a contraction: LIKE compares single characters, the index does not."""
    found = contractions_of(collation)
    if found is None or prefix.isascii() and not found.has_ascii_tails:
        return prefix
    heads, tails = _contracting_weights(collation)
    weights = [_weights(collation, char) for char in prefix]
    for at, own in enumerate(weights):
        if own in heads and (at + 1 == len(prefix) or weights[at + 1] in tails):
            return prefix[:at]
    return prefix


@lru_cache(maxsize=64)
def _contracting_weights(collation: str) -> tuple[set[str], set[str]]:
    """Return the weights of the first and of the later characters of contractions."""
    found = contractions_of(collation)
    assert found is not None
    return {_weights(collation, char) for char in found.heads}, {_weights(collation, char) for char in found.tails}


def _prefix(pattern: str, escape: str) -> tuple[str, bool]:
    """Return the characters before the first wildcard, and whether they are the whole pattern."""
    prefix: list[str] = []
    characters = iter(pattern)
    for char in characters:
        if len(prefix) == _PREFIX_MAX or char in "%_":
            return "".join(prefix), False
        if char == escape:
            char = next(characters, escape)
        prefix.append(char)
    return "".join(prefix), True


def _byte_range(prefix: bytes) -> tuple[Stored, Stored] | None:
    stem = prefix.rstrip(b"\xff")
    return (prefix, stem[:-1] + bytes([stem[-1] + 1])) if stem else None


def _decoded_start(data: bytes) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError as problem:
        return data[: problem.start].decode()


@lru_cache(maxsize=4096)
def _neighbours(collation: str, char: str) -> tuple[str, str] | None:
    """Return two texts that sort before and after every text that starts with `char`.

    Their first characters differ from `char` in a primary weight, so padding, later levels and what follows do not matter."""
    weights = _weights(collation, char)
    nearby = [point for each in {char, char.upper()[0]} for point in range(ord(each) - _NEARBY, ord(each) + _NEARBY)]
    ranked = sorted([*_common(collation), *_ranked(collation, nearby)])
    before = (each for own, each in ranked[: bisect_left(ranked, (weights, ""))][::-1] if not weights.startswith(own))
    after = (each for own, each in ranked[bisect_right(ranked, (weights, "")) :] if not own.startswith(weights))
    low, high = next(before, None), next(after, None)
    return None if low is None or high is None else (low + ranked[-1][1], high + ranked[0][1])


@lru_cache(maxsize=64)
def _common(collation: str) -> list[tuple[str, str]]:
    return _ranked(collation, list(_COMMON_CHARACTERS))


def _ranked(collation: str, points: list[int]) -> list[tuple[str, str]]:
    """Return (weights, character) for the characters that the collation's character set has and does not ignore.

    Characters that could join the preceding one in a contraction are left out."""
    codec, contractions = string_codec(collation), contractions_of(collation)
    chars = {chr(point) for point in points if 0 <= point <= 0x10FFFF} - (contractions.tails if contractions else set())
    return sorted([(own, char) for char in chars if char.encode(codec, "ignore") and (own := _weights(collation, char))])


def _weights(collation: str, char: str) -> str:
    table = primary_weights(collation)
    return char if table is None else table[ord(char)]


FUNCTIONS: Final[dict[str, Callable[..., Stored]]] = {
    "number_bound": number_bound,
    "instant_bound": instant_bound,
    "like_bound": like_bound,
}
