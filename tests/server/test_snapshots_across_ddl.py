"""Transactions that stay open while another client alters, rebuilds or truncates a table."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.harness import faunadb
from tests.router.shards.support import run

pytestmark = pytest.mark.configurations("server")

REBUILDS = ["ALTER TABLE t FORCE", "ALTER TABLE t DROP x, FORCE"]
REPLACEMENTS = [*REBUILDS, "TRUNCATE t"]
IN_PLACE = ["ALTER TABLE t ADD KEY (v)", "ALTER TABLE t ADD w INT", "ALTER TABLE t DROP x, ALGORITHM=INSTANT"]


@pytest.fixture(scope="module", params=["1-online", "4-online", "1-blocking", "4-blocking"])
def server(request):
    shards, path = request.param.split("-")
    with faunadb.start("--shards", shards, "--online-ddl-min-rows", "1" if path == "online" else "1000") as server:
        yield server


@pytest.fixture
def clients(server):
    with server.connect() as other:
        run(other, "DROP DATABASE IF EXISTS d", "CREATE DATABASE d", "USE d")
        run(other, "CREATE TABLE o (id INT PRIMARY KEY, v INT)", "INSERT INTO o VALUES (1, 1)")
        run(other, "CREATE TABLE t (id INT PRIMARY KEY, v INT, u INT UNIQUE, x INT)")
        run(other, "INSERT INTO t SELECT seq, seq, seq, 0 FROM seq_1_to_20")
        with server.connect(database="d") as client:
            yield client, other


def must_ask_for_a_retry(client, *statements):
    with pytest.raises(pymysql.OperationalError) as raised:
        run(client, *statements)
    assert raised.value.args[0] in (1213, 1412)


@pytest.mark.parametrize("ddl", [*REPLACEMENTS, "ALTER TABLE t DROP x, ALGORITHM=INSTANT"])
@pytest.mark.parametrize(
    "write",
    [
        "UPDATE t SET v = 50 WHERE id = 1",
        "UPDATE t SET v = 50 WHERE id = 2",
        "DELETE FROM t WHERE v = 1",
        "SELECT v FROM t FOR UPDATE",
        "INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE v = 50",
    ],
)
def test_ddl_does_not_hide_a_write_conflict(clients, ddl, write):
    client, other = clients
    run(client, "BEGIN", "SELECT v FROM t")
    run(other, "UPDATE t SET v = 70 WHERE id = 1", "DELETE FROM t WHERE id = 2", "SET lock_wait_timeout = 0", ddl)
    must_ask_for_a_retry(client, write)


@pytest.mark.parametrize("ddl", REPLACEMENTS)
@pytest.mark.parametrize("isolation", ["ON", "OFF"])
def test_a_fixed_snapshot_never_shows_the_new_table(clients, ddl, isolation):
    client, other = clients
    run(client, f"SET innodb_snapshot_isolation = {isolation}", "START TRANSACTION WITH CONSISTENT SNAPSHOT")
    run(other, "UPDATE t SET v = 70 WHERE id = 1", ddl)
    must_ask_for_a_retry(client, "INSERT INTO t (id) SELECT seq FROM seq_30_to_50", "SELECT v FROM t")


@pytest.mark.parametrize("ddl", [*REBUILDS, *IN_PLACE])
@pytest.mark.parametrize("first", ["UPDATE o SET v = 2 WHERE v = 1", "SELECT v FROM o"])
@pytest.mark.parametrize("write", ["UPDATE t SET v = v + 1 WHERE v = 70", "UPDATE t SET v = v + 1, u = 99 WHERE u = 1"])
def test_a_transaction_whose_reads_are_unchanged_writes_the_new_table(server, clients, ddl, first, write):
    client, other = clients
    run(client, "BEGIN", first)
    run(other, ddl, "UPDATE t SET v = 70 WHERE id = 1")
    run(client, write, "COMMIT")
    assert server.query("SELECT v FROM d.t WHERE id = 1")[0][0] == 71


def test_inserts_without_a_primary_key_go_on_beside_rebuilds(server, clients):
    _, other = clients
    run(other, "CREATE TABLE heap (n INT)")
    ended = threading.Event()

    def insert():
        with server.connect(database="d") as client:
            count = 0
            while not ended.is_set():
                run(client, "INSERT INTO heap VALUES (1)")
                count += 1
            return count

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(insert) for _ in range(3)]
        try:
            run(other, *["ALTER TABLE heap FORCE"] * 15)
        finally:
            ended.set()
    assert run(other, "SELECT COUNT(*) FROM heap") == [(sum(each.result() for each in writers),)]
