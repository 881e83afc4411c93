"""Queries that a relay thread routes to their shards answer as planned ones do."""

from __future__ import annotations

import struct
from functools import partial
from random import Random

import pytest

from fauna import native
from fauna.wire.offload import STREAK_MIN
from tests.router.relaying import LONGLONG, STRING, Asker, runs_there
from tests.router.shards.support import ON, run, until

pytestmark = pytest.mark.skipif(not native.HAS_SOCKET_THREADS, reason="the threads exist only on Linux")
KEYS = [key for keys in ON for key in keys[:4]]
BY_KEY = "SELECT name FROM t WHERE id = {}".format


@pytest.fixture
def asker(shards, client):
    """Provide a client that has a connection to each shard."""
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(20), n INT DEFAULT 0)")
    run(client, "INSERT INTO t (id, name) VALUES " + ", ".join([f"({key}, 'row{key}.')" for key in KEYS]))
    with Asker(shards.node) as found:
        for key in KEYS:
            found.text(BY_KEY(key))
        yield found


def everywhere(asker, query=BY_KEY):
    return asker.offloaded(*[query(keys[0]) for keys in ON])


def test_each_kind_of_query_has_the_rows_of_the_planned_one(asker, client):
    run(
        client, "CREATE TABLE b (n INT PRIMARY KEY, word VARCHAR(9)) BROADCAST", "INSERT INTO b VALUES (0, 'zero')",
        "CREATE TABLE c (t BIGINT, line INT, PRIMARY KEY (t, line)) PARTITION BY KEY (t)", "INSERT INTO c SELECT id, id + 1 FROM t",
        "SET plan_all_statements = ON",
    )  # fmt: skip
    relayed = [
        "SELECT MAX(name) FROM t WHERE name <> 'row{1}.' AND n <> {1} AND id = {0}",
        "SELECT MAX(CONCAT(word, line)) FROM t JOIN c ON c.t = t.id JOIN b USING (n) WHERE t.id = {0} LIMIT 1",
        "SELECT MAX(word) FROM b WHERE n < {0}",
    ]
    others = [
        "SELECT MAX(name) FROM t WHERE id IN ({0}, {1})", "SELECT MAX(name) FROM t WHERE id = {0} OR id = {1}",
        "SELECT MAX(name) FROM t, c WHERE t.id = {0} AND c.t = {1}", "SELECT MAX(name) FROM t WHERE id = '{0}'",
    ]  # fmt: skip
    dice = Random(1)
    for query in relayed + others:
        texts = [query.format(*dice.choices(KEYS, k=2)) for _ in range(12)]
        asker.value(texts[0])
        if query in relayed:
            asker.offloaded(*texts[:2])
        else:
            everywhere(asker)
            for _ in range(STREAK_MIN + 2):
                asker.value(query.format(KEYS[0], KEYS[0]))
        for text in texts:
            [(expected,)] = run(client, text)
            assert expected is None or asker.value(text) == expected, text


def test_prepared_queries_and_their_types(asker):
    number = asker.prepare("SELECT name FROM t WHERE id = ?")
    for key in KEYS * 2:
        asker.execute(number, struct.pack("<q", key), LONGLONG)
    for types, encode in ((b"\3\0", partial(struct.pack, "<i")), (STRING, lambda key: b"\3%3d" % key)):
        asker.execute(number, struct.pack("<q", 1), LONGLONG)
        asker.offloaded(*[partial(asker.execute, number, struct.pack("<q", keys[0])) for keys in ON])
        assert all(f"row{key}." in str(asker.execute(number, struct.pack("<q", key))) for key in KEYS)
        for place, key in enumerate(KEYS * 2):
            assert f"row{key}." in str(asker.execute(number, encode(key), *([] if place else [types])))


def test_the_outcome_is_that_of_the_last_shard(asker):
    warns = "SELECT n / (n - n) FROM t WHERE id = {}".format
    asker.text(warns(0))
    for found, missing in ((ON[1][0], ON[2][9]), (ON[2][0], ON[0][9])):
        for keys, count in (((found, missing), "0"), ((missing, found), "1")):
            everywhere(asker, warns)
            for key in keys:
                asker.text(warns(key))
            assert asker.value("SELECT CONCAT(FOUND_ROWS(), @@warning_count)") == count * 2


def test_kill_and_failover_reach_the_shard_of_the_query(shards, asker, client):
    sleeps = "SELECT name FROM t WHERE id = {} AND SLEEP(n) = 0".format
    asker.text(sleeps(0))
    run(client, f"UPDATE t SET n = 100 WHERE id = {ON[2][1]}")
    everywhere(asker, sleeps).send(sleeps(ON[2][1]))
    runs_there(shards.shards[2], "SLEEP")
    run(client, f"KILL QUERY {asker.connection_id}")
    assert b"row" not in asker.told()  # an interrupted SLEEP returns 1
    everywhere(asker)
    shards.shards[1].slam()
    shards.shards[1].open_again()
    assert [asker.value(BY_KEY(key)) for key in KEYS] == [f"row{key}." for key in KEYS]


def test_rows_that_another_node_moves_are_found(shards, asker):
    other = shards.start_node("query2")

    def has_moved():
        assert [asker.value(BY_KEY(key)) for key in KEYS] == [f"row{key}." for key in KEYS]
        return "done" in other.query("CALL fauna.shards_status()")[0]

    try:
        for shard in (2, 0):
            everywhere(asker)
            other.query(f"CALL fauna.shards_move('0-4095', {shard})")
            until(has_moved, every_s=0)
    finally:
        other.stop()
        shards.forget_other_nodes()
