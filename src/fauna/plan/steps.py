"""Plan steps: what a run does on which shards, independent of the engine.

    on one shard        one shard has all the rows, and the statement runs there unchanged
    gather and finish   rows are fetched from shards and combined into the result
    write on shards     the statement runs on each shard that may have matching rows

A plan lists the options; this module chooses for each run, from its arguments and the number of shards.  It is pure: it
depends neither on statement text nor on the kind of shard.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.placement import SINGLE_SHARD
from fauna.nodes import immutable
from fauna.plan.context import current
from fauna.plan.distribution import Distribution, Gather, Input, Route
from fauna.plan.merge import Merge
from fauna.plan.parameters import ShardStatement, Supply
from fauna.plan.writing import ChangePlan, DeletePlan, UpdatePlan
from fauna.sqltypes import Stored


@immutable
class OnOneShard:
    """A read of one shard.  is_any: every shard would give the same rows."""

    shard: int
    is_any: bool = False


@immutable
class GatherFrom:
    """A fetch, and the shards that may have rows for it."""

    gather: Gather
    shards: Sequence[int]


@immutable
class GatherAndFinish:
    """A scatter-gather step.  final, by_row, inputs, merge: as in `Distribution`."""

    gathers: tuple[GatherFrom, ...]
    final: ShardStatement | None
    by_row: bool
    inputs: tuple[Input, ...] = ()
    merge: Merge | None = None


@immutable
class WriteOnShards:
    """A write step.  copies: the shards hold the same rows, which count once."""

    shards: Sequence[int]
    copies: bool = False


ReadStep = OnOneShard | GatherAndFinish
ON_FIRST: Final = OnOneShard(SINGLE_SHARD)
_WRITE_ON_FIRST: Final = WriteOnShards((SINGLE_SHARD,))


def to_read(
    distribution: Distribution | None, args: Sequence[Stored], supply: Supply, shards: int, *, in_transaction: bool = False
) -> ReadStep:
    """Choose the read step for a query with this distribution, given the number of shards."""
    if distribution is None:
        return ON_FIRST
    if in_transaction and distribution.apart is not None:
        distribution = distribution.apart
    home = _routed(distribution.home, args, supply)
    if home is not None and len(home) <= 1:
        return OnOneShard(next(iter(home), SINGLE_SHARD), not home)
    gathers = [GatherFrom(gather, _shards(gather.route, args, supply, shards)) for gather in distribution.gathers]
    return GatherAndFinish(tuple(gathers), distribution.final, distribution.by_row, distribution.inputs, distribution.merge)


def to_write(plan: ChangePlan, args: Sequence[Stored], supply: Supply, shards: int) -> WriteOnShards:
    """Choose the shards that a run may write."""
    if not isinstance(plan, (UpdatePlan, DeletePlan)):
        return WriteOnShards(range(shards))
    if plan.spread == "":
        return _WRITE_ON_FIRST
    found = range(shards) if plan.route is None else _shards(plan.route, args, supply, shards)
    return WriteOnShards(found, copies=plan.spread == "BROADCAST")


def only_shard(route: Route | None, args: Sequence[Stored], supply: Supply) -> int | None:
    """Return the shard that a route names, unless it names several or none in particular."""
    found = _routed(route, args, supply) if route is not None else None
    if found is None or len(found) != 1:
        return None
    (shard,) = found
    return shard


def _shards(route: Route, args: Sequence[Stored], supply: Supply, shards: int) -> Sequence[int]:
    found = _routed(route, args, supply)
    return range(shards) if found is None else sorted(found) or (SINGLE_SHARD,)


def _routed(route: Route, args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
    """Evaluate a route with warnings muted, because the statement converts the constants again and warns then."""
    context = current()
    muted, context.muted = context.muted, True
    try:
        return route(args, supply)
    finally:
        context.muted = muted
