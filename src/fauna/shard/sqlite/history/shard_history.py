"""A shard's history: row versions, which are built from its blocks on demand."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from fauna.shard.sqlite.history.catalog_versions import CatalogVersions
    from fauna.shard.sqlite.history.versions import Versions
    from fauna.shard.sqlite.parts import ShardParts


class ShardHistory:
    def __init__(self, shard: ShardParts, open_versions: Callable[[], Versions], *, is_there: bool) -> None:
        """Create the history. `open_versions` fails once the shard is closed; `is_there`: the row versions were built before."""
        self._exists = is_there
        self._shard = shard
        self._open = open_versions
        self._versions: Versions | None = None
        self._lock = threading.Lock()

    @property
    def versions(self) -> Versions:
        """Return the row versions, opening them on first use."""
        with self._lock:
            if self._versions is None:
                self._versions = self._open()
            return self._versions

    @property
    def catalogs(self) -> CatalogVersions:
        """Return the catalog's history."""
        from fauna.shard.sqlite.history.catalog_versions import CatalogVersions

        return CatalogVersions(self.versions)

    def is_known(self, time_us: int) -> bool:
        """Return whether `know` has nothing to do. The clock must already have observed `time_us`."""
        versions, file = self.versions, self._shard.file
        if time_us <= versions.time_us:
            return True
        # In this order, so that a commit that moves on between two checks is seen by one of them.
        return self._shard.engine.is_settled and not (file.backlog or file.showing.locked()) and versions.height == file.height

    def know(self, time_us: int, stop: Callable[[], bool] = lambda: False) -> None:
        """Build all row versions up to `time_us`, unless `stop` returns true. The clock must already have observed that time."""
        self.settle()
        if self.versions.height != self._shard.height:
            self.versions.catch_up_to(time_us, stop)

    @property
    def is_asked(self) -> bool:
        """Return whether the history has ever been queried. Until then no row versions are built."""
        return self._exists or self._versions is not None

    def know_at_rest(self, height: int, stop: Callable[[], bool]) -> None:
        """Index the blocks up to `height` while the shard is idle: stop at a new block, or when `stop` returns true."""
        self.versions.catch_up(height, stop=lambda: self._shard.height != height or stop())

    def settle(self) -> None:
        """Wait until every commit that already has its timestamp is in the file."""
        self._shard.engine.await_commits()
        self._shard.file.catch_up()
        with self._shard.file.showing:
            pass

    def close(self) -> None:
        if self._versions is not None:
            self._versions.close()
