"""Helpers of the tests of a cluster's chain."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager

import pymysql

from fauna.chain.packing import unpacked
from fauna.cluster.certificates import make_certificate
from fauna.cluster.local.local_cluster import AUTHORITY, LocalCluster
from tests.harness import faunadb
from tests.harness.server import Server
from tests.router.shards.support import run


def now(client) -> str:
    """Return the query node's time as a literal."""
    return f"'{run(client, 'SET @now = NOW(6)', 'SELECT @now')[0][0]}'"


def rows(client, query):
    return sorted(run(client, query), key=repr)


class Timeline:
    """The contents of a database after each statement, as MariaDB shows them, for comparison with its history."""

    def __init__(self, client) -> None:
        self._client = client
        self.states: list[tuple[str, str, dict[str, list]]] = []

    def run(self, *statements: str) -> None:
        for statement in statements:
            run(self._client, *statement.split(";; "))
            self.record(statement)

    def record(self, label: str) -> None:
        at, tables = now(self._client), [name for name, kind in run(self._client, "SHOW FULL TABLES") if kind != "SEQUENCE"]
        self.states.append((label, at, {name: rows(self._client, f"SELECT * FROM `{name}`") for name in tables}))

    def check(self) -> None:
        for label, at, tables in self.states:
            for name, expected in tables.items():
                assert rows(self._client, f"SELECT * FROM `{name}` FOR SYSTEM_TIME AS OF {at}") == expected, (label, name)


def events(client, position: str, tables: str | None = None) -> list[dict]:
    found = []
    while True:
        batch = run(client, f"CALL fauna.changes({position}, 1000, 0, {client.escape(tables)})")
        if batch[0][1] is None:
            return found
        found += [json.loads(event) | {"position": at} for at, event in batch]
        position = f"'{batch[-1][0]}'"


def payloads(client, blocks: int = 5) -> list[bytes]:
    """Return the changes in the latest blocks of each shard, as one string of bytes."""
    heads = run(client, "CALL fauna.chain_heads()")
    stored = [
        run(client, f"CALL fauna.blocks({shard}, {max(height - blocks + 1, 1)}, 60000000, 0)") for shard, height, *_ in heads
    ]
    return [b"".join([unpacked(row[4]) for row in each]) for each in stored]


def problems(client) -> list[tuple]:
    """Return the findings and notes of a verification, each with its table, key and description."""
    return [row[4:] for row in run(client, "CALL fauna.verify()") if row[0] != "ok"]


@contextmanager
def behind_the_back(cluster, node: str):
    """Connect to a node's MariaDB server, without the binlog."""
    directory = os.open(cluster.directory / node / "data" / "mariadb", os.O_RDONLY)
    try:
        with pymysql.connect(
            unix_socket=f"/proc/self/fd/{directory}/socket", user="root", autocommit=True, ssl_disabled=True
        ) as own:
            run(own, "SET sql_log_bin = 0")
            yield own
    finally:
        os.close(directory)


@contextmanager
def query_node(cluster, name: str, *options: str) -> Iterator[Server]:
    described = LocalCluster.load(cluster.directory)
    if not described.certificates(name).exists():
        make_certificate(described.certificates(AUTHORITY), described.certificates(name), name, ["127.0.0.1"])
    with faunadb.start(
        "--cluster", str(described.coordinator), "--certificates", str(described.certificates(name)), *options
    ) as node:
        yield node
