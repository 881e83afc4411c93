"""The topology makes the round trip through the coordinator; any other value is refused with a specific error."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from fauna.cli import cluster, main
from fauna.cluster.status import ClusterTarget, NodeStatus
from fauna.cluster.topology import SHARDS, Group, Member, State, UnreadableTopology, count_to_json
from fauna.coordinator.local import LocalCoordinator

GROUP = Group(
    "c1",
    7,
    State.OPEN,
    "a",
    3,
    {"a": Member("h:1", "h:2"), "b": Member("h:3", "h:4"), "r": Member("h:5", "h:6", reader=True)},
    failovers=(9,),
)


def test_a_group_comes_back_as_it_was() -> None:
    assert Group.from_json(GROUP.to_json()) == GROUP
    assert Group.from_json(Group("c1").to_json()) == Group("c1")


def test_readers_neither_acknowledge_nor_lead() -> None:
    assert GROUP.voters == {"a", "b"}
    assert GROUP.without_member("b").voters == {"a"}


@pytest.mark.parametrize("text", [b"", b"[]", b"{}", b'{"format": 1}', b'{"format": 2}', b"\xff"])
def test_what_is_no_group_is_refused(text: bytes) -> None:
    with pytest.raises(UnreadableTopology):
        Group.from_json(text)


def test_a_shard_that_no_node_has_joined_is_named(tmp_path, monkeypatch, capsys):
    """`cluster status` for a cluster whose nodes are not all known."""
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
