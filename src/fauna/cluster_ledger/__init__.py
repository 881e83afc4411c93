"""The ledger of a data node: a process that seals its server's binlog as one shard's chain, and serves it to query nodes.

    process.py      the main loop; acquiring.py finds a file that the binlog continues
    restoring.py    the continuation of a backup's chain in a restored cluster
    node.py         the state that its threads share
    sealing.py      one transaction as one block: row_changes.py, definitions.py and logged_ddl.py
    store.py        the file; tables.py: a table's form in it; commit_tags.py: the sessions of recent commits
    primary.py      the ticks and table copies that the primary's ledger writes to the binlog
    service.py      the requests of other nodes; comparison.py: verification; expected_rows.py: the check of a copy after DDL

Invariants
    - The chain is a function of the binlog alone, so the ledgers of a replica group have equal blocks.
    - A transaction is sealed only after a replica is known to have it.
    - Tables and columns have the ids of the cluster's catalog, so a query node's plans can read their versions.
    - A *gap* is recorded for every period in which a table's versions may not be exact. Query nodes refuse to read there.
"""
