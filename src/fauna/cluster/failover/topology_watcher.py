"""The topology watcher, which reads the group in its own thread so that a slow coordinator does not block the agent."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from typing import Final

from fauna.cluster.topology import Group, State, group_key
from fauna.coordinator.protocol import Coordinator, Versioned
from fauna.errors import FaunaError
from fauna.operating_system import boottime_s

log = logging.getLogger("fauna")
_IDLE_S: Final = 30.0  # the watch reports every change, including the end of the lease; polling only backs it up
_RETRY_S: Final = 0.25
_BUSY_S: Final = 0.05
Seen = tuple[Group | None, Versioned | None]


class TopologyWatcher:
    """The latest state of the group and its leader lease in the coordinator.

    seen          the group (None if there is none) and its stored version
    holder        the holder of the leader lease; "" while unknown
    free_since_s  when this node first saw the lease free
    """

    def __init__(self, coordinator: Coordinator, changed: Callable[[], None], shard: int = 0) -> None:
        self._key = group_key(shard)
        self.seen: Seen = None, None
        self.holder: str | None = ""
        self.free_since_s = float("-inf")
        self._coordinator = coordinator
        self._changed = changed
        self._lock = threading.Lock()  # guards changes to `seen`
        self._wakeup = threading.Event()
        self._closed = False
        threading.Thread(target=self._watch_loop, name="topology-watcher", daemon=True).start()

    def publish(self, before: Seen, group: Group) -> bool:
        """Replace the group `before`. Return False if it has changed since, or the outcome is unknown."""
        try:
            stored = self._coordinator.compare_and_set(self._key, before[1], group.to_json())
        except FaunaError as problem:
            log.warning("cannot publish the group's state: %s", problem)
            return False
        if stored is not None:
            self._take(stored)
        self._wakeup.set()
        return stored is not None

    def close(self) -> None:
        self._closed = True
        self._wakeup.set()

    def _take(self, stored: Versioned | None) -> None:
        """Record a stored group unless the other thread has already recorded a newer one."""
        with self._lock:
            known = self.seen[1]
            if stored is not None and (known is None or stored.version > known.version):
                self.seen = Group.stored_in(stored), stored

    def _watch_loop(self) -> None:
        end_watch: Callable[[], None] | None = None
        reported: tuple[Group | None, str | None] = None, ""
        while not self._closed:
            self._wakeup.clear()
            idle_s = _IDLE_S
            try:
                if end_watch is None:
                    end_watch = self._coordinator.watch(self._key, self._wakeup.set)
                self._take(self._coordinator.read(self._key))
                lease = self._coordinator.lease(self._key)
                if lease is None and self.holder is not None:
                    self.free_since_s = boottime_s()
                self.holder = lease.holder if lease is not None else None
            except FaunaError as problem:
                if not self._closed:
                    log.warning("cannot reach the coordinator: %s", problem)
                self.holder = self.holder or ""  # do not request the lease while the coordinator is unreachable
                idle_s = _RETRY_S
            group = self.seen[0]
            if (group, self.holder) != reported:
                reported = group, self.holder
                self._changed()
            closed = group is None or group.state is not State.OPEN or self.holder is None
            self._wakeup.wait(_BUSY_S if closed else idle_s)
        if end_watch is not None:
            end_watch()
