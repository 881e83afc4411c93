"""A shard's hash chain: sealing transactions into blocks, reading, replaying and pruning them."""
