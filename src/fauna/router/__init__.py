"""The query node's router, which forwards statements as text to the proxy of the group's primary.

For      routing, privilege checks, backend connections, and restoring session state after a failover.
Not for  the client protocol itself, or leader election (`cluster`).

    commands.py, prepared.py, http_session.py   front ends for MySQL and HTTP clients
    classify.py, dispatch.py, session.py        the route of each statement
    privileges.py, restrictions.py              checks against the local catalog
    offload.py, relay_threads.py                relay threads in C that forward repeated commands
    backend/    connections, pooling, response parsing and discovery of the primary
    metadata/   schema, accounts and global variables shared by all query nodes
    rewrite/    SQL rewriting for row policies, HASHED columns and dialect differences
"""
