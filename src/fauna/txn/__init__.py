"""Cross-shard transactions, and consistent reads of all shards at a past instant.

    storage.py                  the open shards and their catalog
    distributed_transaction.py  a transaction with a branch on each shard
    two_phase.py                two-phase commit as a pure state machine; committer.py carries it out
    decision_log/               the decisions of two-phase commit on a standalone server
    recorded_commits.py         the shorter commit path of small transactions
    commit_gate.py              the lock between commits and snapshots; commit_notifier.py: waiting for commits
    xid.py, xids.py             the names and the registry of XA transactions
    history.py                  the time up to which all commits are known; retention.py prunes old history
    history_gaps.py             the periods for which a table's history is not exact
    row_ownership.py            the shard that owns a row after slots have moved
    statistics.py               automatic planner statistics

Statements, locks and snapshots on a single shard belong to the package `shard`.

Invariants
    - A cross-shard transaction is visible on all of its shards or on none, whatever crashes between any two steps.
    - Crash recovery finishes before any client is served. Only a client ends a transaction prepared with XA PREPARE.
    - After `Past.catch_up(t)`, no commit with time t or earlier can still appear.
    - Only changes that are in the row versions are pruned, and reads of a past time are refused before its data is deleted.

Known limits
    - All shards are in one process, whose memory holds the commit gate and the locks.
    - A branch that has changed more than 2,000,000 rows cannot be prepared: error 1197, or 1402 for XA PREPARE.
    - XA PREPARE at SERIALIZABLE, or of a large transaction, keeps the write locks of its shards until the transaction ends.
    - CREATE and DROP TEMPORARY TABLE in an XA transaction, and XA PREPARE after writing to a temporary table, are error 1235.
    - A shard whose sync fails in the second phase keeps the decided transaction, with its rows locked, until the next start
      (1180). A DDL statement whose sync fails on the first shard is in effect there until then, and missing on the others.
    - A transaction that was decided before a crash, and then waits for a shard that an XA transaction has locked, enters the
      chain late, with its old time.
"""
