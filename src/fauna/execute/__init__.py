"""The executor: runs plans in a transaction.

For      the engine-independent interface through which a session runs plans (`executor`); rows from a QueryPlan and counts
         from write plans; queries over several shards (`scatter_gather`); and whatever no single shard can enforce: unique
         keys, foreign keys, AUTO_INCREMENT and hidden row ids.
Not for  planning decisions, or beginning and ending transactions (session).

Invariants
  - A write either completes its statement or undoes it, also before it raises `MustWait`.
  - AUTO_INCREMENT counts in memory, never goes back on a rollback, and is written with the rows.
  - Several shards give bit for bit the result of one: whatever depends on row order (sums of DOUBLEs, MIN and MAX of texts
    that compare equal) is not computed in parts.

"""
