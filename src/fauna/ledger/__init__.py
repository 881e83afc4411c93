"""The ledger: an embedded database that follows the binlog of a MariaDB or MySQL server, its source, and keeps a chain for it.

    ledger.py        the thread that connects, applies, compares, copies and promotes; start.py opens a ledger's directory
    source.py        queries and snapshots on the source; preflight.py: what prevents following it
    applier.py       event groups as local transactions; table_writer.py: row changes; statements.py: logged statements
    inner_statements.py  what the source's triggers and functions may do without logging it
    dating.py        the times of commits, and the time up to which the history is complete
    state.py         the position and the doubtful tables, which are stored with every commit
    comparison.py    the comparison of definitions and checksums with the source's
    refresh.py       the copy of stale objects: definitions.py, corrections.py, row_copy.py and programs.py
    dialects.py      definitions from MySQL and MariaDB 11
    target.py        the local database

Invariants
    - A table that may differ from the source's is in a gap, in which it cannot be read. If it is *unverified*, it is still
      followed, and a comparison that finds no difference erases the gap. If it is *stale*, it is copied again, and the gap stays.
    - The first copy is the case in which everything is stale. Whatever is not understood stops the ledger.
    - A change that bypasses the binlog opens a gap that reaches back to the table's last comparison.
    - One source transaction is one block. Memory use does not depend on the size of a transaction or a table.
    - The package needs an instance and an address, but no server or command line, so any process can run a ledger.
"""
