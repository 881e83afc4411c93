"""Idle clients use no more backend connections than the pool allows."""

from __future__ import annotations

import time
from contextlib import ExitStack

import pytest

from fauna.router.shards.groups import SHARED_MAX
from tests.harness import mariadb
from tests.harness.statements import run
from tests.router.cluster import Cluster, cluster


def connections(group: Cluster) -> int:
    """Count the query node's backend connections."""
    return len(group.backend.sessions.by_connection)


def test_idle_clients_share_the_pool() -> None:
    """The cluster is its own, because the shared one may still have connections of the replica pool at the same proxy."""
    with mariadb.start() as server, cluster(server) as group, ExitStack() as held:
        group.node.query("CREATE DATABASE relay")
        clients = [held.enter_context(group.node.connect(database="relay")) for _ in range(SHARED_MAX + 20)]
        for client in clients:
            assert run(client, "SELECT 1") == ((1,),)
        assert connections(group) <= SHARED_MAX


@pytest.mark.long
def test_two_thousand_that_have_left_something_behind_do_in_time(group: Cluster) -> None:
    with ExitStack() as held:
        clients = []
        for number in range(2000):
            clients.append(held.enter_context(group.node.connect(database="relay")))
            run(clients[-1], "SELECT 1" if number % 10 else f"SET @a = {number}")
        deadline = time.monotonic() + 60
        while connections(group) > SHARED_MAX:
            assert time.monotonic() < deadline
            time.sleep(0.5)
        for number in range(0, 2000, 10):
            assert run(clients[number], "SELECT @a") == ((number,),)


def test_the_last_id_is_a_clients_own_at_any_connection(group: Cluster) -> None:
    group.node.query("CREATE TABLE relay.t (id INT AUTO_INCREMENT PRIMARY KEY)")
    with ExitStack() as held:
        clients = [held.enter_context(group.node.connect(database="relay")) for _ in range(2 * SHARED_MAX + 20)]
        for client in clients[:SHARED_MAX]:
            run(client, "INSERT INTO t VALUES ()")
        passed_through = ("SELECT id FROM t LIMIT 1", "SELECT LAST_INSERT_ID()")
        for statements in (passed_through, ("SELECT LAST_INSERT_ID() FROM t LIMIT 1",), passed_through):
            found = [run(client, *statements)[0][0] for client in clients]
            assert found == [*range(1, SHARED_MAX + 1), *[0] * (SHARED_MAX + 20)]
