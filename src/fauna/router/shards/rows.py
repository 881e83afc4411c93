"""Reading and writing rows in their stored form, outside any session, to copy them between tables and shards."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from fauna.catalog.schema import Table
from fauna.errors import unsupported
from fauna.router.metadata.ddl_connection import Stop
from fauna.router.shards.generated_values import Row, Settings, by_settings
from fauna.rowstore.fetching import Fetcher
from fauna.rowstore.layout import Key, Layout
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.scans import plan_scan
from fauna.rowstore.server import Effect, RawRow, ask
from fauna.rowstore.shards.node import Shards

log = logging.getLogger("fauna")
Place = Callable[[Row], Iterable[int]]
_COMMITTED: Final = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
_PAGE_ROWS: Final = 1024
_BATCH_SIZE: Final = 1 << 19  # in characters or bytes of values
_VALUE_SIZE: Final = 8  # added for each value, so that numbers count too
_PROGRESS_ROWS: Final = 100_000


class Rows:
    """Access to the committed rows of all shards.

    zone: SQL for the time zone in which to recompute generated values that a copy cannot keep; without it, that is error 1235."""

    def __init__(self, shards: Shards, stop: Stop, zone: str = "") -> None:
        self._shards = shards
        self._stop = stop
        self._zone = zone

    def prefix(self, layout: Layout) -> str:
        return self._settings(layout).prefix

    def _settings(self, layout: Layout) -> Settings:
        return Settings(self._zone) if self._zone and layout.zoned else Settings()

    def run(self, shard: int, layout: Layout, text: str) -> Sequence[RawRow]:
        return self._run(shard, self.prefix(layout) + text, Effect.READS)

    def _run(self, shard: int, text: str, effect: Effect) -> Sequence[RawRow]:
        reason = self._stop()
        if reason is not None:
            raise reason
        with self._shards.admin_connection(shard) as server:
            return ask(server, _COMMITTED, text, effect=effect)[1].rows

    def scan(self, shard: int, table: Table, positions: Sequence[int] = ()) -> Iterator[Row]:
        """Yield a shard's rows in key order, with their key and the given positions, or all that a copy needs."""
        layout = Layout(table, sharded=True)
        scan = plan_scan(layout, (), (), positions or copied(layout))
        fetcher = Fetcher(lambda layout, query: self.run(shard, layout, query), RowNumbers(), _PAGE_ROWS)
        for number, row in enumerate(fetcher.rows(layout, scan, (), ""), 1):
            if number % _PROGRESS_ROWS == 0:
                log.info("Read %d rows of %s on shard %d so far.", number, layout.name, shard)
            yield dict(zip(scan.fetched, row, strict=False))

    def find(self, shard: int, layout: Layout, keys: Sequence[Key], positions: Sequence[int]) -> list[Row]:
        """Return the rows with these keys that exist."""
        found = self.run(shard, layout, f"SELECT {layout.selected(positions)} FROM {layout.name} WHERE {layout.any_of(keys)}")
        return [layout.decoded(positions, row) for row in found]

    def insert(self, table: Table, rows: Iterable[Row], place: Place, verb: str = "INSERT") -> None:
        """Write rows to the shards that `place` names, in transactions of a bounded size."""
        for shard, text in self.inserts(table, rows, place, verb):
            self._run(shard, text, Effect.AUTOCOMMITS)

    def inserts(self, table: Table, rows: Iterable[Row], place: Place, verb: str = "INSERT") -> Iterator[tuple[int, str]]:
        """Yield the statements of `insert`, each with its shard."""
        layout = Layout(table, sharded=True)
        for batch in _batches(rows):
            for settings, alike in self._by_settings(layout, batch):
                by_shard: dict[int, list[str]] = {}
                for row in alike:
                    for shard in place(row):
                        by_shard.setdefault(shard, []).append(layout.row_text([row.get(at) for at in range(layout.width + 1)]))
                for shard, texts in by_shard.items():
                    yield shard, settings.prefix + verb + layout.insert(texts).removeprefix("INSERT")

    def _by_settings(self, layout: Layout, rows: list[Row]) -> list[tuple[Settings, list[Row]]]:
        own = self._settings(layout)
        if not layout.stored_generated:
            return [(own, rows)]
        with self._shards.admin_connection(0) as server:
            groups = by_settings(server, layout, rows, own)
        if None in groups and not self._zone:
            raise unsupported(
                f"moving rows of {layout.name} to another shard when their generated values cannot be computed "
                "again with the same result; rewrite those rows in the time zone +00:00, or drop the generated column"
            )
        return [(settings or own, alike) for settings, alike in groups.items()]


def copied(layout: Layout) -> tuple[int, ...]:
    """Return the positions that a row for `Rows.insert` must have."""
    return (*layout.written, *layout.stored_generated)


def _batches(rows: Iterable[Row]) -> Iterator[list[Row]]:
    batch, size = list[Row](), 0
    for row in rows:
        row_size = sum([len(value) for value in row.values() if isinstance(value, (str, bytes))]) + _VALUE_SIZE * len(row)
        if batch and size + row_size > _BATCH_SIZE:
            yield batch
            batch, size = [], 0
        batch.append(row)
        size += row_size
    if batch:
        yield batch
