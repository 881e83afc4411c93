"""Indexes are made on all shards at the same time, and are there on all or on none."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from fauna import Error, database
from fauna.errors import SqlError
from fauna.settings import Settings
from tests.unit.session.instances import SHARDS, connect, opened
from tests.unit.session.running import ask


@pytest.fixture
def session(tmp_path):
    node = opened(tmp_path, SHARDS)
    made = connect(node)
    for statement in ("CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(40))"):
        ask(made, statement)
    ask(made, "INSERT INTO t SELECT seq, MD5(seq) FROM seq_1_to_20000")
    yield made
    made.close()
    node.close()


def indexes(session):
    """Return the number of indexes on each shard."""
    asked = "SELECT count(*) FROM sqlite_schema WHERE type = 'index' AND tbl_name = 't1'"
    return [next(iter(shard.autocommit_query(asked, (), inline=False)))[0] for shard in session.storage.shards]


@pytest.mark.parametrize("keys", [("name",), ("name(3)", "id, name")])
def test_each_shard_has_them(session, keys):
    ask(session, "ALTER TABLE t " + ", ".join(f"ADD INDEX ({key})" for key in keys))
    assert indexes(session) == [len(keys)] * SHARDS
    assert ask(session, "SELECT id FROM t WHERE name = UPPER(MD5(777))") == [(777,)]
    assert [list(shard.autocommit_query("PRAGMA integrity_check", (), inline=False)) for shard in session.storage.shards] == [
        [("ok",)]
    ] * SHARDS


def test_one_that_is_stopped_is_on_none(session):
    with pytest.raises(SqlError) as stopped:
        ask(session, "SET STATEMENT max_statement_time = 0.000001 FOR ALTER TABLE t ADD INDEX (name)")
    assert stopped.value.errno == 1969 and indexes(session) == [0] * SHARDS
    ask(session, "UPDATE t SET name = '' WHERE id < 50")
    ask(session, "ALTER TABLE t ADD INDEX (name)")
    assert indexes(session) == [1] * SHARDS


def test_a_shard_without_room_leaves_it_on_none(session):
    full = session.storage.shards[2].file.handle.connection
    full.execute(f"PRAGMA max_page_count = {full.execute('PRAGMA page_count').get + 2}").fetchall()
    with pytest.raises(SqlError) as refused:
        ask(session, "ALTER TABLE t ADD INDEX (name), ADD INDEX (name, id), ADD INDEX (id, name)")
    assert refused.value.errno == 1021 and indexes(session) == [0] * SHARDS
    assert ask(session, "SELECT COUNT(*) FROM t FOR UPDATE") == [(20_000,)]


def test_that_of_a_temporary_table_is_on_the_first_alone(session):
    ask(session, "CREATE TEMPORARY TABLE own (a INT)")
    ask(session, "ALTER TABLE own ADD INDEX (a)")
    assert len(ask(session, "SHOW INDEX FROM own")) == 1


# ON DUPLICATE KEY UPDATE changes the same row on several shards as on one, whichever of its keys are taken, and by how many rows.
TABLES = (
    "id INT PRIMARY KEY, a INT UNIQUE, b INT UNIQUE, n INT",
    "id INT PRIMARY KEY, a VARCHAR(5) UNIQUE, b INT UNIQUE, n INT",
    "a INT UNIQUE, id INT AUTO_INCREMENT PRIMARY KEY, b INT, n INT, UNIQUE (b, a)",
    "id INT PRIMARY KEY, a INT, b INT, n INT, UNIQUE (a), UNIQUE (b)",
)
UPDATES = ("n = n + 1", "n = VALUES(id)", "b = VALUES(b), n = 7", "a = a + 100")


@pytest.mark.parametrize("columns", TABLES)
def test_as_on_one_shard(tmp_path: Path, columns: str) -> None:
    stories = []
    for shards in (1, 3):
        dice, told = random.Random(5), []
        with database.connect(path=tmp_path / str(shards), database="d", settings=Settings(shards=shards)) as db:
            db.execute(f"CREATE TABLE t ({columns})")
            for _ in range(120):
                values = [
                    dice.choice((dice.randrange(1, 9), dice.randrange(1, 9), None if name != "id" else 3))
                    for name in ("id", "a", "b")
                ]
                verb = dice.choice(("INSERT INTO t (id, a, b, n) VALUES (%s, %s, %s, 0) ON DUPLICATE KEY UPDATE " + dice.choice(UPDATES),) * 3
                                   + ("DELETE FROM t WHERE id = %s OR a = %s OR b = %s",))  # fmt: skip
                try:
                    told.append((verb, values, db.execute(verb, values)))
                except Error as problem:
                    told.append((verb, values, str(problem)))
                told.append([tuple(row) for row in db.query("SELECT id, a, b, n FROM t ORDER BY id")])
        stories.append(told)
    for one, several in zip(*stories, strict=True):
        assert one == several
