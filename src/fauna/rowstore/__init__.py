"""The row store of a query node: it runs the embedded engine's plans on rows that a MariaDB server keeps.

Each table of the cluster is a virtual table of a private SQLite connection. SQLite evaluates every expression of a planned
statement, so policies, ciphers and functions exist once for both deployments. MariaDB sees only scans with simple conditions,
simple queries, and writes by key. What is not pushed down costs time but never correctness.

For      planned statements, temporary tables, and the transaction that they share with passed-through statements.
Not for  routing, connections or failover (`router`), and DDL.

    server.py        the interface to the session's MariaDB connection
    steps.py         requests that the event loop or a worker thread may run
    store.py         a session's row store
    engines.py       the SQLite connections and their pool
    transaction.py   transactions and savepoints, on MariaDB and on the temporary tables
    statements.py    the execution of SQLite statements, and the choice of lock modes
    fetching.py      paged scans, and the cache for repeated ones
    cascades.py        the foreign keys whose parents a write must wait for
    query_snapshot.py  one snapshot for a query inside a READ COMMITTED transaction
    row_writes.py    batched writes, and the reservation of AUTO_INCREMENT values
    row_numbers.py   rowids for tables without an integer key (pure)
    tables.py        the virtual tables
    scans.py         scan planning and the text of scans (pure)
    pushed_queries.py  queries that MariaDB computes (pure)
    direct_writes.py writes that MariaDB runs as one statement (pure)
    expressions.py   the expressions that may be part of those two (pure)
    layout.py        a table's names, keys and write statements on MariaDB (pure)
    table_names.py   the tables that an engine statement names (pure)
    values.py        conversion between stored values and MariaDB's text (pure)
    violations.py    MariaDB's constraint errors as engine errors (pure)
    server_warnings.py  MariaDB's warnings about generated columns (pure)
    sequences.py     NEXTVAL and SETVAL
    named_locks.py   GET_LOCK
    shards/          transactions that span replica groups
    xa/              clients' XA transactions
"""
