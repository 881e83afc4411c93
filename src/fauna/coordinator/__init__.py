"""The coordinator: the topology and the leases on which all nodes agree.

It holds values that must be the same on every node and survive any node's failure, but no table rows. No statement waits for
the coordinator.

    protocol.py   `Coordinator`, the interface of every implementation, and its value types
    addresses.py  `zookeeper://host:port,…/name` and `etcd://…` addresses; access.py: TLS and login
    zookeeper.py  for a cluster: ZooKeeper, through kazoo
    etcd.py       for a cluster: etcd, through its JSON gateway
    local.py      for a standalone server: a file in its data directory (local_file.py, local_rows.py)

Invariants (tests/compliance/coordinator checks them for every implementation)
    - A value's version only increases. Of two writers that saw the same version, one wins.
    - A lease's epoch only increases, even across restarts. Two holders never have the same epoch.
"""
