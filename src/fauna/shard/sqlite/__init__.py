"""The embedded engine: one SQLite file per shard, through apsw.

    shard.py                            the shard, which connects the components below
    file_format.py, library.py          the file format and the engine's own tables; the supported SQLite versions
    settings.py, errors.py              the engine's limits; translation of apsw's exceptions
    connection.py, reader_pool.py       connections and statement cancellation (`Guard`); the read connection pool
    read_transactions.py                reuse of read transactions
    transactions/                       the transaction engine: the current image, locks, snapshots and the commit log
    writer.py, row_writer.py            the connection that writes the file; applying captured changes
    fastpath_reader.py                  queries that C runs; fastpath_stream.py: long ones; reader_threads.py: offloaded ones
    statistics.py                       planner statistics
    statement_stats.py, page_caches.py  SQLite's statement and page counters, for SHOW STATUS
    columns.py, stored_columns.py       a table's columns as SQLite stores them
    copying.py                          online copies of a shard's file
    compile/                            translation of typed statements and operations (`fauna.ir`) into SQLite text
    wal/                                group commit and WAL checkpoints
    chain/                              sealing, reading, replaying and pruning blocks
    history/                            row and catalog versions, derived from the blocks

Invariants
    - One connection commits. A connection is used by one thread at a time.
    - Only SQLite opens the database file itself: closing another descriptor of it would drop SQLite's locks.
    - A file gets a block together with the changes that it records. Rolled-back changes are in no block.
    - A file may lack the latest commits, which are then in the commit log. Whoever reads it by its path must first call
      `Shard.sync`, or `execute.engine.apply_commit_log` if the directory is closed.
    - After a failed sync all shards refuse writes until they are reopened.

Known limits
    - A query that runs for over 5 s, or a snapshot that is older than a DDL statement, keeps the WAL from restarting.
    - Tables have an integer rowid. For tables with VIRTUAL columns, a transaction keeps the keys of all touched rows in
      memory.
    - Pruned space is reused, not returned to the file system.
"""
