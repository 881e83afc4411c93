"""An instance's storage as a whole: its shards and catalog, XA names, and consistent reads of all shards at a past instant.

    storage.py                  the open shards and their catalog, and the order of recovery
    statement_snapshot.py       one state of all shards for a statement outside a transaction
    two_phase.py                a cluster's two-phase commit, as a pure state machine
    commit_notifier.py          waiting for commits; clock_readings.py: the real times of commits dated ahead of the clock
    xid.py, xids.py             the names and the registry of XA transactions
    history.py                  the time up to which all commits are known; retention.py prunes old history
    history_gaps.py             the periods for which a table's history is not exact
    statistics.py               automatic planner statistics

Transactions, on one shard or several, belong to `shard.sqlite.transactions`.

Invariants
    - A cross-shard transaction is visible on all of its shards or on none, whatever crashes between any two steps.
    - Crash recovery finishes before any client is served. Only a client ends a transaction prepared with XA PREPARE.
    - After `Past.catch_up(t)`, no commit with time t or earlier can still appear.
    - Only changes that are in the row versions are pruned, and reads of a past time are refused before its data is deleted.

Known limits
    - All shards are in one process, whose memory holds the locks.
    - XA PREPARE after writing to a temporary table is error 1235.
    - A DDL statement that only the first shard could commit is missing on the others until the next start.
"""
