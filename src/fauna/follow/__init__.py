"""Followers: standalone servers that copy and apply the blocks of another server, their source.

This package has both sides. The source reports what is settled (`consistent_cut`), wakes waiting followers
(`fauna.txn.commit_notifier`), and serves blocks (`fauna.session.call.blocks`) and files (`file_copies`). The follower first
fetches the files (`first_copy`). Then, in a loop (`follower`), it requests blocks (`source`), stores them until they are
applied (`inbox`) and applies them (`applier`). `start` prepares its directory, and `following` connects it to the instance.
Checking a block and applying it to one shard is the job of the engine's `replay`.

Invariants
  - A read on a follower sees a state that its source had at some moment, across all shards.
  - A follower's chain is byte-identical to the source's. Besides the check of each statement, every transaction is read-only,
    so a missed check causes error 1792 rather than a fork.
  - A block that does not match is not applied, nor is any later one.
  - The source must have the same database name and, on each shard, the follower's latest block.

Known limits
  - Retention at the source does not wait for followers. One that was away too long must start over.
  - A copied file contains whatever SQLite has not yet overwritten, including deleted rows.
  - A cycle of followers is not detected, except for a server that follows itself.
  - Statistics are not in blocks. A follower gathers its own when a table grows, and ANALYZE TABLE returns a note there.
"""
