"""A cache with a fixed maximum number of entries, and hit and miss counters."""

from __future__ import annotations


class BoundedCache[Key, Value]:
    """A mapping of at most `limit` entries. When it is full, `put` evicts the eighth of them that were put longest ago.

    `get` does not reorder entries, so that a hit costs one dictionary lookup; a caller that wants LRU order puts what it got.
    None stands for a miss, so a value that may be None must be wrapped.

    Threads may share a cache without a lock, because each step is one dictionary operation. A race can lose an entry or a count,
    or exceed the limit by one entry per thread until the next `put`. It cannot raise or return another key's value.
    """

    __slots__ = ("_entries", "hits", "limit", "misses")

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.hits = 0
        self.misses = 0
        self._entries: dict[Key, Value] = {}

    def get(self, key: Key) -> Value | None:
        value = self._entries.get(key)
        if value is None:
            self.misses += 1
        else:
            self.hits += 1
        return value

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
        """Remove all entries. The counters keep their values."""
        self._entries.clear()

    def values(self) -> list[Value]:
        """Return the values, oldest first."""
        return list(self._entries.values())

    def __len__(self) -> int:
        return len(self._entries)
