"""DDL statements in a session: planned by `fauna.ddl`, run here on all shards.

For      `run_ddl.run`, the entry point of CREATE, ALTER, DROP, RENAME and TRUNCATE, and its parts: the planner's callbacks
         (`ddl_context`, `table_expressions`), online DDL, cross-shard keys, and moving rows after a shard key changes.
Not for  the meaning of a statement (`fauna.ddl`), or crash recovery (`shard.atomic_ddl`).
"""
