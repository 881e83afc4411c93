"""DDL planning: turns CREATE, ALTER, DROP or RENAME into the next catalog and the script that each shard runs.

The entry point is `plan_ddl.plan_ddl`, which executes nothing.  Each kind of object has its own module.  Services of higher
layers, such as compiling an expression or naming a query's columns, are passed in as functions.  The definitions themselves
are in `catalog`; `session.ddl` and `shard.atomic_ddl` run the script atomically on all shards.

Invariants
  - The script and the rows that store the new catalog run in one transaction, so a crash leaves all of the change or none.
  - A catalog is immutable; the next version shares the unchanged parts.
  - ALTER TABLE works in place where possible (`sqlite.rebuild`).  Otherwise it copies the rows, converting each value as a
    strict assignment would.  A column that becomes NOT NULL is checked during the copy, and the error names the first row
    with a NULL.
  - A dropped column may stay in SQLite's table (`sqlite.instant_drop`).  Every INSERT must then give it its filler.

Known limits
  - Changing the placement of an existing table is error 1235.
  - Generated columns, even VIRTUAL ones, and CHECK constraints cannot call nondeterministic functions: SQLite forbids it.
  - Non-unique prefix indexes on CHAR, VARCHAR, BINARY and VARBINARY columns hold whole values.
  - DROP TABLE of several tables drops all or none, and may drop a parent together with its child.
  - Dropping a primary key that a foreign key refers to is error 1553; MariaDB reports 1025 with the name of a temporary file.
  - Self-referencing ON UPDATE CASCADE and SET NULL act as RESTRICT, as in InnoDB where they would recurse.
"""
