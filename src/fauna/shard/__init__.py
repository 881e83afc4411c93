"""A shard: rows in one storage engine, read through snapshots and written by one transaction at a time.

The package runs engine SQL on stored values in transactions, and provides isolation, locks, durability and recovery. It does
not parse SQL, choose types or know about clients. Its input language is in `fauna.ir`.

    shard.py             the interface (`Shard`, `Branch`) that every engine implements, and its value types
    chained.py           the extended interface: a shard with a chain (reading_blocks.py) and history (row_versions.py)
    statistics.py        the interface of planner statistics
    scratch.py           a private database for one cross-shard query
    data_directory.py    the directory lock and file names; identity.py checks that each file is the right shard
    write_lock.py        the write lock; row_locks.py: row locks; deadlocks.py: the wait-for graph; deadlines.py: timeouts
    conflict.py          the pure rules of conflict detection
    atomic_ddl.py        crash-safe DDL across shards
    interrupt.py         cancellation and limits of a statement, with supervisor.py and work_meter.py
    engine_errors.py     engine-neutral errors; full_disk.py recognizes a full disk
    memory_rows.py       results in memory; spool.py: a spill file for data that is too large for memory
    sqlite_files.py      helpers for opening SQLite files; sealed_images.py: encrypted temporary copies of shard files
    sqlite/              the embedded engine

Invariants (tests/compliance/engine checks them for every engine)
    - A reader never waits: not for the write lock, a commit or a checkpoint.
    - A commit whose ticket is done survives the loss of the process; one whose ticket failed is never acknowledged.
    - A failed statement leaves no trace. The transaction continues, unless `Branch.is_open` is false.
    - The write lock passes from its holder to the longest waiter, without polling or overtaking.

Known limits
    - A commit is visible shortly before it is durable, so a reader may see data that a power failure then undoes.
    - Row locks cover rows and values of unique keys, not ranges: snapshots do the work of gap locks.
    - SKIP LOCKED waits for a transaction that holds the write lock until its end.
    - A condition inside a write (UPDATE … WHERE x IN (SELECT …)) is evaluated at the latest state, as in InnoDB.

Example
    branch = shard.begin(Terms(Isolation.REPEATABLE_READ, lock_wait_timeout_s=50))
    branch.statements.write("UPDATE t1 SET c1 = c1 + 1 WHERE c0 = ?", (7,))   # may raise MustWait
    branch.commit().wait()
"""
