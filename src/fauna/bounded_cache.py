"""A cache with a fixed maximum number of entries."""

from __future__ import annotations

from collections.abc import Callable


class BoundedCache[Key, Value]:
    """A mapping of at most `limit` entries. When it is full, `put` evicts the eighth of them that were put longest ago.

    `get` does not reorder entries, so that a hit costs one dictionary lookup; a caller that wants LRU order puts what it got.
    None stands for a miss, so a value that may be None must be wrapped.

    Threads may share a cache without a lock, because each step is one dictionary operation. A race can lose an entry,
    or exceed the limit by one entry per thread until the next `put`. It cannot raise or return another key's value.
    """

    __slots__ = ("_entries", "get", "limit")

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self._entries: dict[Key, Value] = {}
        self.get: Callable[[Key], Value | None] = self._entries.get

    def put(self, key: Key, value: Value) -> Value:
        """Store `value` as the newest entry, and return it."""
        entries = self._entries
        entries.pop(key, None)
        if len(entries) >= self.limit:
            # Evicting one entry at a time would be quadratic: finding a dictionary's first key skips all deleted slots.
            kept = self.limit - max(self.limit // 8, 1)
            keys = list(entries)
            for oldest in keys[: max(len(keys) - kept, 0)]:
                entries.pop(oldest, None)
        entries[key] = value
        return value

    def discard(self, key: Key) -> None:
        self._entries.pop(key, None)

    def clear(self) -> None:
        """Remove all entries."""
        self._entries.clear()

    def values(self) -> list[Value]:
        """Return the values, oldest first."""
        return list(self._entries.values())

    def __len__(self) -> int:
        return len(self._entries)
