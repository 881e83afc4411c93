"""Locking reads of BROADCAST tables on embedded shards.

A query reads one copy of a row, but locks all of them, so that it meets the locks of queries on other shards.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD
from fauna.plan.query import QueryPlan
from fauna.shard.shard import Lookup, MatchCheck, Transaction
from fauna.sql.distribute.place import spread_of

if TYPE_CHECKING:
    from fauna.session.state import State


def broadcast_tables(session: State, plan: QueryPlan) -> Sequence[str]:
    """Return the physical names of the query's tables that have a copy on several embedded shards."""
    if session.scope.slots.shards == 1 or session.remote is not None:
        return ()
    catalog = session.scope.catalog
    tables = [catalog.table_by_id(int(name[1:])) for name in plan.tables]
    return [table.physical for table in tables if table is not None and spread_of(catalog, table) == "BROADCAST"]


def lock_copies(
    session: State, transaction: Transaction, tables: Sequence[str], match: MatchCheck | None, *, shared: bool
) -> None:
    """Lock on every shard the rows of `match` in these tables, or without a match the whole tables."""
    writers = [transaction.writer(shard) for shard in range(session.scope.slots.shards)]
    if match is None:
        for writer in writers:
            writer.lock_tables(set(tables))
        return
    for check in (match, *match.also):
        if check.table in tables:
            chosen = MatchCheck("", (), check.table, check.skips_locked, _rowids(transaction, check))
            for writer in writers:
                writer.lock_query(Lookup("SELECT 1"), (), match=chosen, inline=False, shared=shared).close()


def _rowids(transaction: Transaction, check: MatchCheck) -> frozenset[int]:
    if check.chosen is not None:
        return check.chosen
    looking = replace(check, looks=True, also=())
    lookup = Lookup(check.sql)  # the query itself locks its searches
    lookup.tables = (check.table,)
    with closing(transaction.writer(SINGLE_SHARD).lock_query(lookup, check.params, match=looking, inline=False)) as rows:
        return frozenset([row[0] for row in rows if isinstance(row[0], int)])
