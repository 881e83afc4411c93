"""The query nodes' request for a switchover when none of them reaches the primary."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from fauna.cluster.admin import group_of
from fauna.cluster.topology import GROUP, Group, Member, State, query_lease
from fauna.coordinator.local import LocalCoordinator
from fauna.router.backend import reachability


class Partition:
    """A group led by `a`, and the query nodes q1 and q2.  `requested` lists the switchovers."""

    def __init__(self, coordinator: LocalCoordinator) -> None:
        self.coordinator = coordinator
        self.requested: list[str] = []
        self.lease = coordinator.acquire_lease(GROUP, "a", 60)
        group = Group("id", self.lease.epoch, State.OPEN, "a", members=dict.fromkeys("abc", Member("h:1", "h:2")))
        coordinator.compare_and_set(GROUP, None, group.to_json())
        for node in ("q1", "q2"):
            coordinator.acquire_lease(query_lease(node), node, 60)

    def cut_off(self, node: str, reached: str) -> reachability.Reachability:
        watch = reachability.Reachability(self.coordinator, SimpleNamespace(shard=0), node, None, lambda: False)
        watch._reached = lambda _: list(reached)
        watch._escape(group_of(self.coordinator), float("-inf"))
        return watch


@pytest.fixture
def partition(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Partition]:
    with closing(LocalCoordinator(tmp_path)) as coordinator:
        found = Partition(coordinator)
        monkeypatch.setattr(reachability, "switch_over", lambda _, name, *__, **___: found.requested.append(name))
        yield found


@pytest.mark.parametrize(("first", "second", "requested"), [("c", "bc", ["c"]), ("b", "c", []), ("abc", "bc", []), ("", "", [])])
def test_all_must_be_cut_off_and_reach_one_replica(partition: Partition, first: str, second: str, requested: list[str]) -> None:
    partition.cut_off("q1", first)
    assert not partition.requested
    partition.cut_off("q2", second)
    assert partition.requested == requested


def test_a_withdrawn_report_does_not_count(partition: Partition) -> None:
    partition.cut_off("q1", "bc")._report(0, [])
    partition.cut_off("q2", "bc")
    assert not partition.requested


def test_a_failover_is_left_alone(partition: Partition) -> None:
    partition.coordinator.release_lease(partition.lease)
    partition.cut_off("q1", "bc")
    partition.cut_off("q2", "bc")
    assert not partition.requested
