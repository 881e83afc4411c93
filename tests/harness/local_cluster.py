"""A cluster started by `faunadb cluster`, controlled through its command line and client connections."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest

from fauna.cluster.local import local_cluster as description
from fauna.cluster.local.resizing import add_group
from tests.harness import faunadb
from tests.harness.server import PASSWORD

SOON_S = 60


class LocalCluster:
    """A local cluster, which is stopped until `run("up")` creates it with `shards` replica groups."""

    def __init__(self, directory: Path, shards: int = 1) -> None:
        self.shards = shards
        self.directory = directory
        self.host = "127.0.0.1"
        self.port = 0

    def run(self, *arguments: str, succeeds: bool = True) -> str:
        """Run a `faunadb cluster` command and return its output, or its error if it fails."""
        if arguments[0] == "up" and self.shards > 1 and not (self.directory / description.FILE_NAME).exists():
            arguments = (*arguments, "--shards", str(self.shards))
        command = [sys.executable, "-m", "fauna", "cluster", *arguments, "--data", str(self.directory)]
        environment = faunadb.environment() | {"FAUNADB_MASTER_KEY": "5a" * 32}
        done = subprocess.run(command, capture_output=True, text=True, timeout=300, env=environment)
        assert (done.returncode == 0) is succeeds, done.stdout + done.stderr
        return done.stdout if succeeds else done.stderr

    def nodes(self) -> dict[str, dict[str, Any]]:
        return {node["name"]: node for node in json.loads(self.run("status", "--json"))["nodes"]}

    def primary(self, shard: int = 0) -> str:
        """Wait until the shard has a primary, and return its name."""

        def find() -> str:
            return next((name for name, node in self.nodes().items() if (node["role"], node["shard"]) == ("primary", shard)), "")

        return until(find, "there is no primary")

    def add_group(self, nodes: int | None = None) -> int:
        """Add an empty replica group to the running cluster, and return its shard."""
        cluster = description.LocalCluster.load(self.directory)
        with contextlib.closing(cluster.coordinator.open()) as coordinator:
            added = add_group(cluster, coordinator, nodes)
        self.shards = added + 1
        return added

    def connect(self, **options: Any) -> pymysql.Connection[Any]:
        """Connect to the query node as root, with PyMySQL's options."""
        self.port = self.port or next(node["port"] for node in self.nodes().values() if node["kind"] == "query")
        known = {"host": self.host, "port": self.port, "user": "root", "password": PASSWORD, "autocommit": True}
        tls = {"ssl_disabled": True} if self.host == "127.0.0.1" else {"ssl": {"check_hostname": False}}
        return pymysql.connect(**(known | {"read_timeout": SOON_S} | tls | options))


@contextlib.contextmanager
def running(directory: Path, shards: int = 1, *options: str) -> Iterator[LocalCluster]:
    """Run a cluster for the duration of the block; skip the test if its programs are not installed."""
    cluster = LocalCluster(directory, shards)
    try:
        cluster.run("up", *options)
    except AssertionError as failed:
        if "not installed" in str(failed):
            pytest.skip(str(failed).splitlines()[0])
        cluster.run("down")
        raise
    try:
        yield cluster
    finally:
        cluster.run("down")


def until(find: Callable[[], Any], problem: str, wait_s: float = SOON_S) -> Any:
    """Poll until the result is true, and return it."""
    ends = time.monotonic() + wait_s
    while not (found := find()):
        assert time.monotonic() < ends, f"{problem}, after {wait_s:g} s"
        time.sleep(0.05)
    return found
