"""The images and the compose files, run with podman."""

from __future__ import annotations

import contextlib
import http.client
import itertools
import json
import os
import ssl
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest

from tests.deploy.podman import Podman
from tests.harness.faunadb import ROOT, environment
from tests.harness.local_cluster import until

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
PASSWORD = "from-a-file"
LOCKED_DOWN = ("--read-only", "--read-only-tmpfs=false", "--cap-drop=all", "--memory=1g", "--network=none", "--no-healthcheck")
SCHEMA = """CREATE DATABASE bank;
CREATE TABLE bank.entries (id INT PRIMARY KEY) PARTITION BY KEY (id);
CREATE DATABASE shop;
"""
START_S_MAX = 600
RESUME_S_MAX = 10
CUSTOMERS = 16
SHOP_PORT = 8000


class Stack:
    """The services of a compose file. Its ports are those of podman's network namespace."""

    def __init__(self, podman: Podman, file: str, directory: Path) -> None:
        self.podman, self.file, self.threads = podman, file, podman.threads()
        self.password_file, initial = directory / "root_password", directory / "init"
        initial.mkdir(0o755)
        for path, text in ((self.password_file, f"{PASSWORD}\n"), (initial / "bank.sql", SCHEMA)):
            path.write_text(text)
            path.chmod(0o644)
        self._variables = {"ROOT_PASSWORD_FILE": str(self.password_file), "INIT_SQL": str(initial), "TLS_NAMES": "db.test"}

    def compose(self, *arguments: str) -> str:
        return self.podman.compose(self.file, *arguments, **self._variables)

    def container(self, service: str) -> str:
        return self.compose("ps", "--all", "--quiet", service).strip()

    def up(self) -> None:
        self.compose("up", "--detach", "--no-build")

        def answers() -> bool:
            with contextlib.suppress(pymysql.MySQLError):
                return self.query("SELECT COUNT(*) >= 0 FROM bank.entries") == [1]
            time.sleep(0.5)
            return False

        try:
            until(answers, "the database does not answer", START_S_MAX)
        except AssertionError as problem:
            raise AssertionError(f"{problem}\n{self.compose('logs', '--tail=15')}") from None

    def connect(self, tls: ssl.SSLContext | None = None) -> pymysql.Connection[Any]:
        """Connect as root. Call this in one of `threads`."""
        return pymysql.connect(
            host="127.0.0.1",
            user="root",
            password=PASSWORD,
            ssl=tls or {"check_hostname": False},
            autocommit=True,
            read_timeout=60,
        )

    def query(self, sql: str, tls: ssl.SSLContext | None = None) -> list[Any]:
        """Return the first column."""

        def run() -> list[Any]:
            with self.connect(tls) as connection, connection.cursor() as cursor:
                cursor.execute(sql)
                return [row[0] for row in cursor.fetchall()]

        return self.threads.submit(run).result()

    def must_stop_cleanly(self, *services: str) -> None:
        self.compose("stop")
        codes = self.podman("inspect", "--format={{.State.ExitCode}}", *map(self.container, services)).stdout
        assert codes.split() == ["0"] * len(services), self.compose("logs", "--tail=15")


@contextlib.contextmanager
def running(podman: Podman, file: str, directory: Path) -> Iterator[Stack]:
    stack = Stack(podman, file, directory)
    try:
        stack.up()
        yield stack
    finally:
        stack.compose("down", "--volumes", "--timeout=1")
        stack.threads.shutdown()


def test_one_server_keeps_its_data(podman: Podman, tmp_path: Path) -> None:
    with running(podman, "compose.yaml", tmp_path) as stack:
        server = stack.container("server")
        stack.query("INSERT INTO bank.entries VALUES (1)")
        assert podman("exec", server, "id", "-u").stdout == "10001\n"
        assert "Read-only file system" in podman("exec", server, "touch", "/etc/faunadb/tls/file", check=False).stdout
        podman("healthcheck", "run", server)
        shell = ("exec", "--env=FAUNADB_PASSWORD_FILE=/run/secrets/root_password", server, "faunadb", "sql")
        assert podman(*shell, "-NBe", "SELECT id FROM bank.entries").stdout == "1\n"
        trusted = ssl.create_default_context(cadata=podman("exec", server, "cat", "server-cert.pem").stdout)
        stack.must_stop_cleanly("server")
        stack.compose("down")
        stack.up()
        assert stack.query("SELECT id FROM bank.entries", trusted) == [1]


