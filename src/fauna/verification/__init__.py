"""Verification of the stored data against the hash chains.

The package checks the files of a data directory, offline (`faunadb verify`) or while a server writes (`CALL fauna.verify`),
and names the shard, block, table and row that differ. It repairs nothing. Proofs and checkpoints are in `fauna.chain`.

    verify.py          distributes the tasks, merges their results and runs the comparisons
    tasks.py           the read tasks of a shard; shard_findings.py and joined_chain.py collect their results
    work.py            runs tasks on one snapshot of each file; worker.py and worker_pool.py do so in subprocesses
    sums.py            multiset hashes, which compare two sets of rows
    fold.py            the sums over a range of blocks; folded_changes.py: over their changes
    locate.py          finds the rows that differ when the sums do
    commit_log.py      includes the commits that are only in the commit log
    engine_tables.py, rows.py, row_versions.py, retention.py, across_shards.py, coordinator_file.py: the comparisons

Invariants
  - Nothing in the data directory is changed, and writers never wait.
  - Memory is bounded, however long the chain is and however large the tables are.
  - There are no false findings: no state left by a crash, a WAL checkpoint or a running server is reported.

Known limits
  - A chain that was truncated, or rewritten from some block onward together with its rows, is consistent in itself. Only a
    checkpoint kept outside the server reveals that.
  - Rows whose changes are pruned are compared only with their row versions: an identical edit of both is not detected.
  - Data that no block seals, such as the statistics of ANALYZE, cannot be compared. definition_script, the records of
    prepared transactions and the rows of coordinator.db have their own hashes.
  - The commit log ends at its first damaged frame, as after a power failure, so damage there looks like a truncated chain.
  - Bytes that SQLite does not read (free pages, gaps in pages) may change without a finding.
  - The write-ahead log cannot restart during verification. A read-only directory with a log left by a crash cannot be
    verified.
"""
