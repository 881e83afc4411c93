"""Clients' XA transactions on a cluster. docs/decisions/0019-cluster-transactions.md gives the protocol and its reasons.

    gtrids.py   the names of XA transactions in redo rows (pure)
    records.py  the table on shard 0 that lists them and has their decisions
    mode.py     the cluster-wide switch under which they may be prepared
    holder.py   a query node's prepared branches, and the adoption of orphans
    claims.py   a session's use of an xid, from XA START to the end

Invariants
    - A record is inserted before its redo rows. A committed record is deleted only after they are gone.
    - Only the connection with a branch's named lock repeats or commits it.
    - While a prepared branch has lost its locks, its shard accepts no commits.
"""
