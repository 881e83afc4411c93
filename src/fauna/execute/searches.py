"""Recording of the conditions by which a statement has found the rows that it locks."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.plan.context import StatementContext
from fauna.plan.parameters import Supply
from fauna.plan.query import LockedRows
from fauna.shard.shard import MatchCheck, Transaction
from fauna.sqltypes import Stored


def note_search(
    transaction: Transaction, context: StatementContext, conditions: Sequence[LockedRows], args: Sequence[Stored], supply: Supply
) -> None:
    """Give the conditions to the shards that the statement has searched, so that they recognize phantoms."""
    snapshots = [each for each in transaction.snapshots if each.needs_conditions]
    muted, context.muted = context.muted, True  # the search has reported the warnings of its arguments
    try:
        for each in conditions if snapshots else ():
            match = MatchCheck(each.find.sql, each.find.params.build(args, supply), each.table)
            for snapshot in snapshots:
                snapshot.note_search(match)
    finally:
        context.muted = muted
