"""The row store of a cluster with several shards: transactions that span replica groups.

The query node coordinates, and keeps no durable state: everything that recovery needs is in tables on the shards
(`schema.py`). docs/decisions/0019-cluster-transactions.md gives the protocol and its reasons.

    node.py         the interface to the query node's connections
    store.py        a session's row store
    connections.py  its connections and table locks
    transaction.py  a transaction on several shards, with its savepoints and snapshots
    branch.py       its part on one shard
    one_shard.py    a transaction while the cluster has one shard
    logged.py       the base class of both, which keeps the redo log
    pinned_tables.py  its protection against concurrent DDL
    parallel_reads.py  its queries that several shards answer at once
    redo_log.py     the writes of a branch, as recovery repeats them (pure)
    redo_rows.py    the stored form of that log
    commit.py       two-phase commit, driven by `txn.two_phase`
    recovery.py     the detection and completion of branches that have lost their connection
    barrier.py      the lock under which several shards show the same transactions
    deadlocks.py    the detection of deadlocks that no single server sees
    counters.py     AUTO_INCREMENT values and hidden row ids
    moving_rows.py  the keys of rows that resharding may have to move
    schema.py       the internal tables of each shard

Invariants
    - A transaction is committed exactly if its decision row is, and that row commits with the commit shard's own branch.
    - The decision row is inserted before any redo row, so a locking read that finds none is a final rollback.
    - No transaction commits after it has used a shard on which a committed branch was missing.
    - A shard's servers have no foreign keys, triggers or generated ids of their own, so a redo log repeats exactly.
"""
