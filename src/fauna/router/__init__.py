"""The query node's router. A statement passes through to the primary as text, or the local session plans it (`rowstore`).

For      routing, backend connections, the shared catalog, and continuing a session after a failover.
Not for  the client protocol itself, or leader election (`cluster`).

    commands.py, prepared.py, http_session.py   front ends for MySQL and HTTP clients
    classify.py, references.py, route_cache.py  what a statement's syntax allows
    pass_through.py, privileges.py, binding.py  what the catalog and the account allow
    verdicts.py                                 whether MariaDB computes it as FaunaDB does (`sql.pass_through`)
    name_capture.py                             names that MariaDB might resolve differently from the binder
    session.py, dispatch.py                     a client's routing state, and the switch between the two paths
    dialect.py, plain_text.py                   the text that passes through
    row_link.py, loop_bridge.py                 the row store's connections to the primaries
    node_services.py                            the services for the local sessions
    offload.py, relay_threads.py                relay threads in C that forward repeated commands
    backend/    connections, pooling, response parsing and discovery of the primary
    shards/     the replica groups of a sharded cluster, and DDL on all of them
    metadata/   the catalog, accounts and global variables shared by all query nodes
"""
