"""Summaries of commits, newest first: the tables that each one changed, and how many rows.

A summary reads only the table name of each change, so it is much cheaper than the transaction's events. It counts changes as
the chain records them: a row that gets another primary key may count twice.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table
from fauna.chain.encoding import RESET, Header, decode_header
from fauna.changes import table_definitions
from fauna.changes.reader import ChangeSource
from fauna.changes.statement_kinds import LARGE, ObjectChange, contents_of, kinds_of, moves_rows
from fauna.changes.table_definitions import TableDefinitions
from fauna.changes.transaction_events import by_transaction, resets_of, table_changes
from fauna.shard.reading_blocks import Blocks

_BATCH: Final = 256


@dataclass(frozen=True, slots=True)
class TableSummary:
    """What a commit did to one table. `is_ddl` means that it created, altered, emptied or dropped the table."""

    table: Table
    rows: int
    is_ddl: bool
    statements: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Summary:
    """A commit: the header of its first block, its tables, and the other objects whose definitions it changed."""

    header: Header
    tables: tuple[TableSummary, ...]
    objects: tuple[ObjectChange, ...]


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
    times = sorted(by_time)[-_BATCH:]
    # The caller may need only the newest, so a batch does not reach back to a large commit.
    large = [at for at, time_us in enumerate(times[:-1], 1) if any(header.changes >= LARGE for header in by_time[time_us])]
    return [group for time_us in times[max(large, default=0) :] for group in by_transaction(by_time[time_us], has_one_clock)]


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
            changes = table_definitions.defining_in(chains[header.shard], header)
            after, resets = table_definitions.after(after, header.shard, changes, source.columns), resets_of(changes)
        found.append(_summary(chains, headers, before, after, resets))
    return found


def _summary(
    chains: Sequence[Blocks], headers: list[Header], before: TableDefinitions, after: TableDefinitions, resets: frozenset[str]
) -> Summary:
    defined: list[Table] = []
    if before is not after:
        changes, emptied = table_changes(before, after)
        defined = [*[each.table for each in changes], *emptied, *[each for name, each in after.tables.items() if name in resets]]
    blocks = [] if moves_rows(headers) else [(header, contents_of(chains[header.shard], header)) for header in headers]
    kinds = kinds_of(headers, [contents for _, contents in blocks])
    found = {table.id: TableSummary(table, 0, True, kinds.tables.get(table.physical, ())) for table in defined}
    for header, contents in blocks:
        for (name, kind), rows in contents.counts.items():
            table = after.tables.get(name) if kind != RESET else None
            if table is not None and (header.shard == SINGLE_SHARD or placement_of(table).kind != "BROADCAST"):
                known = found.get(table.id) or TableSummary(table, 0, False, kinds.tables.get(name, ()))
                found[table.id] = replace(known, rows=known.rows + rows)
    return Summary(headers[0], tuple(found.values()), tuple(kinds.objects))
