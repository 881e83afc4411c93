"""A fake coordinator that reads the replica group from a file that the test writes."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from pathlib import Path

from fauna.coordinator.protocol import Coordinator, Lease, Versioned


class GroupFile(Coordinator):
    def __init__(self, path: Path) -> None:
        self._path = path
        self._closed = False

    def read(self, name: str) -> Versioned | None:
        if name == "query/old":
            return Versioned(b'{"address": "127.0.0.1:1"}', 1)
        path = self._file(name)
        return Versioned(path.read_bytes(), path.stat().st_mtime_ns) if path.exists() else None

    def _file(self, name: str) -> Path:
        """Shard K's group is in `group-K` beside shard 0's, and the number of shards in `shards`."""
        is_own = name == "shards" or name.startswith("group/") and name != "group/0"
        return self._path.with_name(name.replace("/", "-")) if is_own else self._path

    def watch(self, name: str, changed: Callable[[], None]) -> Callable[[], None]:
        def look() -> None:
            seen, path = 0, self._file(name)
            while not self._closed:
                time.sleep(0.05)
                if path.exists() and path.stat().st_mtime_ns != seen:
                    seen = path.stat().st_mtime_ns
                    changed()

        threading.Thread(target=look, daemon=True).start()
        return self.close

    def _compare_and_set(self, name: str, version: int, value: bytes) -> Versioned | None:
        return Versioned(value, version + 1)

    def _acquire_lease(self, name: str, holder: str, duration_s: float) -> Lease | None:
        return Lease(name, holder, 1)

    def _renew_lease(self, lease: Lease, duration_s: float) -> bool:
        return True

    def release_lease(self, lease: Lease) -> None: ...

    def lease(self, name: str) -> Lease | None:
        return None

    def leases(self, prefix: str) -> tuple[Lease, ...]:
        return ()

    def close(self) -> None:
        self._closed = True
