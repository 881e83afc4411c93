"""PERCENTILE_CONT and PERCENTILE_DISC as window aggregates, which are given the rows of a whole partition in sorted order."""

from __future__ import annotations

import math
from typing import Any

import apsw

from fauna.errors import error


class _Discrete:
    """The first value whose cumulative distribution reaches the fraction.  NULLs do not count."""

    name = "percentile_disc"

    def __init__(self) -> None:
        self.values: list[Any] = []
        self.fraction: float | None = None
        self._picked: Any = None  # the same for every row of the partition

    def step(self, value: Any, fraction: float | None) -> None:
        if fraction is None or not 0 <= fraction <= 1:
            raise error("PERCENTILE_OUT_OF_RANGE", self.name)
        if self.fraction not in (None, fraction):
            raise error("PERCENTILE_NOT_CONSTANT", self.name)
        self.fraction, self._picked = fraction, None
        if value is not None:
            self.values.append(value)

    def inverse(self, value: Any, fraction: float | None) -> None:
        raise AssertionError("no row leaves a frame that is the whole partition")

    def value(self) -> Any:
        if self._picked is None and self.values and self.fraction is not None:
            self._picked = self.pick(self.fraction)
        return self._picked

    def final(self) -> Any:
        return self.value()

    def pick(self, fraction: float) -> Any:
        count = len(self.values)
        rank = max(int(fraction * count), 1)  # the product may be rounded either way, so the quotient decides
        return self.values[rank - 1 if rank / count >= fraction else rank]


class _Continuous(_Discrete):
    """Linear interpolation between the two nearest values.

    It is exact in their decimal spellings, so that the median of 0.1 and 0.2 equals 0.15."""

    name = "percentile_cont"

    def pick(self, fraction: float) -> Any:
        from fractions import Fraction

        position = 1 + Fraction(repr(fraction)) * (len(self.values) - 1)
        below, above = math.floor(position), math.ceil(position)
        if below == above:
            return self.values[below - 1]
        low, high = Fraction(repr(self.values[below - 1])), Fraction(repr(self.values[above - 1]))
        return float(low + (position - below) * (high - low))


def register_percentiles(connection: apsw.Connection) -> None:
    """Make `a_percentile_cont` and `a_percentile_disc` known to the connection."""
    factories: tuple[Any, ...] = (_Discrete, _Continuous)  # apsw's protocol knows window functions of one argument only
    for factory in factories:
        connection.create_window_function(f"a_{factory.name}", factory, 2)
