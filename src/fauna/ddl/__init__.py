"""DDL: a CREATE, ALTER, DROP or RENAME -> the next catalog and what each shard runs to get there.

For      `plan_ddl.plan_ddl`: pure, nothing runs here.  What a statement does is in the module of its noun.  What planning needs
         of the layers above (an expression as SQLite's text, the names of a query's columns) is handed in as functions.
Not for  what exists (`catalog`), running the script on all shards or none (`session.ddl`, `shard.atomic_ddl`).

Invariants
  - The script and the rows that store the new catalog run in one transaction: a crash leaves either all of it or nothing.
  - A catalog is never changed; the next one shares with it whatever stays.
  - What an ALTER can do without touching rows it does so (`rebuild`); all else copies them, each value converted as a strict
    assignment would.  A column that becomes NOT NULL is checked on the way, and the first row with a NULL is named.

Known limits
  - Another placement for a table that is there is error 1235.
  - Generated columns and CHECKs may not call functions that give other values each time, not even VIRTUAL ones: SQLite forbids
    it.
  - Keys on prefixes of CHAR, VARCHAR, BINARY and VARBINARY that are not unique hold whole values.
  - DROP TABLE of several tables drops all or none, and may drop a parent with its child.
  - A primary key that a foreign key refers to is not dropped: 1553, where MariaDB says 1025 with the name of a temporary file.
  - ON UPDATE CASCADE and SET NULL within one table act as RESTRICT, as InnoDB's do where they would recurse.
"""
