"""Lock information for monitoring: a transaction's lock count and its current wait."""

from __future__ import annotations

from collections.abc import Hashable

from fauna.nodes import immutable


@immutable
class LockWait:
    """A wait for a lock.

    key      (table, rowid) for a row and (table,) for a search or a whole table; None for an exclusive transaction
    shared   a shared lock is requested
    since_s  the start of the wait, on the monotonic clock
    holders  the current blockers
    """

    key: tuple[Hashable, ...] | None
    shared: bool
    since_s: float
    holders: frozenset[Hashable]
    shard: int
