"""Lock information for monitoring: a transaction's lock count and its current wait."""

from __future__ import annotations

from collections.abc import Hashable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class LockWait:
    """A wait for a lock.

    key      a row or a value of a unique key (see `row_locks`); None for the write lock, which a large transaction keeps
    shared   a shared lock is requested
    since_s  the start of the wait, on the monotonic clock
    holders  the current blockers
    """

    key: tuple[Hashable, ...] | None
    shared: bool
    since_s: float
    holders: frozenset[Hashable]
