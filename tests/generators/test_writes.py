"""Generated writes leave the same tables on MariaDB, one shard and four shards."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.generators import writes
from tests.generators.shrinking import shrink
from tests.harness import Server, faunadb, mariadb
from tests.router.cluster import cluster, sharded_cluster


@pytest.fixture(scope="module")
def four_shards() -> Iterator[Server]:
    with faunadb.start("--shards", "4") as server:
        yield server


@pytest.mark.parametrize(
    ("seed", "count"),
    [(1, 400), pytest.param(1, 1000, marks=pytest.mark.long), pytest.param(1001, 50_000, marks=pytest.mark.long)],
)
def test_writes_agree(mariadb_server: Server, faunadb_server: Server, four_shards: Server, seed: int, count: int) -> None:
    report = writes.run([mariadb_server.port, faunadb_server.port, four_shards.port], seed, count, differences_max=1)
    assert not report.differences, str(report.differences[0])
    assert report.changing > count // 3
    assert report.refused > count // 20


@pytest.mark.long
@pytest.mark.parametrize("user", ["root", "ordinary"])
@pytest.mark.parametrize("plans_all", [False, True])
def test_writes_agree_through_a_query_node(mariadb_server: Server, faunadb_server: Server, plans_all: bool, user: str) -> None:
    with mariadb.start() as behind, cluster(behind) as group:
        group.node.query(f"SET GLOBAL plan_all_statements = {plans_all}")
        group.node.query(f"GRANT ALL ON {writes.DATABASE}.* TO ordinary IDENTIFIED BY '{group.node.password}'")
        ports = [mariadb_server.port, faunadb_server.port, group.node.port]
        report = writes.run(ports, 1, 3000, differences_max=1, last_user=user)
    assert not report.differences, str(report.differences[0])


@pytest.mark.long
@pytest.mark.parametrize("shards", [2, 3])
def test_writes_agree_on_a_cluster_with_several_shards(mariadb_server: Server, faunadb_server: Server, shards: int) -> None:
    with sharded_cluster(shards) as group:
        report = writes.run([mariadb_server.port, faunadb_server.port, group.node.port], shards * 100, 3000, differences_max=1)
    assert not report.differences, str(report.differences[0])


def test_shrinking_keeps_only_what_the_failure_needs() -> None:
    def fails(steps: list[int]) -> bool:
        return 17 in steps and any(step >= 80 for step in steps[steps.index(17) :])

    assert shrink(range(100), fails, lambda step: [step - 1] if step else []) == [17, 80]
