"""Watches on etcd, all served by one change stream that resumes where it stopped, on another member if necessary."""

from __future__ import annotations

import logging
import threading
import time
from base64 import b64decode, b64encode
from collections.abc import Callable, Iterable
from typing import Final

from fauna.coordinator.etcd_gateway import EtcdGateway, Reply
from fauna.coordinator.protocol import CoordinatorClosed, CoordinatorUnreachable
from fauna.coordinator.watchers import Watchers

_LOG = logging.getLogger(__name__)

# A partitioned member is as silent as an idle one, so the stream moves to another member after this time.
_IDLE_S: Final = 3.0


class EtcdWatches:
    def __init__(self, gateway: EtcdGateway, root: str, folders: tuple[str, ...]) -> None:
        """Watch `folders` under `root`. The rest of a key after its folder is the watched name."""
        self._gateway = gateway
        self._root = root.encode()
        self._folders = tuple((root + folder).encode() for folder in folders)
        self._watchers = Watchers()
        self._revision = 0  # the revision of the next change to report
        self._is_working = False  # whether the current stream reports changes
        self._starting = threading.Lock()
        self._thread: threading.Thread | None = None
        self._closed = threading.Event()

    def add(self, name: str, changed: Callable[[], None]) -> Callable[[], None]:
        end = self._watchers.add(name, changed)
        with self._starting:
            if self._thread is None:
                self._revision = self._latest() + 1
                self._thread = threading.Thread(target=self._run, name="fauna-etcd-watch", daemon=True)
                self._thread.start()
        return end

    def _latest(self) -> int:
        answer = self._gateway.ask("/v3/kv/range", {"key": b64encode(self._root).decode()})
        return int(answer["header"]["revision"])

    def _run(self) -> None:
        range_end = b64encode(self._root[:-1] + bytes([self._root[-1] + 1])).decode()
        polled_s = 0.0
        while not self._closed.is_set():
            create = {"key": b64encode(self._root).decode(), "range_end": range_end, "start_revision": self._revision}
            self._is_working = False
            try:
                for message in self._gateway.stream("/v3/watch", {"create_request": create}, _IDLE_S):
                    self._take(message.get("result", {}))
            except CoordinatorClosed, CoordinatorUnreachable:
                pass
            if not self._is_working and time.monotonic() > polled_s + _IDLE_S and not self._closed.is_set():
                polled_s = time.monotonic()
                self._watchers.notify_all_names()  # without a stream, the watchers poll
            self._closed.wait(0.05)

    def _take(self, result: Reply) -> None:
        if result.get("created"):  # an etcd that has lost data would report nothing until it reaches the revision again
            self._is_working = not result.get("canceled") and int(result["header"]["revision"]) + 1 >= self._revision
        if "compact_revision" in result:
            # The missed changes have been compacted, so anything may have changed.
            _LOG.info("etcd has compacted changes that this watch has not seen; notifying all watchers")
            self._revision = int(result["compact_revision"])
            self._watchers.notify_all_names()
        if events := result.get("events"):
            self._watchers.notify(self._names(events))
            self._revision = max(int(event["kv"]["mod_revision"]) for event in events) + 1

    def _names(self, events: Iterable[Reply]) -> set[str]:
        keys = [b64decode(event["kv"]["key"]) for event in events]
        return {key[len(folder) :].decode() for key in keys for folder in self._folders if key.startswith(folder)}

    def close(self) -> None:
        """Stop watching once the gateway closes its streams."""
        self._closed.set()
