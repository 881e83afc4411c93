"""Reading and writing rows in their stored form, outside any session, to copy them between tables and shards."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from fauna.catalog.schema import Table
from fauna.router.metadata.ddl_connection import Stop
from fauna.rowstore.fetching import Fetcher
from fauna.rowstore.layout import Key, Layout
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.scans import plan_scan
from fauna.rowstore.server import Effect, RawRow, ask
from fauna.rowstore.shards.node import Shards
from fauna.sqltypes import Stored

log = logging.getLogger("fauna")
Row = dict[int, Stored]
"""The values of a row by their positions in its `Layout`."""
_AS_STORED: Final = "sql_mode='NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', check_constraint_checks=0, foreign_key_checks=0"
_COMMITTED: Final = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
_PAGE_ROWS: Final = 1024
_INSERT_CHARACTERS: Final = 1 << 20
_PROGRESS_ROWS: Final = 100_000


class Rows:
    """Access to the committed rows of all shards.  `zone` is SQL for the time zone for generated columns that depend on one."""

    def __init__(self, shards: Shards, stop: Stop, zone: str = "'+00:00'") -> None:
        self._shards = shards
        self._stop = stop
        self._zone = zone

    def prefix(self, layout: Layout) -> str:
        zone = self._zone if layout.zoned else "'+00:00'"
        return f"SET STATEMENT {_AS_STORED}, time_zone={zone} FOR "

    def run(self, shard: int, layout: Layout, text: str, effect: Effect = Effect.READS) -> Sequence[RawRow]:
        reason = self._stop()
        if reason is not None:
            raise reason
        with self._shards.aside(shard) as server:
            return ask(server, _COMMITTED, self.prefix(layout) + text, effect=effect)[1].rows

    def scan(self, shard: int, table: Table, positions: Sequence[int] = ()) -> Iterator[Row]:
        """Yield a shard's rows in key order, with their key and the given positions, or all that are written."""
        layout = Layout(table, sharded=True)
        scan = plan_scan(layout, (), (), positions or layout.written)
        fetcher = Fetcher(lambda layout, query: self.run(shard, layout, query), RowNumbers(), _PAGE_ROWS)
        for number, row in enumerate(fetcher.rows(layout, scan, (), ""), 1):
            if number % _PROGRESS_ROWS == 0:
                log.info("Read %d rows of %s on shard %d so far.", number, layout.name, shard)
            yield dict(zip(scan.fetched, row, strict=False))

    def find(self, shard: int, layout: Layout, keys: Sequence[Key], positions: Sequence[int]) -> list[Row]:
        """Return the rows with these keys that exist."""
        found = self.run(shard, layout, f"SELECT {layout.selected(positions)} FROM {layout.name} WHERE {layout.any_of(keys)}")
        decoders = [(at, layout.codecs[at].decode) for at in positions]
        return [
            {at: raw if raw is None else decode(raw) for (at, decode), raw in zip(decoders, row, strict=True)} for row in found
        ]

    def insert(self, table: Table, rows: Iterable[Row], place: Callable[[Row], Iterable[int]], verb: str = "INSERT") -> None:
        """Write rows to the shards that `place` names, in transactions of a bounded size."""
        layout = Layout(table, sharded=True)
        batches: dict[int, list[str]] = {}
        characters = 0

        def flush() -> None:
            while batches:
                shard, batch = batches.popitem()
                self.run(shard, layout, verb + layout.insert(batch).removeprefix("INSERT"), Effect.AUTOCOMMITS)

        for row in rows:
            shards = place(row)
            text = layout.row_text([row.get(at) for at in range(layout.width + 1)])
            if characters + len(text) > _INSERT_CHARACTERS:
                flush()
                characters = 0
            characters += len(text)
            for shard in shards:
                batches.setdefault(shard, []).append(text)
        flush()
