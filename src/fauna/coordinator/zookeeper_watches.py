"""Persistent watches on ZooKeeper. Native watches fire once and end with the connection, so they are set again here, and
missed changes are reported.
"""

from __future__ import annotations

import queue
import threading
from collections.abc import Callable
from typing import Any

from fauna.coordinator.watchers import Watchers
from fauna.coordinator.zookeeper_session import ZooKeeperSession
from fauna.errors import FaunaError


class ZooKeeperWatches:
    def __init__(self, session: ZooKeeperSession, paths_of: Callable[[str], tuple[str, ...]]) -> None:
        """Set up the watches. `paths_of` returns the nodes to watch for a name."""
        self._session = session
        self._paths_of = paths_of
        self._watchers = Watchers()
        self._callbacks: dict[str, Callable[[Any], None]] = {}  # one per name, so that native watches do not pile up
        self._changed: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self._away = False  # the connection was lost, and its watches with it
        self._starting = threading.Lock()
        self._thread: threading.Thread | None = None

    def add(self, name: str, changed: Callable[[], None]) -> Callable[[], None]:
        end = self._watchers.add(name, changed)
        with self._starting:
            if self._thread is None:
                self._thread = threading.Thread(target=self._run, name="fauna-zookeeper-watch", daemon=True)
                self._thread.start()
                self._session.client.add_listener(self._connection)
            self._callbacks.setdefault(name, lambda _: self._changed.put(name))
        self._set(name)
        return end

    def _connection(self, state: str) -> None:
        """Handle a change of connection state. kazoo calls this, so it must not block."""
        away, self._away = self._away, state != "CONNECTED"
        if away and not self._away:
            for name in tuple(self._callbacks):
                self._changed.put(name)

    def _set(self, name: str) -> None:
        for path in self._paths_of(name):
            self._session.ask(lambda path=path: self._session.client.exists_async(path, watch=self._callbacks[name]))  # type: ignore[misc]

    def _run(self) -> None:
        while (name := self._changed.get()) is not None:
            try:
                self._set(name)
            except FaunaError:
                continue  # disconnected: the name is reported again after reconnecting
            self._watchers.notify([name])

    def close(self) -> None:
        self._changed.put(None)
