"""A local replica group: leader election, and the data that survives failures of servers, disks and files."""

from __future__ import annotations

import os
import shutil
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pymysql
import pytest

from fauna.cluster.topology import GROUP
from tests.cluster.replica_group import Nodes, connect_through_proxy, make_certificates, three_nodes, until

PROGRAMS = {"mariadbd": "mariadb-server", "mariadb-backup": "mariadb-backup", "mariadb-binlog": "mariadb-client"}
_MISSING = [package for program, package in PROGRAMS.items() if shutil.which(program, path="/usr/bin:/usr/sbin") is None]
pytestmark = pytest.mark.skipif(bool(_MISSING), reason=f"not installed: {', '.join(_MISSING)} (apt install)")


@pytest.fixture(scope="module")
def nodes() -> Iterator[Nodes]:
    with three_nodes() as running:
        running.open(members=3)
        with running.client() as client:
            client.query("CREATE DATABASE d")
            client.query("CREATE TABLE d.t (id INT PRIMARY KEY)")
        yield running


def _write(nodes: Nodes, count: int) -> None:
    with nodes.client() as client:
        for _ in range(count):
            client.query("INSERT INTO d.t SELECT COALESCE(MAX(id), 0) + 1 FROM d.t")


def _rows(nodes: Nodes, name: str) -> int:
    return int(nodes.server(name).sql.run("SELECT COUNT(*) AS n FROM d.t")[0]["n"])


def _all_equal(nodes: Nodes) -> bool:
    """Return whether all servers have the same data.  Only the agents may be writing."""
    servers = [node.agent.server for node, _ in nodes.running.values()]
    if not all(server.sql.answers() for server in servers):
        return False
    sums = {str(server.sql.run("CHECKSUM TABLE d.t, fauna_cluster.epochs")) for server in servers}
    following = [server.look({}).failed for server in servers]
    return len(sums) == 1 and not any(following)


def test_another_leads_when_the_primary_is_killed_and_the_old_one_comes_back(nodes: Nodes) -> None:
    old = nodes.open(members=3)
    _write(nodes, 20)
    before = _rows(nodes, old)
    began_s = time.monotonic()
    nodes.server(old).process.kill()
    new = nodes.open(but=old)
    _write(nodes, 1)
    assert time.monotonic() - began_s < 10
    assert _rows(nodes, new) == before + 1
    until(lambda: _all_equal(nodes), what="the old primary follows")


@pytest.mark.long
def test_unacknowledged_ddl_is_discarded_and_its_server_is_cloned_again(nodes: Nodes) -> None:
    old = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    with nodes.client() as client, ExitStack() as held:
        for name in nodes.running.keys() - {old}:
            held.enter_context(nodes.server(name).hands)  # its agent would have it follow again
            nodes.server(name).sql.run("STOP SLAVE IO_THREAD")

        def define() -> None:
            with pytest.raises((pymysql.Error, OSError)):
                client.query("CREATE TABLE d.unheard (id INT PRIMARY KEY)")

        waiting = threading.Thread(target=define)
        waiting.start()
        until(lambda: "semi-sync ACK" in str(nodes.server(old).sql.run("SHOW PROCESSLIST")))
        nodes.server(old).process.kill()
        waiting.join()
    nodes.open(but=old)
    _write(nodes, 1)
    until(lambda: _all_equal(nodes), what="all have the same")
    assert all(not nodes.server(name).sql.run("SHOW TABLES FROM d LIKE 'unheard'") for name in nodes.running)


@pytest.mark.long
def test_a_commit_that_waits_for_a_replica_cannot_be_killed(nodes: Nodes) -> None:
    """MariaDB itself would answer OK, for what it alone has."""
    primary = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    with nodes.client() as client, nodes.client() as killer:
        with ExitStack() as held:
            for name in nodes.running.keys() - {primary}:
                held.enter_context(nodes.server(name).hands)
                nodes.server(name).sql.run("STOP SLAVE IO_THREAD")
            answered = threading.Event()
            waiting = threading.Thread(target=lambda: (client.query("INSERT INTO d.t VALUES (100000)"), answered.set()))
            waiting.start()
            until(lambda: "semi-sync ACK" in str(nodes.server(primary).sql.run("SHOW PROCESSLIST")))
            killer.query(f"KILL QUERY {client.connection}")
            assert not answered.wait(1)
            assert not nodes.server(primary).sql.run("SELECT id FROM d.t WHERE id = 100000")
        waiting.join(30)
        assert answered.is_set()
        client.query("SELECT 1")
        killer.query(f"KILL {client.connection}")
        with pytest.raises((pymysql.Error, OSError)):
            client.query("SELECT 1")
        with pytest.raises(pymysql.err.MySQLError, match="Unknown thread id"):
            killer.query("KILL 1")


