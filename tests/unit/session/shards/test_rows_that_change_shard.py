"""A transaction never sees a row twice because its snapshot has it on one shard and its own write on another."""

from __future__ import annotations

import pytest

from fauna.errors import SqlError
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask

KEYS = ["id INT PRIMARY KEY", "id VARCHAR(9) PRIMARY KEY", "id INT NOT NULL UNIQUE"]


@pytest.fixture
def sessions(tmp_path):
    node = opened(tmp_path / "data", 4)
    made = [connect(node) for _ in range(2)]
    ask(made[0], "CREATE DATABASE shop")
    for session in made:
        ask(session, "USE shop")
    yield made
    for each in (*made, node):
        each.close()


def begin(session, key, isolation):
    """Create the table, whose values 1 and 21 of `k` are on different shards, and fix a snapshot."""
    ask(session, f"CREATE TABLE t ({key}, k INT, n INT, u INT UNIQUE) PARTITION BY KEY (k)")
    ask(session, "INSERT INTO t VALUES (1, 1, 10, NULL), (2, 1, 20, 2)")
    for text in (f"SET innodb_snapshot_isolation = {isolation}", "BEGIN", "SELECT * FROM t"):
        ask(session, text)


def rows(session):
    return ask(session, "SELECT k, n FROM t ORDER BY id, n")


@pytest.mark.parametrize("isolation", ["ON", "OFF"])
@pytest.mark.parametrize("key", KEYS)
@pytest.mark.parametrize("write", ["INSERT INTO t VALUES (1, 21, 5, NULL)", "REPLACE INTO t VALUES (1, 21, 5, NULL)"])
def test_a_key_that_another_has_deleted_is_a_conflict(sessions, isolation, key, write):
    mine, other = sessions
    begin(mine, key, isolation)
    ask(other, "DELETE FROM t WHERE id = '1'")
    with pytest.raises(SqlError, match="1213"):
        ask(mine, write)
    ask(mine, write)
    assert rows(mine) == [(21, 5), (1, 20)]


@pytest.mark.parametrize("key", [*KEYS, "id INT"])
@pytest.mark.parametrize("write", ["UPDATE t SET n = n + 1 WHERE id = 1", "DELETE FROM t WHERE id = 1 AND k = 21"])
def test_overwriting_a_row_that_another_has_moved_is_a_conflict(sessions, key, write):
    mine, other = sessions
    begin(mine, key, "OFF")
    ask(other, "UPDATE t SET k = 21 WHERE id = 1")
    with pytest.raises(SqlError, match="1213"):
        ask(mine, write)
    assert rows(mine) == [(21, 10), (1, 20)]


@pytest.mark.parametrize("key", [*KEYS, "id INT"])
def test_a_row_that_has_moved_back_is_overwritten(sessions, key):
    mine, other = sessions
    begin(mine, key, "OFF")
    for text in ("UPDATE t SET k = 21 WHERE id = 1", "UPDATE t SET k = 1, n = 11 WHERE id = 1"):
        ask(other, text)
    ask(mine, "UPDATE t SET n = n + 1 WHERE id = 1")
    assert rows(mine) == [(1, 12), (1, 20)]


@pytest.mark.parametrize("isolation", ["ON", "OFF"])
@pytest.mark.parametrize("key", KEYS)
def test_its_own_moves_and_new_keys_are_no_conflict(sessions, isolation, key):
    mine, other = sessions
    begin(mine, key, isolation)
    ask(other, "UPDATE t SET n = 0 WHERE id = '2'")
    ask(mine, "REPLACE INTO t VALUES (1, 21, 5, NULL), (3, 21, 30, NULL)")
    assert rows(mine) == [(21, 5), (1, 20), (21, 30)]


def test_a_duplicate_that_is_newer_than_the_snapshot_is_ignored(sessions):
    mine, other = sessions
    begin(mine, KEYS[0], "ON")
    ask(other, "INSERT INTO t VALUES (5, 1, 50, 5)")
    ask(mine, "INSERT IGNORE INTO t VALUES (6, 21, 60, 5)")
    assert rows(mine) == [(1, 10), (1, 20)]
