"""A primary key that is used again on another shard than the one where a snapshot has it."""

from __future__ import annotations

import pytest

from tests.harness.statements import errno
from tests.router.shards.support import run


@pytest.fixture
def begun(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, k INT) PARTITION BY KEY (k)", "INSERT INTO t VALUES (1, 1)")
    run(client, "BEGIN", "SELECT * FROM t")
    return client


@pytest.mark.parametrize("k", [2, 3, 21])
def test_a_key_that_another_has_deleted_is_a_conflict(shards, begun, k):
    shards.node.query("DELETE FROM relay.t")
    assert errno(begun, f"INSERT INTO t VALUES (1, {k})") == 1213


@pytest.mark.parametrize("k", [2, 3, 21])
def test_a_key_that_the_transaction_has_deleted_is_free(begun, k):
    run(begun, "DELETE FROM t", f"INSERT INTO t VALUES (1, {k}), (2, {k})", "REPLACE INTO t VALUES (2, 1)")
    assert list(run(begun, "SELECT * FROM t ORDER BY id")) == [(1, k), (2, 1)]
