"""Interfaces for a shard's history: row versions, which are built from its blocks on demand, and their retention.

Times are commit times in microseconds since 1970, UTC. Tables have their physical names.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any, Protocol

from fauna.catalog.sqlite.row_versions import Layout
from fauna.clock import shown
from fauna.errors import SqlError, error
from fauna.shard.interrupt import Watch
from fauna.sqltypes import Row, Stored

Turn = tuple[int, tuple[Any, ...], int]
"""A time, a row, and 1 if a version with these values began then or -1 if one ended."""


def not_kept(time_us: int, kept_us: int) -> SqlError:
    return error("WRONG_SYSTEM_TIME", shown(time_us), f"the history of this table is kept only from {shown(kept_us)} UTC")


class CatalogVersions(Protocol):
    """The history of the catalog, from its row versions on the first shard, as far as the definitions are known.

    Definitions are JSON, in the format of `fauna.catalog.sqlite.store`.
    """

    @property
    def count(self) -> int:
        """Return a counter that increases whenever `starts` grows."""
        ...

    def starts(self) -> list[int]:
        """Return the start time of each catalog version, oldest first."""
        ...

    def rows_at(self, time_us: int) -> tuple[tuple[Any, ...], Sequence[tuple[Any, ...]]]:
        """Return the arguments from which `fauna.catalog.sqlite.store.load` builds the catalog of that time."""
        ...

    def tables_named(self, schema: str, name: str) -> Sequence[tuple[str, int, int]]:
        """Return definition, row_start and row_end of the tables that had this name, oldest first."""
        ...

    def definitions_of(self, table_id: int) -> Sequence[tuple[str, str, str, int, int]]:
        """Return each version of a table's definition, oldest first: schema, name, definition, row_start and row_end."""
        ...

    def last_of_lineage(self, lineage: int) -> Sequence[tuple[str, str, str, int]]:
        """Return the latest definition of the table that was created with this id, if any: schema, name, definition, row_end."""
        ...

    def lineage_since(self, lineage: int, time_us: int) -> Sequence[tuple[str, str, str]]:
        """Return the later definitions of the table that was created with this id, oldest first: schema, name, definition."""
        ...

    def databases_named(self, schema: str, since_us: int) -> Sequence[tuple[int | None, int, int]]:
        """Return generation, row_start and row_end of a database's definitions from that time on, oldest first."""
        ...

    def ended_at(self, schema: str, name: str, time_us: int) -> list[str]:
        """Return the definitions of tables with this name that ended at this time."""
        ...

    def once_secured(self) -> Sequence[tuple[str, str, str, int]]:
        """Return schema, name, definition and row_end of each table's last ended definition with row policies enabled."""
        ...

    def last_retentions(self) -> Sequence[tuple[int, int | None, str | None, str, str, int]]:
        """Return id, origin, retention, schema, name and row_end of each table id's last definition, ordered by row_end."""
        ...


class Versions(Protocol):
    """The row versions of a shard. Thread-safe."""

    def layouts(self, name: str) -> Sequence[Layout]:
        """Return a table's layouts as far as the definitions are known, oldest first."""
        ...

    def begun(self, name: str, time_us: int) -> Iterator[tuple[Layout, tuple[Any, ...]]]:
        """Yield the row versions that began with a DDL statement at this time, without their time spans."""
        ...

    def current_at(self, name: str, time_us: int) -> Iterator[tuple[Layout, tuple[Any, ...]]]:
        """Yield the row versions that were current at this time, like `begun`."""
        ...

    def of_row(self, layout: Layout, key: Mapping[str, Stored]) -> list[tuple[Any, ...]]:
        """Return the versions of the row with this key that began under the layout: columns, row_start and row_end."""
        ...

    def turns(self, layout: Layout, keys: Sequence[Mapping[str, Stored]], after_us: int) -> Iterator[Turn]:
        """Yield the beginnings and ends of versions of the rows with these keys, after a time and within a layout.

        Those of DDL statements are left out.  A standalone server yields the turns of all other rows too."""
        ...

    def catch_up(self, height: int, *, stop: Callable[[], bool] = lambda: False) -> None:
        """Read the definitions up to `height`, polling `stop` between blocks."""
        ...


class Past(Protocol):
    """A shard's history."""

    @property
    def versions(self) -> Versions: ...
    @property
    def catalogs(self) -> CatalogVersions: ...
    def is_known(self, time_us: int) -> bool:
        """Return whether `know` has nothing to do. The clock must already have observed `time_us`."""
        ...

    def know(self, time_us: int, stop: Callable[[], bool] = lambda: False) -> None:
        """Read the definitions up to `time_us`, unless `stop` returns true. The clock must already have observed that time."""
        ...

    def index(self, name: str, watch: Watch | None) -> None:
        """Bring a table's index of versions up to date. A query does so itself, but may hold locks meanwhile."""
        ...

    def can_rewind(self, name: str, time_us: int, watch: Watch | None) -> bool:
        """Return whether the changes after a time tell what a table's rows were, so that `CHANGED_SINCE` can be used."""
        ...

    def rows_at(self, name: str, time_us: int, columns: Sequence[str], watch: Watch | None) -> Iterator[Sequence[Row]] | None:
        """Return the batches of a dropped table's rows, or None if they are better read with SQL.  Not on a cluster."""
        ...

    def index_bytes(self) -> dict[str, int]:
        """Return the size of each physical table's index of versions."""
        ...

    def drop_indexes(self, stop: Callable[[], bool] = lambda: False) -> None:
        """Drop the indexes of versions that the chain can rebuild, and return their space to the file system."""
        ...

    @property
    def is_asked(self) -> bool:
        """Return whether the history has ever been queried."""
        ...

    def know_at_rest(self, height: int, stop: Callable[[], bool]) -> None:
        """Extend the indexes that queries have used, while the shard is idle: stop at a new block, or if `stop` returns true."""
        ...

    def settle(self) -> None:
        """Wait until every commit that already has its timestamp is visible."""
        ...


class Pruning(Protocol):
    """Enforcement of retention. Thread-safe."""

    def kept_from(self, name: str) -> int:
        """Return the commit time after which a table's history is complete, or 0 if all of it is kept."""
        ...

    def prune(
        self, limits: Mapping[str, int], *, stop: Callable[[], bool], rest: Callable[[], None], watch: Watch | None
    ) -> dict[str, int]:
        """Prune each named table's changes committed at or before its limit, and return their number per table.

        `stop` is polled and `rest` is called between transactions. `watch` cancels the wait for the file's lock; a timeout of
        that wait is error 1205.
        """
        ...

    def idle(self, stop: Callable[[], bool]) -> AbstractContextManager[bool]:
        """Do as `paused`, but between two calls of `prune`."""
        ...

    def paused(self, stop: Callable[[], bool]) -> AbstractContextManager[bool]:
        """Keep other threads from pruning any block. The context's value is False if `stop` returned true first."""
        ...
