"""Clusters whose data nodes run MariaDB 11.8: on one machine, and started node by node as on several machines."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.steady_writes import Connect, assert_no_write_is_lost, query
from tests.harness import faunadb, other_releases
from tests.harness.coordinators import CoordinatorServers
from tests.harness.local_cluster import LocalCluster, until
from tests.harness.server import PASSWORD, NotAvailable, free_port

pytestmark = pytest.mark.long


@pytest.fixture(autouse=True)
def _mariadb_11_8_on_path(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(other_releases.programs("mariadb118")), prepend=os.pathsep)


def command(*arguments: str) -> str:
    done = subprocess.run(
        [sys.executable, "-m", "fauna", *arguments], capture_output=True, text=True, timeout=300, env=faunadb.environment()
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def assert_the_demo_runs(connect: Connect, port: int) -> None:
    assert "checks passed" in command("demo", "shop", "--uri", f"mysql://root:{PASSWORD}@127.0.0.1:{port}")
    [(_, definition)] = query(connect, "SHOW CREATE DATABASE demo_shop")
    assert "utf8mb4_general_ci" in definition


def test_on_one_machine(tmp_path: Path) -> None:
    cluster = LocalCluster(tmp_path / "cluster")
    try:
        cluster.run("up", "--coordinator", "etcd")
    except AssertionError as failed:
        if "not installed" not in str(failed):
            raise
        pytest.skip(str(failed).splitlines()[0])
    try:
        assert "on MariaDB 11.8." in cluster.run("check")
        cluster.connect().close()
        assert_the_demo_runs(cluster.connect, cluster.port)
        former = cluster.primary()
        assert_no_write_is_lost(cluster.connect, lambda: cluster.run("kill", "primary"))
        assert cluster.primary() != former
    finally:
        cluster.run("down")


@contextlib.contextmanager
def data_node(name: str, host: str, directory: Path, address: str) -> Iterator[subprocess.Popen[bytes]]:
    options = ["--name", name, "--data", str(directory / name), "--host", host, "--port", str(free_port(host)),
               "--server-port", str(free_port(host)), "--cluster", address, "--certificates", str(directory / "tls" / name)]  # fmt: skip
    with (directory / f"{name}.log").open("wb") as log:
        agent = subprocess.Popen(
            [sys.executable, "-m", "fauna", "node", *options], stdout=log, stderr=log, env=faunadb.environment()
        )
    try:
        yield agent
    finally:
        agent.kill()  # the kernel ends its MariaDB with it
        agent.wait()


def test_as_on_several_machines(tmp_path: Path) -> None:
    """Every node has its own address, and a certificate that names only that node."""
    hosts = {"a": "127.0.0.11", "b": "127.0.0.12", "c": "127.0.0.13"}
    command("cluster", "certificates", *hosts, "query1", "--data", str(tmp_path / "tls"))
    with contextlib.ExitStack() as stack:
        try:
            etcd = stack.enter_context(CoordinatorServers("etcd", 1))
        except NotAvailable as reason:
            pytest.skip(str(reason))
        address = f"etcd://127.0.0.1:{etcd.programs[0].port}/shop"
        reach = ("--cluster", address, "--certificates", str(tmp_path / "tls" / "query1"))
        agents = {name: stack.enter_context(data_node(name, host, tmp_path, address)) for name, host in hosts.items()}

        def with_role(role: str) -> list[dict[str, Any]]:
            with contextlib.suppress(AssertionError):  # there is no group yet
                nodes = json.loads(command("cluster", "status", "--json", *reach))["nodes"]
                return [node for node in nodes if node["role"] == role and node["state"] == "up" and node["lag_ms"] is not None]
            return []

        until(lambda: len(with_role("replica")) == 2 and with_role("primary"), "the group lacks a replica", 120)
        node = stack.enter_context(faunadb.start(*reach))
        assert "on MariaDB 11.8." in command("cluster", "check", *reach)
        assert_the_demo_runs(node.connect, node.port)
        [former] = with_role("primary")
        assert_no_write_is_lost(node.connect, lambda: os.kill(former["pid"], signal.SIGKILL) or agents[former["name"]].kill())
        assert with_role("primary")[0]["name"] != former["name"]
