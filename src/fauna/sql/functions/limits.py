"""Limits on a function: max_allowed_packet for its result, and calls that are too expensive for the event loop."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Final

from fauna.long_strings import PIECE, pieces_of
from fauna.plan.context import current
from fauna.shard.interrupt import Watch
from fauna.shard.supervisor import supervised
from fauna.sql.convert.modes import report

_STEPS_MAX: Final = 1 << 22


class Deferred(Exception):  # noqa: N818
    """Raised by a function whose result takes long: `finish` computes it off the event loop, and obeys the watch itself."""

    def __init__(self, finish: Callable[[Watch | None], Any]) -> None:
        super().__init__()
        self.finish = finish


def when_affordable[Result](steps: int, compute: Callable[[], Result]) -> Result:
    """Run a pure computation that is not linear in its arguments; one of many steps is deferred and supervised."""
    if steps <= _STEPS_MAX:
        return compute()
    raise Deferred(lambda watch: compute() if watch is None else supervised(watch, compute, ()))


def fits(size: int, name: str) -> bool:
    """Return whether a result of `size` bytes is within max_allowed_packet, and warn if it is not."""
    limit = current().limits.max_allowed_packet
    if size <= limit:
        return True
    report("WARN_ALLOWED_PACKET_OVERFLOWED", name, limit)
    return False


def size_of(value: object) -> int:
    """Return the bytes of a string; 0 for any other value."""
    if isinstance(value, str):
        if value.isascii():
            return len(value)
        return len(value.encode("utf-8", "surrogatepass")) if len(value) <= PIECE else sum(map(size_of, pieces_of(value)))
    return len(value) if isinstance(value, bytes) else 0


def all_fit(parts: Iterable[object], name: str) -> bool:
    """Return whether `parts` together are within max_allowed_packet, and warn if they are not."""
    return fits(sum(map(size_of, parts)), name)


def bounded(name: str, call: Callable[..., Any]) -> Callable[..., Any]:
    """Limit a function whose result holds its arguments, and is at most a few times as long as they are."""

    def run(*args: Any) -> Any:
        if not all_fit(args, name):
            return None
        result = call(*args)
        return result if fits(size_of(result), name) else None

    return run
