"""A query node with its backend, run as test processes and a thread."""

from __future__ import annotations

import asyncio
import functools
import json
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from unittest.mock import patch

from fauna.cluster.proxy.sessions import ProxySession
from fauna.cluster.tls import server_context
from fauna.cluster.topology import Group, Member, State
from tests.harness import faunadb, mariadb
from tests.harness.server import PASSWORD, Server, free_port
from tests.router.fake_proxy import TestBackend
from tests.router.shards.support import until

INHERITED = "COMMENT 'inherited'"
"""The table option with which a test's query node accepts unlisted generated columns and checks, as earlier releases did."""


class FakeGroup:
    """A MariaDB server and its fake proxy, whose `slam` and `open_again` simulate a failover."""

    def __init__(self, server: Server, directory: Path, certificates: Path | None = None, shard: int = 0) -> None:
        """Set up the parts.  certificates: those of the proxy and the query nodes, or None for no TLS."""
        self._certificates = certificates
        self.server = server
        self.directory = directory
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()
        self.backend = TestBackend((server.host, server.port, "root", PASSWORD), certificates and server_context(certificates))
        self._port = self._run(self.backend.listen())
        self._epoch = 0
        self._file = directory / (f"group-{shard}" if shard else "group")
        self.publish(State.OPEN)
        server.query("CREATE OR REPLACE DATABASE fauna_cluster")  # as an agent makes it

    def _run(self, work):  # type: ignore[no-untyped-def]
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(30)

    def publish(self, state: State, *, with_replica: bool = False) -> None:
        """Publish the group. Its replica, if any, is the same server, reached by other connections."""
        self._epoch += 1
        member = Member(f"127.0.0.1:{self._port}", f"127.0.0.1:{self.server.port}")
        group = Group("test", self._epoch, state, "node1", 1, dict.fromkeys(["node1", "node2"][: 1 + with_replica], member))
        written = self._file.with_suffix(".new")
        written.write_bytes(group.to_json())
        written.rename(self._file)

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

    @contextmanager
    def holding_up(self, text: bytes) -> Iterator[threading.Event]:
        """Keep the next command with this text between the proxy and MariaDB, as a busy machine may. The event tells when."""
        forward, held, is_held = ProxySession._forward, [], threading.Event()

        def forwarding(session: ProxySession, piece: bytes) -> None:
            if session._sessions is self.backend.sessions and text in piece and not held:
                held.append(functools.partial(forward, session, piece))
                is_held.set()
            else:
                forward(session, piece)

        async def without_threads() -> None:
            for session in list(self.backend.sessions.by_connection.values()):
                session.recall()

        with patch.object(ProxySession, "_forward", forwarding), patch.object(ProxySession, "_offload_soon"):
            self._run(without_threads())
            try:
                yield is_held
            finally:
                for release in held:
                    self._loop.call_soon_threadsafe(release)

    def open_again(self) -> None:
        """Another one leads."""
        self.backend.open = True
        self.publish(State.OPEN)

    def close(self) -> None:
        self._loop.call_soon_threadsafe(self._loop.stop)


class Cluster(FakeGroup):
    """A query node in front of a fake group, which is shard 0, and of one more for each of `others`."""

    def __init__(self, server: Server, directory: Path, certificates: Path | None = None, others: Sequence[Server] = ()) -> None:
        if others:
            (directory / "shards").write_text(json.dumps({"format": 1, "count": len(others) + 1}))
        super().__init__(server, directory, certificates)
        self.shards = [self, *[FakeGroup(each, directory, certificates, shard) for shard, each in enumerate(others, 1)]]
        self.node = self.start_node("query1")

    def add_group(self, server: Server) -> None:
        """Provide a replica group to which resharding can move rows."""
        self.shards.append(FakeGroup(server, self.directory, self._certificates, len(self.shards)))
        (self.directory / "shards").write_text(json.dumps({"format": 1, "count": len(self.shards)}))

    def start_node(self, name: str, **environment: str) -> Server:
        port = free_port()
        places = [str(self.directory / "group"), str(self.directory / name), str(port), str(self._certificates or "")]
        command = [sys.executable, "-m", "tests.router.query_node", *places]
        run = functools.partial(
            subprocess.Popen, command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env=faunadb.environment() | environment,
        )  # fmt: skip
        return Server("faunadb", port, run(), self.directory / name, run, mariadb.answers).wait_ready()

    def overtaken(self, node: Server, statement: str, text: bytes, ddl: str) -> tuple:
        """Return the rows of a planned statement on `node`, whose request with this text reaches MariaDB only after the DDL."""
        planned = node.connect(database="relay", init_command="SET plan_all_statements = ON")
        with planned, planned.cursor() as cursor, ThreadPoolExecutor(1) as thread:
            with self.holding_up(text) as is_held:
                running = thread.submit(cursor.execute, statement)
                assert is_held.wait(30)
                self.node.query(ddl, database="relay")
            running.result()
            return tuple(cursor.fetchall())

    def leave_xa_mode(self) -> None:
        """End XA mode without its minute of idling, so that writes pass through again."""
        if self.server.query("SHOW TABLES IN fauna_cluster LIKE 'xa_mode'"):
            self.server.query("UPDATE fauna_cluster.xa_mode SET used = 0")
            until(lambda: not self.server.query("SELECT 1 FROM fauna_cluster.xa_mode"))

    def forget_other_nodes(self) -> None:
        """Unregister the nodes of earlier tests, for which each change of a policy would wait."""
        self.server.query("DELETE FROM fauna_cluster.query_nodes WHERE name <> 'query1'")

    def close(self) -> None:
        self.node.stop()
        for shard in self.shards:
            FakeGroup.close(shard)


@contextmanager
def cluster(server: Server, certificates: Path | None = None, others: Sequence[Server] = ()) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="fauna-relay-") as directory:
        found = Cluster(server, Path(directory), certificates, others)
        try:
            yield found
        finally:
            found.close()


@contextmanager
def sharded_cluster(shards: int) -> Iterator[Cluster]:
    """Run a query node in front of new MariaDB servers that have a data node's client-visible settings."""
    with ExitStack() as stack:
        first, *others = [stack.enter_context(mariadb.start("--innodb-snapshot-isolation=ON")) for _ in range(shards)]
        yield stack.enter_context(cluster(first, others=others))