def test_a_backup_is_restored_into_an_empty_volume(podman: Podman, tmp_path: Path) -> None:
    with running(podman, "compose.yaml", tmp_path) as stack:
        stack.query("INSERT INTO bank.entries VALUES (1)")
        stack.compose("stop")
        backup = tmp_path / "backup"
        backup.mkdir()
        os.chown(backup, 10001, 10001)
        run = ("run", "--rm", "--no-deps", "-T", f"--volume={backup}:/backup", "server")
        stack.compose(*run, "backup", "/backup", "--data=/var/lib/faunadb")
        stack.compose("down", "--volumes")
        stack.compose(*run, "restore", "/backup", "--data=/var/lib/faunadb")
        stack.up()
        assert stack.query("SELECT id FROM bank.entries") == [1]


def test_a_running_servers_backup_outlasts_its_container(podman: Podman, tmp_path: Path) -> None:
    with running(podman, "compose.yaml", tmp_path) as stack:
        run = ("exec", "-T", "-e", "FAUNADB_PASSWORD_FILE=/run/secrets/root_password", "server")
        assert "is in memory" in stack.compose(*run, "sh", "-c", "faunadb backup /tmp/backup 2>&1")
        assert "is in memory" not in stack.compose(*run, "sh", "-c", "faunadb backup /backups/backup 2>&1")
        stack.compose("down")
        stack.up()
        stack.compose(*run, "faunadb", "backup", "verify", "/backups/backup")


def test_a_container_that_cannot_start_says_why_in_one_line(podman: Podman, tmp_path: Path) -> None:
    def last_words(*arguments: str) -> str:
        done = podman("run", "--rm", *LOCKED_DOWN, *arguments, check=False)
        assert done.returncode == 1 and len(done.stdout.splitlines()) == 1, done.stdout
        return done.stdout

    server, node, tls = "localhost/faunadb-server", "localhost/faunadb-node", "--volume=test-tls:/etc/faunadb/tls"
    podman("run", "--rm", *LOCKED_DOWN, tls, node, "cluster", "certificates", "--data=/etc/faunadb/tls", "a")
    # The coordinator's address is the container's own loopback, where nothing listens.
    cluster = ("--data=/var/lib/faunadb", "--cluster=etcd://127.0.0.1/shop", "--certificates=/etc/faunadb/tls/a")
    query_node, data_node = (server, "serve", *cluster), (node, "node", "--name=a", *cluster)
    tmp_path.chmod(0o755)
    assert "cannot read '/run/secrets/root'" in last_words("--env=FAUNADB_ROOT_PASSWORD_FILE=/run/secrets/root", server)
    for command in (query_node, data_node):
        assert "/etc/faunadb/tls/a" in last_words(*command)
        assert "the coordinator is unreachable" in last_words(tls, *command)
    for command, mode in itertools.product(((server,), query_node, data_node), ("ro", "rw")):
        line = last_words(tls, f"--volume={tmp_path}:/var/lib/faunadb:{mode}", *command)
        assert "data directory '/var/lib/faunadb'" in line and "writable" in line