def test_a_person_has_another_node_lead(nodes: Nodes) -> None:
    old = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    wanted = sorted(nodes.running.keys() - {old})[0]
    stored, group = nodes.coordinator.read(GROUP), nodes.group()
    assert group is not None
    nodes.coordinator.compare_and_set(GROUP, stored, replace(group, candidate=wanted).to_json())
    assert nodes.open(but=old) == wanted
    _write(nodes, 1)


def test_a_newer_mariadb_changes_its_own_tables_and_an_older_one_touches_nothing(
    nodes: Nodes, caplog: pytest.LogCaptureFixture
) -> None:
    name = sorted(nodes.running.keys() - {nodes.open(members=3)})[0]
    data = nodes.directory / name / "mariadb"
    installed = (data / "mariadb-release").read_text()
    nodes.stop(name)
    (data / "mariadb-release").write_text("10.6.18-MariaDB")
    nodes.start(name)
    until(lambda: (data / "mariadb-release").read_text() == installed, what="mariadb-upgrade")
    until(lambda: _all_equal(nodes), what="it follows")
    nodes.stop(name)
    (data / "mariadb-release").write_text("99.1.2-MariaDB")
    nodes.start(name)
    until(lambda: "written by MariaDB 99.1, but " in caplog.text, what="refused")
    assert (data / "mariadb-release").read_text() == "99.1.2-MariaDB"
    (data / "mariadb-release").write_text(installed)
    until(lambda: _all_equal(nodes), what="it follows")


@pytest.mark.long
def test_files_that_were_deleted_come_back_from_the_primary(nodes: Nodes) -> None:
    primary = nodes.open(members=3)
    name = sorted(nodes.running.keys() - {primary})[0]
    shutil.rmtree(nodes.directory / name)
    _write(nodes, 5)
    until(lambda: _all_equal(nodes), what="copied")
    shutil.rmtree(nodes.directory / primary)
    nodes.open(but=primary)
    _write(nodes, 5)
    until(lambda: _all_equal(nodes), what="copied")


def test_the_proxy_requires_current_group_state_and_a_cluster_certificate(nodes: Nodes, tmp_path: Path) -> None:
    nodes.open(members=3)
    group = nodes.group()
    assert group is not None and group.leader is not None
    own = nodes.directory / "certificates" / "query"
    with pytest.raises(pymysql.err.OperationalError, match="epoch"):
        connect_through_proxy(group.leader.address, own, {"epoch": group.epoch - 1, "catalog": group.catalog})
    with pytest.raises(pymysql.err.OperationalError, match="catalog"):
        connect_through_proxy(group.leader.address, own, {"epoch": group.epoch, "catalog": group.catalog + 1})
    make_certificates(tmp_path, ["stranger"])
    with pytest.raises(OSError):
        connect_through_proxy(group.leader.address, tmp_path / "stranger", {"epoch": group.epoch, "catalog": group.catalog})


def test_clients_cannot_steer_the_server(nodes: Nodes) -> None:
    nodes.open(members=3)
    with nodes.client() as client:
        for statement in (
            "SET GLOBAL read_only = ON",
            "SET sql_log_bin = 0",
            "STOP SLAVE",
            "SHUTDOWN",
            "RESET MASTER",
            "SET gtid_seq_no = 5",
        ):
            with pytest.raises(pymysql.err.MySQLError, match="[Aa]ccess denied"):
                client.query(statement)


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="mounts a small file system: root only")
def test_a_full_disk_ends_a_primary_and_not_the_group() -> None:
    with three_nodes(small=True) as nodes:
        old = nodes.open(members=3)
        with nodes.client() as client:
            client.query("CREATE DATABASE d")
            client.query("CREATE TABLE d.t (id INT PRIMARY KEY)")
        _write(nodes, 5)
        place = nodes.directory / old
        free = shutil.disk_usage(place).free
        subprocess.run(["fallocate", "-l", str(free - (8 << 20)), place / "ballast"], check=True)
        nodes.open(but=old)
        _write(nodes, 5)
        (place / "ballast").unlink()
        until(lambda: _all_equal(nodes), what="there is room again")
