"""The executor: runs plans on the branches of a transaction.

For      the engine-independent interface through which a session runs plans (`executor`); rows from a QueryPlan and counts
         from write plans; autocommit writes that need no transaction (`autocommit_writes`); queries over several shards
         (`scatter_gather`); and whatever no single shard can enforce: unique keys, foreign keys, AUTO_INCREMENT and hidden
         row ids.
Not for  planning decisions, or beginning and ending transactions (session).

Invariants
  - A write takes the lock first (`MustWait` leaves nothing changed), and either completes its statement or undoes it.
  - AUTO_INCREMENT counts in memory, never goes back on a rollback, and is written with the rows.
  - Several shards give bit for bit the result of one: whatever depends on row order (sums of DOUBLEs, MIN and MAX of texts
    that compare equal) is not computed in parts.

Known limits: in a transaction that has written, a query over several shards reads them one after the other.
"""
