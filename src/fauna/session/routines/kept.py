"""The bodies that a session has run lately, with their plans."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from typing import Any, Final, TypeVar

KEPT_MAX: Final = 128
Linked = TypeVar("Linked")


class KeptBodies:
    """By what the catalog has, which never changes: a routine that is made anew is another one.

    running: those in the middle of the present statement, the innermost last
    hops: of `surroundings.exchange`"""

    __slots__ = ("_kept", "hops", "running")

    def __init__(self) -> None:
        self.running: list[object] = []
        self.hops: dict[object, object] = {}
        self._kept: OrderedDict[int, tuple[object, Any]] = OrderedDict()

    def of(self, defined: object, link: Callable[[], Linked]) -> Linked:
        """Of a routine, a trigger or an event of the catalog; link: makes it."""
        found = self._kept.get(id(defined))
        if found is None or found[0] is not defined:
            if len(self._kept) >= KEPT_MAX:
                self._kept.popitem(last=False)
            found = self._kept[id(defined)] = defined, link()
        linked: Linked = found[1]
        return linked
