"""The hash chain: every commit of a shard as a block, independent of the engine.

This package has the canonical encoding of row changes and block headers, Merkle trees over them, checkpoints, proofs, and the
export of checkpoints to an outside party (`witness`). Blocks are sealed and stored by the engine's `block_sealer`, in the
transaction that they record. SQL and access control are elsewhere too.

Invariants
  - A block's bytes depend only on what was committed. Each header holds the hash of the previous one.
  - docs/reference/chain-format.md and the code specify the same bytes, and a test checks that.
  - Only modules whose name implies it use a clock, a file or the network.

Known limits
  - A transaction that changes more rows than fit in memory is recorded change by change, so a row may appear in its block
    more than once. A smaller one records each row's values before and after.
  - Whether a database has a chain is fixed when it is created: with `chain` off, it never has one.
  - Proving one change reads all changes of its block.
  - A checkpoint's heads are read one after another, so a cross-shard transaction may be in only some of them.
"""
