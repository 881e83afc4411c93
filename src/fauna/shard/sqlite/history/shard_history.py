"""What is known of the past of a shard's rows: row versions, which are made from its blocks when somebody asks."""

from __future__ import annotations

import threading
from collections.abc import Callable

from fauna.shard.sqlite.history.catalog_versions import CatalogVersions
from fauna.shard.sqlite.history.versions import Versions
from fauna.shard.sqlite.writer import Writer


class ShardPast:
    def __init__(
        self, writer: Writer, height: Callable[[], int], open_versions: Callable[[], Versions], *, is_there: bool
    ) -> None:
        """height: of the latest block.  open_versions: fails when the shard is closed.  is_there: they have been made before."""
        self._is_there = is_there
        self._writer = writer
        self._height = height
        self._open = open_versions
        self._versions: Versions | None = None
        self._lock = threading.Lock()

    @property
    def versions(self) -> Versions:
        """What rows were; opened when it is first asked for."""
        with self._lock:
            if self._versions is None:
                self._versions = self._open()
            return self._versions

    @property
    def catalogs(self) -> CatalogVersions:
        """What the catalog was."""
        return CatalogVersions(self.versions)

    def is_known(self, time_us: int) -> bool:
        """Whether `know` has nothing to do.  The clock has been shown that time."""
        versions = self.versions
        # In this order: a commit that ends between the two looks must not go unseen by both.
        return time_us <= versions.time_us or (not self._writer.showing.locked() and versions.height == self._height())

    def know(self, time_us: int, stop: Callable[[], bool] = lambda: False) -> None:
        """Have the versions of all rows up to `time_us`, which the clock has been shown, unless `stop` ends the work."""
        self.settle()
        if self.versions.height != self._height():
            self.versions.catch_up_to(time_us, stop)

    @property
    def is_asked(self) -> bool:
        """Whether anybody has ever wanted to know: a database whose past nobody reads keeps no versions."""
        return self._is_there or self._versions is not None

    def know_at_rest(self, height: int, stop: Callable[[], bool]) -> None:
        """Take in what there is up to that block, as long as no other is made and `stop` does not say so."""
        self.versions.catch_up(height, stop=lambda: self._height() != height or stop())

    def settle(self) -> None:
        """Return once whoever has its time already is visible."""
        with self._writer.showing:
            pass

    def close(self) -> None:
        if self._versions is not None:
            self._versions.close()
