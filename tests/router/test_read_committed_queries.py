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
]


@pytest.fixture(scope="module", params=[1, 2], ids=["one shard", "two shards"])
def node(request):
    with sharded_cluster(request.param) as cluster, cluster.node.connect() as client:
        run(client, "CREATE DATABASE bank", "USE bank")
        for name in ("debit", "credit"):
            run(client, f"CREATE TABLE {name} (id INT PRIMARY KEY, v INT)")
            run(client, f"INSERT INTO {name} VALUES " + ", ".join(f"({number}, 0)" for number in range(ACCOUNTS)))
        yield cluster.node


@pytest.mark.parametrize("query", TOTALS)
def test_a_total_has_whole_transfers_and_the_own_change(node, query):
    done = threading.Event()

    def transfer():
        chance = random.Random(0)
        with node.connect(database="bank") as other:
            while not done.is_set():
                number = chance.choice([1, chance.randrange(ACCOUNTS)])
                changes = [
                    f"UPDATE {name} SET v = v {sign} 1 WHERE id = {number}" for name, sign in (("debit", "-"), ("credit", "+"))
                ]
                run(other, "BEGIN", *changes, "COMMIT")

    with node.connect(database="bank") as client, ThreadPoolExecutor(1) as threads:
        run(client, "SET plan_all_statements = ON, tx_isolation = 'READ-COMMITTED', sql_select_limit = 1", "BEGIN")
        run(client, "INSERT INTO debit VALUES (100, 7)", "INSERT INTO credit VALUES (100, 0)")
        transfers = threads.submit(transfer)
        try:
            found = [(*run(client, query), *run(client, "SHOW WARNINGS")) for _ in range(40)]
        finally:
            done.set()
        transfers.result()
    assert set(found) == {((0 if "id = 1" in query else 7,),)}


def test_a_query_with_an_effect_runs_once(node):
    with node.connect(database="bank") as client:
        run(client, "SET tx_isolation = 'READ-COMMITTED', @n = 0", "BEGIN")
        assert len(answer(client, "SELECT @n := @n + 1 FROM debit JOIN credit USING (id)")) == ACCOUNTS
        assert run(client, "SELECT @n") == [(ACCOUNTS,)]
