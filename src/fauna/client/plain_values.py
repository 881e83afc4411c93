"""Conversion of NumPy's and pandas' scalars, and of datetimes with a time zone, to the values that a link binds."""

from __future__ import annotations

from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, Final, NamedTuple

from fauna.client.session_rules import SessionRules
from fauna.link.exceptions import DataError

PLAIN: Final = frozenset({type(None), bool, int, float, Decimal, str, bytes, date, time, timedelta})
"""The types that need no conversion."""
LISTS: Final = (list, tuple, set, frozenset)
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_TIMESTAMP_END_S: Final = 1 << 31


class RepeatedTime(NamedTuple):
    """The second instant with this local time, after the clocks have gone back. SQL can name it only by FROM_UNIXTIME."""

    local: datetime
    unix_time: Decimal


def unix_time(moment: datetime) -> Decimal:
    """Return the seconds from 1970 to a datetime that has a time zone."""
    return Decimal(f"{(moment - _EPOCH) // timedelta(microseconds=1)}e-6")


def plain_value(value: Any, rules: SessionRules) -> Any:
    """Return the value to bind, or a RepeatedTime. A value of an unknown type is left for the link to refuse."""
    if type(value) in PLAIN:
        return value
    value = from_arrays(value)
    if isinstance(value, datetime) and value.tzinfo is not None:
        if value.utcoffset() is None:
            return value.replace(tzinfo=None)
        local = rules.local_time(value)
        return RepeatedTime(local, seconds) if local.fold and (seconds := unix_time(value)) < _TIMESTAMP_END_S else local
    if isinstance(value, LISTS):  # for IN, which compares local times
        items = [plain_value(item, rules) for item in value]
        return [item.local if type(item) is RepeatedTime else item for item in items]
    return value


def from_arrays(value: Any) -> Any:
    """Convert a scalar or an array of NumPy, pandas or Polars to Python's own types, without importing them."""
    kind = type(value)
    library = kind.__module__.partition(".")[0]
    if kind is range or library == "polars" and kind.__name__ == "Series":
        return list(value)
    if library not in ("numpy", "pandas"):
        return value
    if getattr(value, "ndim", 0):
        return [from_arrays(item) for item in value]
    if library == "numpy":
        return _from_numpy(value) if hasattr(value, "dtype") else value
    if kind.__name__ in ("NAType", "NaTType"):
        return None
    if isinstance(value, datetime):
        return value.to_pydatetime(warn=False)  # type: ignore[attr-defined]
    return value.to_pytimedelta() if isinstance(value, timedelta) else value  # type: ignore[attr-defined]


def _from_numpy(value: Any) -> Any:
    kind = value.dtype.kind
    if kind not in "mM":
        return float(value) if kind == "f" else value.item()
    plain = value.item()
    if isinstance(plain, int) and value.dtype.name.endswith(("[ns]", "[ps]", "[fs]", "[as]")):
        plain = value.astype(f"{kind}8[us]").item()
    if isinstance(plain, int):  # Python has no such date or duration
        raise DataError(0, f"{value!r} cannot be represented in SQL")
    return plain
