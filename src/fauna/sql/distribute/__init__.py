"""Distribution of a bound statement over shards: placement, shard pruning and push-down."""
