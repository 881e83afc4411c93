"""What others may know of a transaction's locks: how many it has, and what it waits for."""

from __future__ import annotations

from collections.abc import Hashable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class LockWait:
    """key      a row or a value in a unique key (see `row_locks`); None: the shard, which a large transaction keeps to itself
    shared   it is to be shared
    since_s  by the monotonic clock
    holders  those that are in the way now
    """

    key: tuple[Hashable, ...] | None
    shared: bool
    since_s: float
    holders: frozenset[Hashable]
