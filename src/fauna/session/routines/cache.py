"""The bodies that a session has run lately, with their plans."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from typing import Any, Final, TypeVar

from fauna.sqltypes import Stored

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
        self.hops: dict[object, object] = {}
        self._kept: OrderedDict[int, tuple[object, Any]] = OrderedDict()

    def variable(self, slot: int) -> Stored:
        value: Stored = self.frame.values[slot][1]
        return value

    def of(self, defined: object, link: Callable[[], Linked]) -> Linked:
        """Of a routine, a trigger or an event of the catalog; link: makes it."""
        found = self._kept.get(id(defined))
        if found is None or found[0] is not defined:
            if len(self._kept) >= KEPT_MAX:
                self._kept.popitem(last=False)
            found = self._kept[id(defined)] = defined, link()
        linked: Linked = found[1]
        return linked
