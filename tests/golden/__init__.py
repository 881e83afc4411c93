"""Golden scripts: SQL statements with the results that a real MariaDB gave, run on MariaDB and on FaunaDB.

    # a comment
    > CREATE TABLE t (a INT PRIMARY KEY, b VARCHAR(10))
    OK
    > INSERT INTO t VALUES (1, 'x'),
    >> (2, 'y')
    OK 2 affected
    > SELECT a, b FROM t ORDER BY a
    a INT | b VARCHAR
    1 | 'x'
    2 | 'y'
    > INSERT INTO t VALUES (1, 'z')
    ERROR 1062 (23000): Duplicate entry '1' for key 'PRIMARY'

`>` begins a statement, `>>` continues it, and the following lines are its result.  `?>` is a query without a defined order: its
rows are sorted before they are compared.  `b>` is a statement of a second client called b; `BLOCKED` means that it waits,
and its result is shown as `b: …` below the statement that unblocked it.  Warning lines begin with `warning`.

The line `@metadata full` adds each column's length, flags and character set to the results of the rest of the script.

`python -m tests.golden.run --rewrite` records the results again, always from MariaDB.  FaunaDB's deliberate differences are
listed in known_differences.toml, and those of shards and clusters in deployments.py, each with its reason.
"""
