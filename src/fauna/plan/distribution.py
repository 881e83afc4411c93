"""How a query is answered when its rows are on several shards."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fauna.plan.parameters import ShardStatement, Supply
from fauna.sqltypes import Stored

Route = Callable[[Sequence[Stored], Supply], "frozenset[int] | None"]
"""The shards that can have what is asked for, from a run's arguments; None: any may."""


@dataclass(frozen=True, slots=True)
class Gather:
    """Rows that are fetched from shards into a table of the query node's scratch database.

    table      its name there; `columns` as CREATE TABLE has them, in the order of what `statement` gives
    statement  runs on each of the shards that `route` names
    shows      for EXPLAIN: what is done on the shards
    past       it reads rows as they were, and no others
    looked_up  the columns by which a correlated subquery finds its rows; the table gets an index on them
    """

    table: str
    columns: tuple[str, ...]
    statement: ShardStatement
    route: Route
    shows: str
    past: bool = False
    looked_up: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Distribution:
    """How a query is answered when there are several shards, or when it reads the past in a transaction.

    home     the shards that have all that it reads: where that is one, the query runs there as it is
    gathers  else these come first
    final    and this is run on them; None: the rows of the only one are the answer, shard after shard, or
    by_row   in the order of their last column, which is not part of the answer
    apart    within a transaction, of a query that reads the past: fetches each table for itself.  A connection that has read
             from the file of row versions sees it as it was then until its transaction ends.
    """

    home: Route
    gathers: tuple[Gather, ...]
    final: ShardStatement | None
    by_row: bool = False
    apart: Distribution | None = None
