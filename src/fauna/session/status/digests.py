"""Statement statistics by digest, for `fauna.statements` and the metrics. They are in memory, and cover one process."""

from __future__ import annotations

import hashlib
import threading
from collections.abc import Iterable, Iterator
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.clock import shown
from fauna.native.library import Histogram
from fauna.parser.digest_text import READ_MAX, common_digest_text, savepoint_digest_text
from fauna.parser.normalize import normalize
from fauna.sqltypes import Row

DIGESTS_MAX: Final = 1000
KINDS: Final = ("select", "insert", "update", "delete", "commit", "other")
_ALIASES: Final = {"with": "select", "replace": "insert"}


class Digest:
    """The statistics of the statements that have one digest text and default database."""

    __slots__ = ("database", "errors", "first_s", "latencies", "text")

    def __init__(self, database: str | None, text: str, of_kind: Histogram, now_s: float) -> None:
        """Begin to count. `of_kind` is the histogram that it shares with all digests of its kind, which outlives it."""
        self.database = database
        self.text = text
        self.latencies = Histogram(of_kind)
        self.errors = 0
        self.first_s = self.latencies.last_s = now_s

    @property
    def fingerprint(self) -> str:
        """Return a short hash of the text, which is the same on every server."""
        return hashlib.sha256(self.text.encode()).hexdigest()[:16]


class Digests:
    """The digests of one instance. When there are too many, the eighth that have not run for the longest are dropped.

    by_kind       the durations of all statements since the start
    latest        the digest that `find` has last returned for a key, whatever the database
    errors, slow  the numbers of all statements that failed, and that reached long_query_time
    """

    def __init__(self) -> None:
        self.by_kind: dict[str, Histogram] = {kind: Histogram() for kind in KINDS}
        self.errors = 0
        self.slow = 0
        self._lock = threading.Lock()  # guards changes to `_by_text`
        self._by_text: dict[tuple[str | None, str], Digest] = {}
        self._by_key: BoundedCache[tuple[str | None, str], Digest] = BoundedCache(2 * DIGESTS_MAX)
        self.latest: BoundedCache[str, Digest] = BoundedCache(2 * DIGESTS_MAX)

    def find(self, database: str | None, key: str, text: str, flags: int, now_s: float, earlier: Iterable[int] = ()) -> Digest:
        """Return a statement's digest. `key` is its key in the plan cache, or "" if the caller does not have that.

        earlier: other parser flags under which the statement may have been parsed."""

        is_known = bool(key)
        key = key or text
        if len(key) > READ_MAX:
            key = key[:READ_MAX]
        found = self.latest.get(key)
        if found is not None and found.database == database:
            return found
        found = self._by_key.get((database, key))
        if found is not None:
            return self.latest.put(key, found)
        shown = savepoint_digest_text(key)
        if shown is not None:  # not cached, because a name that is used once would only evict other keys
            return self.named(database, shown, now_s)
        if not is_known and "?" not in key:  # its literals differ each time, unlike those of a prepared statement
            normalized = normalize(key, flags)
            if normalized is not None and normalized.digest and normalized.digest != key:
                return self.find(database, normalized.digest, text, flags, now_s, earlier)
        return self._by_key.put((database, key), self.named(database, common_digest_text(text, {flags, *earlier}), now_s))

    def named(self, database: str | None, text: str, now_s: float) -> Digest:
        """Return the digest that has this digest text."""
        with self._lock:
            found = self._by_text.get((database, text))
            if found is None:
                if len(self._by_text) >= DIGESTS_MAX:
                    self._evict()
                word = text.lstrip("( ").partition(" ")[0].lower()
                of_kind = self.by_kind.get(_ALIASES.get(word, word)) or self.by_kind["other"]
                found = self._by_text[database, text] = Digest(database, text, of_kind, now_s)
            return found

    def _evict(self) -> None:
        for digest in sorted(self._by_text.values(), key=lambda each: each.latencies.last_s)[: DIGESTS_MAX // 8]:
            del self._by_text[digest.database, digest.text]
        self._by_key.clear()
        self.latest.clear()

    def rows(self) -> Iterator[Row]:
        """Yield the rows of `fauna.statements`, the highest total time first."""
        from fauna.metrics.latency import percentile_us

        with self._lock:
            digests = sorted(self._by_text.values(), key=lambda each: -each.latencies.total_us)
        for digest in digests:
            latencies = digest.latencies
            count = sum(buckets := latencies.buckets)
            if count:
                percentiles = [percentile_us(buckets, percent, latencies.max_us) for percent in (50, 95, 99)]
                times_us = [latencies.total_us, latencies.total_us // count, *percentiles, latencies.max_us]
                yield (
                    digest.database, digest.fingerprint, digest.text, count, digest.errors, *[us / 1000 for us in times_us],
                    shown(int(digest.first_s * 1_000_000)), shown(int(latencies.last_s * 1_000_000)),
                )  # fmt: skip
