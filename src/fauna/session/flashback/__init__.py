"""FLASHBACK: undoes committed changes, newest first, with a new commit that is sealed like any other.

    FLASHBACK TABLE t TO TIMESTAMP '…'        restores the table's rows as of that time
    FLASHBACK TRANSACTION 'name'              restores the rows that the transaction changed
    … DRY RUN [LIMIT n]                       returns the diff, the conflicts and a digest, and rolls back
    … EXPECT 'digest'                         fails with error 1020 unless the diff is still that of the dry run

Foreign key actions do not fire while rows are restored; afterwards every row must have its parent.  A transaction is undone
only if its rows still have the values that it left: otherwise error 1020 names the changed rows, and nothing is restored.

Limits (error 1235): a table whose definition has changed since, or whose rows have moved between shards, and a transaction
that contains DDL.

    table.py, transaction.py  the two statements; steps.py, restoring.py and constraints.py have what they share
    in_bulk.py                the fast path for a large transaction; repeated.py: one that has been undone already
    preview.py                the result of a dry run
    shard_rows.py             the rows of a cluster's shard
"""
