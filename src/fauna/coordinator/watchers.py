"""A registry of watch callbacks by name."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterable

_LOG = logging.getLogger(__name__)


class Watchers:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._watching: dict[str, list[Callable[[], None]]] = {}

    def add(self, name: str, changed: Callable[[], None]) -> Callable[[], None]:
        """Register a callback and return a function that removes it."""
        with self._lock:
            self._watching.setdefault(name, []).append(changed)
        return lambda: self._remove(name, changed)

    def _remove(self, name: str, changed: Callable[[], None]) -> None:
        with self._lock:
            watching = self._watching.get(name, [])
            if changed in watching:
                watching.remove(changed)
            if not watching:
                self._watching.pop(name, None)

    def notify(self, names: Iterable[str]) -> None:
        with self._lock:
            callbacks = [(name, changed) for name in names for changed in self._watching.get(name, ())]
        for name, changed in callbacks:
            try:
                changed()
            except Exception:  # noqa: BLE001
                # The change has happened, and the other watchers must still be notified.
                _LOG.exception("a watch of '%s' failed", name)

    def notify_all_names(self) -> None:
        with self._lock:
            names = tuple(self._watching)
        self.notify(names)
