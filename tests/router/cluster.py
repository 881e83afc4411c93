"""A query node with its backend, run as test processes and a thread."""

from __future__ import annotations

import asyncio
import functools
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pymysql

from fauna.cluster.tls import server_context
from fauna.cluster.topology import Group, Member, State
from tests.harness import faunadb
from tests.harness.server import PASSWORD, Server, free_port
from tests.router.fake_proxy import TestBackend


class Cluster:
    """A MariaDB server, a query node and the fake proxy between them, whose `slam` and `open_again` simulate a failover."""

    def __init__(self, server: Server, directory: Path, certificates: Path | None = None) -> None:
        """Set up the parts.  certificates: those of the proxy and the query nodes, or None for no TLS."""
        self._certificates = certificates
        self.server = server
        self.directory = directory
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()
        self.backend = TestBackend((server.host, server.port, "root", PASSWORD), certificates and server_context(certificates))
        self._port = self._run(self.backend.listen())
        self._epoch = 0
        self.publish(State.OPEN)
        server.query("CREATE OR REPLACE DATABASE fauna_cluster")  # as an agent makes it
        self.node = self.start_node("query1")

    def _run(self, work):  # type: ignore[no-untyped-def]
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(30)

    def publish(self, state: State, *, with_replica: bool = False) -> None:
        """Publish the group. Its replica, if any, is the same server, reached by other connections."""
        self._epoch += 1
        member = Member(f"127.0.0.1:{self._port}", f"127.0.0.1:{self.server.port}")
        group = Group("test", self._epoch, state, "node1", 1, dict.fromkeys(["node1", "node2"][: 1 + with_replica], member))
        written = self.directory / "group.new"
        written.write_bytes(group.to_json())
        written.rename(self.directory / "group")

    def slam(self) -> None:
        """The primary dies."""

        async def slammed() -> None:
            self.backend.slam()

        self._run(slammed())

    def raise_catalog_version(self) -> int:
        """Store the next catalog version and give it to the proxy, as another query node does after DDL."""
        table = "fauna_cluster.catalog_version"
        self.server.query(f"UPDATE {table} SET version = version + 1")
        [[version]] = self.server.query(f"SELECT version FROM {table}")

        async def raised() -> None:
            self.backend.sessions.raise_catalog_version(version)

        self._run(raised())
        return int(version)

    def open_again(self) -> None:
        """Another one leads."""
        self.backend.open = True
        self.publish(State.OPEN)

    def start_node(self, name: str, **environment: str) -> Server:
        port = free_port()
        places = [str(self.directory / "group"), str(self.directory / name), str(port), str(self._certificates or "")]
        command = [sys.executable, "-m", "tests.router.query_node", *places]
        run = functools.partial(
            subprocess.Popen, command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env=faunadb.environment() | environment,
        )  # fmt: skip
        return Server("faunadb", port, run(), self.directory / name, run, _answers).wait_ready()

    def forget_other_nodes(self) -> None:
        """Unregister the nodes of earlier tests, for which each change of a policy would wait."""
        self.server.query("DELETE FROM fauna_cluster.query_nodes WHERE name <> 'query1'")

    def close(self) -> None:
        self.node.stop()
        self._loop.call_soon_threadsafe(self._loop.stop)


def _answers(server: Server) -> bool:
    try:
        server.connect().close()
    except pymysql.MySQLError:
        return False
    return True


@contextmanager
def cluster(server: Server, certificates: Path | None = None) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="fauna-relay-") as directory:
        found = Cluster(server, Path(directory), certificates)
        try:
            yield found
        finally:
            found.close()
