"""Distributed query plans, for rows on several shards."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fauna.plan.parameters import ShardStatement, Supply
from fauna.sqltypes import Stored

Route = Callable[[Sequence[Stored], Supply], "frozenset[int] | None"]
"""A function from a run's arguments to the shards that may hold the rows; None means any shard."""


@dataclass(frozen=True, slots=True)
class Gather:
    """A fetch of rows from shards into a table of the scratch database.

    table      the scratch table; `columns` are as in CREATE TABLE, in the order of the outputs of `statement`
    statement  runs on each shard that `route` names
    shows      the description of the shards' work for EXPLAIN
    past       it reads only history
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
    """The plan for a query over several shards, or for one that reads history in a transaction.

    home     the shards that hold everything it reads; if that is one shard, the query runs there unchanged
    gathers  otherwise these fetches run first
    final    then this runs on the fetched rows; None means that the only gather's rows are the result, shard after shard
    by_row   without `final`, merge the rows by their last column, which is not part of the result
    apart    for history queries inside a transaction: fetches each table separately, because a connection that has read the
             row-version file keeps that snapshot until its transaction ends
    """

    home: Route
    gathers: tuple[Gather, ...]
    final: ShardStatement | None
    by_row: bool = False
    apart: Distribution | None = None
