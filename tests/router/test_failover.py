"""Failover as a client of a query node sees it."""

from __future__ import annotations

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.harness.statements import errno, run
from tests.router.cluster import Cluster
from tests.router.failovers import failover
from tests.router.shards.support import until

LOST = "the transaction is rolled back; try restarting transaction"


def test_between_two_statements_nobody_notices(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a INT)", "INSERT INTO t VALUES (7)", "SET @a = 1.50, @b = 'ü', time_zone = '+02:00'")
    run(client, "SELECT @c := MAX(a) FROM t")
    with failover(group):
        found = run(client, "SELECT a, @a, @b, @c, @@time_zone, DATABASE() FROM t")
    assert [str(value) for value in found[0]] == ["7", "1.50", "ü", "7", "+02:00", "relay"]


def test_who_asks_a_machine_that_is_gone_goes_to_the_next_primary(group: Cluster, client: pymysql.Connection) -> None:
    group.backend.silent = True
    group.slam()
    threading.Timer(1.5, lambda: (setattr(group.backend, "silent", False), group.open_again())).start()
    began_s = time.monotonic()
    assert run(client, "SELECT 7") == ((7,),)
    assert 1 < time.monotonic() - began_s < 10


def test_a_transaction_is_lost_and_may_be_tried_again(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a INT)")
    for statement in ("INSERT INTO t VALUES (2)", "COMMIT"):
        run(client, "BEGIN", "INSERT INTO t VALUES (1)")
        with failover(group), pytest.raises(pymysql.err.OperationalError, match=LOST) as lost:
            run(client, statement)
        assert lost.value.args[0] == 1213
        assert run(client, "SELECT COUNT(*) FROM t") == ((0,),)


def test_a_rollback_has_nothing_to_complain_of(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a INT)", "BEGIN", "INSERT INTO t VALUES (1)")
    with failover(group):
        run(client, "ROLLBACK")
    assert run(client, "SELECT COUNT(*) FROM t") == ((0,),)


def test_a_read_is_done_again(group: Cluster, client: pymysql.Connection) -> None:
    with failover(group, after_s=0.3):
        assert run(client, "SELECT SLEEP(1), 7") == ((0, 7),)


def test_of_a_lost_answer_to_a_write_nobody_knows(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a INT)")
    with (
        failover(group, after_s=0.3),
        pytest.raises(pymysql.err.OperationalError, match="may or may not have been committed") as lost,
    ):
        run(client, "INSERT INTO t SELECT SLEEP(1)")
    assert lost.value.args[0] == 1180
    run(client, "SELECT COUNT(*) FROM t")


def test_what_no_other_connection_can_have_is_named_once(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TEMPORARY TABLE own (a INT)", "CREATE TABLE t (a INT)", "LOCK TABLES t WRITE")
    with failover(group), pytest.raises(pymysql.err.OperationalError, match="was lost: locks of LOCK TABLES"):
        run(client, "SELECT 1")
    assert run(client, "SELECT COUNT(*) FROM own, t") == ((0,),)


def test_a_query_that_keeps_losing_its_server_is_given_up(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a INT)", "INSERT INTO t VALUES (1)")
    killed = set()

    def kill_next() -> bool:
        running = group.server.query("SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT COUNT(*) FROM t F%'")
        for (number,) in running:
            if number not in killed:
                killed.add(number)
                group.server.query(f"KILL {number}")
        return query.done()

    with group.node.connect(database="relay") as holder, ThreadPoolExecutor() as pool:
        run(holder, "BEGIN", "UPDATE t SET a = 2")
        query = pool.submit(errno, client, "SELECT COUNT(*) FROM t FOR UPDATE")
        until(kill_next)
    assert (query.result(), len(killed)) == (1317, 3)


@pytest.mark.parametrize("lock", ["DO GET_LOCK('job', 0)", "LOCK TABLES t WRITE"])
@pytest.mark.parametrize("following", ["TRUNCATE t", "ALTER TABLE t ADD b INT", "CREATE USER too_late", "UNLOCK TABLES"])
def test_nothing_is_changed_before_lost_locks_are_reported(group, client, lock, following):
    run(client, "CREATE TABLE t (a INT)", "INSERT INTO t VALUES (7)", lock)
    with failover(group):
        assert errno(client, following) == 1927
    assert run(client, "SELECT * FROM t") == ((7,),)


def test_unlock_tables_does_not_acknowledge_a_lost_transaction(group, client):
    run(client, "CREATE TABLE t (a INT)", "SET autocommit = 0", "LOCK TABLES t WRITE", "INSERT INTO t VALUES (7)")
    with failover(group):
        assert [errno(client, "UNLOCK TABLES") for _ in range(2)] == [1213, 1927]
    assert run(client, "UNLOCK TABLES", "SELECT COUNT(*) FROM t") == ((0,),)


def test_a_chained_transaction_stays_read_only(group, client):
    run(client, "CREATE TABLE t (a INT)", "START TRANSACTION READ ONLY", "SELECT * FROM t")
    with failover(group):
        run(client, "ROLLBACK AND CHAIN")
    assert errno(client, "INSERT INTO t VALUES (1)") == 1792
    assert errno(client, "START TRANSACTION READ ONLY, READ WRITE") == 1064


def test_a_lost_insert_id_is_reported_for_the_variable_too(group, client):
    run(client, "CREATE TABLE t (a INT AUTO_INCREMENT PRIMARY KEY)", "DO LAST_INSERT_ID(9)", "INSERT INTO t VALUES (NULL)")
    with failover(group):
        assert errno(client, "SELECT @@identity") == 1927
    assert errno(client, "INSERT INTO t VALUES (LAST_INSERT_ID() + 100)") == 1927
    assert run(client, "INSERT INTO t VALUES (NULL)", "SHOW VARIABLES LIKE 'last_insert_id'")[0][1] == "2"
