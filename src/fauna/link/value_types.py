"""The types of a result's values, with the details that PEP 249's description lacks and a data frame needs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

from fauna.catalog.values import FLOAT_DIGITS, SCALE_NOT_FIXED

_BIGINT: Final = 8
_NAMES: Final = {
    **dict.fromkeys((1, 2, 3, _BIGINT, 9, 13), "int64"), 0: "decimal", 246: "decimal", 4: "float32", 5: "float64", 6: "null",
    10: "date", 14: "date", 7: "datetime", 12: "datetime", 11: "duration", 16: "bytes", 245: "text",
}  # fmt: skip


class ValueType(NamedTuple):
    """The type of one column of a result.

    name       int64, uint64, decimal, float32, float64, date, datetime, duration, text, bytes or null
    precision  the digits of a table's DECIMAL column; 0 for a computed one, whose declared precision is only an estimate
    scale      the decimals of a DECIMAL or a FLOAT
    """

    name: str
    precision: int = 0
    scale: int = 0


def value_type(type_code: int, *, is_unsigned: bool, is_binary: bool, precision: int, scale: int) -> ValueType:
    """Return the type of a column that has this type code of the MySQL protocol."""
    name = "uint64" if type_code == _BIGINT and is_unsigned else _NAMES.get(type_code, "bytes" if is_binary else "text")
    return ValueType(name, precision if name == "decimal" else 0, scale if name in ("decimal", "float32") else 0)


@lru_cache(maxsize=1024)
def float_rounding(types: tuple[ValueType, ...]) -> Callable[[Sequence[Any]], tuple[Any, ...]] | None:
    """Return a function that rounds a row's FLOATs to six digits, or None if there are none.

    A server's text protocol sends only these digits, and a program gets the same number however it was sent.
    """
    places = [place for place, each in enumerate(types) if each.name == "float32" and each.scale >= SCALE_NOT_FIXED]

    def rounded(row: Sequence[Any]) -> tuple[Any, ...]:
        values = list(row)
        for place in places:
            if values[place] is not None:
                values[place] = float(f"{values[place]:.{FLOAT_DIGITS}g}")
        return tuple(values)

    return rounded if places else None
