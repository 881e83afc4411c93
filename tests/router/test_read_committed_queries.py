"""A planned query inside a READ COMMITTED transaction sees one committed state, and the transaction's own changes."""

from __future__ import annotations

import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.router.cluster import sharded_cluster
from tests.router.shards.support import answer, run

ACCOUNTS = 40
TOTALS = [
    "SELECT (SELECT SUM(v) FROM debit) + (SELECT SUM(v) FROM credit)",
    "SELECT SUM(ABS(d.v + c.v)) FROM debit d JOIN credit c USING (id)",
    "SELECT SUM(v) FROM (SELECT v FROM debit WHERE id = 1 UNION ALL SELECT v FROM credit WHERE id = 1) both_sides",
    "SELECT SUM(ABS(v + (SELECT v FROM credit WHERE credit.id = debit.id))) FROM debit",
    "SELECT (SELECT SUM(v) FROM debit) + (SELECT SUM(v) FROM credit) FROM one FOR UPDATE",
    "SELECT s FROM one, (SELECT SUM(v) + (SELECT SUM(v) FROM credit) AS s FROM debit) total LOCK IN SHARE MODE",
]


@pytest.fixture(scope="module", params=[1, 2], ids=["one shard", "two shards"])
def cluster(request):
    with sharded_cluster(request.param) as cluster, cluster.node.connect() as client:
        run(client, "CREATE DATABASE bank", "USE bank")
        for name in ("debit", "credit"):
            run(client, f"CREATE TABLE {name} (id INT PRIMARY KEY, v INT)")
            run(client, f"INSERT INTO {name} VALUES " + ", ".join(f"({number}, 0)" for number in range(ACCOUNTS)))
        run(client, "CREATE TABLE one (id INT PRIMARY KEY) SELECT 1 AS id")
        run(client, "CREATE TABLE factor (id INT PRIMARY KEY) SINGLE", "INSERT INTO factor VALUES (1)")
        yield cluster


@pytest.fixture
def node(cluster):
    return cluster.node


@pytest.mark.parametrize("query", TOTALS)
def test_a_total_has_whole_transfers_and_the_own_change(node, query):
    with node.connect(database="bank") as client:
        run(client, "SET plan_all_statements = ON, tx_isolation = 'READ-COMMITTED', sql_select_limit = 1", "BEGIN")
        run(client, "INSERT INTO debit VALUES (100, 7)", "INSERT INTO credit VALUES (100, 0)")
        assert answers_beside_transfers(node, client, query) == {((0 if "id = 1" in query else 7,),)}


@pytest.mark.parametrize("query", TOTALS[-2:])
def test_an_autocommit_locking_read_sees_whole_transfers(node, query):
    with node.connect(database="bank") as client:
        run(client, "SET plan_all_statements = ON, tx_isolation = 'READ-COMMITTED'")
        assert answers_beside_transfers(node, client, query) == {((0,),)}


def answers_beside_transfers(node, client, query):
    """Return the distinct results of a query, each with its warnings. Some transfers span shards."""
    done = threading.Event()

    def transfer():
        chance = random.Random(0)
        with node.connect(database="bank") as other:
            while not done.is_set():
                number = chance.choice([1, chance.randrange(ACCOUNTS)])
                run(other, "BEGIN", f"UPDATE debit SET v = v - 1 WHERE id = {number}")
                run(other, f"UPDATE credit SET v = v + 1 WHERE id = {(number + spread) % ACCOUNTS}", "COMMIT")
                run(other, "BEGIN", f"UPDATE credit SET v = v - 1 WHERE id = {(number + spread) % ACCOUNTS}")
                run(other, f"UPDATE credit SET v = v + 1 WHERE id = {number}", "COMMIT")

    spread = 7 * ("FROM one" in query)
    with ThreadPoolExecutor(1) as threads:
        transfers = threads.submit(transfer)
        try:
            found = {(*run(client, query), *run(client, "SHOW WARNINGS")) for _ in range(30)}
        finally:
            done.set()
        transfers.result()
    return found


def test_a_query_with_an_effect_runs_once(node):
    with node.connect(database="bank") as client:
        run(client, "SET tx_isolation = 'READ-COMMITTED', @n = 0", "BEGIN")
        assert len(answer(client, "SELECT @n := @n + 1 FROM debit JOIN credit USING (id)")) == ACCOUNTS
        assert run(client, "SELECT @n") == [(ACCOUNTS,)]


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("SELECT paused(v) + (SELECT v FROM credit WHERE credit.id = debit.id) FROM debit WHERE id = 1", [(0,)]),
        ("SELECT total()", [(0,)]),
        ("CALL shown(debited(), credited())", 1020),
        ("SET @a = debited(), @b = credited()", 1020),
        ("CALL shown_alone(debited() + credited())", [(0,)]),
        ("SELECT (@v := paused(v)) + (SELECT v FROM credit WHERE credit.id = debit.id) FROM debit WHERE id = 1", 1020),
    ],
)
def test_a_transfer_during_a_stored_function_is_seen_whole_or_refused(cluster, query, expected):
    node = cluster.node
    with ThreadPoolExecutor(1) as threads, node.connect(database="bank") as client, node.connect(database="bank") as other:
        run(other, "CREATE OR REPLACE FUNCTION paused(n INT) RETURNS INT RETURN n * (SELECT id FROM factor)")
        total = (
            "DECLARE n INT; SET n = (SELECT paused(v) FROM debit WHERE id = 1); RETURN n + (SELECT v FROM credit WHERE id = 1)"
        )
        run(other, f"CREATE OR REPLACE FUNCTION total() RETURNS INT BEGIN {total}; END")
        for name, selected in (("debited", "paused(v) INTO n FROM debit"), ("credited", "v INTO n FROM credit")):
            body = f"DECLARE n INT; SELECT {selected} WHERE id = 1; RETURN n"
            run(other, f"CREATE OR REPLACE FUNCTION {name}() RETURNS INT BEGIN {body}; END")
        run(other, "CREATE OR REPLACE PROCEDURE shown(a INT, b INT) SELECT a + b")
        run(other, "CREATE OR REPLACE PROCEDURE shown_alone(a INT) SELECT a")
        run(client, "SET tx_isolation = 'READ-COMMITTED'", "BEGIN")
        with cluster.holding_up(b"`factor`") as is_held:
            reading = threads.submit(answer, client, query)
            assert is_held.wait(30)
            run(other, "BEGIN", "UPDATE debit SET v = v - 1 WHERE id = 1", "UPDATE credit SET v = v + 1 WHERE id = 1", "COMMIT")
        assert reading.result(60) == expected


def test_a_function_reads_its_own_writes(node):
    body = "DECLARE n INT; SET n = (SELECT v FROM tally); UPDATE tally SET v = v + 1; RETURN n + (SELECT v FROM tally)"
    with node.connect(database="bank") as client:
        run(client, "CREATE TABLE tally (id INT PRIMARY KEY, v INT) SELECT 1 AS id, 0 AS v")
        run(client, f"CREATE FUNCTION bump() RETURNS INT BEGIN {body}; END", "SET tx_isolation = 'READ-COMMITTED'", "BEGIN")
        assert sorted(run(client, "SELECT bump() FROM debit WHERE id < 3")) == [(1,), (3,), (5,)]
