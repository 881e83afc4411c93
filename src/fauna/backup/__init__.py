"""Backup and point-in-time restore: a full copy of a database in a directory or bucket, followed by increments.

This package takes online backups, archives on a schedule, verifies and restores. It defines the file format and its
encryption, and rewrites a data directory with another key (`rekeying`) or without its damage (`repair`). Applying blocks to a
shard is the engine's job (`Replay`); SQL and the command line are elsewhere too.

Invariants
  - The manifest defines the backup and is written last, so a killed run leaves the previous backup intact. It is replaced
    only if it is still the one that the run began with, so two writers never mix their runs.
  - A file is deleted only after a manifest that no longer lists it is durable.
  - All shards are restored to one time of the hybrid logical clock, and so to one instant. The chain is restored unchanged,
    block by block. A table that retention has made inexact is named in the result.
  - A run adds nothing that does not match the chain. `restorable.py` alone decides which times can be restored.
  - A backup contains only durable commits. A run that would continue it with a different chain is refused.
  - Memory holds only one chunk, or one block's changes up to a limit; larger blocks go to a temporary file.
  - A restored directory gets its final name only when it is complete.

Known limits
  - A shard's file is first copied within the data directory, which needs that much free space.
  - Transactions that are prepared at the instant are not restored, and resharding in progress is not resumed.
  - Only archiving merges increments and lets runs expire, and it does not merge a cluster's.
  - `verify` checks a copy's rows with SQLite's integrity check; `verify --restore` compares them with the blocks.
"""
