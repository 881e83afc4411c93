"""A row whose shard key has been changed goes to the shard that the new key names."""

from __future__ import annotations

from fauna.plan.placement import RowMove
from fauna.shard.shard import Transaction
from fauna.sqltypes import Stored


def move_row(transaction: Transaction, move: RowMove, shard: int, rowid: Stored) -> int:
    """Move the row, changed already, from `shard` to where it belongs now, and return that shard.

    Raises UniqueViolation when that shard has one like it."""
    here = transaction.writer(shard)
    (row,) = here.query(move.select, (rowid,), (), inline=False)
    there = move.shard_of([row[position] for position in move.positions])
    if there != shard:
        transaction.writer(there).write(move.insert, row)  # first: when it is refused, the error tells of the row that is here
        here.write(move.delete, (rowid,))
    return there
