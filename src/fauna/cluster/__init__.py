"""Replica groups of MariaDB servers with automatic failover, one group for each shard.

This package holds the group's shared state and the agent that runs one server: startup, proxy and leader election.
Statements and sessions belong to the query nodes, consensus to the coordinator, and storage and replication to MariaDB.

    topology.py         the shards, their groups and the members, as stored in the coordinator
    enrollment.py       the checks of a starting node's shard and name
    failover/decide.py  the agent's next action, as a pure function of its view (start reading here)
    failover/           leader election, heartbeats, fencing and GTID positions
    agent.py            the control loop around `decide`
    mariadb/            one MariaDB server: process, settings, SQL, the acknowledgement gate, relay logs and cloning
    proxy/              the only route to the server, for query nodes and other agents
    peer_handlers.py    requests served for other agents; peer_client.py sends them
    data_node.py        a whole data node, as `faunadb node` runs it; identity.py ties its directory to a cluster
    admin.py            operator commands; status.py reports on the nodes; upgrading.py restarts them in turn
    tls.py              mutual TLS between nodes; certificates.py generates the certificates
    prerequisites.py    checks of the installed MariaDB
    local/              a whole cluster on one machine

Invariants
    - A commit is acknowledged once a second voter has it on disk. The primary has every commit that was ever acknowledged.
    - A former primary is read-only or dead before another server becomes primary. A primary whose commits may be waiting is
      stopped only with SIGKILL.
    - Every change to the group is a compare-and-set. An epoch is never reused, and each has its own range of GTIDs.
    - A server applies the changes that it has received before any of its replication threads starts.
"""
