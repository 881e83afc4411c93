"""A real cluster with several shards, whose primaries, agents and query node are killed or paused under load.

FAUNA_DRILL_ROUNDS sets the number of faults.
"""

from __future__ import annotations

import os
import signal
from functools import partial
from random import Random

import pymysql
import pytest

from tests.harness.local_cluster import running
from tests.router.shards import bank
from tests.router.shards.support import run, until

ROUNDS = int(os.environ.get("FAUNA_DRILL_ROUNDS", "8"))
FAULTS = ("kill primary", "kill query node", "kill machine", "pause primary", "switchover", "alter")


def inject(cluster, fault, shard, number):
    if fault == "alter":
        with cluster.connect(database="bank", read_timeout=300) as client:
            run(client, f"ALTER TABLE accounts MODIFY balance {('BIGINT', 'INT')[number // len(FAULTS) % 2]} NOT NULL")
    elif fault == "kill query node":
        os.kill(next(node["pid"] for node in cluster.nodes().values() if node["kind"] == "query"), signal.SIGKILL)
    elif fault == "switchover":
        cluster.run("switchover", "--shard", str(shard))
    elif fault == "pause primary":
        name = cluster.primary(shard)
        cluster.run("pause", name)
        until(lambda: cluster.primary(shard) != name, 120, every_s=1)
        if cluster.nodes()[name]["state"] == "silent":  # its agent may have killed it meanwhile
            cluster.run("resume", name)
    else:
        cluster.run("kill", "primary", "--shard", str(shard), *["--machine"] * (fault == "kill machine"))


def is_whole(cluster):
    data = [node for node in cluster.nodes().values() if node["kind"] == "data"]
    return all(
        node["role"] in ("primary", "replica") and node.get("lag_ms") is not None or node["role"] == "primary" for node in data
    )


@pytest.mark.long
@pytest.mark.timeout(ROUNDS * 300 + 600)
def test_faults_lose_nothing_and_show_no_half_transfer(tmp_path):
    random = Random(ROUNDS)
    with running(tmp_path / "cluster", 2, "--coordinator", "etcd") as cluster:
        with cluster.connect() as client:
            run(client, "CREATE DATABASE bank", "USE bank")
            bank.create(client)
        connect = partial(cluster.connect, database="bank", read_timeout=120)
        with bank.Bank(connect, faults=True) as clients:
            for number in range(ROUNDS):
                before = len(clients.acknowledged)
                until(lambda before=before: len(clients.acknowledged) > before + 20 or clients.problems, 240, every_s=0.2)
                until(lambda: is_whole(cluster), 240, every_s=1)
                cluster.run("resume")  # ten failovers in an hour would pause them
                fault, shard = FAULTS[number % len(FAULTS)], random.randrange(2)
                print(
                    f"round {number}: {fault} on shard {shard}; {len(clients.acknowledged)} transfers, errors {dict(clients.errors)}",
                    flush=True,
                )
                inject(cluster, fault, shard, number)
            before = len(clients.acknowledged)
            until(lambda: len(clients.acknowledged) > before + 20, 240, every_s=0.2)
        with connect() as client:
            clients.audit(client)
        print(f"{len(clients.acknowledged)} transfers, {len(clients.doubtful)} in doubt, {clients.sums} sums")


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("count", [1, 2])
def test_a_prepared_xa_transaction_keeps_its_locks_through_real_faults(tmp_path, count):
    def outcome(*statements):
        try:
            with cluster.connect(database="d", read_timeout=120) as client:
                return run(client, *statements)
        except pymysql.MySQLError as problem:
            return problem.args[0]

    def is_locked():
        found = outcome("SET innodb_lock_wait_timeout = 0", "UPDATE t SET n = n + 10")
        assert found != [], "a write has overtaken the prepared transaction"
        return found == 1205

    with running(tmp_path / "cluster", count, "--coordinator", "etcd") as cluster:
        with cluster.connect() as client:
            run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, n INT)")
            run(client, "INSERT INTO t SELECT seq, 0 FROM seq_1_to_9")
            run(client, "XA START 'x'", "UPDATE t SET n = 1", "XA END 'x'", "XA PREPARE 'x'")
        for fault in ("switchover", "kill query node", "kill primary"):
            until(lambda: is_whole(cluster), 240, every_s=1)
            inject(cluster, fault, 0, 0)
            until(is_locked, 240, every_s=0.2)
        until(lambda: outcome("XA COMMIT 'x'") in ([], 1397) and outcome("XA RECOVER") == [], 240, every_s=0.5)
        assert outcome("SELECT n FROM t") == [(1,)] * 9
