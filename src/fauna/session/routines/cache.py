"""The bodies that a session has run lately, with their plans."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, TypeVar

from fauna.bounded_cache import BoundedCache
from fauna.sqltypes import Stored

_HOPS_MAX: Final = 64
KEPT_MAX: Final = 128
Linked = TypeVar("Linked")


class RoutineCache:
    """By what the catalog has, which never changes: a routine that is made anew is another one.

    running: those in the middle of the present statement, the innermost last
    frame: of the body whose instruction is being carried out, if any is
    nested: how many interpreters run inside one another
    hops: of `surroundings.exchange`"""

    __slots__ = ("_kept", "frame", "hops", "nested", "running")

    def __init__(self) -> None:
        self.running: list[object] = []
        self.frame: Any = None  # a Frame, which knows the session in its turn
        self.nested = 0
        self.hops: BoundedCache[object, object] = BoundedCache(_HOPS_MAX)
        self._kept: BoundedCache[int, tuple[object, Any]] = BoundedCache(KEPT_MAX)

    def variable(self, slot: int) -> Stored:
        value: Stored = self.frame.values[slot][1]
        return value

    def of(self, defined: object, link: Callable[[], Linked]) -> Linked:
        """Of a routine, a trigger or an event of the catalog; link: makes it."""
        found = self._kept.get(id(defined))
        if found is None or found[0] is not defined:
            found = self._kept.put(id(defined), (defined, link()))
        linked: Linked = found[1]
        return linked
