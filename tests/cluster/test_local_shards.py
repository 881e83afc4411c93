"""The operator's commands on a local cluster of several shards."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna.cli import main
from fauna.cluster.local import local_cluster as description
from fauna.cluster.peer_client import Peers
from fauna.cluster.tls import client_context
from fauna.cluster.topology import shard_count
from fauna.errors import SqlError
from fauna.server.initial_sql_mark import ClusterMark
from tests.harness.local_cluster import LocalCluster, until
from tests.harness.monitoring import scrape


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    started = LocalCluster(tmp_path_factory.mktemp("shards") / "cluster", shards=2)
    try:
        started.run("up", "--nodes", "2", "--coordinator", "etcd")
    except AssertionError as failed:
        if "not installed" in str(failed):
            pytest.skip(str(failed).splitlines()[0])
        started.run("down")
        raise
    yield started
    started.run("down")


def members(cluster: LocalCluster, shard: int) -> list[str]:
    return [name for name, node in cluster.nodes().items() if node["shard"] == shard]


def wait_until_healthy(cluster: LocalCluster) -> None:
    until(
        lambda: all(node["lag_ms"] is not None for node in cluster.nodes().values() if node["kind"] == "data"), "a node is down"
    )


def test_each_shard_has_its_own_primary(cluster: LocalCluster) -> None:
    assert [members(cluster, shard) for shard in (0, 1)] == [["node1", "node2"], ["node3", "node4"]]
    assert cluster.run("status").split()[:4] == ["name", "kind", "shard", "state"]
    first, second = cluster.primary(0), cluster.primary(1)
    cluster.run("switchover", "--shard", "1")
    assert cluster.primary(0) == first and cluster.primary(1) != second
    assert scrape(cluster.nodes()[second]["http_port"])["faunadb_node_shard"] == 1

    def switchovers() -> list[tuple[str, int]]:
        changes = json.loads(cluster.run("status", "--json"))["role_changes"]
        return [(each["node"], each["shard"]) for each in changes if each["kind"] == "switchover"]

    assert until(switchovers, "the switchover is not listed") == [(second, 1)]


def test_a_wrong_shard_is_refused(cluster: LocalCluster, capsys: pytest.CaptureFixture[str]) -> None:
    data = ["--data", str(cluster.directory)]
    for arguments, problem in [
        (["cluster", "up", "--shards", "3"], "is 2, not 3"),
        (["cluster", "kill", "primary", "--shard", "2"], "no shard 2"),
        (["cluster", "kill", "node1", "--shard", "1"], "not a data node of shard 1"),
        (["cluster", "switchover", "node1", "--shard", "1"], "not a data node of shard 1"),
        (["cluster", "add-node", "--shard", "-1"], "no shard -1"),
    ]:
        assert main([*arguments, *data]) == 1 and problem in capsys.readouterr().err


def test_a_backup_covers_all_shards(cluster: LocalCluster, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    backup = str(tmp_path / "backup")
    assert main(["backup", backup, "--data", str(cluster.directory), "--json"]) == 0, capsys.readouterr().err
    gtids = json.loads(capsys.readouterr().out)["gtid"].split(",")
    restore = ["restore", backup, "--data", str(tmp_path / "node"), "--json"]
    for arguments, problem in [
        ([], "name one with --shard"),
        (["--shard", "1", "--to-time", "2020-01-01"], "only to the time of"),
    ]:
        assert main([*restore, *arguments]) == 1 and problem in capsys.readouterr().err
    assert main([*restore, "--shard", "1"]) == 0
    assert json.loads(capsys.readouterr().out)["gtid"] == gtids[1]
    with contextlib.closing(description.LocalCluster.load(cluster.directory).coordinator.open()) as coordinator:
        ClusterMark(coordinator, "test").set()
    assert main(["backup", backup, "--data", str(cluster.directory)]) == 0
    assert "the initial SQL has not completed" in capsys.readouterr().err


def test_a_node_refuses_the_agents_of_another_shard(cluster: LocalCluster) -> None:
    described = description.LocalCluster.load(cluster.directory)
    with contextlib.closing(Peers("node1", client_context(described.certificates("node1")), 0)) as peers:
        for question in ({"ask": "fence", "epoch": 99}, {"copy": True}):
            with pytest.raises(SqlError, match="belongs to shard 1, not 0"):
                peers.ask(f"127.0.0.1:{described.program('node3').port}", question, 10)


@pytest.mark.long
def test_a_shard_is_resized_and_fails_over_alone(cluster: LocalCluster) -> None:
    first, epoch = cluster.primary(0), cluster.nodes()["node1"]["epoch"]
    added = cluster.run("add-node", "--shard", "1").split()[0]
    assert added in members(cluster, 1)
    former = cluster.primary(1)
    assert f"killed {former}" in cluster.run("kill", "primary", "--shard", "1")
    until(lambda: cluster.primary(1) != former, "shard 1 has no new primary")
    wait_until_healthy(cluster)
    checked = cluster.run("check")
    assert "at GTID 0-" in checked and "at GTID 1-" in checked and "shard 1, group" in checked
    cluster.run("remove-node", former)
    assert former not in members(cluster, 1)
    assert (cluster.primary(0), cluster.nodes()["node1"]["epoch"]) == (first, epoch)


@pytest.mark.long
def test_an_added_group_survives_an_upgrade_and_a_restart(cluster: LocalCluster) -> None:
    assert cluster.add_group() == 2
    wait_until_healthy(cluster)
    before = {name: node["pid"] for name, node in cluster.nodes().items() if node["kind"] == "data"}
    cluster.run("upgrade")
    assert all(node["pid"] != before[name] for name, node in cluster.nodes().items() if name in before)
    cluster.run("down")
    cluster.run("up")
    assert len({cluster.primary(shard) for shard in range(3)}) == 3
    with contextlib.closing(description.LocalCluster.load(cluster.directory).coordinator.open()) as coordinator:
        assert shard_count(coordinator) == 3
