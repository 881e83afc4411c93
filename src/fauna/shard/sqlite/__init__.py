"""The embedded engine: one SQLite file per shard, through apsw.

    file_format.py, library.py          the engine's own tables in a file, never of a newer format; which SQLite can hold one
    settings.py                         the engine's limits
    shard.py                            the shard: wires what follows
    connection.py, readers.py           opening connections, stopping statements (`Guard`); the pool of readers, and results
    branch.py                           a transaction: when it locks, waits, gives way and ends.  Its parts:
        statements.py                     running reads, locking reads, writes and DDL
        snapshot.py, mixed.py             what it reads, and how a conflict is found; when the snapshot has to stay behind
        work.py, savepoints.py            what it has written, and can go back to
        transaction_row_locks.py          its row locks
        free_rows.py                      which rows SKIP LOCKED may take
        waiting.py                        what it waits for
        open_results.py, row_homes.py     results that are being read; whether its rows still belong here
    writer.py, noted_changes.py         the one writing connection; what the open transaction has changed
    write_set.py                        a transaction's changes, so that they can be done again
    recent_commits.py                   what recent commits changed, and which snapshots are open
    group_commit.py, wal_checkpoint.py  one sync for all that wait; moving the log into the file, behind everybody's back
    syncs_in_python.py                  what `fauna.native` has in C for that
    efforts.py, page_caches.py          what SQLite counts of statements and of pages, for SHOW STATUS
    compile/                            typed statements, and operations (`ir/operations.py`), in SQLite's words
    prepared_records.py                 two-phase commit's first phase, on disk
    prepared_writes.py                  keeping what was written by then, and doing it again
    prepared_branches.py                what is prepared and undecided
    captured.py, netting.py             a transaction's changes to rows as they come, and netted: each row once
    sealed_tables.py, rows_to_read.py   how rows are encoded; those that are read at the end, because the changes do not tell
    block_sealer.py                           a transaction's changes as a block
    blocks.py, replay.py                reading blocks; applying those sealed elsewhere
    shard_chain.py, chain_source.py     a shard's chain, as others ask for it, and as proofs do
    versions.py, version_tables.py      row versions, derived from blocks; the tables that they are in
    versions_file.py, rows_then.py      their file; what a table held after its last change that retention has taken out
    shard_past.py                       how far the past of rows is known
    catalog_versions.py                 what the catalog was
    stored_columns.py                   which columns of a table its rows hold
    pruning.py                          retention

Invariants
    - One connection writes, and only for the branch that holds the write lock.  A connection is used by one thread at a time.
    - No file descriptor of the database file itself is ever opened beside SQLite's: closing it would drop SQLite's locks.
    - A block is written in the transaction that it records.  What is only pretended, or rolled back, is in none.
    - After a failed sync the shard refuses to write until it is opened again.

Known limits
    - SQLite undoes a whole transaction when it interrupts a statement that writes.  A small transaction is then done again.
      A large or serializable one is spared by the C module (see `connection.Guard`); without that, a long write that is
      stopped takes the transaction with it.
    - A transaction that changes more than 10,000 rows counts as having changed all of its tables; a snapshot that is more than
      100,000 changed rows behind cannot write any more (1213).
    - A reader that stays open for long keeps the log from starting over.
    - Tables have an integer rowid.  Of those with VIRTUAL columns a transaction keeps the keys of all rows that it touches in
      memory.
    - Pruned space is used again, not given back.
"""
