"""One shard: rows in one engine, read at snapshots, written by one transaction at a time.

For      running engine SQL and stored values in transactions: isolation, locks, durability, recovery.
Not for  MySQL: nothing here parses SQL, decides about types or knows a client.

    shard.py                      the interface (`Shard`, `Branch`) that every engine keeps, and its values
    chained.py                    a shard with all that a database of today has of it.  Its parts:
        reading_blocks.py           its chain: reading blocks, and going on with those sealed elsewhere
        row_versions.py             its past: what rows were, and how long that is kept
    scratch.py                    a private database for one query over several shards
    data_directory.py             one process at a time; what the files are called
    identity.py                   which shard is which
    write_lock.py, row_locks.py   who may write; deadlocks.py: who waits for whom; deadlines.py ends waits
    conflict.py                   may a transaction's snapshot move?  Pure
    atomic_ddl.py                 DDL on all shards or on none
    engine_errors.py              what the engine says went wrong, in neutral words
    typed.py                      what an engine is asked: expressions and queries with their types, of `operations.py`;
                                  statements.py, row_statements.py: what is written.  dialect.py: how an engine says it
    memory_rows.py, spool.py      results that are in memory; what is too large for it, in a file
    sqlite_files.py, full_disk.py small files of SQLite beside the shards; what a full disk is known by
    engines/sqlite                the embedded engine

Invariants (tests/compliance/engine holds every engine to them)
    - A reader never waits: not for the write lock, not for a commit, not for a checkpoint.
    - A commit whose ticket is done survives the loss of the process; one whose ticket failed is never acknowledged.
    - A failed statement leaves no trace; the transaction goes on, or `Branch.is_open` says that it is gone.
    - The write lock is handed from its holder to the longest waiter: nobody polls, nobody overtakes.

Known limits
    - A commit is visible a moment before it is on disk: who only reads may be shown what a power cut takes back.
    - Row locks are of rows and values of unique keys, not of ranges: snapshots do the work of gap locks.
    - SKIP LOCKED waits for a transaction that has the write lock to its end.
    - A condition inside a write (UPDATE … WHERE x IN (SELECT …)) is evaluated at the latest state, as InnoDB's is.

Example
    branch = shard.begin(Terms(Isolation.REPEATABLE_READ, lock_wait_timeout_s=50))
    branch.statements.write("UPDATE t1 SET c1 = c1 + 1 WHERE c0 = ?", (7,))   # may raise MustWait
    branch.commit().wait()
"""
