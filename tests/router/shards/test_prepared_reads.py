"""Prepared queries pass through to their shard, and answer as the same queries in text do."""

import io
import struct
from random import Random

import mysql.connector
import pytest

from tests.router.relaying import LONGLONG, Asker
from tests.router.shards.support import ON, on_each, run, until

KEYS = [key for keys in ON for key in keys[:3]]
QUERY = "SELECT * FROM t WHERE id = %s AND name <> %s"


def status(shards, name):
    return [int(rows[0][1]) for rows in on_each(shards, f"SHOW GLOBAL STATUS LIKE '{name}'")]


def connect(node, user=None):
    account = {"user": user, "password": "x"} if user else {"user": node.user, "password": node.password}
    return mysql.connector.connect(host=node.host, port=node.port, database="relay", autocommit=True, use_pure=True, **account)


def rows(cursor, *arguments):
    cursor.execute(*arguments)
    return cursor.fetchall()


@pytest.fixture(autouse=True)
def table(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(20), n DECIMAL(5,2) DEFAULT 0, at TIMESTAMP DEFAULT NOW())")
    run(client, "INSERT INTO t (id, name) VALUES " + ", ".join(f"({key}, 'row{key}.')" for key in KEYS))


@pytest.mark.parametrize("query", [QUERY, QUERY.replace("*", "*, UPPER(name)")], ids=["direct in transactions", "never direct"])
def test_executions_between_changes_of_state(shards, client, query):
    dice, before = Random(1), status(shards, "Com_stmt_execute")
    changes = ["BEGIN", "COMMIT", "ROLLBACK", "UPDATE t SET n = n + 1", "SET time_zone = '+03:00'", "SET time_zone = '+00:00'"]
    with connect(shards.node) as connection:
        prepared, text = connection.cursor(prepared=True), connection.cursor()
        for step in range(300):
            if dice.random() < 0.08:
                text.execute(dice.choice(changes))
            if step == 150:
                text.execute("COMMIT")
                run(client, "ALTER TABLE t MODIFY n DECIMAL(8,3)")
            key = dice.choice(KEYS)
            given, name = dice.choice([key] * 5 + [str(key), key + 0.5, None, 999]), dice.choice(["x", "x", f"row{key}."])
            long_data = io.BytesIO(name.encode()) if dice.random() < 0.1 else name
            assert rows(prepared, query, (given, long_data)) == rows(text, query, (given, name))
        assert all(now > then for now, then in zip(status(shards, "Com_stmt_execute"), before, strict=True))
        prepared.close()
        until(lambda: status(shards, "Prepared_stmt_count") == [0, 0, 0])


def test_types_that_the_client_sends_once_reach_every_shard(shards):
    with Asker(shards.node) as asker:
        number = asker.prepare("SELECT name FROM t WHERE id = ?")
        for code, types in (("<q", LONGLONG), ("<i", b"\3\0")):
            for place, key in enumerate(KEYS * 2):
                assert f"row{key}." in str(asker.execute(number, struct.pack(code, key), *([] if place else [types])))


def test_a_new_policy_and_a_revoked_privilege_apply_at_once(shards, client):
    run(client, "CREATE OR REPLACE USER reader IDENTIFIED BY 'x'", "GRANT SELECT ON relay.* TO reader")
    with connect(shards.node, "reader") as connection:
        prepared = connection.cursor(prepared=True)
        for change, count in (("ENABLE", 0), ("DISABLE", 1), ("ENABLE", 0), ("DISABLE", 1)):
            run(client, f"ALTER TABLE t {change} ROW LEVEL SECURITY")
            assert {len(rows(prepared, QUERY, (key, "x"))) for key in KEYS} == {count}
        run(client, "REVOKE SELECT ON relay.* FROM reader")
        with pytest.raises(mysql.connector.Error, match="1142"):
            rows(prepared, QUERY, (KEYS[-1], "x"))
