"""A clock that tests control."""


class ManualClock:
    """A clock that stands still until `advance` is called."""

    __slots__ = ("_us",)

    def __init__(self, utc_us: int = 1_700_000_000_000_000) -> None:
        self._us = utc_us

    def monotonic_s(self) -> float:
        return self._us / 1_000_000

    def utc_us(self) -> int:
        return self._us

    def advance(self, seconds: float) -> None:
        self._us += round(seconds * 1_000_000)
