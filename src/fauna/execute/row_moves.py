"""Row movement between shards after a change of the shard key."""

from __future__ import annotations

from fauna.plan.placement import RowMove
from fauna.shard.shard import Transaction
from fauna.sqltypes import Stored


def move_row(transaction: Transaction, move: RowMove, shard: int, rowid: Stored) -> int:
    """Move the already updated row from `shard` to where it now belongs, and return that shard.

    Raise UniqueViolation if that shard has a duplicate.
    """
    here = transaction.writer(shard)
    (row,) = here.lookup(move.select, (rowid,))
    target_shard = move.shard_of([row[position] for position in move.positions])
    if target_shard != shard:
        # Insert first, so that an error can describe the row that is still here
        transaction.writer(target_shard).write(move.insert, row)
        here.write(move.delete, (rowid,))
    return target_shard
