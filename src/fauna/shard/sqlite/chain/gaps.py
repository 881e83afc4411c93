"""The record of pruning in a file to which blocks with pruned changes were applied."""

from __future__ import annotations

from collections.abc import Mapping

import apsw

from fauna.shard.sqlite.chain.pruning_batch import next_batch
from fauna.shard.sqlite.chain.replay import Gap


def record_gaps(connection: apsw.Connection, gaps: Mapping[str, Gap]) -> None:
    """Record the gaps as pruning, and prune the tables' earlier changes, because a kept history has no holes.

    No other connection may have the file open.
    """
    known = {str(name): int(changes) for name, changes in connection.execute("SELECT name, changes FROM fauna_pruned")}
    counts = {name: known.get(name, 0) + gap.changes for name, gap in gaps.items()}
    wanted = {name: range(1, gap.height + 1) for name, gap in gaps.items()}
    at, part, last = 1, 0, max([gap.height for gap in gaps.values()])
    with connection:
        while at <= last:
            batch = next_batch(connection, at, part, wanted)
            at, part = batch.last + 1, batch.next_part
            for sql, params in batch.script:
                connection.execute(sql, params).fetchall()
            for name, (changes, _, _) in batch.found.items():
                counts[name] += changes
        rows = [(name, gap.time_us, gap.height, gap.height, counts[name]) for name, gap in gaps.items()]
        connection.executemany("INSERT OR REPLACE INTO fauna_pruned VALUES (?, ?, ?, ?, ?)", rows)
