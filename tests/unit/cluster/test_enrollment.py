"""The number of shards, and the places in which a data node may start."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from fauna.cluster import enrollment
from fauna.cluster.admin import (
    allow_failovers,
    change_group,
    group_of,
    groups_of,
    read_group,
    retire_group,
    set_shard_count,
    shard_of,
)
from fauna.cluster.enrollment import Placement, Restored, enroll, new_group
from fauna.cluster.identity import NodeIdentity
from fauna.cluster.topology import SHARDS, Group, Member, UnreadableTopology, group_key, shard_count
from fauna.coordinator.local import LocalCoordinator
from fauna.errors import FaunaError, StartError


class Cluster:
    """A coordinator, and nodes that do only what an agent does before it starts its server."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.coordinator = self.empty_coordinator("first")

    def empty_coordinator(self, name: str) -> LocalCoordinator:
        (self.directory / name).mkdir()
        return LocalCoordinator(self.directory / name)

    def lose_coordinator(self) -> None:
        self.coordinator.close()
        self.coordinator = self.empty_coordinator("second")

    def start(self, name: str, shard: int = 0, shards: int | None = None, *, data: str = "", **flags: bool) -> Group | None:
        """Enroll a node, and bootstrap its group if there is none."""
        placement = Placement(shard, shards, flags.get("spare", False))
        placement.check()
        identity = NodeIdentity(self.directory / (data or name), name, shard=shard, bootstraps=flags.get("found", False))
        with contextlib.closing(identity):
            enroll(self.coordinator, name, placement, identity, restored=flags.get("restored"))
            if read_group(self.coordinator, shard) is None:
                if (group := new_group(self.coordinator, identity)) is None:
                    return None
                self.coordinator.compare_and_set(group_key(shard), self.coordinator.read(group_key(shard)), group.to_json())
            group = change_group(self.coordinator, lambda group: group.with_member(name, Member("h:1", "h:2")), shard)
            identity.must_be_of(group)
            return group

    def formats(self) -> list[int]:
        stored = [self.coordinator.read(group_key(shard)) for shard in range(shard_count(self.coordinator))]
        return [json.loads(each.value)["format"] for each in stored]


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    made = Cluster(tmp_path)
    yield made
    made.coordinator.close()


def test_all_groups_have_the_id_of_shard_0(cluster: Cluster) -> None:
    assert cluster.start("b", 1, 2) is None
    first, second = cluster.start("a"), cluster.start("b", 1)
    assert first.cluster == second.cluster and shard_count(cluster.coordinator) == 2
    assert [shard_of(cluster.coordinator, name) for name in "ab"] == [0, 1]
    assert cluster.formats() == [2, 2]


def test_a_cluster_without_a_count_has_one_shard(cluster: Cluster) -> None:
    cluster.coordinator.compare_and_set(group_key(0), None, Group("old").to_json())
    with pytest.raises(StartError, match="has one shard, not 2"):
        cluster.start("a", 0, 2)
    with pytest.raises(StartError, match="there is no shard 1"):
        cluster.start("a", 1)
    assert cluster.start("a").cluster == "old"
    assert cluster.coordinator.read(SHARDS) is None and cluster.formats() == [1]


@pytest.mark.parametrize(("shard", "shards"), [(-1, None), (2, 2), (0, 0), (0, 257), (256, None)])
def test_impossible_places_store_nothing(cluster: Cluster, shard: int, shards: int | None) -> None:
    with pytest.raises(StartError, match="must be from"):
        cluster.start("a", shard, shards)
    assert cluster.coordinator.read(SHARDS) is None


