"""The exception raised when the scaled integer of a narrow decimal overflows 64 bits."""

from __future__ import annotations

from typing import Final

from fauna.errors import FaunaError

INT64_LIMIT: Final = 1 << 63


class NarrowOverflow(FaunaError):
    """The signal that a DECIMAL has overflowed 64 bits. The statement is bound again with wide decimals, so no client sees it."""


def narrow(value: int) -> int:
    """Return `value`, or raise NarrowOverflow if it does not fit 64 bits."""
    if not -INT64_LIMIT <= value < INT64_LIMIT:
        raise NarrowOverflow
    return value
