"""A shard's history: implements `fauna.shard.row_versions.Past`. Nothing is opened or imported before the first query."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from itertools import chain, islice
from typing import TYPE_CHECKING

from fauna import native
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.shard.interrupt import Watch
    from fauna.shard.sqlite.connection import Handle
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
        defined, file = self.versions.defined, self._shard.file
        if time_us <= defined.time_us:
            return True
        # In this order, so that a commit that moves on between two checks is seen by one of them.
        return self._shard.engine.is_settled and not (file.backlog or file.showing.locked()) and defined.height == file.height

    def know(self, time_us: int, stop: Callable[[], bool] = lambda: False) -> None:
        """Read the definitions up to `time_us`, unless `stop` returns true. The clock must already have observed that time."""
        self.settle()
        if time_us > self.versions.defined.time_us:
            self.versions.catch_up(self._shard.height, stop=stop)

    def index(self, name: str, watch: Watch | None) -> None:
        """Bring a table's index of versions up to date."""
        from fauna.shard.sqlite.history.reading import INDEXING, watched

        with watched(watch, INDEXING) as pace:
            self.versions.build(name, pace=pace)

    def can_rewind(self, name: str, time_us: int, watch: Watch | None) -> bool:
        """Return whether the changes after a time tell what a table's rows were, and collect them for the next queries."""
        from fauna.shard.sqlite.history.reading import UNDOING, watched
        from fauna.shard.sqlite.history.rewinding import can_rewind

        layout = self.versions.defined.history(name).layout_at(time_us)
        with watched(watch, UNDOING) as pace:
            return layout is not None and can_rewind(self.versions.chain, layout, self.versions.height_at(time_us), pace)

    def rows_at(self, name: str, time_us: int, columns: Sequence[str], watch: Watch | None) -> Iterator[Sequence[Row]] | None:
        """Return the batches of a dropped table's rows, or None if they are better read with SQL."""
        from fauna.shard.sqlite.history.reading import watched
        from fauna.shard.sqlite.history.replaying import replayed
        from fauna.shard.sqlite.history.rewinding import CannotRewind

        versions = self.versions
        history, height = versions.defined.history(name), versions.height_at(time_us)
        layout = history.layout_at(time_us)
        if layout is None or not history.dropped_after(height) or versions.covers(name, height):
            return None
        places = [layout.columns.index(column) for column in columns]

        def batches() -> Iterator[Sequence[Row]]:
            with versions.chain.reading() as reader, watched(watch, "Reading the history") as pace:
                for rows in replayed(reader, layout, history.stages[0].height, height, pace):
                    yield rows if tuple(columns) == layout.columns else [tuple([row[at] for at in places]) for row in rows]

        found = batches()
        try:
            return chain(list(islice(found, 1)), found)
        except CannotRewind:
            return None

    def declare(self, handle: Handle, table: str) -> bool:
        """Create the virtual table for a version table on a connection. Return False if there is no such table."""
        from fauna.shard.sqlite.history.virtual_tables import VersionTable

        # Queries name a layout on all shards, even those that were added after it had ended.
        layout = self._shard.engine.shards[0].past.versions.layout_named(table) or self.versions.layout_named(table)
        if layout is not None:
            guard, library = handle.guard, native.library(handle.connection)
            engine = self._shard.engine
            versions = VersionTable(self.versions, layout, lambda: guard.watch, lambda name: engine.hidden_periods(name))
            library.create_forwarding_table(handle.connection, table, versions)
        return layout is not None

    def drop_indexes(self, stop: Callable[[], bool] = lambda: False) -> None:
        """Drop the indexes of versions that the chain can rebuild, and return their space to the file system."""
        if self.is_asked:
            self.versions.drop_indexes(stop)

    def index_bytes(self) -> dict[str, int]:
        return self.versions.bytes_by_table() if self.is_asked else {}

    @property
    def is_asked(self) -> bool:
        """Return whether the history has ever been queried."""
        return self._exists or self._versions is not None

    def know_at_rest(self, height: int, stop: Callable[[], bool]) -> None:
        """Extend the indexes that queries have used, while the shard is idle: stop at a new block, or if `stop` returns true."""
        self.versions.keep_up(height, lambda: self._shard.height != height or stop())

    def settle(self) -> None:
        """Wait until every commit that already has its timestamp is in the file."""
        self._shard.engine.await_commits()
        self._shard.file.catch_up()
        with self._shard.file.showing:
            pass

    def close(self) -> None:
        if self._versions is not None:
            self._versions.close()
