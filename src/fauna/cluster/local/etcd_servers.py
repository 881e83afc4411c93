"""etcd's members on this machine."""

from __future__ import annotations

from typing import Final

from fauna.cluster.local.ports import free_ports
from fauna.cluster.local.programs import Program
from fauna.cluster.mariadb.run_as import must_find

_ELECTION_MS: Final = 1000  # etcd's default; an election and a renewal fit into the leader lease
_HEARTBEAT_MS: Final = 200  # the longest that etcd allows for this election timeout; each wakes all members
_BATCH: Final = "1s"  # how often etcd's database file catches up with its log, which alone makes a write durable


def etcd_members(count: int) -> list[Program]:
    """Describe `count` etcd members on free ports; raise StartError if etcd is not installed."""
    daemon = must_find("etcd")
    ports = free_ports(2 * count)
    names = [f"coordinator{number + 1}" for number in range(count)]
    peers = [f"http://127.0.0.1:{port}" for port in ports[count:]]
    together = ",".join(f"{name}={peer}" for name, peer in zip(names, peers, strict=True))
    return [
        Program(name, "coordinator", (
            daemon, "--name", name, "--data-dir", "data", "--log-level", "warn",
            "--listen-client-urls", f"http://127.0.0.1:{port}", "--advertise-client-urls", f"http://127.0.0.1:{port}",
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", together,
            "--heartbeat-interval", str(_HEARTBEAT_MS), "--election-timeout", str(_ELECTION_MS),
            "--auto-compaction-mode", "periodic", "--auto-compaction-retention", "1h", "--backend-batch-interval", _BATCH,
        ), port, demoted=True)
        for name, port, peer in zip(names, ports, peers, strict=False)
    ]  # fmt: skip
