"""The space that history takes: what each table's costs, and compaction, which returns what is free to the file system."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import TYPE_CHECKING, NamedTuple

from fauna.catalog.retention import FOREVER
from fauna.shard.interrupt import Watch
from fauna.txn.retention import Retention

if TYPE_CHECKING:
    from fauna.shard.chained import ChainedShard

Report = Callable[[str, float], None]
"""Takes the name of the current step, and the fraction of it that is done."""


class Usage(NamedTuple):
    """The history of a table on all shards, with that from before a TRUNCATE or a copying ALTER. `bytes` is an estimate."""

    database: str
    table: str
    dropped: int
    retention: str
    changes: int
    bytes: int


class Compacted(NamedTuple):
    shard: int
    bytes_before: int
    bytes_after: int


def usage(retention: Retention, shards: Sequence[ChainedShard]) -> list[Usage]:
    """Return a row for each table that exists or still has history."""
    with retention.history() as history:
        ended = history.ended()
        found = {each.number: (each, 0, 0) for number in history.numbers() if (each := history.latest(number))}
        for shard in shards:
            indexes = [(physical, (size, 0)) for physical, size in shard.past.index_bytes().items()]
            for physical, (size, changes) in [*shard.chain.stored_bytes_by_table().items(), *indexes]:
                if physical[1:].isdecimal() and (latest := history.latest(int(physical[1:]))):
                    _, changes_before, size_before = found[latest.number]
                    found[latest.number] = latest, changes_before + changes, size_before + size
    return [
        Usage(table.schema, table.name, int(number in ended), table.retention or FOREVER, changes, size)
        for number, (table, changes, size) in found.items()
        if changes or number not in ended
    ]


def added(rows: Sequence[Usage]) -> list[Usage]:
    """Add up the rows of tables with equal names and states, and put the largest first."""
    found: dict[object, Usage] = {}
    for row in rows:
        known = found.get(row[:4])
        found[row[:4]] = row._replace(changes=row.changes + known.changes, bytes=row.bytes + known.bytes) if known else row
    return sorted(found.values(), key=lambda row: (-row.bytes, row))


def compact(
    retention: Retention | None, shards: Sequence[ChainedShard], stop: Callable[[], bool], report: Report = lambda *_: None,
    watch: Watch | None = None,
) -> list[Compacted]:  # fmt: skip
    """Prune, pack and shrink. Each step is a series of small transactions, between which `stop` is polled.

    Without `retention` nothing is pruned."""

    def make_room() -> None:
        for shard in shards:
            shard.make_room()

    def drop_indexes(shard: ChainedShard) -> None:
        with shard.pruning.idle(stop) as is_idle:
            if is_idle:
                shard.past.drop_indexes(stop)

    before = [shard.disk_bytes() for shard in shards]
    with ExitStack() as freeing:
        for shard in shards:
            freeing.enter_context(shard.freeing())
            shard.empty_wal()
            drop_indexes(shard)
        if retention is not None:
            report("Pruning history", 0.0)
            retention.prune(stop=stop, watch=watch)
        for done, shard in enumerate(shards):
            drop_indexes(shard)  # again, for the versions that pruning has deleted
            report(f"Packing the history of shard {shard.number}", done / len(shards))
            shard.chain.pack(stop, make_room, watch)
            if not stop():
                step = f"Shrinking shard {shard.number}"
                shard.shrink(stop, lambda part: report(step, (done + part) / len(shards)), watch)  # noqa: B023 (called at once)
    return [Compacted(shard.number, size, shard.disk_bytes()) for shard, size in zip(shards, before, strict=True)]
