"""A whole cluster on one machine, for evaluation: `faunadb cluster`.

This package starts, restarts and stops the cluster's programs, and kills or freezes them on request. It makes no decisions
about replica groups. On several machines, the system's service manager runs the programs instead.

    local_cluster.py      the cluster's description in `cluster.json`
    programs.py           one program: its command, directory and port
    etcd_servers.py       the coordinator's programs, for etcd
    zookeeper_servers.py  the coordinator's programs, for ZooKeeper
    supervisor.py         the background process that restarts programs; processes.py records their process ids
    starting.py           starting and stopping the cluster
    resizing.py           adding and removing data nodes and replica groups
    faults.py             fault injection
    status.py             the status of each node
    ports.py              free ports

Invariants
    - Everything listens on loopback, and servers run without root privileges.
    - Only processes that this package started are stopped, each by its process id.
"""
