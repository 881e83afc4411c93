"""A shard: rows in one storage engine, read through snapshots and written under locks.

The package runs engine SQL on stored values in transactions, and provides isolation, locks, durability and recovery. It does
not parse SQL, choose types or know about clients. Its input language is in `fauna.ir`.

    shard.py             the interface (`Shard`, `Transaction`) that every engine implements, and its value types
    chained.py           the extended interface: a shard with a chain (reading_blocks.py) and history (row_versions.py)
    statistics.py        the interface of planner statistics
    scratch.py           a private database for one cross-shard query
    data_directory.py    the directory lock and file names; identity.py checks that each file is the right shard
    searches.py          what a statement reads of each table, which is what it locks
    deadlines.py         lock wait timeouts; commit_gate.py: the lock between DDL commits and snapshots
    atomic_ddl.py        crash-safe DDL across shards
    interrupt.py         cancellation and limits of a statement, with supervisor.py and work_meter.py
    engine_errors.py     engine-neutral errors; full_disk.py recognizes a full disk
    memory_rows.py       results in memory; spool.py: a spill file for data that is too large for memory
    sqlite_files.py      helpers for opening SQLite files; sealed_images.py: encrypted temporary copies of shard files
    sqlite/              the embedded engine

Invariants (tests/compliance/engine checks them for every engine)
    - A plain read never waits for another transaction's locks, except at SERIALIZABLE.
    - A commit is visible, and its ticket done, only once it is durable. One whose ticket failed is never acknowledged.
    - A failed statement leaves no trace. The transaction continues, unless `Transaction.is_open` is false.

Example
    transaction = shard.begin(TransactionOptions(REPEATABLE_READ))
    transaction.writer(0).write("INSERT INTO t1 VALUES (?, ?)", (7, 1))   # may raise MustWait
    transaction.commit().wait()
"""
