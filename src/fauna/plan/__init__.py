"""Plans: the compiled form of one statement digest, reusable with other arguments.

For      plain values that `execute` and the session run, built from typed statements (`ir.expressions`) that an engine has
         compiled into its SQL (`compiler`).
Not for  deciding types (`sql.bind`) or touching a shard.

    QueryPlan                              one SQLite statement; a second one finds the rows that FOR UPDATE locks
    InsertPlan                             one SQLite statement, run for each row
    UpdatePlan, DeletePlan                 one table, one SQLite statement, which counts what matched and what changed
    RowwiseUpdatePlan, RowwiseDeletePlan   several tables, ORDER BY, LIMIT, subqueries: rows are found, then written by rowid

With several shards, `steps` chooses which of them each run uses.

Invariants
  - A plan holds no argument values and no times; parameters are described by `ParamSource`s and computed for each run.
  - Each statement has searches that cover all rows that it reads (`searches`, `table_references`, `key_lookups`).
  - A plan declares the rows that it reads, as rowid ranges where the statement fixes them: possibly too many, never too few.
    Conflict detection relies on this.
"""
