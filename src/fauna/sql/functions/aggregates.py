"""Aggregates that SQLite lacks.  Each has step and final, and for use over a window also inverse and value."""

from __future__ import annotations

import math
import sys
from array import array
from collections import deque
from collections.abc import Sequence
from functools import partial
from itertools import islice
from typing import Any, Final

from fauna.plan.context import current
from fauna.sql.convert.modes import report
from fauna.sql.convert.timestamp import timestamp_from_utc
from fauna.sql.functions.json import from_sql
from fauna.sql.functions.json_text import dump, escape
from fauna.sql.functions.json_values import json_key
from fauna.sql.functions.registry import Aggregate, Arg, ArgInfo, register_aggregate
from fauna.sql.functions.results import NOT_FIXED, bigint_type, fixed, width
from fauna.sql.runtime.collation import casefold_key
from fauna.sql.runtime.declared import order_key
from fauna.sqltypes import FLOATS, INT_WIDTHS, INTEGERS, STRINGS, Kind, SqlType

VARIANCES: Final = {
    **dict.fromkeys(("VAR_POP", "VARIANCE"), (False, False)),
    **dict.fromkeys(("STD", "STDDEV", "STDDEV_POP"), (False, True)),
    "VAR_SAMP": (True, False),
    "STDDEV_SAMP": (True, True),
}
"""The arguments of `Variance` by function.  Over a window, each is computed by the aggregate with the prefix WINDOW_."""
_RECOMPUTED_ROWS_MAX: Final = 50
_DOUBLE_FRACTION_BITS: Final = 1074

GROUP_CONCAT_CHARS: Final = 4_194_304
_ALL_BITS: Final = (1 << 64) - 1


class BitCounter:
    """Per-bit counts of the values, so that a window frame can remove values again."""

    def __init__(self) -> None:
        self._counts = [0] * 64
        self._rows = 0

    def _add(self, value: int | None, by: int) -> None:
        if value is None:
            return
        self._rows += by
        value &= _ALL_BITS
        while value:
            low = value & -value
            self._counts[low.bit_length() - 1] += by
            value ^= low

    def step(self, value: int | None) -> None:
        self._add(value, 1)

    def inverse(self, value: int | None) -> None:
        self._add(value, -1)

    def value(self) -> int:
        return sum(1 << bit for bit, count in enumerate(self._counts) if self._set(count))

    def final(self) -> int:
        return self.value()

    def _set(self, count: int) -> bool:
        raise NotImplementedError


class BitAnd(BitCounter):
    def _set(self, count: int) -> bool:
        return count == self._rows


class BitOr(BitCounter):
    def _set(self, count: int) -> bool:
        return count > 0


class BitXor(BitCounter):
    def _set(self, count: int) -> bool:
        return count % 2 == 1


class Variance:
    """Welford's recurrence, as MariaDB computes it; `sample` divides by n-1, `root` gives the deviation."""

    def __init__(self, sample: bool, root: bool) -> None:
        self._sample = sample
        self._root = root
        self._count = 0
        self._mean = 0.0
        self._squares = 0.0

    def step(self, value: float | None) -> None:
        if value is None:
            return
        self._count += 1
        before = self._mean
        self._mean += (value - before) / self._count
        self._squares += (value - before) * (value - self._mean)

    def value(self) -> float | None:
        divisor = self._count - self._sample
        if divisor <= 0:
            return None
        if not math.isfinite(self._squares):
            return sys.float_info.max
        variance = max(self._squares, 0.0) / divisor
        return math.sqrt(variance) if self._root else variance

    def final(self) -> float | None:
        return self.value()


class WindowVariance(Variance):
    """The variance of a frame that values may leave.

    Reversing the recurrence would keep the rounding error of a large value.  So a short frame is computed again, as in MariaDB,
    and a long one from exact sums.
    """

    def __init__(self, sample: bool, root: bool) -> None:
        super().__init__(sample, root)
        self._latest: deque[float] = deque(maxlen=_RECOMPUTED_ROWS_MAX)
        self._sum = self._sum_of_squares = 0
        self._has_moved = False

    def _add_exactly(self, value: float, sign: int) -> None:
        numerator, denominator = value.as_integer_ratio()
        shift = _DOUBLE_FRACTION_BITS + 1 - denominator.bit_length()
        self._sum += sign * numerator << shift
        self._sum_of_squares += sign * numerator * numerator << 2 * shift

    def step(self, value: float | None) -> None:
        if value is not None:
            super().step(value)
            self._latest.append(value)
            self._add_exactly(value, 1)

    def inverse(self, value: float | None) -> None:
        if value is not None:
            self._count -= 1
            self._has_moved = True
            self._add_exactly(value, -1)

    def value(self) -> float | None:
        count = self._count
        if self._has_moved and count <= _RECOMPUTED_ROWS_MAX:
            self._count, self._mean, self._squares, self._has_moved = 0, 0.0, 0.0, False
            for value in islice(self._latest, len(self._latest) - count, None):
                super().step(value)
        elif self._has_moved:
            try:
                self._squares = (count * self._sum_of_squares - self._sum**2) / (count << 2 * _DOUBLE_FRACTION_BITS)
            except OverflowError:
                self._squares = math.inf
        return super().value()


