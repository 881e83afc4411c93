"""The entry point of distributed query planning."""

from __future__ import annotations

from fauna.ir.expressions import BoundQuery
from fauna.plan.distribution import Distribution
from fauna.sql.bind.context import BindContext


def distribute(context: BindContext, query: BoundQuery) -> Distribution | None:
    """Plan a distributed query; return None if the first shard has everything that it reads."""
    if context.catalog.slots.shards == 1 and not context.times.moments:
        return None
    from fauna.sql.distribute.pushdown import distribution_of  # loaded on demand, to keep a server with one shard small

    return distribution_of(context, query)
