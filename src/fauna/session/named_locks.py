"""A session's locks of GET_LOCK, with the means to undo the calls of an attempt that must run again."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from fauna.plan.context import NamedLocks


class SessionLocks:
    """Implementation of `NamedLocks` that counts, by lower-case name, how often the session holds each lock of a registry."""

    __slots__ = ("_connection_id", "_registry", "counts", "wanted")

    def __init__(self, registry: NamedLocks, connection_id: int) -> None:
        self._registry = registry
        self._connection_id = connection_id
        self.counts: dict[str, int] = {}
        self.wanted: str | None = None  # the lock that the session is acquiring

    def acquire(
        self, name: str, connection_id: int, timeout_s: float, stopped: Callable[[], object] | None = None
    ) -> bool | None:
        self.wanted = name.lower()
        try:
            acquired = self._registry.acquire(name, connection_id, timeout_s, stopped)
        finally:
            self.wanted = None
        if acquired:
            self.counts[name.lower()] = self.counts.get(name.lower(), 0) + 1
        return acquired

    def release(self, name: str, connection_id: int) -> int | None:
        released = self._registry.release(name, connection_id)
        count = self.counts.pop(name.lower(), 0)
        if released and count > 1:
            self.counts[name.lower()] = count - 1
        return released

    def release_all(self, connection_id: int) -> int:
        count = self._registry.release_all(connection_id)  # on the event loop, a cluster's registry raises MustMove
        self.counts.clear()
        return count

    def owner(self, name: str) -> int | None:
        return self._registry.owner(name)

    def restore(self, counts: Mapping[str, int]) -> None:
        """Return to earlier counts. A released lock that another session has acquired since then stays with that session."""
        if counts == self.counts:
            return
        for name in {*counts, *self.counts}:
            excess = self.counts.get(name, 0) - counts.get(name, 0)
            for _ in range(excess):
                self.release(name, self._connection_id)
            for _ in range(-excess):
                self.acquire(name, self._connection_id, 0)
