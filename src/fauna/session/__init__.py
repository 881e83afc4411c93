"""Client sessions: variables, transaction state, prepared statements and statement execution.

For      turning a statement's text and arguments into a `Result`; and the open database that all sessions share (`instance`).
Not for  protocol bytes, generating SQLite text (sql), holding locks (txn, shard).

Reading order: `session` (start at `execute()`), then `state` (session state) and `statement` (state of one execution),
`run_plans` (SELECT, INSERT, UPDATE, DELETE), `statements` (the dispatch table of all others), `transactions`, `variables`.
Each family of statements is a module of functions that take the state.  `State.statement` is the running statement, and
`State.diagnostics` holds its warnings and counts.

Invariants
  - A session is synchronous and used by one thread at a time; only `interrupt()` may be called from another.
  - `MustWait` and `MustMove` leave the session unchanged: the caller repeats the call.
  - A plan depends only on `SessionScope` and the catalog version, and is cached under both.  A plan for another catalog
    version is rebuilt.
  - A prepared statement keeps the database, the collation of literals and the parser modes in effect when it was prepared;
    all other variables are read at execution.
  - The session stays usable after an error; a failed statement has undone its changes.
  - `close()` rolls back and releases all resources, except transactions prepared by XA PREPARE.
"""
