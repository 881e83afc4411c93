"""Rows that were changed without a binlog entry, and then copied into the chain. Their notes stay, so this has its own cluster."""

from __future__ import annotations

import pytest

from tests.cluster.chain.support import behind_the_back, problems
from tests.harness.local_cluster import until
from tests.router.shards.support import run

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    "change", ["MODIFY s DECIMAL(5, 1)", "ADD at DATETIME DEFAULT NOW()", "MODIFY v BIGINT", "ADD CHECK (v > 0)"]
)
def test_a_copy_does_not_hide_a_row_that_was_changed_behind_the_back(cluster, client, change):
    run(
        client,
        "CREATE TABLE kept (id INT PRIMARY KEY, v INT, s VARCHAR(5)) SINGLE",
        "INSERT INTO kept VALUES (1, 1, '1'), (2, 1, '2')",
    )
    earlier = problems(client)
    with behind_the_back(cluster, cluster.primary()) as server:
        run(server, "UPDATE shop.kept SET v = 999 WHERE id = 2")
    run(client, f"ALTER TABLE kept {change}")
    until(lambda: not any("being altered or copied" in what for *_, what in problems(client)), "a copy has not ended")
    found = [" ".join(each) for each in problems(client) if each not in earlier]
    assert found and all("kept" in each and "id=2" in each for each in found)
    assert any("on the primary until ALTER" in each or f"{cluster.primary()}: the server's row" in each for each in found)
