"""A query node's use of the chain that the data nodes' ledgers keep (`cluster_ledger`).

    ledgers.py         requests to each shard's ledgers, and the wait until a time is sealed
    remote_shard.py    a ledger behind the reading interfaces of an embedded shard; past.py: what may be read
    version_tables.py  virtual tables through which plans read row versions
    services.py        the instance's chain services; verification.py: CALL fauna.verify
    last_commit.py     the name of a session's last commit
    publisher.py       the catalog, as messages to the ledgers

The embedded engine's code for history, streams and proofs runs unchanged on top, and with it privileges, policies and ciphers.
"""
