"""Clients' XA transactions on clusters of one and three shards. The golden scripts cover the states and errors."""

from __future__ import annotations

import os
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from random import Random

import pymysql
import pytest

from tests.harness import NotAvailable
from tests.harness.statements import errno
from tests.router.cluster import sharded_cluster
from tests.router.shards.support import ON, is_settled, on_each, run, until, waits_for_lock

pytestmark = pytest.mark.configurations("_cluster")

A, B, C = KEYS = [keys[0] for keys in ON]
TRANSFER = f"UPDATE t SET n = n - 1 WHERE id = {B}", f"UPDATE t SET n = n + 1 WHERE id = {C}"
BALANCES = f"SELECT n FROM t ORDER BY FIELD(id, {A}, {B}, {C})"


@pytest.fixture(scope="module", params=[1, 3])
def _cluster(request):
    try:
        with sharded_cluster(request.param) as found:
            yield found
    except NotAvailable as reason:
        pytest.skip(str(reason))


@pytest.fixture
def shards(_cluster):
    with _cluster.node.connect() as connection:
        run(connection, "SET lock_wait_timeout = 20", "CREATE OR REPLACE DATABASE relay", "USE relay")
        run(connection, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t VALUES ({A}, 0), ({B}, 0), ({C}, 0)")
    return _cluster


@pytest.fixture(scope="module")
def _second(_cluster):
    with _cluster.start_node("query2") as node:
        yield node


@pytest.fixture
def second(shards, _second):
    return _second if _second.alive() else _second.restart()


def prepare(node, *statements):
    """Leave the prepared transaction 'x' without a session."""
    with node.connect(database="relay") as connection:
        run(connection, "XA START 'x'", *statements, "XA END 'x'", "XA PREPARE 'x'")


def end(shards, connection, statement):
    until(lambda: all(free for [free] in shards.server.query("SELECT IS_FREE_LOCK(claim) FROM fauna_cluster.xa_records")))
    run(connection, statement)


def generations(shards):
    return on_each(shards, "SELECT generation FROM fauna_cluster.shard_state")


def fail_over(shards):
    for shard in shards.shards:
        shard.slam()
        shard.open_again()


@contextmanager
def paused(node):
    os.kill(node.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(node.pid, signal.SIGCONT)


@pytest.mark.parametrize("ending, moved", [("COMMIT", 1), ("ROLLBACK", 0)])
def test_another_query_node_ends_it_without_disturbing_other_transactions(shards, client, second, ending, moved):
    prepare(second, *TRANSFER)
    before = generations(shards)
    assert run(client, "XA RECOVER") == [(1, 1, 0, b"x")] and errno(client, "XA START 'x'") == 1440
    assert run(client, BALANCES) == [(0,)] * 3 and errno(client, f"SELECT * FROM t WHERE id = {C} FOR UPDATE NOWAIT") == 1205
    end(shards, client, f"XA {ending} 'x'")
    assert run(client, BALANCES) == [(0,), (-moved,), (moved,)] and run(client, "XA RECOVER") == []
    assert generations(shards) == before
    until(lambda: is_settled(shards) and not shards.server.query("SELECT 1 FROM fauna_cluster.xa_records"))


def test_a_writer_that_waits_while_the_query_node_dies_does_not_overtake_it(shards, client, second):
    def add_ten():
        while True:
            try:
                return run(client, f"UPDATE t SET n = n + 10 WHERE id = {C}")
            except pymysql.MySQLError as problem:
                assert problem.args[0] == 1213

    run(client, "XA START 'x'", "XA END 'x'", "XA ROLLBACK 'x'")
    shards.leave_xa_mode()
    run(client, *[f"UPDATE t SET n = n + 0 WHERE id = {C}"] * 100)  # with one shard, a relay thread now forwards these
    prepare(second, *TRANSFER)
    before = generations(shards)[-1]
    with ThreadPoolExecutor() as threads, shards.node.connect() as manager:
        adding = threads.submit(add_ten)
        waits_for_lock(shards.shards[-1])
        second.kill()
        until(lambda: generations(shards)[-1] != before)
        waits_for_lock(shards.shards[-1])
        end(shards, manager, "XA COMMIT 'x'")
        adding.result()
    assert run(client, BALANCES) == [(0,), (-1,), (11,)]


def test_it_has_its_rows_and_locks_after_a_failover(shards, client):
    run(client, "CREATE TABLE log (n INT)", "SET lock_wait_timeout = 0")
    run(client, "CREATE TABLE child (id SERIAL PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE)")
    prepare(
        shards.node, *TRANSFER, "INSERT INTO log VALUES (1), (2), (3)", "UPDATE log SET n = 5 WHERE n = 2",
        "SAVEPOINT s", "DELETE FROM log", "ROLLBACK TO s", "DELETE FROM log WHERE n = 3",
        f"INSERT INTO child (t) VALUES ({A}), ({B})", f"DELETE FROM t WHERE id = {A}",
    )  # fmt: skip
    before = generations(shards)
    fail_over(shards)
    until(lambda: all(old != new for old, new in zip(before, generations(shards), strict=True)))
    assert errno(client, f"SELECT * FROM t WHERE id = {C} FOR UPDATE NOWAIT") == 1205
    assert errno(client, "ALTER TABLE log DROP n, ADD m INT") == 1205
    fail_over(shards)
    end(shards, client, "XA COMMIT 'x'")
    assert run(client, BALANCES) == [(-1,), (1,)] and run(client, "SELECT * FROM child") == [(2, B)]
    assert run(client, "SELECT n FROM log ORDER BY n") == [(1,), (5,)]


def test_a_failover_before_prepare_rolls_it_back(shards, client):
    run(client, "XA START 'x'", *TRANSFER, "XA END 'x'")
    fail_over(shards)
    assert errno(client, "XA PREPARE 'x'") == 1402
    assert run(client, "XA RECOVER") == [] and run(client, BALANCES) == [(0,)] * 3


def test_the_victim_of_a_deadlock_can_only_roll_back(shards, client):
    with shards.node.connect(database="relay") as older, ThreadPoolExecutor() as threads:
        run(older, "BEGIN", *[TRANSFER[0]] * 5)
        run(client, "XA START 'x'", TRANSFER[1])
        waiting = threads.submit(run, older, TRANSFER[1], "ROLLBACK")
        waits_for_lock(shards.shards[-1])
        assert [errno(client, each) for each in (TRANSFER[0], BALANCES, "XA COMMIT 'x' ONE PHASE")] == [1213, 1399, 1614]
        waiting.result()


def test_named_locks_and_temporary_tables_stay_with_the_session(shards, client):
    run(client, "DO GET_LOCK('mine', 0)", "CREATE TEMPORARY TABLE temp (n INT)", "INSERT INTO temp VALUES (7)")
    run(client, "XA START 'x'", "UPDATE t SET n = (SELECT n FROM temp)", "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'")
    assert run(client, "SELECT RELEASE_LOCK('mine')") == [(1,)] and run(client, BALANCES) == [(7,)] * 3
    run(client, "XA START 'x'", "DELETE FROM temp", "XA END 'x'")
    assert errno(client, "XA PREPARE 'x'") == 1235
    assert run(client, "XA ROLLBACK 'x'", "SELECT n FROM temp") == [(7,)]


def test_xa_mode_ends_when_it_is_idle(shards, client):
    run(client, "XA START 'x'", *TRANSFER, "XA END 'x'")
    shards.leave_xa_mode()
    run(client, "XA PREPARE 'x'")
    assert shards.server.query("SELECT is_settled FROM fauna_cluster.xa_mode") == ((1,),)
    run(client, "XA COMMIT 'x'")


@pytest.mark.long
@pytest.mark.parametrize("_cluster", [3], indirect=True)
def test_a_reader_waits_while_only_some_branches_have_committed(shards, client, second):
    prepare(second, *TRANSFER)
    until(lambda: shards.server.query("SELECT IS_FREE_LOCK(claim) FROM fauna_cluster.xa_records") == ((1,),))
    with ThreadPoolExecutor() as threads, shards.node.connect() as manager:
        with paused(second):
            shards.shards[1].slam()
            shards.shards[1].open_again()
            committing = threads.submit(run, manager, "XA COMMIT 'x'")
            until(lambda: on_each(shards, "SELECT n FROM relay.t") == [[(0,)], [(-1,)], [(0,)]])
            run(client, "SET innodb_lock_wait_timeout = 1")
            assert errno(client, BALANCES) == 1205
        committing.result()
    assert run(client, BALANCES) == [(0,), (-1,), (1,)]


@pytest.mark.long
def test_transfers_under_failovers_are_applied_as_the_manager_has_decided(shards, client, second):
    def succeeds(node, *statements):
        with node.connect(database="relay") as connection:
            try:
                return [run(connection, *statements)]
            except pymysql.MySQLError as problem:
                assert problem.args[0] in (1180, 1213, 1397, 1402, 1429), problem
                return None

    def manage(seed):
        random, committed = Random(seed), 0
        for number in range(int(os.environ.get("FAUNA_XA_ROUNDS", "25"))):
            xid, nodes = f"{seed}.{number}", (shards.node, second)
            work = f"XA START '{xid}'", *TRANSFER, f"XA END '{xid}'", f"XA PREPARE '{xid}'"
            commits = bool(succeeds(random.choice(nodes), *work)) and random.random() < 0.8
            while xid.encode() in [row[3] for row in shards.node.query("XA RECOVER")]:
                succeeds(random.choice(nodes), f"XA {'COMMIT' if commits else 'ROLLBACK'} '{xid}'")
            committed += commits
        return committed

    random = Random(0)
    with ThreadPoolExecutor() as threads:
        managers = [threads.submit(manage, seed) for seed in range(3)]
        while not all(each.done() for each in managers):
            assert succeeds(shards.node, "SELECT SUM(n) FROM t") in (None, [[(0,)]])
            if random.random() < 0.04:
                shard = random.choice(shards.shards)
                shard.slam()
                shard.open_again()
    total = sum([each.result() for each in managers])
    until(lambda: is_settled(shards))
    assert total and run(client, BALANCES) == [(0,), (-total,), (total,)]
