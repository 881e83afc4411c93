"""The coordinator on etcd 3.4 or later.

/NAME/values/…      values; a version is the key's mod_revision
/NAME/leases/…      each lease's holder, attached to an etcd lease and deleted with it
/NAME/epochs/…      each lease's last epoch, which persists
"""

from __future__ import annotations

import contextlib
import json
import math
from base64 import b64decode, b64encode
from collections.abc import Callable, Sequence
from typing import Any

from fauna.coordinator.access import FREE, Access
from fauna.coordinator.etcd_gateway import EtcdGateway, EtcdRefused, Reply
from fauna.coordinator.etcd_watches import EtcdWatches
from fauna.coordinator.protocol import Coordinator, Lease, Versioned
from fauna.errors import FaunaError


class EtcdCoordinator(Coordinator):
    """A coordinator on etcd. A lease is rounded up to whole seconds and to at least 1.5 election timeouts."""

    def __init__(self, members: Sequence[tuple[str, int]], name: str, access: Access = FREE) -> None:
        """Connect for the cluster `name`; several clusters can share one etcd."""
        self._gateway = EtcdGateway(members, access)
        self._root = f"/{name}/"
        self._watches = EtcdWatches(self._gateway, self._root, ("values/", "leases/"))
        self._held: dict[str, tuple[Lease, str]] = {}  # by name, with etcd's own lease
        self._kept_at: dict[str, tuple[Lease, str]] = {}  # by name, with a revision of the store at which it was held

    # ── values ──

    def read(self, name: str) -> Versioned | None:
        found = self._get(f"values/{name}")
        return Versioned(_value(found), _revision(found)) if found else None

    def _compare_and_set(self, name: str, version: int, value: bytes) -> Versioned | None:
        key = self._key(f"values/{name}")
        revision = self._write([_is_at(key, version)], [_put(key, value)])
        return Versioned(value, revision) if revision else None

    def watch(self, name: str, changed: Callable[[], None]) -> Callable[[], None]:
        return self._watches.add(name, changed)

    # ── leases ──

    def _acquire_lease(self, name: str, holder: str, duration_s: float) -> Lease | None:
        key, epochs = self._key(f"leases/{name}"), self._key(f"epochs/{name}")
        while True:
            found, last = self._get(f"leases/{name}"), self._get(f"epochs/{name}")
            if found and _lease(name, found).holder != holder:
                return None
            lease = Lease(name, holder, (int(_value(last)) if last else 0) + 1)
            granted = self._grant(duration_s)
            compare = [_is_at(key, _revision(found)), _is_at(epochs, _revision(last))]
            puts = [_put(key, _lease_value(lease), granted), _put(epochs, str(lease.epoch).encode())]
            if self._write(compare, puts):
                self._held[name] = lease, granted
                if found:
                    self._revoke(found["lease"])  # the same holder's previous lease
                return lease
            self._revoke(granted)  # another node won the race; read again

    def _renew_lease(self, lease: Lease, duration_s: float) -> bool:
        found = self._get(f"leases/{lease.name}")  # also proves a quorum: a deposed leader may still answer keepalives
        if not found or _lease(lease.name, found) != lease:
            return False
        answer = self._gateway.ask("/v3/lease/keepalive", {"ID": found["lease"]})["result"]
        if int(answer.get("TTL", 0)) >= duration_s:
            return True
        return "TTL" in answer and self._prolong(lease, found, duration_s)

    def _keep_alive(self, lease: Lease, duration_s: float) -> bool:
        """Send only a keepalive while its reply shows that no key has changed since the lease was last read."""
        held, granted = self._held.get(lease.name, (None, ""))
        answer = self._gateway.ask("/v3/lease/keepalive", {"ID": granted})["result"] if held == lease else {}
        if int(answer.get("TTL", 0)) < duration_s:
            return self._renew_lease(lease, duration_s)
        seen = lease, answer["header"]["revision"]
        if self._kept_at.get(lease.name) != seen and self.lease(lease.name) != lease:
            return False
        self._kept_at[lease.name] = seen
        return True

    def _prolong(self, lease: Lease, found: Reply, duration_s: float) -> bool:
        """Attach the key to a new, longer etcd lease, since an existing one cannot be lengthened."""
        key, granted = self._key(f"leases/{lease.name}"), self._grant(duration_s)
        if not self._write([_is_at(key, _revision(found))], [_put(key, _lease_value(lease), granted)]):
            self._revoke(granted)
            return False
        self._held[lease.name] = lease, granted
        self._revoke(found["lease"])
        return True

    def release_lease(self, lease: Lease) -> None:
        found = self._get(f"leases/{lease.name}")
        if found and _lease(lease.name, found) == lease:
            self._revoke(found["lease"])
        if self._held.get(lease.name, (None, ""))[0] == lease:
            del self._held[lease.name]

    def lease(self, name: str) -> Lease | None:
        found = self._get(f"leases/{name}")
        return _lease(name, found) if found else None

    def leases(self, prefix: str) -> tuple[Lease, ...]:
        return tuple(_lease(name, found) for name, found in self._all("leases/", prefix))

    def _grant(self, duration_s: float) -> str:
        return str(self._gateway.ask("/v3/lease/grant", {"TTL": math.ceil(duration_s), "ID": 0})["ID"])

    def _revoke(self, granted: str) -> None:
        with contextlib.suppress(EtcdRefused):  # already expired
            self._gateway.ask("/v3/lease/revoke", {"ID": granted})

    def close(self) -> None:
        self._watches.close()
        while self._held:
            _, granted = self._held.popitem()[1]
            with contextlib.suppress(FaunaError):  # it will expire anyway
                self._revoke(granted)
        self._gateway.close()

    # ── keys ──

    def _key(self, name: str) -> str:
        return _text((self._root + name).encode())

    def _get(self, name: str) -> Reply:
        """Read a key linearizably; the result is empty if the key does not exist."""
        found: list[Reply] = self._gateway.ask("/v3/kv/range", {"key": self._key(name)}).get("kvs", [])
        return found[0] if found else {}

    def _all(self, folder: str, prefix: str = "") -> list[tuple[str, Reply]]:
        """Return the keys in `folder` that begin with `prefix`, ordered by name."""
        first = (self._root + folder + prefix).encode()
        answer = self._gateway.ask("/v3/kv/range", {"key": _text(first), "range_end": _text(end_of_prefix(first))})
        skipped = len((self._root + folder).encode())
        return [(b64decode(found["key"])[skipped:].decode(), found) for found in answer.get("kvs", [])]

    def _write(self, compare: list[Reply], puts: list[Reply]) -> int:
        """Write conditionally; return the new revision, or 0 if a comparison failed."""
        answer = self._gateway.call_once("/v3/kv/txn", {"compare": compare, "success": puts})
        return int(answer["header"]["revision"]) if answer.get("succeeded") else 0


def end_of_prefix(prefix: bytes) -> bytes:
    """Return the first key after all those with this prefix. Prefixes are UTF-8, so they never end in 0xff."""
    return prefix[:-1] + bytes([prefix[-1] + 1])


def _text(data: bytes) -> str:
    return b64encode(data).decode()


def _value(found: Reply) -> bytes:
    return b64decode(found.get("value", ""))


def _revision(found: Reply) -> int:
    """Return the revision of a key's last write, or 0 if it does not exist."""
    return int(found.get("mod_revision", 0))


def _is_at(key: str, revision: int) -> Reply:
    """Return a comparison with a key's revision; 0 means that the key does not exist."""
    return {"key": key, "target": "MOD", "mod_revision": revision, "result": "EQUAL"}


def _put(key: str, value: bytes, granted: str = "0") -> Reply:
    return {"request_put": {"key": key, "value": _text(value), "lease": granted}}


def _lease_value(lease: Lease) -> bytes:
    return json.dumps({"holder": lease.holder, "epoch": lease.epoch}).encode()


def _lease(name: str, found: Reply) -> Lease:
    value: dict[str, Any] = json.loads(_value(found))
    return Lease(name, value["holder"], value["epoch"])