def test_a_later_shard_needs_the_count(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(enrollment, "_DECLARED_S_MAX", 0)
    with pytest.raises(StartError, match="give that number with --shards"):
        cluster.start("b", 1)


def test_a_directory_and_a_name_belong_to_one_shard(cluster: Cluster) -> None:
    assert cluster.start("b", 1, 3) is None
    with pytest.raises(StartError, match="another shard is running as 'b'"):
        cluster.start("b", 2, data="other")
    cluster.start("a")
    with pytest.raises(StartError, match="has the data of shard 0, not of shard 1"):
        cluster.start("a", 1)
    with pytest.raises(StartError, match="'a' is a member of shard 0"):
        cluster.start("a", 1, data="empty")


def test_a_spare_group_is_counted_once_it_exists(cluster: Cluster) -> None:
    cluster.start("a")
    with pytest.raises(FaunaError, match="shard 1 has no replica group"):
        set_shard_count(cluster.coordinator, 2)
    with pytest.raises(StartError, match="there is no shard 2"):
        cluster.start("c", 2, spare=True)
    cluster.start("b", 1, spare=True)
    assert cluster.formats() == [1]
    set_shard_count(cluster.coordinator, 2)
    assert cluster.formats() == [2, 2]
    assert cluster.start("a", 0, 1).shards == 2


def test_a_removed_shard_admits_only_new_nodes(cluster: Cluster) -> None:
    cluster.start("a", 0, 2), cluster.start("b", 1)
    with pytest.raises(FaunaError, match="shard 1 is in use"):
        retire_group(cluster.coordinator, 1)
    set_shard_count(cluster.coordinator, 1)
    retire_group(cluster.coordinator, 1)
    assert cluster.start("a", 0, 2).shards == 1 and list(groups_of(cluster.coordinator)) == [0]
    with pytest.raises(StartError, match="shard 1 has been removed"):
        cluster.start("b", 1, spare=True)
    assert list(cluster.start("c", 1, spare=True).members) == ["c"]
    with pytest.raises(StartError, match="if the shard was removed since"):
        cluster.start("b", 1, spare=True)


def test_the_nodes_restore_the_count_after_the_coordinator_lost_it(cluster: Cluster) -> None:
    before = cluster.start("a", 0, 2), cluster.start("b", 1)
    cluster.lose_coordinator()
    with pytest.raises(StartError, match="--found"):
        cluster.start("a")
    assert (cluster.start("a", found=True), cluster.start("b", 1, found=True)) == before
    assert shard_count(cluster.coordinator) == 2


def test_a_node_does_not_join_an_empty_group_that_replaced_its_own(cluster: Cluster) -> None:
    cluster.start("a", 0, 2), cluster.start("b", 1)
    cluster.lose_coordinator()
    cluster.start("a", found=True), cluster.start("new", 1)
    with pytest.raises(StartError, match="another node has bootstrapped that shard without it"):
        cluster.start("b", 1)


def test_a_backup_starts_only_one_shard(cluster: Cluster) -> None:
    with pytest.raises(StartError, match="a backup of one shard"):
        cluster.start("a", 0, 2, restored=Restored("old", "0-1-5"))
    assert cluster.coordinator.read(SHARDS) is None


def test_failover_resumes_on_one_shard_or_on_all(cluster: Cluster) -> None:
    for shard, name in enumerate("abc"):
        cluster.start(name, shard, 3)
        change_group(cluster.coordinator, lambda group: replace(group, paused=True), shard)
    assert allow_failovers(cluster.coordinator, 1)
    assert [group_of(cluster.coordinator, shard).paused for shard in range(3)] == [True, False, True]
    assert allow_failovers(cluster.coordinator) and not allow_failovers(cluster.coordinator)


@pytest.mark.parametrize("text", [b"", b"[]", b'{"format": 2, "count": 2}', b'{"format": 1, "count": 0}', b'{"format": 1}'])
def test_an_unreadable_count_is_refused(cluster: Cluster, text: bytes) -> None:
    cluster.coordinator.compare_and_set(SHARDS, None, text)
    with pytest.raises(UnreadableTopology):
        shard_count(cluster.coordinator)


def test_restored_shards_keep_their_places_and_share_one_point(cluster: Cluster) -> None:
    first, second = Restored("old", "0-1-5", 0, 2, 1000), Restored("old", "1-2-7", 1, 2, 1000)
    with pytest.raises(StartError, match="has shard 1 of 2"):
        cluster.start("a", 0, 2, restored=second)
    cluster.start("a", 0, 2, restored=first)
    with pytest.raises(StartError, match="restored to a different point"):
        cluster.start("b", 1, 2, restored=second._replace(at_us=2000))
    with pytest.raises(StartError, match="shard 1 is empty"):
        cluster.start("b", 1, 2)
    cluster.start("b", 1, 2, restored=second)
    with pytest.raises(StartError, match="shard 1 already exists with 'b' as a member"):
        cluster.start("b", 1, 2, data="restored again", restored=second)


def test_a_restored_cluster_keeps_the_id_of_its_chain(cluster: Cluster, tmp_path: Path) -> None:
    for restored in (Restored("old", "0-1-5"), Restored("old", "0-1-5", 0, 1, 1000, "oldest")):
        restored.write(tmp_path)
        assert Restored.read(tmp_path) == restored
    first = cluster.start("a", restored=restored)
    assert first.chain_id == "oldest" and first.cluster not in ("old", "oldest")
    assert cluster.start("b").chain_id == cluster.start("c", 1, spare=True).chain_id == "oldest"
    cluster.lose_coordinator()
    assert cluster.start("b", found=True).chain_id == "oldest"
