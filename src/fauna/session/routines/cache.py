"""The per-session cache of recently run routine bodies and their plans."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from fauna.bounded_cache import BoundedCache
from fauna.catalog.schema import Catalog
from fauna.sqltypes import Stored

_HOPS_MAX: Final = 64
KEPT_MAX: Final = 128


class RoutineCache:
    """A cache of bodies, keyed by their immutable catalog objects, so a recreated routine is a new entry.

    running  the bodies running inside the current statement, innermost last
    frame    the frame of the current instruction, if any
    nested   the nesting depth of interpreters
    overwritten  the earlier values of the system variables that the running function or trigger has set
    function_rows  a count of the rows that stored functions have affected outside triggers; CALL reports its increase
    hops     the cached scope switches of `execution_context.exchange`
    pinned   inside a function or trigger, the `Statement.definitions` of the enclosing statement
    """

    __slots__ = ("_kept", "_merged", "_triggers", "frame", "function_rows", "hops", "nested", "overwritten", "pinned", "running")

    def __init__(self) -> None:
        self.running: list[Any] = []  # of Linked, untyped like `frame`
        self.frame: Any = None  # a Frame; untyped because Frame depends on the session
        self.nested = 0
        self.function_rows = 0
        self.overwritten: dict[str, Any] = {}
        self.hops: BoundedCache[object, object] = BoundedCache(_HOPS_MAX)
        self._kept: BoundedCache[int, tuple[object, Any]] = BoundedCache(KEPT_MAX)
        self.pinned: Catalog | None = None
        self._merged: tuple[Catalog, Catalog, Catalog] | None = None
        self._triggers: tuple[object, object, dict[object, Any]] = (None, None, {})

    def triggers(self, catalog: Catalog, acl: object) -> dict[object, Any]:
        """Return the cache of the triggers that have been checked against these routines and privileges."""
        last = self._triggers
        if last[0] is not catalog or last[1] is not acl or len(last[2]) > KEPT_MAX:
            last = self._triggers = catalog, acl, {}
        return last[2]

    def merged(self, pinned: Catalog, latest: Catalog) -> Catalog:
        """Return `with_programs_of` these catalogs, which is computed once for all rows of a statement."""
        from fauna.catalog.pinning import with_programs_of

        if pinned is latest:
            return latest
        last = self._merged
        if last is None or last[0] is not pinned or last[1] is not latest:
            last = self._merged = pinned, latest, with_programs_of(pinned, latest)
        return last[2]

    def variable(self, slot: int) -> Stored:
        value: Stored = self.frame.values[slot][1]
        return value

    def of[Linked](self, defined: object, link: Callable[[], Linked]) -> Linked:
        """Return the linked body of a routine, trigger or event; `link` builds it on a cache miss."""
        found = self._kept.get(id(defined))
        if found is None or found[0] is not defined:
            found = self._kept.put(id(defined), (defined, link()))
        linked: Linked = found[1]
        return linked
