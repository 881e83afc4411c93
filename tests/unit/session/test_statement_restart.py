"""A statement that must wait half way through starts again with none of its changes left over."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from fauna.errors import SqlError
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask

pytestmark = pytest.mark.configurations("shards")

SETUP = """
CREATE DATABASE shop; USE shop;
CREATE TABLE p (id INT PRIMARY KEY, u INT UNIQUE, n INT DEFAULT 0);
CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE);
CREATE TABLE log (n INT);
CREATE TABLE calls AS SELECT 0 AS n;
CREATE PROCEDURE logged(a INT, b INT) INSERT INTO log VALUES (a * 100 + b);
CREATE TRIGGER gone AFTER DELETE ON p FOR EACH ROW INSERT INTO log VALUES (OLD.id);
CREATE TRIGGER changed AFTER UPDATE ON p FOR EACH ROW INSERT INTO log VALUES (-OLD.id);
INSERT INTO p (id, u) SELECT seq, seq FROM seq_1_to_8;
INSERT INTO c SELECT seq, seq FROM seq_1_to_8
"""
ROWS = ", ".join(f"({key + 100}, {key})" for key in range(1, 9))
STATE = ("SELECT * FROM p ORDER BY id", "SELECT * FROM c ORDER BY id", "SELECT * FROM log ORDER BY n")


def outcome(path, shards, statement, locked):
    node = opened(path, shards)
    holder = connect(node)
    for text in SETUP.split(";"):
        ask(holder, text)
    ask(holder, "CREATE FUNCTION counted() RETURNS INT BEGIN UPDATE calls SET n = n + 1; RETURN 1; END")
    writer = connect(node, "shop")
    ask(writer, "SET @r = 0")
    if locked:
        ask(holder, "BEGIN")
        ask(holder, f"SELECT * FROM p WHERE id = {locked} FOR UPDATE")
    with ThreadPoolExecutor(1) as threads:
        running = threads.submit(ask, writer, statement)
        while locked and not running.done() and not ask(holder, "SELECT * FROM information_schema.INNODB_LOCK_WAITS"):
            time.sleep(0.005)
        ask(holder, "COMMIT")
        running.result()
    found = [ask(writer, query) for query in ("SELECT ROW_COUNT()", "SELECT @r, n FROM calls", *STATE)]
    for each in (holder, writer, node):
        each.close()
    return found


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize(
    "statement",
    [
        f"REPLACE INTO p (id, u) VALUES {ROWS}",
        f"REPLACE INTO p (id, u) VALUES {ROWS} RETURNING counted()",
        f"INSERT INTO p (id, u) VALUES {ROWS} ON DUPLICATE KEY UPDATE n = n + 1",
        "DO @r := @r + 1, counted(), (SELECT SUM(n) FROM p FOR UPDATE)",
        "CALL logged(@r := @r + 1, (SELECT SUM(n) FROM p FOR UPDATE))",
        "EXECUTE IMMEDIATE 'UPDATE p SET n = ? + ?' USING @r := @r + 1, counted()",
    ],
)
def test_waiting_changes_nothing(tmp_path, shards, statement):
    expected = outcome(tmp_path / "free", shards, statement, 0)
    for locked in (5, 8):
        assert outcome(tmp_path / f"locked{locked}", shards, statement, locked) == expected


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("change", ["DELETE FROM p WHERE id = 3", "UPDATE p SET id = 103 WHERE id = 3"])
def test_a_new_foreign_key_waits_for_a_change_of_its_parent(tmp_path, shards, change):
    node = opened(tmp_path, shards)
    holder = connect(node)
    for text in ("CREATE DATABASE shop", "USE shop", "CREATE TABLE p (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_8"):
        ask(holder, text)
    for text in ("CREATE TABLE c (id INT PRIMARY KEY) SELECT id, id AS p FROM p", "BEGIN", change):
        ask(holder, text)
    altering = connect(node, "shop")
    ask(altering, "SET lock_wait_timeout = 1")
    add = "ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p (id)"
    with pytest.raises(SqlError, match="1205"):
        ask(altering, add)
    ask(holder, "COMMIT")
    with pytest.raises(SqlError, match="1452"):
        ask(altering, add)
    for each in (holder, altering, node):
        each.close()
