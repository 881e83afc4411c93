"""The ledger: an embedded database that follows the binlog of a MariaDB or MySQL server, its source, and keeps a chain for it.

    ledger.py        the thread that connects, applies, copies and promotes; start.py opens a ledger's directory
    source.py        queries and snapshots on the source; preflight.py: what prevents following it
    applier.py       event groups as local transactions; table_writer.py: row changes
    unlogged_effects.py  when foreign key actions cannot be repeated exactly
    inner_statements.py  whether a trigger or a function may switch foreign key checks or set a savepoint
    statements.py    logged statements; alterations.py: which ALTER TABLE statements compute values
    trusted_ddl.py   which DDL needs no comparison with the source's definitions; trusted_values.py: with its rows
    unrounded_floats.py  values that the source rounds whenever it copies their table
    state.py         the position and the stale tables, which are stored with every commit
    refresh.py       the copy of stale objects: definitions.py, lost_members.py, corrections.py, row_copy.py and programs.py
    dialects.py      definitions from MySQL and MariaDB 11; drift.py: the comparison of all definitions before a promotion
    generated_columns.py  STORED columns whose values differ from those that FaunaDB computes
    gaps.py          the periods in which a table's history is not exact
    target.py        the local database

Invariants
    - Every table that is not *stale* equals the source's table at the stored position.
    - Whatever cannot be repeated exactly makes its tables stale, and they are copied again. The initial copy is the case in
      which everything is stale. Whatever is not understood stops the ledger.
    - One source transaction is one block. Memory use does not depend on the size of a transaction or a table.
    - The package needs an instance and an address, but no server or command line, so any process can run a ledger.

Known limits
    - A ledger has one shard. A block has the time at which the ledger applied it, and no author.
    - A stale table keeps its old rows until it is copied.
    - A change that bypasses the binlog is found only when a logged change meets the same row.
"""
