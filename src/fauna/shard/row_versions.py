"""What a shard's rows were: their versions, which are made from its blocks when somebody asks, and how long they are kept.

Times are those of commits, in microseconds since 1970, UTC; tables have their physical names.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Protocol

from fauna.catalog.sqlite.row_versions import Layout
from fauna.shard.interrupt import Watch
from fauna.sqltypes import Stored


class CatalogVersions(Protocol):
    """What the catalog was, from the versions of its rows; on the first shard, as far as blocks are taken in.  Definitions are
    JSON, as `fauna.catalog.sqlite.store` reads them."""

    @property
    def count(self) -> int:
        """Goes up when `starts` has more."""
        ...

    def starts(self) -> list[int]:
        """When a version of the catalog began, oldest first."""
        ...

    def rows_at(self, time_us: int) -> tuple[tuple[Any, ...], Sequence[tuple[Any, ...]]]:
        """What `fauna.catalog.sqlite.store.load` makes the catalog of that time from."""
        ...

    def tables_named(self, schema: str, name: str) -> Sequence[tuple[str, int, int]]:
        """The definitions of the tables that had this name, with their row_start and row_end, oldest first."""
        ...

    def definitions_of(self, table_id: int) -> Sequence[tuple[str, str, str, int, int]]:
        """What a table has been: schema, name, definition, row_start and row_end, oldest first."""
        ...

    def last_of_lineage(self, lineage: int) -> Sequence[tuple[str, str, str, int]]:
        """Return the latest definition of the table that was created with this id, if any: schema, name, definition, row_end."""
        ...

    def databases_named(self, schema: str, since_us: int) -> Sequence[tuple[int | None, int, int]]:
        """Return generation, row_start and row_end of a database's definitions from that time on, oldest first."""
        ...

    def ended_at(self, schema: str, name: str, time_us: int) -> list[str]:
        """The definitions of tables of that name that ended at that time."""
        ...

    def ended_tables(self) -> Sequence[tuple[int, str | None, str, str, int]]:
        """The tables of which a definition has ended: id, retention, schema, name, and when the last of them did."""
        ...


class Versions(Protocol):
    """Any thread may ask."""

    def layouts(self, name: str) -> Sequence[Layout]:
        """The layouts that a table has had, as far as blocks are taken in, oldest first."""
        ...

    def definitions(self, table: str) -> list[str]:
        """What makes the table that a layout's versions are in."""
        ...

    def have_tables(self, layouts: Sequence[Layout], definitions: Callable[[str], Iterable[str]]) -> None:
        """Have what those layouts' versions are in, empty where this shard came after them: they are named on all shards.
        definitions: of another shard."""
        ...

    def begun(self, name: str, time_us: int) -> Iterator[tuple[Layout, tuple[Any, ...]]]:
        """The versions of a table's rows that began with a definition of that time, without their spans."""
        ...

    def of_row(self, layout: Layout, key: Mapping[str, Stored]) -> list[tuple[Any, ...]]:
        """The versions of the row with these values that began in the layout's time: its columns, row_start, row_end."""
        ...

    def catch_up(self, height: int, *, stop: Callable[[], bool] = lambda: False) -> None:
        """Take in the blocks up to `height`, unless `stop` says so between two of them."""
        ...


class Past(Protocol):
    """How far the past of a shard's rows is known."""

    @property
    def versions(self) -> Versions: ...
    @property
    def catalogs(self) -> CatalogVersions: ...
    def is_known(self, time_us: int) -> bool:
        """Whether `know` has nothing to do.  The clock has been shown that time."""
        ...

    def know(self, time_us: int, stop: Callable[[], bool] = lambda: False) -> None:
        """Have the versions of all rows up to `time_us`, which the clock has been shown, unless `stop` ends the work."""
        ...

    @property
    def is_asked(self) -> bool:
        """Whether anybody has ever wanted to know."""
        ...

    def know_at_rest(self, height: int, stop: Callable[[], bool]) -> None:
        """Take in what there is up to that block, as long as no other is made and `stop` does not say so."""
        ...

    def settle(self) -> None:
        """Return once whoever has its time already is visible."""
        ...


class Pruning(Protocol):
    """Retention: any thread may call."""

    def kept_from(self, name: str) -> int:
        """The time from which on the past of a table is known: of the commit after which nothing of it is missing; 0: always."""
        ...

    def prune(
        self, limits: Mapping[str, int], *, stop: Callable[[], bool], rest: Callable[[], None], watch: Watch | None
    ) -> dict[str, int]:
        """Take out what was committed at the table's limit or before, of each table named; how many changes that were.

        stop: asked between two transactions; rest: called there.  watch: ends the wait for the write lock.  Error 1205 when
        that was not to be had."""
        ...
