"""MySQL's binary DECIMAL: big-endian groups of nine digits, with the first bit inverted, and all bits if it is negative."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

_GROUP_BYTES: Final = (0, 1, 1, 2, 2, 3, 3, 4, 4, 4)  # by the number of digits


def decimal_reader(precision: int, scale: int) -> Callable[[bytes, int], tuple[int, int]]:
    """Return a function from data and an offset to the scaled integer and the offset after it."""
    if not precision or scale > precision:
        raise ValueError(f"DECIMAL({precision},{scale}) is invalid")
    whole = precision - scale
    digits = [whole % 9, *[9] * (whole // 9 + scale // 9), scale % 9]
    size = sum([_GROUP_BYTES[each] for each in digits])
    groups, shift = [], size * 8
    for each in filter(None, digits):
        bits = _GROUP_BYTES[each] * 8
        shift -= bits
        groups.append((10**each, shift, (1 << bits) - 1))
    sign = 1 << size * 8 - 1

    def read(data: bytes, at: int) -> tuple[int, int]:
        packed = int.from_bytes(data[at : at + size], "big")
        positive = packed & sign
        packed ^= sign if positive else sign - 1
        value = 0
        for factor, shift, mask in groups:
            value = value * factor + (packed >> shift & mask)
        return value if positive else -value, at + size

    return read
