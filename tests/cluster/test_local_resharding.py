"""`faunadb cluster add-shard`, `move`, `split` and `remove-shard` on a local cluster."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from tests.harness.local_cluster import LocalCluster

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
ROWS = 500


@pytest.fixture
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    started = LocalCluster(tmp_path_factory.mktemp("resharding") / "cluster", shards=2)
    try:
        started.run("up", "--nodes", "2", "--coordinator", "etcd")
        yield started
    except AssertionError as failed:
        if "not installed" not in str(failed):
            raise
        pytest.skip(str(failed).splitlines()[0])
    finally:
        if (started.directory / "cluster.json").exists():
            started.run("down")


def shards_of_nodes(cluster: LocalCluster) -> list[int]:
    return [node["shard"] for node in cluster.nodes().values() if node["kind"] == "data"]


def test_a_cluster_grows_and_shrinks_with_its_rows(cluster: LocalCluster) -> None:
    def reshard(*arguments: str) -> int:
        """Run an action, check the rows, and return the number of shards."""
        found = json.loads(cluster.run(*arguments, "--json"))
        assert found["reshard"]["state"] in ("done", "none")
        with cluster.connect() as connection, connection.cursor() as cursor:
            cursor.execute("SELECT id FROM shop.items ORDER BY id")
            assert [row[0] for row in cursor.fetchall()] == list(range(ROWS))
        return len(found["shards"])

    with cluster.connect() as connection, connection.cursor() as cursor:
        cursor.execute("CREATE DATABASE shop")
        cursor.execute("CREATE TABLE shop.items (id INT PRIMARY KEY) PARTITION BY KEY (id)")
        cursor.executemany("INSERT INTO shop.items VALUES (%s)", [(number,) for number in range(ROWS)])
    assert "1045" in cluster.run("add-shard", "--password=wrong", succeeds=False)
    assert "no shard 2" in cluster.run("split", "2", succeeds=False)
    assert shards_of_nodes(cluster) == [0, 0, 1, 1]

    assert reshard("add-shard") == 3 and shards_of_nodes(cluster) == [0, 0, 1, 1, 2, 2]
    assert reshard("move", "0-999", "--to", "2") == 3
    assert "only the last shard" in cluster.run("remove-shard", "1", succeeds=False)
    assert reshard("remove-shard", "--discard-history") == 2 and shards_of_nodes(cluster) == [0, 0, 1, 1]

    assert cluster.add_group() == 2  # as after an interrupted command: the group exists, and has no rows yet
    assert reshard("split", "0") == 3 and shards_of_nodes(cluster) == [0, 0, 1, 1, 2, 2]
