"""A check that a transaction's written rows still belong to its shard, since resharding may have moved them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.shard.shard import RowOwnership
from fauna.shard.sqlite.mvcc.recent_commits import SOMETHING
from fauna.shard.sqlite.mvcc.write_set import STATEMENT
from fauna.shard.sqlite.open_results import OpenResults

if TYPE_CHECKING:
    from fauna.shard.sqlite.shard_parts import ShardParts


def rows_belong_here(shard: ShardParts, homes: RowOwnership, placed: int, results: OpenResults) -> bool:
    """Return whether the rows in the engine transaction belong here. `placed` is the ownership version that routed them."""
    if homes.version == placed:
        return True
    writer = shard.writer
    if not writer.change_capture.whole <= {SOMETHING, *writer.change_capture.many}:
        return False  # the changed rows are unknown

    def is_at_home(table: str, rowid: int) -> bool:
        found = homes.key_query(table)
        if found is None:
            return True
        sql, shard_of = found
        rows = results.query(writer.handle, sql, (rowid,), inline=False).fetch(1)
        return not rows or shard_of(rows[0]) == shard.number

    for change in writer.change_capture.changes:
        if change[0] != STATEMENT and change[1] != "DELETE" and not is_at_home(change[0], change[3]):
            return False
    return all(is_at_home(table, rowid) for table, rowids in writer.change_capture.many.items() for rowid in rowids)
