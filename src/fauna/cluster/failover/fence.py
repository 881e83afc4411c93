"""The fence of a data node: a deadline and an epoch that the agent sets and the proxy checks for each packet."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Final

from fauna.errors import SqlError
from fauna.operating_system import boottime_s

_READ_ONLY: Final = 1290
_CLOSED: Final = 1927  # ER_CONNECTION_KILLED
# The proxy's error for a command that it did not forward, which can be resent to the next primary. MariaDB has no such number.
NOT_DONE: Final = 3168


class FenceState:
    """The conditions under which the proxy serves clients.

    shard           the node's shard
    open_until_s    deadline on the `boottime_s` clock; after the process was suspended, a timer would fire later than the
                    queued packets
    epoch, catalog  the group's current values, which a query node must present
    is_primary      clients may write here
    draining        running commands finish, and new ones are not forwarded
    """

    __slots__ = ("_draining", "_lock", "_mirror", "catalog", "epoch", "is_primary", "open_until_s", "shard")

    def __init__(self, shard: int = 0) -> None:
        self.shard = shard
        self.open_until_s = 0.0
        self.epoch = 0
        self.catalog = 0
        self.is_primary = False
        self._draining = False
        self._mirror: Callable[[float, bool], None] | None = None
        self._lock = threading.Lock()  # taken by writers only; the proxy reads without it

    def open_for(self, epoch: int, catalog: int, *, is_primary: bool, until_s: float) -> None:
        with self._lock:
            self.epoch, self.catalog, self.is_primary, self.open_until_s = epoch, catalog, is_primary, until_s
            self._changed()

    def extend(self, until_s: float) -> None:
        """Extend the primary's deadline. A closed fence stays closed."""
        with self._lock:
            if self.is_primary and self.open_until_s:
                self.open_until_s = until_s
                self._changed()

    def shut(self) -> None:
        with self._lock:
            self.open_until_s, self.is_primary, self._draining = 0.0, False, False
            self._changed()

    @property
    def draining(self) -> bool:
        return self._draining

    @draining.setter
    def draining(self, draining: bool) -> None:
        with self._lock:
            self._draining = draining
            self._changed()

    def mirror_to(self, mirror: Callable[[float, bool], None]) -> None:
        """Pass `open_until_s` and `draining` to `mirror`, now and as part of each change, for threads without the GIL."""
        with self._lock:
            self._mirror = mirror
            self._changed()

    def _changed(self) -> None:
        if self._mirror is not None:
            self._mirror(self.open_until_s, self._draining)

    @property
    def open(self) -> bool:
        return boottime_s() < self.open_until_s

    def check_shard(self, shard: int) -> None:
        """Raise SqlError if a peer has reached this node at an address that a node of `shard` had before."""
        if shard != self.shard:
            raise SqlError(
                _READ_ONLY,
                "HY000",
                f"this node belongs to shard {self.shard}, not {shard}: reload the group from the coordinator",
            )

    def check_admission(self, epoch: int, catalog: int) -> None:
        """Raise SqlError if the node is not serving clients, or the query node's epoch or catalog is outdated."""
        if not self.open or self.draining:
            raise SqlError(
                _READ_ONLY, "HY000", "this node is not serving clients now: ask the coordinator for the current primary"
            )
        if epoch != self.epoch:
            raise SqlError(
                _CLOSED,
                "70100",
                f"the replica group is in epoch {self.epoch}, not {epoch}: reload the group from the coordinator",
            )
        if catalog != self.catalog:
            raise SqlError(
                _CLOSED,
                "70100",
                f"the replica group has catalog version {self.catalog}, not {catalog}: plan the statement again",
            )
