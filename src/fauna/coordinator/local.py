"""The coordinator of a standalone server: the file `coordinator.db` in its data directory, used by no other process.

It holds the goal of resharding. No block covers the file, so each row has a checksum, and a mismatch prevents startup.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from pathlib import Path

from fauna.clock import Clock, SystemClock
from fauna.coordinator import local_rows
from fauna.coordinator.protocol import Coordinator, Lease, Versioned
from fauna.operating_system import sync_data

FILE_NAME = "coordinator.db"


class LocalCoordinator(Coordinator):
    """A coordinator in a local file. Epochs are stored; lease holders are not, since they all end with this process."""

    def __init__(self, directory: Path, *, clock: Clock | None = None, sync: Callable[[int], None] = sync_data) -> None:
        from fauna.coordinator.local_file import LocalFile
        from fauna.coordinator.watchers import Watchers

        self._clock = clock or SystemClock()
        self.file = LocalFile(directory / FILE_NAME, sync)
        self._lock = threading.Lock()  # guards the fields below
        self._leases: dict[str, tuple[Lease, float]] = {}  # each lease with its expiry time
        self._watchers = Watchers()

    @staticmethod
    def is_there(directory: Path) -> bool:
        """Return whether the directory has a coordinator file. An empty file, left by a full disk, does not count."""
        files = (directory / FILE_NAME, directory / f"{FILE_NAME}-wal")
        return any(file.exists() and file.stat().st_size for file in files)

    # ── values ──

    def read(self, name: str) -> Versioned | None:
        from fauna.coordinator.local_file import select

        with self.file.locked() as connection:
            rows = select(connection, "SELECT value, version FROM entries WHERE name = ?", (name,))
        return Versioned(*rows[0]) if rows else None

    def _compare_and_set(self, name: str, version: int, value: bytes) -> Versioned | None:
        from fauna.coordinator.local_file import select

        with self.file.transaction() as connection:
            rows = select(connection, "SELECT version FROM entries WHERE name = ?", (name,))
            if version != (rows[0][0] if rows else 0):
                return None
            local_rows.put(connection, local_rows.ENTRIES, name, version + 1, value)
        self._watchers.notify([name])
        return Versioned(value, version + 1)

    def watch(self, name: str, changed: Callable[[], None]) -> Callable[[], None]:
        return self._watchers.add(name, changed)

    # ── leases ──

    def _acquire_lease(self, name: str, holder: str, duration_s: float) -> Lease | None:
        from fauna.coordinator.local_file import select

        with self._lock:
            current = self._living(name)
            if current is not None and current.holder != holder:
                return None
            with self.file.transaction() as connection:
                rows = select(connection, "SELECT epoch FROM leases WHERE name = ?", (name,))
                epoch = rows[0][0] + 1 if rows else 1
                local_rows.put(connection, local_rows.LEASES, name, epoch)
            lease = Lease(name, holder, epoch)
            self._leases[name] = (lease, self._clock.monotonic_s() + duration_s)
            return lease

    def _renew_lease(self, lease: Lease, duration_s: float) -> bool:
        with self._lock:
            if self._living(lease.name) != lease:
                return False
            self._leases[lease.name] = (lease, self._clock.monotonic_s() + duration_s)
            return True

    def release_lease(self, lease: Lease) -> None:
        with self._lock:
            if self._living(lease.name) == lease:
                del self._leases[lease.name]

    def lease(self, name: str) -> Lease | None:
        with self._lock:
            return self._living(name)

    def leases(self, prefix: str) -> tuple[Lease, ...]:
        with self._lock:
            living = [self._living(name) for name in sorted(self._leases) if name.startswith(prefix)]
        return tuple(lease for lease in living if lease is not None)

    def _living(self, name: str) -> Lease | None:
        lease, ends_s = self._leases.get(name, (None, 0.0))
        if lease is not None and self._clock.monotonic_s() >= ends_s:
            del self._leases[name]
            return None
        return lease

    def close(self) -> None:
        self.file.close()
