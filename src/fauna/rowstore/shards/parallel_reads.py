"""Parallel consistent reads of several shards.

The shards share the session's SQLite connection, so a statement runs for one after the other. Its first query to MariaDB is the
same for all of them: a grouping query, or the first page of a scan. That query is sent to all at once, and each reply waits here.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final, Protocol

from fauna.rowstore.layout import Layout
from fauna.rowstore.query_snapshot import Page, estimated_bytes
from fauna.rowstore.server import ShardServer, together
from fauna.shard.interrupt import Watch

SHARDS_AT_ONCE: Final = 16
_WAITING_BYTES_MAX: Final = 16 << 20  # beyond this, no further queries are sent ahead


class Reader(Protocol):
    """A branch; see `branch.Branch`."""

    shard: int
    server: ShardServer

    def start_fetch(self, layout: Layout, query: str) -> Callable[[], Page | None]: ...


class ParallelReads:
    """The replies that have arrived ahead of their turn, during one query."""

    def __init__(self, watch: Watch) -> None:
        self._watch = watch
        self._others: Sequence[Reader] = ()
        self._pages: dict[tuple[int, str], tuple[Page, int]] = {}

    @contextmanager
    def also_on(self, others: Sequence[Reader]) -> Iterator[None]:
        """Run a statement that these branches will run later."""
        self._others = others
        try:
            yield
        finally:
            self._others = ()

    def keep_to_own_shard(self) -> None:
        """Send no query of the running statement ahead, because the other shards may need another text."""
        self._others = ()

    def clear(self) -> None:
        self._pages.clear()

    def page(self, own: Reader, layout: Layout, query: str) -> Page | None:
        """Return a query's rows, or None if the branch must send it by itself."""
        others = self._others
        if query != layout.pinning:
            self._others = ()
        if others and (own.shard, query) not in self._pages and self._has_room():
            readers = [own, *others]
            started = [partial(reader.start_fetch, layout, query) for reader in readers]
            for reader, page in zip(readers, together(started, partial(self._stop_if_killed, readers)), strict=True):
                if page is not None:
                    self._pages[reader.shard, query] = page, estimated_bytes(page)
        return self._pages.pop((own.shard, query), (None, 0))[0]

    def _has_room(self) -> bool:
        return sum([size for _, size in self._pages.values()]) < _WAITING_BYTES_MAX

    def _stop_if_killed(self, readers: Sequence[Reader]) -> None:
        """Pass a KILL on.  After another error the statement may continue, and a late KILL would hit its next query."""
        for reader in readers if self._watch.interrupted else ():
            reader.server.stop()
