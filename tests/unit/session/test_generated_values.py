"""Writes whose values are generated at random: all copies of a BROADCAST table get the same ones, and only their rows are locked."""

from __future__ import annotations

import pytest

from fauna.catalog.schema import Table
from fauna.errors import SqlError
from tests.unit.session.instances import SHARDS, connect, opened
from tests.unit.session.running import ask


@pytest.fixture
def node(tmp_path):
    made = opened(tmp_path / "data", SHARDS)
    session = connect(made)
    ask(session, "CREATE DATABASE shop")
    session.close()
    yield made
    made.close()


@pytest.mark.parametrize(
    ("statement", "affected"),
    [
        ("UPDATE b SET token = UUID(), n = RAND() * 1e6 + 100", 40),
        ("UPDATE b SET token = token() WHERE id = 3", 1),
        ("UPDATE b SET n = -1 WHERE RAND() < 0.5", None),
        ("DELETE FROM b WHERE RAND() < 0.5", None),
        ("INSERT INTO b (id) VALUES (1), (2) ON DUPLICATE KEY UPDATE token = UUID()", 4),
        ("ALTER TABLE b ADD z CHAR(36) DEFAULT (UUID()), ADD r DOUBLE DEFAULT (RAND()), ADD UNIQUE (z)", 40),
        ("ALTER TABLE b ADD z CHAR(36) DEFAULT (UUID()), RENAME TO c", 40),
    ],
)
def test_copies_stay_equal(node, statement, affected):
    session = connect(node, "shop")
    ask(session, "CREATE TABLE b (id INT PRIMARY KEY, token CHAR(36), n INT) BROADCAST")
    ask(session, "CREATE FUNCTION token() RETURNS CHAR(36) RETURN UUID()")
    ask(session, "INSERT INTO b SELECT seq, 'x', seq FROM seq_1_to_40")
    ask(session, "CREATE TABLE o (id INT PRIMARY KEY)")
    ask(session, "INSERT INTO o SELECT seq FROM seq_1_to_32")
    ask(session, statement)
    if affected is not None:
        assert ask(session, "SELECT ROW_COUNT()") == [(affected,)]
    name = "b" if isinstance(node.storage.catalog.relation("shop", "b"), Table) else "c"
    # Each shard joins its own rows of `o` with its own copy.
    joined = ask(session, f"SELECT {name}.* FROM o JOIN {name}")
    assert sorted(joined) == sorted(ask(session, f"SELECT * FROM {name}") * 32)
    session.close()


def test_only_the_changed_row_is_locked(node):
    first, second = connect(node, "shop"), connect(node, "shop")
    ask(first, "CREATE TABLE t (id INT PRIMARY KEY, token CHAR(36)) SINGLE")
    ask(first, "INSERT INTO t VALUES (1, NULL), (2, NULL)")
    ask(second, "SET innodb_lock_wait_timeout = 1")
    for session, key in ((first, 1), (second, 2)):
        ask(session, "BEGIN")
        ask(session, f"UPDATE t SET token = UUID() WHERE id = {key}")
    for session in (first, second):
        ask(session, "COMMIT")
    assert ask(first, "SELECT COUNT(DISTINCT token) FROM t") == [(2,)]
    first.close()
    second.close()


def test_force_rebuilds_the_table(node):
    session = connect(node, "shop")
    ask(session, "CREATE TABLE t (id INT PRIMARY KEY, u UUID, n INT AS (id * 2) STORED, KEY (u))")
    ask(session, "INSERT INTO t (id, u) SELECT seq, UUID() FROM seq_1_to_9")
    before, rows = node.storage.catalog.relation("shop", "t").physical, ask(session, "SELECT * FROM t ORDER BY u")
    ask(session, "ALTER TABLE t FORCE")
    assert node.storage.catalog.relation("shop", "t").physical != before
    assert ask(session, "SELECT * FROM t ORDER BY u") == rows
    session.close()


def test_alter_does_not_compute_a_random_default_twice(node):
    session = connect(node, "shop")
    ask(session, "CREATE TABLE t AS SELECT 1 AS id")
    with pytest.raises(SqlError, match="1235.*use two ALTER TABLE"):
        ask(session, "ALTER TABLE t ADD a CHAR(36) DEFAULT (UUID()), ADD b CHAR(36) DEFAULT (a)")
    ask(session, "ALTER TABLE t ADD a CHAR(36) DEFAULT (UUID())")
    ask(session, "ALTER TABLE t ADD b CHAR(36) DEFAULT (a)")
    assert ask(session, "SELECT a = b FROM t") == [(1,)]
    session.close()
