"""Leases on ZooKeeper: each is an ephemeral node with its own session.

    …/leases/NAME          persistent; its version is the last epoch
    …/leases/NAME/holder   `EPOCH HOLDER`; deleted with the session

kazoo keeps a session alive as long as the process runs, even if the lease is not renewed. This module therefore expires such
leases itself; the session expires only for a frozen or dead process.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from kazoo.exceptions import KazooException, NoNodeError

from fauna.coordinator.protocol import Lease
from fauna.coordinator.zookeeper_session import ZooKeeperSession
from fauna.errors import FaunaError

# A server forwards its clients' heartbeats periodically. If it dies just before, the others count from the last report.
_MARGIN: Final = 1.25
_MARGIN_S: Final = 0.5


@dataclass(slots=True)
class _Held:
    lease: Lease
    session: ZooKeeperSession
    duration_s: float
    ends_s: float


class ZooKeeperLeases:
    def __init__(self, main: ZooKeeperSession, open_session: Callable[[float], ZooKeeperSession]) -> None:
        self._main = main
        self._open_session = open_session
        self._lock = threading.Lock()  # guards the fields below
        self._held: dict[str, _Held] = {}
        self._changed = threading.Condition(self._lock)
        self._watchman: threading.Thread | None = None
        self._closed = False

    def acquire(self, path: str, name: str, holder: str, duration_s: float) -> Lease | None:
        client = self._main.client
        self._main.ask(lambda: client.ensure_path_async(path))
        while True:
            version = self._main.ask(lambda: client.exists_async(path)).version
            found = self.find(path, name)
            if found is not None and found.holder != holder:
                return None
            lease = Lease(name, holder, version + 1)
            if self._take(path, lease, duration_s, replaces=found is not None, version=version):
                return lease

    def _take(self, path: str, lease: Lease, duration_s: float, *, replaces: bool, version: int) -> bool:
        """Take the lease in a new session, whose end undoes a write of unknown outcome. Return False if another node won."""
        begun_s = time.monotonic()
        session = self._open_session(duration_s * _MARGIN + _MARGIN_S)
        change = session.client.transaction()
        if version < lease.epoch:
            change.set_data(path, b"", version)
        else:
            change.check(path, version)
        if replaces:
            change.delete(f"{path}/holder")
        change.create(f"{path}/holder", _value(lease), ephemeral=True)
        try:
            done = not any(isinstance(each, Exception) for each in session.call_once(change.commit_async))
        except BaseException:
            self._close_soon(session)
            raise
        if not done:
            session.close()
            return False
        self._keep(lease.name, _Held(lease, session, duration_s, begun_s + duration_s))
        return True

    def _still_held(self, lease: Lease) -> _Held | None:
        with self._lock:
            held = self._held.get(lease.name)
        return held if held is not None and held.lease == lease and time.monotonic() < held.ends_s else None

    def keep_alive(self, path: str, lease: Lease, duration_s: float) -> bool:
        """Renew with a read, which keeps the session alive and costs the servers no disk write, but proves no quorum."""
        held, begun_s = self._still_held(lease), time.monotonic()
        if held is None or duration_s > held.duration_s:
            return self.renew(path, lease, duration_s)
        client = held.session.client
        try:
            if held.session.ask(lambda: client.get_async(f"{path}/holder"))[0] != _value(lease):
                return False
        except NoNodeError:
            return False
        held.ends_s = begun_s + duration_s
        return True

    def renew(self, path: str, lease: Lease, duration_s: float) -> bool:
        held = self._still_held(lease)
        if held is None:
            return False
        if duration_s > held.duration_s:
            return self._take(path, lease, duration_s, replaces=True, version=lease.epoch)
        begun_s = time.monotonic()
        # Renew with a write, because servers answer reads without a quorum.
        change = held.session.client.transaction()
        change.check(path, lease.epoch)
        change.set_data(f"{path}/holder", _value(lease))
        if any(isinstance(each, Exception) for each in held.session.call_once(change.commit_async)):
            return False
        held.ends_s = begun_s + duration_s
        return True

    def release(self, lease: Lease) -> None:
        with self._lock:
            held = self._held.get(lease.name)
            if held is None or held.lease != lease:
                return
            del self._held[lease.name]
        held.session.close()

    def find(self, path: str, name: str) -> Lease | None:
        client = self._main.client

        def latest() -> object:
            client.sync_async(path)  # the connected server may be behind
            return client.get_async(f"{path}/holder")

        try:
            epoch, _, holder = self._main.ask(latest)[0].decode().partition(" ")
        except NoNodeError:
            return None
        return Lease(name, holder, int(epoch))

    # ── expiry of unrenewed leases ──

    def _keep(self, name: str, held: _Held) -> None:
        with self._lock:
            former = self._held.get(name)
            self._held[name] = held
            if self._watchman is None:
                self._watchman = threading.Thread(target=self._watch, name="fauna-zookeeper-leases", daemon=True)
                self._watchman.start()
            self._changed.notify()
        if former is not None:
            former.session.close()

    def _watch(self) -> None:
        while True:
            with self._lock:
                now_s = time.monotonic()
                over = [name for name, held in self._held.items() if held.ends_s <= now_s]
                ended = [self._held.pop(name) for name in over]
                if not ended:
                    if self._closed:
                        return
                    self._changed.wait(min((held.ends_s - now_s for held in self._held.values()), default=None))
            for held in ended:
                self._close_soon(held.session)

    def _close_soon(self, session: ZooKeeperSession) -> None:
        """Close a session in the background, since that is slow when no server answers."""
        threading.Thread(target=session.close, name="fauna-zookeeper-end", daemon=True).start()

    def close(self) -> None:
        with self._lock:
            self._closed = True
            held, self._held = list(self._held.values()), {}
            self._changed.notify()
        for each in held:
            try:
                each.session.close()
            except FaunaError, KazooException:
                continue


def _value(lease: Lease) -> bytes:
    return f"{lease.epoch} {lease.holder}".encode()
