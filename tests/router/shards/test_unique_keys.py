"""Primary and unique keys whose values pass between shards."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.harness.statements import errno
from tests.router.shards.support import ON, on_each, run, waits_for_lock


# A primary key that is used again on another shard than the one where a snapshot has it.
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


@pytest.mark.parametrize(
    "passing",
    [
        ("UPDATE t SET u = NULL WHERE id = {old}", "UPDATE t SET u = 1 WHERE id = {new}"),
        ("DELETE FROM t WHERE id = {new}", "REPLACE INTO t VALUES ({new}, 1, 0)"),
    ],
    ids=["update", "replace"],
)
def test_an_update_follows_the_value(shards, client, passing):
    """A search by a unique key at READ COMMITTED, while the value passes to a row on a shard that the search has left."""
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, u INT UNIQUE, n INT)", "INSERT INTO t SELECT seq, NULL, 0 FROM seq_1_to_30")
    (new,), (old,) = [rows[0] for rows in on_each(shards, "SELECT MIN(id) FROM relay.t")[:2]]
    run(client, f"UPDATE t SET u = 1 WHERE id = {old}")
    level = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED"
    with shards.node.connect(database="relay") as other, ThreadPoolExecutor() as pool:
        try:
            run(client, level, "BEGIN", "SELECT * FROM t WHERE u = 1 FOR UPDATE")
            updating = pool.submit(run, other, level, "UPDATE t SET n = n + 1 WHERE u = 1")
            waits_for_lock(shards.shards[1])
            run(client, *[each.format(old=old, new=new) for each in passing])
        finally:
            run(client, "COMMIT")
        updating.result()
    assert run(client, "SELECT id, n FROM t WHERE u = 1") == [(new, 1)]


def test_texts_that_mariadb_calls_equal_are_duplicates_on_any_shard(client):
    composed, decomposed = "\u0439", "\u0438\u0306"
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9) COLLATE utf8mb4_0900_as_cs UNIQUE, n INT DEFAULT 0)")
    first = ON[0][0]
    run(client, f"INSERT INTO t (id, s) VALUES ({first}, '{composed}')")
    for other in (ON[0][1], ON[1][0], ON[2][0]):
        row = f"INTO t (id, s) VALUES ({other}, '{decomposed}')"
        assert errno(client, f"INSERT {row}") == 1062
        run(client, f"INSERT IGNORE {row}", f"INSERT {row} ON DUPLICATE KEY UPDATE n = n + 1")
    assert run(client, "SELECT * FROM t") == [(first, composed, 3)]
    assert run(client, f"REPLACE {row}", "SELECT * FROM t") == [(other, decomposed, 0)]
    assert errno(client, f"INSERT INTO t (id, s) VALUES ({ON[0][2]}, 'a{composed}'), ({ON[1][2]}, 'a{decomposed}')") == 1062


def test_a_shard_key_that_would_hash_unlike_its_equal_is_refused(client):
    run(client, "CREATE TABLE word (s VARCHAR(9) COLLATE utf8mb4_0900_as_cs PRIMARY KEY)")
    run(client, "INSERT INTO word VALUES ('й'), ('e\u0301')")
    for _ in range(4):  # later ones are direct writes
        assert errno(client, "INSERT INTO word VALUES ('и\u0306')") == 1235
