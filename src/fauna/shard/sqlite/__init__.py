"""The embedded engine: one SQLite file per shard, through apsw.

    shard.py, shard_parts.py            the shard, which connects the components below
    file_format.py, library.py          the file format and the engine's own tables; the supported SQLite versions
    settings.py, errors.py              the engine's limits; translation of apsw's exceptions
    connection.py, reader_pool.py       connections and statement cancellation (`Guard`); the read connection pool
    read_transactions.py                reuse of read transactions; open_results.py: results that are still being read
    branch.py, statements.py            a transaction's life cycle; its reads, locking reads, writes and DDL
    writer.py, bulk_insert.py           the single write connection; multi-row INSERT in C
    autocommit.py                       writes that are a transaction by themselves, without a branch
    fastpath_reader.py                  queries that C runs; fastpath_stream.py: long ones; reader_threads.py: offloaded ones
    narrowed_writes.py                  restriction of an UPDATE or DELETE to rows that were found beforehand
    statistics.py                       planner statistics
    statement_stats.py, page_caches.py  SQLite's statement and page counters, for SHOW STATUS
    columns.py, stored_columns.py       a table's columns as SQLite stores them
    copying.py                          online copies of a shard's file
    compile/                            translation of typed statements and operations (`fauna.ir`) into SQLite text
    mvcc/                               snapshots, write sets, private views, row locks and conflict detection
    wal/                                group commit and WAL checkpoints
    two_phase/                          prepared transactions
    chain/                              sealing, reading, replaying and pruning blocks
    history/                            row and catalog versions, derived from the blocks

Invariants
    - One connection commits. It and the private views run statements only for the branch that holds the write lock. A
      connection is used by one thread at a time.
    - Only SQLite opens the database file itself: closing another descriptor of it would drop SQLite's locks.
    - A block is written in the transaction that it records. Simulated and rolled-back changes are in no block.
    - After a failed sync the shard refuses writes until it is reopened.

Known limits
    - SQLite rolls back the whole transaction when it interrupts a write. A small transaction is then replayed. The C module
      protects a large or serializable one (see `connection.Guard`); without it, stopping a long write aborts the transaction.
    - A transaction that changes more than 10,000 rows counts as having changed its tables entirely. A snapshot that is more
      than 100,000 changed rows behind can no longer write (1213).
    - A long-running reader or a private view keeps the log from restarting.
    - Tables have an integer rowid. For tables with VIRTUAL columns, a transaction keeps the keys of all touched rows in
      memory.
    - Pruned space is reused, not returned to the file system.
"""
