"""Plans: what to run on a shard for one statement shape, ready to run again with other arguments.

For      plain values that `execute` and the session carry out, made of typed statements (`ir.expressions`) that an engine has
         written in its own words (`compiler`).
Not for  deciding types (`sql.bind`) or touching a shard.

    QueryPlan                              one SQLite statement; a second one finds the rows that FOR UPDATE locks
    InsertPlan                             one SQLite statement, run for each row
    UpdatePlan, DeletePlan                 one table, one SQLite statement, which counts what matched and what changed
    RowwiseUpdatePlan, RowwiseDeletePlan   several tables, ORDER BY, LIMIT, subqueries: rows are found, then written by rowid

With several shards `steps` chooses what a run of a plan does on which of them.

Invariants
  - A plan holds no argument values and no times; parameters are described by `ParamSource`s and computed for each run.
  - It says which rows it reads, as rowid ranges where the statement fixes them: maybe too many, never too few.  Conflicts between
    transactions are decided by that.
"""