class Shop:
    """The shop example on the stack, and a client that orders for customers on all shards in turn.

    acknowledged  the time at which each order was confirmed, by its id
    """

    def __init__(self, stack: Stack) -> None:
        self.acknowledged: dict[str, float] = {}
        self._threads, self._stopped = stack.threads, threading.Event()
        self._process = self._threads.submit(
            subprocess.Popen, [sys.executable, "-m", "uvicorn", "shop:app", "--port", str(SHOP_PORT), "--log-level", "warning"],
            cwd=ROOT / "examples" / "shop",
            env=environment() | {"DATABASE_URL": f"mysql://root:{PASSWORD}@127.0.0.1:3306/shop?tls=require"},
        ).result()  # fmt: skip
        self._ordering = self._threads.submit(self._order)

    def _request(self, method: str, path: str, body: object) -> Any:
        """Repeat a request until it succeeds, as the shop's README says. Return None once the client is stopped."""
        while not self._stopped.wait(0.05):
            connection = http.client.HTTPConnection("127.0.0.1", SHOP_PORT, timeout=120)
            with contextlib.closing(connection), contextlib.suppress(ConnectionRefusedError):
                connection.request(method, path, json.dumps(body), {"Content-Type": "application/json"})
                response = connection.getresponse()
                if response.status != 503:
                    assert response.status < 300, response.read()
                    return json.load(response)
        return None

    def _order(self) -> None:
        customers = [self._request("POST", "/customers", {"name": f"customer {number}"}) for number in range(CUSTOMERS)]
        for customer in itertools.cycle(customers):
            order = uuid.uuid4()
            if customer is None or self._request("PUT", f"/customers/{customer['id']}/orders/{order}", {"pencil": 1}) is None:
                return
            self.acknowledged[order.hex] = time.monotonic()

    def wait_for_a_round(self) -> None:
        """Wait until every customer has placed another order."""
        wanted = len(self.acknowledged) + CUSTOMERS + 1
        until(lambda: len(self.acknowledged) > wanted or self._ordering.done(), "orders do not arrive", 180)
        assert not self._ordering.done(), self._ordering.result()

    def close(self) -> None:
        self._stopped.set()
        try:
            self._ordering.result()
        finally:
            self._process.terminate()
            self._process.wait(60)


def data_nodes(stack: Stack) -> list[dict[str, Any]]:
    command = (
        "cluster",
        "status",
        "--json",
        "--cluster=etcd://etcd1,etcd2,etcd3/faunadb",
        "--certificates=/etc/faunadb/tls/query",
    )
    nodes = json.loads(stack.podman("exec", stack.container("query"), "faunadb", *command).stdout)["nodes"]
    return [node for node in nodes if node["kind"] == "data"]


def primaries_when_healthy(stack: Stack) -> list[str]:
    def find() -> list[str]:
        nodes = data_nodes(stack)
        primaries = [node["name"] for node in nodes if node["role"] == "primary"]
        return primaries if len(primaries) == 2 and sum(node["lag_ms"] is not None for node in nodes) == 6 else []

    return until(find, "not all data nodes replicate", START_S_MAX)


@pytest.mark.alone("it limits the time of a failover")
def test_the_shop_outlives_the_container_of_each_primary(podman: Podman, tmp_path: Path) -> None:
    pauses_s = []
    with running(podman, "compose.cluster.yaml", tmp_path) as stack:
        with contextlib.closing(Shop(stack)) as shop:
            for shard in (0, 1):
                primary = stack.container(primaries_when_healthy(stack)[shard])
                shop.wait_for_a_round()
                killed_s = time.monotonic()
                podman("kill", primary)
                shop.wait_for_a_round()
                times = [killed_s, *(at_s for at_s in list(shop.acknowledged.values()) if at_s > killed_s)]
                pauses_s.append(max(later - earlier for earlier, later in itertools.pairwise(times)))
                print(f"shard {shard}: orders paused for {pauses_s[-1]:.1f} s")
                podman("start", primary)
        primaries_when_healthy(stack)
        assert stack.query("SELECT COUNT(*) FROM fauna.shards") == [2]
        listed = "SELECT REPLACE(order_id, '-', '') FROM shop.order_line ORDER BY 1"
        orders = stack.query(listed)
        assert shop.acknowledged.keys() <= set(orders) and len(orders) <= len(shop.acknowledged) + 1
        stack.must_stop_cleanly("query", *(node["name"] for node in data_nodes(stack)))
        stack.compose("down")
        stack.up()
        assert stack.query(listed) == orders
        primaries_when_healthy(stack)
    assert max(pauses_s) < RESUME_S_MAX
