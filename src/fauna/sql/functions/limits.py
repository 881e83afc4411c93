"""The limit that max_allowed_packet sets on the result of a function."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from fauna.plan.context import current
from fauna.sql.convert.modes import report


def fits(size: int, name: str) -> bool:
    """Whether a result of `size` bytes is within max_allowed_packet; a warning when it is not."""
    limit = current().limits.max_allowed_packet
    if size <= limit:
        return True
    report("WARN_ALLOWED_PACKET_OVERFLOWED", name, limit)
    return False


def size_of(value: object) -> int:
    """Return the bytes of a string; 0 for any other value."""
    if isinstance(value, str):
        return len(value) if value.isascii() else len(value.encode("utf-8", "surrogatepass"))
    return len(value) if isinstance(value, bytes) else 0


def all_fit(parts: Iterable[object], name: str) -> bool:
    """Whether `parts` together are within max_allowed_packet, as `fits` has it."""
    return fits(sum(map(size_of, parts)), name)


def bounded(name: str, call: Callable[..., Any]) -> Callable[..., Any]:
    """Limit a function whose result holds its arguments, and is at most a few times as long as they are."""

    def run(*args: Any) -> Any:
        if not all_fit(args, name):
            return None
        result = call(*args)
        return result if fits(size_of(result), name) else None

    return run
