"""Distribution of a bound statement over shards: placement, shard pruning and push-down.

`pushdown` plans a query.  `colocation` and `partial_aggregates` decide what the shards can run whole.  Any other query is cut
into `fragments` (`from_clause`, `early_aggregation`), between which `equalities` finds lookups; `gathers` compiles them.

Every rewrite keeps the result, whatever the tables contain.  Estimates only choose among such rewrites.
"""
