"""The columns of a data frame as SQL literals. Arrow's kernels write the common types, and `literals.literal` the others."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC
from typing import Any, Final

from fauna.client.literals import literal
from fauna.client.plain_values import from_arrays
from fauna.client.session_rules import DAY_S, SessionRules
from fauna.link.exceptions import DataError, Error
from fauna.link.frames import import_pyarrow

pa: Final = import_pyarrow()
import pyarrow.compute as pc  # noqa: E402

type Column = Any
"""An Arrow array, or a list of Python objects."""

_TEXT: Final = pa.large_string()
_DAY_US: Final = DAY_S * 1_000_000
_SCALARS: Final = frozenset({type(None), str, int, float, bytes})


def row_texts(names: Sequence[str], columns: Sequence[Column], rules: SessionRules) -> Any:
    """Return an array with the text `(…),` of each row."""
    parts, after = [], "("
    for name, column in zip(names, columns, strict=True):
        try:
            texts, quote = _literals(column, rules)
        except (Error, pa.ArrowException, OverflowError, TypeError, ValueError) as problem:
            if isinstance(problem, Error) and problem.errno:
                raise
            raise DataError(0, f"column {name!r} cannot be inserted: {problem}") from None
        if texts.null_count:
            texts, quote = _quoted(texts, quote).fill_null("NULL"), ""
        parts += [after + quote, texts]
        after = quote + ","
    return _joined(*parts, after[:-1] + "),")


def python_values(column: Column) -> list[Any]:
    """Return the values as parameters. Lists, arrays and dicts become JSON."""
    values = column if isinstance(column, list) else _simplified(column).to_pylist(maps_as_pydicts="strict")
    return [value if type(value) in _SCALARS else _json_if_nested(from_arrays(value)) for value in values]


def _json_if_nested(value: Any) -> Any:
    if not isinstance(value, (list, tuple, dict)):
        return value
    return json.dumps(value, ensure_ascii=False, allow_nan=False, default=_json_part)


def _json_part(value: Any) -> Any:
    plain = from_arrays(value)
    if plain is value:
        raise TypeError(f"JSON has no values of type {type(value).__name__}")
    return plain


def _simplified(array: Any) -> Any:
    """Decode a dictionary, and give times the unit of microseconds. Nanoseconds are dropped, as in a parameter."""
    kind = array.type
    if pa.types.is_dictionary(kind):
        return _simplified(_simplified(array.dictionary).take(array.indices))
    if pa.types.is_string(kind) or pa.types.is_string_view(kind):
        return array.cast(_TEXT)
    if pa.types.is_timestamp(kind):
        utc = array.cast(pa.timestamp(kind.unit))
        array = pc.floor_temporal(utc, unit="microsecond") if kind.unit == "ns" else utc
        return array.cast(pa.timestamp("us", kind.tz and UTC))
    if pa.types.is_duration(kind) or pa.types.is_time(kind):
        unit = pa.duration("us") if pa.types.is_duration(kind) else pa.time64("us")
        return pc.cast(array, options=pc.CastOptions(unit, allow_time_truncate=True))
    return array


def _literals(column: Column, rules: SessionRules) -> tuple[Any, str]:
    """Return an array of texts, in which NULL may be a missing value, and the quote that makes them literals."""
    if isinstance(column, list):
        return _one_by_one(column, rules), ""
    array, types = _simplified(column), pa.types
    kind = array.type
    if types.is_integer(kind) or types.is_boolean(kind) or types.is_null(kind):
        return (array.cast(pa.int8()) if types.is_boolean(kind) else array).cast(_TEXT), ""
    if types.is_floating(kind) and pc.all(pc.is_finite(doubles := array.cast(pa.float64())), min_count=0).as_py():
        return _replaced(doubles.cast(_TEXT), "e+", "e"), ""
    if types.is_decimal(kind) and not _has(texts := array.cast(_TEXT), "E"):  # with an exponent it would be a DOUBLE
        return texts, ""
    if types.is_large_string(kind):
        array.validate(full=True)
        if _has(array, "\\") and rules.has_backslash_escapes:
            array = pc.replace_substring(array, "\\", "\\\\")
        return _replaced(array, "'", "''"), "'"
    if types.is_date(kind):
        return array.cast(_TEXT), "'"
    if types.is_timestamp(kind):
        return _instants(array, rules) if kind.tz else _times(array, [pa.timestamp("s"), pa.timestamp("ms")])
    if types.is_time(kind):
        return _times(array, [pa.time32("s"), pa.time32("ms")])
    if types.is_duration(kind) and _is_within_a_day(microseconds := array.cast(pa.int64())):
        return _literals(microseconds.cast(pa.time64("us")), rules)
    return _one_by_one(array, rules), ""


def _one_by_one(column: Column, rules: SessionRules) -> Any:
    return pa.array([literal(value, rules) for value in python_values(column)], _TEXT)


def _is_within_a_day(microseconds: Any) -> bool:
    low, high = pc.min_max(microseconds).as_py().values()
    return low is None or 0 <= low and high < _DAY_US


def _times(array: Any, coarser: list[Any]) -> tuple[Any, str]:
    """Write times without needless decimals, which the engine would have to cut off."""
    for kind in coarser:
        with suppress(pa.ArrowInvalid):  # it would lose digits
            return array.cast(kind).cast(_TEXT), "'"
    return array.cast(_TEXT), "'"


def _instants(array: Any, rules: SessionRules) -> tuple[Any, str]:
    """Write instants as local times of the session: by days, except around a change of its offset."""
    utc = array.cast(pa.timestamp("us"))
    days = utc.cast(pa.date32()).cast(pa.int32()).dictionary_encode()
    offsets = pa.array([_steady_offset_s(day, rules) for day in days.dictionary.to_pylist()], pa.duration("s")).take(days.indices)
    texts = _quoted(*_literals(pc.add(utc, offsets), rules))
    near_change = pc.and_(offsets.is_null(), array.is_valid())
    return pc.replace_with_mask(texts, near_change, _one_by_one(array.filter(near_change), rules)), ""


def _steady_offset_s(day: int, rules: SessionRules) -> int | None:
    """Return the zone's offset on a day since 1970, or None if it changes on that day or the one before."""
    offset_s = rules.offset_s((day + 1) * DAY_S - 1)
    return offset_s if offset_s == rules.offset_s((day - 1 if day else 0) * DAY_S) else None


def _has(texts: Any, part: str) -> bool:
    """Return whether an ASCII `part` may occur. Searching the whole buffer is much faster than searching each text."""
    _, offsets, data = texts.buffers()
    starts = memoryview(offsets).cast("q")
    return data is not None and part.encode() in data[starts[texts.offset] : starts[texts.offset + len(texts)]].to_pybytes()


def _replaced(texts: Any, old: str, new: str) -> Any:
    return pc.replace_substring(texts, old, new) if _has(texts, old) else texts


def _quoted(texts: Any, quote: str) -> Any:
    return _joined(quote, texts, quote) if quote else texts


def _joined(*parts: Any) -> Any:
    """Concatenate arrays and strings, row by row."""
    return pc.binary_join_element_wise(*[pa.scalar(part, _TEXT) if isinstance(part, str) else part for part in (*parts, "")])
