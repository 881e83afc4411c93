"""Sequences and KILL while a write waits for a replica's acknowledgement."""

from concurrent.futures import ThreadPoolExecutor, wait

import pytest
from pymysql.constants import CLIENT

from tests.harness import mariadb
from tests.harness.statements import errno
from tests.router.cluster import cluster
from tests.router.shards.support import run, until

UNACKNOWLEDGED = "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '%semi-sync ACK%' AND INFO LIKE '%{}%'"


@pytest.fixture(scope="module")
def logging_cluster():
    options = ("--log-bin=binlog", "--binlog-format=ROW", "--rpl-semi-sync-master-wait-point=AFTER_SYNC")
    with mariadb.start(*options, "--rpl-semi-sync-master-timeout=600000") as server, cluster(server) as found:
        found.node.query("CREATE DATABASE d")
        yield found


@pytest.mark.parametrize("start", ["DO 0", "BEGIN"])
def test_cached_values_wait_for_the_acknowledgement(logging_cluster, start):
    server, node = logging_cluster.server, logging_cluster.node
    with node.connect(database="d") as a, node.connect(database="d") as b, ThreadPoolExecutor() as pool:
        run(a, "CREATE OR REPLACE SEQUENCE s CACHE 5", start)
        run(b, "SELECT * FROM s", start)
        server.query("SET GLOBAL rpl_semi_sync_master_enabled = ON")  # without a replica, nothing is acknowledged
        try:
            reserving = pool.submit(run, a, "SELECT NEXTVAL(s)")
            until(lambda: server.query(UNACKNOWLEDGED.format("NEXTVAL")))
            following = pool.submit(run, b, "SELECT NEXTVAL(s)")
            assert not wait([reserving, following], 0.3).done
        finally:
            server.query("SET GLOBAL rpl_semi_sync_master_enabled = OFF")
        assert (reserving.result(), following.result()) == ([(1,)], [(2,)])


def test_an_error_leaves_the_sequence_free(logging_cluster):
    node = logging_cluster.node
    with node.connect(database="d") as a, node.connect(database="d") as b:
        run(a, "CREATE SEQUENCE short MAXVALUE 2", "BEGIN", "DO NEXTVAL(short), NEXTVAL(short)")
        assert errno(a, "SELECT NEXTVAL(short)") == errno(b, "SELECT NEXTVAL(short)") == 4084


def test_kill_between_two_statements_of_a_text_ends_the_reply(logging_cluster):
    server, node = logging_cluster.server, logging_cluster.node
    with node.connect(database="d", client_flag=CLIENT.MULTI_STATEMENTS, read_timeout=60) as a, ThreadPoolExecutor() as pool:
        run(a, "CREATE TABLE halved (id INT PRIMARY KEY)")
        server.query("SET GLOBAL rpl_semi_sync_master_enabled = ON")
        try:
            writing = pool.submit(errno, a, "INSERT INTO halved VALUES (1); INSERT INTO halved VALUES (2)")
            until(lambda: server.query(UNACKNOWLEDGED.format("halved")))
            [[thread]] = server.query(UNACKNOWLEDGED.format("halved"))
            server.query(f"KILL QUERY {thread}")  # the query node's KILL arrives at this point only by chance
        finally:
            server.query("SET GLOBAL rpl_semi_sync_master_enabled = OFF")
        until(lambda: server.query(f"SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = {thread} AND COMMAND = 'Sleep'"))
        node.query(f"KILL QUERY {a.thread_id()}")
        assert writing.result(30) == 2013  # the first result was sent, so no error can follow
    assert node.query("SELECT * FROM d.halved") == ((1,),)


@pytest.mark.parametrize(("start", "value", "expected"), [("BEGIN", "@v", 1213), ("DO 0", "1", 1180)], ids=["planned", "passed"])
def test_a_failover_after_kill_is_reported(logging_cluster, start, value, expected):
    server, node = logging_cluster.server, logging_cluster.node
    with node.connect(database="d") as a, server.connect() as holder, ThreadPoolExecutor() as pool:
        run(a, "CREATE OR REPLACE TABLE held (id INT PRIMARY KEY, v INT)", "INSERT INTO held VALUES (1, 0)", "SET @v = 1", start)
        run(holder, "BEGIN", "SELECT * FROM d.held FOR UPDATE")
        writing = pool.submit(errno, a, f"UPDATE held SET v = {value}")
        until(lambda: server.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE '%held%' AND DB = 'd'"))
        server.query("SET GLOBAL rpl_semi_sync_master_enabled = ON")
        try:
            node.query(f"KILL QUERY {a.thread_id()}")
            until(lambda: server.query(UNACKNOWLEDGED.format("kills")))
            logging_cluster.slam()
        finally:
            server.query("SET GLOBAL rpl_semi_sync_master_enabled = OFF")
            logging_cluster.open_again()
        assert writing.result() == expected
        assert run(a, "SELECT @@in_transaction, v FROM held") == [(0, 0)]
