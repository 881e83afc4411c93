"""`cluster status` for a cluster whose nodes are not all known."""

import json
from types import SimpleNamespace

from fauna.cli import cluster, main
from fauna.cluster.status import ClusterTarget, NodeStatus
from fauna.cluster.topology import SHARDS, count_to_json
from fauna.txn.decision_log.log import LocalCoordinator


def test_a_shard_that_no_node_has_joined_is_named(tmp_path, monkeypatch, capsys):
    address = SimpleNamespace(open=lambda: LocalCoordinator(tmp_path))
    coordinator = address.open()
    coordinator.compare_and_set(SHARDS, None, count_to_json(2))
    coordinator.close()
    nodes = [
        NodeStatus("node1", "data", "primary", 0, 1, 1, 0, 1, "up"),
        NodeStatus("etcd1", "coordinator", None, None, 2, 2, None, None, "up"),
    ]
    monkeypatch.setattr(cluster, "cluster_target_of", lambda args: ClusterTarget(address, tmp_path, lambda: nodes))
    assert main(["cluster", "status"]) == 0
    shown = capsys.readouterr().out
    assert "shard" in shown.split()[:4] and "Shard 1 is unavailable" in shown
    assert main(["cluster", "status", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["missing_shards"] == [1]
