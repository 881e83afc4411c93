"""Retention check: pruned changes must be past their retention and correctly recorded."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fauna.catalog.retention_history import RetentionHistory
from fauna.clock import SystemClock
from fauna.verification import pruned
from fauna.verification.scope import Scope
from fauna.verification.shard_findings import NOTHING, ShardResults
from fauna.verification.sums import TableSums


def check_retention(scope: Scope, shards: Mapping[int, ShardResults], now_us: int | None) -> None:
    """Check the pruned changes against the retention at `now_us` (None: the system time)."""
    terms = RetentionHistory(shards[0].chain.retentions) if 0 in shards else None
    latest_us = max([shard.chain.states[shard.height].time_us for shard in shards.values()], default=0)
    # Use the current time, not the start time: a server may have pruned meanwhile.
    now_us = max(SystemClock().utc_us() if now_us is None else now_us, latest_us)
    for shard in shards.values():
        for table, sums in sorted(shard.chain.states[shard.height].tables.items()):
            if not sums.pruned_all or not scope.covers(table):
                continue
            _note_pruned(scope, shard, table, sums)
            if not pruned.number_of(table):
                what = f"{sums.pruned_all} changes are pruned, but this table is never pruned"
            else:
                what = pruned.disallowed(table, sums, terms, now_us) if terms is not None else ""
            if what:
                scope.find(shard.number, what, block=sums.pruned_height, table=scope.names.table(table))
        for table, height, what in _pruning_differences(scope, shard):
            scope.find(shard.number, f"fauna_pruned: {what}", block=height, table=scope.names.table(table))


def _note_pruned(scope: Scope, shard: ShardResults, table: str, sums: TableSums) -> None:
    rest = "; older rows can be compared with its row versions" if table in shard.by_versions else ""
    scope.report.notes.append(
        f"shard {shard.number}, pruned: {sums.pruned_all} changes of table {scope.names.table(table)}{rest}"
    )


def _pruning_differences(scope: Scope, shard: ShardResults) -> list[tuple[str, int, str]]:
    """Return (table, block, description) for each difference between the record of pruning and the chain."""
    if shard.engine is None:
        return []
    found = _record_differences(scope, shard.chain.states[shard.height].tables, shard.engine.pruned, shard.height)
    if found and not scope.setup.at_rest:  # a prune may have run in between: compare in one snapshot
        found = _record_differences(scope, *scope.own.fold_pruned(shard.number))
    return found


def _record_differences(
    scope: Scope, tables: Mapping[str, TableSums], rows: list[Any], height: int
) -> list[tuple[str, int, str]]:
    recorded = {str(row[0]): row for row in rows}
    names = {name for name, sums in tables.items() if sums.pruned_all and pruned.number_of(name)} | recorded.keys()
    return [
        (name, sums.pruned_height, what)
        for name in sorted(names) if scope.covers(name)
        for sums in [tables.get(name, NOTHING)]
        for what in pruned.differences(recorded.get(name), sums, height)
    ]  # fmt: skip
