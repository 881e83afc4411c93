"""A local cluster as a subject of benchmarks: its CPU time by kind of process, and the statements of its primaries."""

from __future__ import annotations

import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import pymysql

from bench import sysbench
from bench.processor import of_process_ns
from fauna.cluster.local.processes import read_processes
from tests.harness import local_cluster
from tests.harness.server import PASSWORD

QUERY_NODE: Final = "query node"


class Cluster:
    """A running cluster.  login: sysbench's options for its query node."""

    def __init__(self, local: local_cluster.LocalCluster) -> None:
        self.connect = local.connect
        self._directory = local.directory
        self._nodes = local.nodes()
        local.connect().close()
        self.options = {"host": local.host, "port": local.port, "user": "root", "password": PASSWORD, "autocommit": True}
        self.login = sysbench.login(local.host, local.port, "root", PASSWORD)

    def query(self, sql: str) -> tuple[tuple[Any, ...], ...]:
        with self.connect() as connection, connection.cursor() as cursor:
            cursor.execute(sql)
            return tuple(cursor.fetchall())

    def cpu_us(self) -> Counter[str]:
        """Return the CPU time so far: of the query node, of each primary's MariaDB by its node's name, and of other kinds."""
        used = Counter[str]()
        for name, process in read_processes(self._directory).items():
            node = self._nodes[name]
            used[{"query": QUERY_NODE, "data": "agents"}.get(node["kind"], "coordinator")] += of_process_ns(process.pid) // 1000
            for child in _children(process.pid) if node["kind"] == "data" else ():
                kind = "ledgers" if child != node["pid"] else name if node["role"] == "primary" else "replicas"
                used[kind] += of_process_ns(child) // 1000
        return used

    def statements(self) -> Counter[str]:
        """Return the number of statements that each primary has run, by its node's name."""
        found = Counter[str]()
        for name in [name for name, node in self._nodes.items() if node["role"] == "primary"]:
            socket = self._directory / name / "data" / "mariadb" / "socket"
            with pymysql.connect(unix_socket=str(socket), user="root") as connection, connection.cursor() as cursor:
                cursor.execute("SHOW GLOBAL STATUS LIKE 'Questions'")
                found[name] = int(cursor.fetchall()[0][1])
        return found


def _children(pid: int) -> list[int]:
    return [int(child) for path in Path(f"/proc/{pid}/task").glob("*/children") for child in path.read_text().split()]


@contextmanager
def running(shards: int, *options: str) -> Iterator[Cluster]:
    """Run a new cluster with these options of `faunadb cluster up`."""
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        Path(directory).chmod(0o755)  # under root, the servers run as another user
        with local_cluster.running(Path(directory) / "c", shards, "--coordinator", "etcd", *options) as local:
            yield Cluster(local)