class _JsonItems:
    """Items of a JSON aggregate, up to max_allowed_packet; the rest is left out, with a warning that fails a strict write.

    They are kept as the bytes of the result, each with its separator, and their sizes, by which they leave a window."""

    name = ""
    separator = ","

    def __init__(self) -> None:
        self._text = bytearray()
        self._sizes = array("I")
        self._gone = 0
        self._cut = False

    def _is_full(self) -> bool:
        if len(self._text) <= current().limits.max_allowed_packet:
            return False
        if not self._cut:
            report("CUT_VALUE_GROUP_CONCAT", len(self._sizes) + 1, f"{self.name}()")
        self._cut = True
        return True

    def _add(self, item: str | None) -> None:
        if not self._is_full():
            data = b"" if item is None else (item + self.separator).encode("utf-8", "surrogatepass")
            self._text += data
            self._sizes.append(len(data))

    def inverse(self, *_values: Any) -> None:
        if self._gone < len(self._sizes):
            del self._text[: self._sizes[self._gone]]
            self._gone += 1

    def _between(self, opening: str, closing: str) -> str:
        with memoryview(self._text) as view:
            return f"{opening}{str(view[: -len(self.separator)], 'utf-8', 'surrogatepass')}{closing}"


class JsonArrayAgg(_JsonItems):
    """JSON_ARRAYAGG: step(value, letters), or with DISTINCT or LIMIT step(value, letters, collation, offset, count).

    collation  by which DISTINCT compares texts; 'binary' for other values; '' without DISTINCT
    count      -1 without LIMIT
    zone       if given, the value is a TIMESTAMP in UTC, which is shown in this time zone with `digits` fraction digits
    """

    name = "JSON_ARRAYAGG"

    def __init__(self) -> None:
        super().__init__()
        self._seen: set[object] = set()
        self._rows = 0

    def step(
        self, value: Any, letters: str, collation: str = "", offset: int = 0, count: int = -1, zone: str = "", digits: int = 0
    ) -> None:
        if collation and not self._cut:
            key = casefold_key(collation)(value) if isinstance(value, str) else value
            if key in self._seen:
                return
            self._seen.add(key)
        if zone and value is not None:
            value = timestamp_from_utc(value, zone, digits)
        self._rows += 1
        if offset < self._rows and (count < 0 or self._rows <= offset + count) and not self._is_full():
            self._add(dump(from_sql(value, letters[0], verbatim=True)))

    def inverse(self, *values: Any) -> None:
        self._rows -= 1
        super().inverse(*values)

    def value(self) -> str | None:
        return self._between("[", "]") if self._rows else None

    final = value


class DeclaredExtreme:
    """MIN and MAX of INET4, INET6, UUID and JSON values: step(value, word, greatest).

    Rows leave a window in the order in which they came, so only values that no later value beats are kept.
    """

    def __init__(self) -> None:
        self._candidates: deque[tuple[bytes, str]] = deque()

    def step(self, value: str | None, word: str, greatest: int) -> None:
        key, kept = json_key(value) if word == "json" else order_key(value, word), self._candidates
        if key is None or value is None:
            return
        while kept and (kept[-1][0] < key if greatest else kept[-1][0] > key):
            kept.pop()
        kept.append((key, value))

    def inverse(self, value: str | None, *_constants: object) -> None:
        if self._candidates and self._candidates[0][1] == value:
            self._candidates.popleft()

    def value(self) -> str | None:
        return self._candidates[0][1] if self._candidates else None

    final = value


class JsonObjectAgg(_JsonItems):
    """JSON_OBJECTAGG, which skips a row whose key is NULL."""

    name = "JSON_OBJECTAGG"
    separator = ", "

    def step(self, key: str | None, value: Any, letters: str) -> None:
        self._add(None if key is None else f'"{escape(key)}":{dump(from_sql(value, letters[1], verbatim=True))}')

    def value(self) -> str | None:
        return self._between("{", "}") if self._text else None

    final = value


def _digits(sql_type: SqlType) -> int:
    """Return decimal digits of a numeric type: an integer's default width counts the sign."""
    if sql_type.kind is Kind.DECIMAL:
        return sql_type.length
    signed = sql_type.kind in INTEGERS and not sql_type.unsigned and sql_type.length in (0, INT_WIDTHS[sql_type.kind][0])
    return width(sql_type) - signed


def _variance_rule(args: Sequence[ArgInfo]) -> SqlType:
    sql_type = args[0].type
    if sql_type.kind in FLOATS and sql_type.scale + 4 < NOT_FIXED:
        return SqlType(Kind.DOUBLE, 21 + sql_type.scale, sql_type.scale + 4)
    if sql_type.kind in FLOATS or sql_type.kind in STRINGS:
        return SqlType(Kind.DOUBLE, 23, NOT_FIXED)
    return SqlType(Kind.DOUBLE, _digits(sql_type) * 2 + 6, min(sql_type.scale + 4, 30))


_TEXT: Final = fixed(SqlType(Kind.TEXT, GROUP_CONCAT_CHARS))
_BITS: Final = bigint_type(21, unsigned=True)
register_aggregate(Aggregate("BIT_AND", (Arg.INTEGER,), _BITS, BitAnd))
register_aggregate(Aggregate("BIT_OR", (Arg.INTEGER,), _BITS, BitOr))
register_aggregate(Aggregate("BIT_XOR", (Arg.INTEGER,), _BITS, BitXor))
for _name, _form in VARIANCES.items():
    register_aggregate(Aggregate(_name, (Arg.REAL,), _variance_rule, partial(Variance, *_form)))
    register_aggregate(Aggregate(f"WINDOW_{_name}", (Arg.REAL,), _variance_rule, partial(WindowVariance, *_form)))
register_aggregate(Aggregate("JSON_ARRAYAGG", (Arg.ANY,), _TEXT, JsonArrayAgg, pass_types=True))
register_aggregate(Aggregate("JSON_OBJECTAGG", (Arg.STRING, Arg.ANY), _TEXT, JsonObjectAgg, pass_types=True))
# For the binder: its arguments are stored values, unconverted.
register_aggregate(Aggregate("DECLARED_EXTREME", (Arg.ANY,), lambda args: args[0].type, DeclaredExtreme))
