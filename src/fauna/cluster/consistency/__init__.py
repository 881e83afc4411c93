"""The consistency check of `faunadb cluster check`: do all data nodes have the same definitions and rows?

    comparison.py   the operator's side, which drives the agents and compares their replies
    inspector.py    the agent's side: snapshots and checksums
    definitions.py  queries for the definitions on one server

All nodes read a snapshot at the same GTID, so concurrent writes cause no false alarms. To get these snapshots the primary pauses
commits until the replicas have caught up, usually for some tens of milliseconds. Replication is never stopped, nothing is
written, and the server itself ends a pause or a snapshot that the operator's command has abandoned.
"""
