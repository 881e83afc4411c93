"""A real cluster under heavy but ordinary load: many clients and large writes cause no failover."""

from __future__ import annotations

import shutil
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pymysql
import pytest

from tests.cluster.drill_faults import is_whole
from tests.harness.local_cluster import LocalCluster, until

PROGRAMS = ("mariadbd", "mariadb-backup", "etcd")
pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not all(shutil.which(each, path="/usr/bin:/usr/sbin") for each in PROGRAMS), reason=f"needs {PROGRAMS}"),
]
ROW_BYTES = 4000


@pytest.fixture(scope="module")
def running() -> Iterator[LocalCluster]:
    with tempfile.TemporaryDirectory(prefix="fauna-load-", dir="/tmp") as directory:  # on disk, where syncs take time
        cluster = LocalCluster(Path(directory) / "cluster")
        try:
            cluster.run("up", "--coordinator", "etcd")
            until(lambda: is_whole(cluster.nodes().values()), "not all nodes have joined")
            with cluster.connect() as client:
                client.query("CREATE DATABASE d")
            yield cluster
        finally:
            cluster.run("down")


@pytest.fixture
def cluster(running: LocalCluster) -> Iterator[LocalCluster]:
    """Provide the cluster, and fail if its epoch changes."""
    epoch = running.nodes()[running.primary()]["epoch"]
    yield running
    assert running.nodes()[running.primary()]["epoch"] == epoch


def test_a_thousand_clients_with_prepared_statements_and_open_transactions(cluster: LocalCluster) -> None:
    with ExitStack() as held:
        cursors = [held.enter_context(cluster.connect(database="d")).cursor() for _ in range(1000)]
        cursors[0].execute("CREATE TABLE t (id INT PRIMARY KEY)")
        for number, cursor in enumerate(cursors):
            cursor.execute(f"PREPARE s FROM 'INSERT INTO t VALUES ({number})'")
        for cursor in cursors:
            cursor.execute("BEGIN")
            cursor.execute("EXECUTE s")
        for cursor in cursors:
            cursor.execute("COMMIT")
        cursors[0].execute("SELECT COUNT(*), @@max_allowed_packet, LENGTH(REPEAT('a', 20000000)) FROM t")
        assert cursors[0].fetchall() == ((1000, 64 << 20, 20_000_000),)


def test_a_gigabyte_is_loaded_while_another_client_writes(cluster: LocalCluster) -> None:
    done, problems, waits_s = threading.Event(), [], []

    def write() -> None:
        with cluster.connect(database="d") as other:
            while not done.wait(0.05):
                began_s = time.monotonic()
                try:
                    other.query("INSERT INTO probe VALUES ()")
                except pymysql.MySQLError as problem:
                    problems.append(problem)
                waits_s.append(time.monotonic() - began_s)

    def load(client: pymysql.Connection, megabytes: int) -> None:
        rows = megabytes * 1_000_000 // ROW_BYTES
        client.query(f"INSERT INTO large (a) SELECT REPEAT('a', {ROW_BYTES}) FROM digits a, digits b LIMIT {rows}")

    with cluster.connect(database="d", read_timeout=600) as client:
        client.query("CREATE TABLE probe (id INT AUTO_INCREMENT PRIMARY KEY)")
        client.query("CREATE TABLE large (id INT AUTO_INCREMENT PRIMARY KEY, a TEXT)")
        client.query("CREATE TABLE digits (n INT PRIMARY KEY)")
        client.query(f"INSERT INTO digits VALUES {', '.join(f'({n})' for n in range(500))}")
        writer = threading.Thread(target=write)
        writer.start()
        try:
            for megabytes in (500, 250, 250):
                load(client, megabytes)
            with pytest.raises(pymysql.MySQLError, match="commit in smaller batches") as refused:
                load(client, 1000)
        finally:
            done.set()
            writer.join()
    print(f"{len(waits_s)} other writes, the slowest {max(waits_s):.1f} s")
    assert refused.value.args[0] == 1197 and not problems
