"""`faunadb cluster` from the point of view of a first-time user."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pymysql
import pytest

from fauna.cli import main
from tests.harness import faunadb
from tests.harness.local_cluster import LocalCluster, until
from tests.harness.monitoring import health, scrape
from tests.harness.server import free_port
from tests.harness.statements import run

COORDINATOR = "etcd"


@pytest.fixture(scope="module")
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    started = LocalCluster(tmp_path_factory.mktemp("local") / "cluster")
    problem = ""
    try:
        started.run("up", "--coordinator", request.module.COORDINATOR)
    except AssertionError as failed:
        if "not installed" not in str(failed):
            raise
        problem = str(failed).splitlines()[0]
    if problem:
        pytest.skip(problem)
    with started.connect() as connection, connection.cursor() as cursor:
        cursor.execute("CREATE DATABASE shop")
        cursor.execute("CREATE TABLE shop.orders (id INT PRIMARY KEY)")
    yield started
    started.run("down")


def written(cluster: LocalCluster, value: int) -> None:
    """Tried again until it is acknowledged: a REPLACE may be done twice."""

    def is_done() -> bool:
        try:
            with cluster.connect() as connection, connection.cursor() as cursor:
                cursor.execute("REPLACE INTO shop.orders VALUES (%s)", (value,))
        except pymysql.MySQLError:
            return False
        return True

    until(is_done, "no write is acknowledged")


def role_changes(cluster: LocalCluster, kind: str) -> list[str]:
    return [each["message"] for each in json.loads(cluster.run("status", "--json"))["role_changes"] if each["kind"] == kind]


def agent_warnings(cluster: LocalCluster) -> set[str]:
    logs = cluster.directory.glob("node*/log")
    return {f"{log.parent.name}: {line}" for log in logs for line in log.read_text().splitlines() if "WARNING" in line}


def test_it_outlives_its_primary(cluster: LocalCluster) -> None:
    nodes = cluster.nodes()
    assert sorted(node["kind"] for node in nodes.values()) == ["coordinator"] * 3 + ["data"] * 3 + ["query"]
    assert all(Path(f"/proc/{node['pid']}").exists() for node in nodes.values())
    former = cluster.primary()
    assert Path(f"/proc/{nodes[former]['pid']}/comm").read_text().strip() == "mariadbd"
    written(cluster, 1)
    at_start = agent_warnings(cluster)  # joining nodes race with the first primary, and log each step that they retry
    assert str(nodes[former]["pid"]) in cluster.run("kill", "primary")
    written(cluster, 2)
    second = cluster.primary()
    assert second != former
    until(lambda: f"{former} now replicates from {second} because" in cluster.run("status"), "the reattach is not listed")
    assert agent_warnings(cluster) == at_start
    cluster.run("kill", second, "--machine")
    written(cluster, 3)
    assert role_changes(cluster, "resignation")[0] == f"{former} resigned as primary because its MariaDB server is not running."
    assert role_changes(cluster, "promotion")[:2] == [
        f"{former} became the primary because it created the group.",
        f"{second} became the primary because the previous primary, {former}, resigned.",
    ]
    assert len(role_changes(cluster, "clone")) >= 2
    assert f"{second} was killed by signal 9" in (cluster.directory / "log").read_text()
    with cluster.connect() as connection, connection.cursor() as cursor:
        cursor.execute("SELECT id FROM shop.orders ORDER BY id")
        assert cursor.fetchall() == ((1,), (2,), (3,))


def test_its_nodes_come_and_go(cluster: LocalCluster) -> None:
    leads = cluster.primary()
    assert "switch to another node first" in cluster.run("remove-node", leads, succeeds=False)
    other = next(name for name, node in cluster.nodes().items() if node["role"] == "replica")
    assert f"{other} is the primary" in cluster.run("switchover", other)
    assert cluster.primary() == other
    assert role_changes(cluster, "switchover") == [
        f"{leads} handed the leader lease to {other} because an operator requested a switchover."
    ]
    added = cluster.run("add-node").split()[0]
    assert cluster.nodes()[added]["role"] == "replica"
    assert "omit --dead" in cluster.run("remove-node", leads, "--dead", succeeds=False)
    cluster.run("remove-node", leads)
    assert leads not in cluster.nodes()
    written(cluster, 4)


@pytest.mark.long
def test_each_node_is_replaced_while_clients_write(cluster: LocalCluster) -> None:
    """The upgrade installs the same release again, which a node cannot distinguish from a new one."""
    former, written_ids, stopping = cluster.nodes(), [], threading.Event()

    def write() -> None:
        value = 1000
        while not stopping.is_set():
            written(cluster, value)
            written_ids.append(value)
            value += 1

    writing = threading.Thread(target=write)
    writing.start()
    said = cluster.run("upgrade")
    stopping.set()
    writing.join()
    now = cluster.nodes()
    assert all(f"{name} runs FaunaDB" in said for name, node in now.items() if node["kind"] == "data")
    assert all(node["pid"] != former[name]["pid"] for name, node in now.items() if node["kind"] != "coordinator")
    with cluster.connect() as connection, connection.cursor() as cursor:
        cursor.execute("SELECT id FROM shop.orders WHERE id >= 1000 ORDER BY id")
        assert {each for (each,) in cursor.fetchall()} >= set(written_ids)
    assert "is not a member" in cluster.run("upgrade", "node99", succeeds=False)


def test_one_that_stands_still_is_seen_and_goes_on(cluster: LocalCluster) -> None:
    replica = next(name for name, node in cluster.nodes().items() if node["role"] == "replica")
    cluster.run("pause", replica)
    assert cluster.nodes()[replica]["state"] == "silent"
    port = cluster.nodes()[replica]["http_port"]
    assert (health(port, "/healthz")[0], health(port)[0]) == (200, 503)
    assert f"warning  {replica}: the node is silent" in cluster.run("check")
    cluster.run("resume", replica)
    assert cluster.nodes()[replica]["state"] == "up"


def from_elsewhere(cluster: LocalCluster) -> tuple[str, ...]:
    """Return the options that reach the cluster as if it ran on several machines."""
    described = json.loads((cluster.directory / "cluster.json").read_bytes())
    return "--cluster", described["coordinator"], "--certificates", str(cluster.directory / "certificates" / "query1")


def test_it_is_kept_from_another_machine_too(cluster: LocalCluster) -> None:
    there = from_elsewhere(cluster)
    nodes = {node["name"]: node for node in json.loads(cluster.run("status", "--json", *there))["nodes"]}
    here = cluster.nodes()
    assert {name: nodes[name]["role"] for name, node in here.items() if node["kind"] == "data"} == {
        name: node["role"] for name, node in here.items() if node["kind"] == "data"
    }
    replica = next(name for name, node in nodes.items() if node["role"] == "replica")
    assert "stop its agent first" in cluster.run("remove-node", replica, *there, succeeds=False)
    assert f"{replica} is the primary" in cluster.run("switchover", replica, *there)
    assert "failover is already enabled" in cluster.run("resume", *there)
    assert "wrong" not in cluster.run("check", *there)
    metrics = scrape(here[replica]["http_port"])
    assert metrics["faunadb_node_primary"] == metrics["faunadb_ready"] == 1
    assert metrics['faunadb_node_role_changes_total{kind="promotion"}'] >= 1


def test_who_does_not_belong_to_it_is_refused(cluster: LocalCluster, tmp_path: Path) -> None:
    there = from_elsewhere(cluster)

    def refused(*options: str) -> str:
        command = [sys.executable, "-m", "fauna", "node", "--data", str(tmp_path / "data"), *there, "--port", str(free_port())]
        done = subprocess.run([*command, *options], capture_output=True, text=True, timeout=60, env=faunadb.environment())
        assert done.returncode == 1
        return done.stderr

    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "shard-0.db").touch()
    assert "holds a standalone database, which a data node cannot use" in refused("--name", "node1")
    (tmp_path / "data" / "node.json").write_text('{"name": "node1", "cluster": "sold"}')
    assert "belongs to cluster sold, but the coordinator has cluster" in refused("--name", "node1")
    assert "is the directory of node 'node1', not of 'node9'" in refused("--name", "node9")
    (tmp_path / "data" / "mariadb.cnf").write_text("[mariadb]\nsync_binlog=0\n")
    assert "sync_binlog=0 is not allowed" in refused("--name", "node1")
    stranger = tmp_path / "certificates"
    LocalCluster(stranger).run("certificates", "node1")
    told = cluster.run("status", "--json", *there[:2], "--certificates", str(stranger / "node1"))
    assert "certificate belongs to another cluster" in told


def refusal(cluster: LocalCluster) -> str:
    """Return the error with which writes are refused.  A write sent before the primary notices waits for a replica."""
    try:
        with cluster.connect(read_timeout=3) as connection, connection.cursor() as cursor:
            cursor.execute("REPLACE INTO shop.orders VALUES (7)")
    except pymysql.MySQLError as refused:
        return str(refused)
    return ""


@pytest.mark.long
def test_a_primary_without_replicas_answers_reads_and_refuses_writes(cluster: LocalCluster) -> None:
    replicas = [name for name, node in cluster.nodes().items() if node["role"] == "replica"]
    written(cluster, 6)
    for name in replicas:
        cluster.run("pause", name, "--machine")
    try:
        until(lambda: "no replica is acknowledging commits" in refusal(cluster), "writes are not refused")
        with cluster.connect() as connection, connection.cursor() as cursor:
            cursor.execute("SELECT COUNT(*) FROM shop.orders WHERE id = 6")
            assert cursor.fetchone() == (1,)
    finally:
        for name in replicas:
            cluster.run("resume", name)
    written(cluster, 7)


@pytest.mark.long
def test_a_new_cluster_starts_from_a_moment_in_a_backup(cluster: LocalCluster, tmp_path: Path) -> None:
    def back_up() -> None:
        command = [sys.executable, "-m", "fauna", "backup", str(tmp_path / "backup"), "--data", str(cluster.directory)]
        subprocess.run(command, check=True, capture_output=True, timeout=120, env=faunadb.environment())

    with cluster.connect(database="shop") as root:
        run(
            root,
            "CREATE TABLE notes (id INT PRIMARY KEY, owner VARCHAR(9), body TEXT ENCRYPTED)",
            "CREATE TABLE trail (n INT)",
            "CREATE FUNCTION twice(n INT) RETURNS INT DETERMINISTIC RETURN 2 * n",
            "CREATE TRIGGER noted AFTER INSERT ON notes FOR EACH ROW INSERT INTO trail VALUES (twice(NEW.id))",
            "INSERT INTO notes VALUES (1, 'ann', 'first')",
        )
        back_up()
        run(  # the backup has these only in its binlog
            root,
            "CREATE USER ann IDENTIFIED BY 'pw'",
            "GRANT SELECT, INSERT, EXECUTE ON shop.* TO ann",
            "CREATE PROCEDURE listed() SQL SECURITY INVOKER SELECT id FROM notes ORDER BY id",
            "CREATE POLICY own ON notes USING (owner = SUBSTRING_INDEX(CURRENT_USER(), '@', 1))",
            "ALTER TABLE notes ENABLE ROW LEVEL SECURITY",
            "INSERT INTO notes VALUES (2, 'bob', 'second')",
        )
    written(cluster, 21)
    time.sleep(1.1)  # the binlog records whole seconds
    moment = datetime.now(UTC).isoformat()
    time.sleep(2.1)
    written(cluster, 22)
    with cluster.connect(database="shop") as root:
        run(root, "DROP TRIGGER noted", "DROP POLICY own ON notes", "DROP TABLE trail")
    back_up()
    new = LocalCluster(tmp_path / "new")
    try:
        new.run("up", "--nodes", "2", "--coordinator", "etcd", "--from-backup", str(tmp_path / "backup"), "--to-time", moment)
        with new.connect() as connection, connection.cursor() as cursor:
            cursor.execute("SELECT id FROM shop.orders WHERE id IN (21, 22)")
            assert cursor.fetchall() == ((21,),)
            assert run(connection, "SELECT body FROM shop.notes ORDER BY id") == (("first",), ("second",))
            cursor.execute("CREATE TABLE shop.later (id INT PRIMARY KEY)")
        with new.connect(user="ann", password="pw", database="shop") as ann:
            assert run(ann, "INSERT INTO notes VALUES (3, 'ann', NULL)", "SELECT n FROM trail ORDER BY n") == ((2,), (4,), (6,))
            assert run(ann, "CALL listed()") == ((1,), (3,))
    finally:
        new.run("down")


def test_it_goes_on_after_down(cluster: LocalCluster) -> None:
    cluster.run("down")
    assert all(node["pid"] is None for node in cluster.nodes().values())
    assert "was not running" in cluster.run("down")
    cluster.run("up")
    written(cluster, 5)


def test_another_port_for_an_existing_cluster_gives_a_warning(cluster: LocalCluster, silent_port: int, capsys) -> None:
    assert main(["cluster", "up", "--data", str(cluster.directory), "--port", str(silent_port)]) == 0
    assert "--port applies only to a new cluster" in capsys.readouterr().err


def test_mistakes_are_named(cluster: LocalCluster, tmp_path: Path) -> None:
    assert "the cluster has no node 'node99'; its nodes are" in cluster.run("kill", "node99", succeeds=False)
    elsewhere = LocalCluster(tmp_path / "elsewhere")
    assert "there is no cluster in" in elsewhere.run("status", succeeds=False)
    assert "--shards must be from 1 to" in elsewhere.run("up", "--shards", "0", succeeds=False)
    assert "1 to 9 data nodes" in elsewhere.run("up", "--nodes", "0", succeeds=False)
    assert "--to-time needs a backup" in elsewhere.run("up", "--to-time", "2026-12-01", succeeds=False)
    assert "needs a replica" in elsewhere.run("up", "--nodes", "1", succeeds=False)
    (tmp_path / "photo").touch()
    assert "is not empty and does not contain a cluster" in LocalCluster(tmp_path).run("up", succeeds=False)
    assert os.listdir(tmp_path) == ["photo"]
