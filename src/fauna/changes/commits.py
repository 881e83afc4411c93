"""Summaries of commits, newest first: the tables that each one changed, and how many rows.

A summary reads only the table name of each change, so it is much cheaper than the transaction's events. It counts changes as
the chain records them: a row that gets another primary key may count twice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Generator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table
from fauna.chain.encoding import RESET, RESHARDING, SCHEMA, Header, decode_header, read_text
from fauna.changes import table_definitions
from fauna.changes.reader import ChangeSource
from fauna.changes.recopied_rows import without_recopied
from fauna.changes.table_definitions import TableDefinitions
from fauna.changes.transaction_events import by_transaction, resets_of, table_changes
from fauna.shard.reading_blocks import Blocks

_BATCH: Final = 256
_LARGE: Final = 1000
"""The number of changes from which a block's counts are cached."""
_COUNTS: Final[BoundedCache[bytes, Counter[str]]] = BoundedCache(1024)
"""Changes by physical table name, by the block's Merkle root."""


@dataclass(frozen=True, slots=True)
class TableSummary:
    """What a commit did to one table. `is_ddl` means that it created, altered, emptied or dropped the table."""

    table: Table
    rows: int
    is_ddl: bool


@dataclass(frozen=True, slots=True)
class Summary:
    """A commit: the header of its first block, and its tables. A commit to accounts or counters has none."""

    header: Header
    tables: tuple[TableSummary, ...]


def newest_first(source: ChangeSource, since_us: int, until_us: int) -> Generator[Summary]:
    """Yield the commits from `until_us`, which must be settled, back to `since_us`. The caller closes the iterator."""
    chains = [shard.chain.open() for shard in source.shards()]
    try:
        floors = [chain.height_at(max(since_us, source.past.begins_us) - 1) for chain in chains]
        heights = [chain.height_at(until_us) for chain in chains]
        while batch := _latest(chains, floors, heights, source.has_one_clock):
            for headers in batch:
                for header in headers:
                    heights[header.shard] = min(heights[header.shard], header.height - 1)
            yield from reversed(_summaries(source, chains, list(heights), batch))
    finally:
        for chain in chains:
            chain.close()


def _latest(chains: Sequence[Blocks], floors: Sequence[int], heights: Sequence[int], has_one_clock: bool) -> list[list[Header]]:
    """Return the headers of the last transactions above `floors` and up to `heights`, oldest first."""
    by_time: dict[int, list[Header]] = {}
    for chain, floor, height in zip(chains, floors, heights, strict=True):
        for header in map(decode_header, chain.headers(max(floor, height - _BATCH) + 1, height)):
            by_time.setdefault(header.time_us, []).append(header)
    return [group for time_us in sorted(by_time)[-_BATCH:] for group in by_transaction(by_time[time_us], has_one_clock)]


def _summaries(source: ChangeSource, chains: Sequence[Blocks], heights: list[int], batch: list[list[Header]]) -> list[Summary]:
    """Summarize consecutive transactions, of which the first follows the blocks at `heights`."""
    after = source.definitions(chains, heights)
    found = []
    for headers in batch:
        before, resets = after, frozenset[str]()
        for header in headers:
            heights[header.shard] = header.height
            if header.schema != header.height or header.shard != SINGLE_SHARD:
                continue
            if header.changes < _LARGE:
                changes = table_definitions.defining(chains[header.shard].changes_at(header.height))
                after, resets = table_definitions.after(after, header.shard, changes, source.columns), resets_of(changes)
            else:
                after = source.definitions(chains, heights)
        found.append(Summary(headers[0], _tables(chains, headers, before, after, resets)))
    return found


def _tables(
    chains: Sequence[Blocks], headers: list[Header], before: TableDefinitions, after: TableDefinitions, resets: frozenset[str]
) -> tuple[TableSummary, ...]:
    found: dict[int, TableSummary] = {}
    if before is not after:
        changes, emptied = table_changes(before, after)
        emptied += [table for name, table in after.tables.items() if name in resets]
        found = {table.id: TableSummary(table, 0, True) for table in [*[each.table for each in changes], *emptied]}
    if len(headers) > 1 and not headers[0].user or headers[0].user == RESHARDING:  # the server has moved rows between shards
        return tuple(found.values())
    for header in headers:
        for name, rows in _counts(chains[header.shard], header).items():
            table = after.tables.get(name)
            if table is not None and (header.shard == SINGLE_SHARD or placement_of(table).kind != "BROADCAST"):
                known = found.get(table.id) or TableSummary(table, 0, False)
                found[table.id] = TableSummary(table, known.rows + rows, known.is_ddl)
    return tuple(found.values())


def _counts(chain: Blocks, header: Header) -> Counter[str]:
    counts = _COUNTS.get(header.root) if header.changes >= _LARGE else None
    if counts is None:
        read = partial(chain.changes_at, header.height)
        changes = without_recopied(read) if header.schema == header.height else read()
        counts = Counter(read_text(each, 1)[0] for each in changes if each[0] not in (RESET, SCHEMA))
        if header.changes >= _LARGE:
            _COUNTS.put(header.root, counts)
    return counts
