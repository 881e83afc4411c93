"""FLASHBACK: undoes committed changes, newest first, with a new commit that is sealed like any other.

    FLASHBACK TABLE t TO TIMESTAMP '…'        restores the table's rows as of that time
    FLASHBACK TRANSACTION 'name'              restores the cells that the transaction changed
    … ON CONFLICT SKIP|OVERWRITE              leaves or overwrites those that have changed again, instead of error 1020
    … DRY RUN [LIMIT n]                       returns the diff, the conflicts and a digest, and rolls back
    … EXPECT 'digest'                         fails with error 1020 unless the diff is still that of the dry run

Foreign key actions do not fire while rows are restored; afterwards every row must have its parent.

    table.py, transaction.py  the two statements; steps.py, restoring.py and constraints.py have what they share
    preview.py                the result of a dry run
    shard_rows.py             the rows of a cluster's shard

FLASHBACK TRANSACTION works in a private database (undo.py), with the same SQL for every size and deployment.  Its steps:

    commits.py, changed_rows.py   find the commit, and read its rows
    later_columns.py              convert them to today's columns
    matching.py, present_rows.py  find the rows that they are today
    cells.py, unique_values.py    decide what each row becomes, and what is a conflict
    repeated.py                   refuse a transaction that has been undone already
    reporting.py                  describe the plan, which present_rows.py then carries out
"""
