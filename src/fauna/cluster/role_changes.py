"""The history of role changes in a replica group, each with its reason.

Agents log each change and append it to their shard's bounded value in the coordinator, so that the history survives the node. A
separate thread does the writing: a failover never waits for it, and changes made while the coordinator is unreachable are stored
later.
"""

from __future__ import annotations

import json
import logging
import threading
import time
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

from fauna.cluster.topology import shard_count
from fauna.coordinator.protocol import Coordinator, Versioned
from fauna.errors import FaunaError

log = logging.getLogger("fauna")
KINDS: Final = ("promotion", "resignation", "switchover", "fencing", "reattach", "clone")
KEPT_MAX: Final = 100
_MESSAGE_CHARACTERS_MAX: Final = 600
_REPEAT_S: Final = 30.0  # a retry within this time of the last one is not recorded again
_RETRY_S: Final = 1.0
_CLOSE_S_MAX: Final = 1.0


@dataclass(frozen=True, slots=True, order=True)
class RoleChange:
    """One role change.

    time     UTC by the node's clock, in ISO 8601 with milliseconds
    kind     one of `KINDS`
    epoch    the latest epoch known to the node
    message  a sentence that says what happened and why
    """

    time: str
    node: str
    kind: str
    epoch: int
    message: str
    shard: int = 0


def _key(shard: int) -> str:
    return f"role-changes/{shard}"


def read_role_changes(coordinator: Coordinator) -> list[RoleChange]:
    """Return the stored role changes of all shards, oldest first."""
    shards = range(shard_count(coordinator))
    return sorted(change for shard in shards for change in _decoded(coordinator.read(_key(shard)), shard))


def _decoded(stored: Versioned | None, shard: int) -> list[RoleChange]:
    try:
        found = json.loads(stored.value) if stored is not None else []
        return [RoleChange(each["time"], each["node"], each["kind"], each["epoch"], each["message"], shard) for each in found]
    except ValueError, TypeError, KeyError:
        return []  # a damaged history must not stop an agent; the next change replaces it


def _encoded(changes: Sequence[RoleChange]) -> bytes:
    return json.dumps(
        [{"time": each.time, "node": each.node, "kind": each.kind, "epoch": each.epoch, "message": each.message}
         for each in changes]
    ).encode()  # fmt: skip


class RoleChanges:
    """The recorder of one node's role changes. Any thread may call `record`.

    counts  the changes recorded since the start, by kind
    """

    def __init__(self, coordinator: Coordinator, node: str, shard: int = 0) -> None:
        self._shard = shard
        self.counts: dict[str, int] = {}
        self._coordinator = coordinator
        self._node = node
        self._changed = threading.Condition()  # guards `counts` and the fields below
        self._unstored: deque[RoleChange] = deque(maxlen=KEPT_MAX)
        self._last = "", 0.0
        self._closed = False
        self._thread = threading.Thread(target=self._run, name="role changes", daemon=True)
        self._thread.start()

    def record(self, kind: str, epoch: int, happened: str, reason: str) -> None:
        """Log and store the sentence "NODE `happened` because `reason`." without blocking."""
        message, now_s = f"{self._node} {happened} because {reason}"[:_MESSAGE_CHARACTERS_MAX] + ".", time.monotonic()
        moment = datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        with self._changed:
            (previous, previous_s), self._last = self._last, (message, now_s)
            if message == previous and now_s < previous_s + _REPEAT_S:
                return
            self.counts[kind] = self.counts.get(kind, 0) + 1
            self._unstored.append(RoleChange(moment, self._node, kind, epoch, message, self._shard))
            self._changed.notify()
        log.info("%s", message, extra={"fields": {"event": kind, "node": self._node, "epoch": epoch}})

    def close(self) -> None:
        """Store what is left, unless the coordinator is slow or unreachable."""
        with self._changed:
            self._closed = True
            self._changed.notify()
        self._thread.join(_CLOSE_S_MAX)

    def _run(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._unstored or self._closed)
                changes = set(self._unstored)
            if not changes:
                return
            try:
                self._store(changes)
            except FaunaError as problem:
                log.debug("cannot store the role changes yet: %s", problem)
                with self._changed:
                    if self._changed.wait_for(lambda: self._closed, _RETRY_S):
                        return
                continue
            with self._changed:
                self._unstored = deque([each for each in self._unstored if each not in changes], KEPT_MAX)

    def _store(self, changes: set[RoleChange]) -> None:
        """Merge changes into the stored history. Repeating this after an unknown outcome adds no duplicates."""
        while True:
            stored = self._coordinator.read(_key(self._shard))
            merged = sorted({*_decoded(stored, self._shard), *changes})[-KEPT_MAX:]
            if self._coordinator.compare_and_set(_key(self._shard), stored, _encoded(merged)) is not None:
                return
