"""Limits that concern a client's connection hold on a server and on a query node alike."""

from __future__ import annotations

import io
from concurrent.futures import ThreadPoolExecutor

import mysql.connector
import pymysql
import pytest
from pymysql.constants.CLIENT import MULTI_STATEMENTS

from tests.harness import faunadb
from tests.harness.statements import errno
from tests.router.shards.support import run, until

ACCOUNT = {"user": "limited", "password": "pw", "database": "limits"}


@pytest.fixture(scope="module", params=["server", "query node"])
def deployed(request):
    if request.param == "query node":
        cluster = request.getfixturevalue("_cluster")
        cluster.forget_other_nodes()
        yield cluster.node
    else:
        with faunadb.start() as server:
            yield server


@pytest.fixture
def root(deployed):
    with deployed.database("limits"), deployed.connect(database="limits") as root:
        run(root, "CREATE TABLE t (id INT PRIMARY KEY, b LONGBLOB)", "INSERT INTO t (id) SELECT seq FROM seq_1_to_300")
        run(root, "CREATE USER limited IDENTIFIED VIA mysql_native_password USING PASSWORD('pw')", "GRANT ALL ON t TO limited")
        run(root, "SET innodb_lock_wait_timeout = 20")
        yield root
        run(root, "DROP USER limited")


def is_running(root, word):
    return any(word in (row[7] or "") for row in run(root, "SHOW FULL PROCESSLIST"))


def all_results(client, text):
    with client.cursor() as cursor:
        cursor.execute(text)
        while cursor.nextset():
            pass


def test_an_idle_transaction_is_ended(deployed, root):
    with deployed.connect(**ACCOUNT) as client:
        run(client, "SET idle_transaction_timeout = 1", "BEGIN", "UPDATE t SET b = 'idle' WHERE id = 1")
        assert run(root, "SELECT b FROM t WHERE id = 1 FOR UPDATE") == [(None,)]


def test_killing_a_client_that_does_not_read_frees_its_locks(deployed, root):
    client = deployed.connect(**ACCOUNT)
    run(client, "SET net_write_timeout = 600", "BEGIN", "UPDATE t SET b = 'frozen' WHERE id = 1")
    client._execute_command(pymysql.constants.COMMAND.COM_QUERY, "SELECT REPEAT('x', 1000) FROM t a, t b LIMIT 40000")
    client._sock.recv(1)
    run(root, f"KILL {client.thread_id()}")
    assert run(root, "SELECT b FROM t WHERE id = 1 FOR UPDATE") == [(None,)]
    client._force_close()


def test_each_statement_of_a_text_sees_a_revocation(deployed, root):
    with deployed.connect(**ACCOUNT, client_flag=MULTI_STATEMENTS) as client, ThreadPoolExecutor() as pool:
        run(root, "BEGIN", "UPDATE t SET b = '' WHERE id = 1")
        text = pool.submit(all_results, client, "SELECT id FROM t WHERE id = 1 FOR UPDATE; SELECT b FROM t")
        with deployed.connect(database="limits") as other:
            until(lambda: run(other, "SELECT * FROM information_schema.innodb_lock_waits"), every_s=0.2)
            run(other, "REVOKE SELECT ON t FROM limited")
        run(root, "COMMIT")
        with pytest.raises(pymysql.OperationalError, match="1142"):
            text.result()


def test_each_statement_of_a_text_counts_toward_the_hourly_limit(deployed, root):
    run(root, "ALTER USER limited WITH MAX_QUERIES_PER_HOUR 10")
    with deployed.connect(**ACCOUNT, client_flag=MULTI_STATEMENTS) as client, pytest.raises(pymysql.MySQLError, match="1226"):
        all_results(client, "SELECT id FROM t WHERE id = 1;" * 20)


def test_long_data_is_limited_by_max_allowed_packet(deployed, root):
    options = {"host": deployed.host, "port": deployed.port, "autocommit": True, "use_pure": True, **ACCOUNT}
    run(root, "SET @before = @@GLOBAL.max_allowed_packet", "SET GLOBAL max_allowed_packet = 262144")
    try:
        with mysql.connector.connect(**options) as client, client.cursor(prepared=True) as cursor:
            with pytest.raises(mysql.connector.Error, match="max_allowed_packet"):
                cursor.execute("UPDATE t SET b = ? WHERE id = 1", (io.BytesIO(bytes(1_000_000)),))
            cursor.execute("UPDATE t SET b = ? WHERE id = 1", (io.BytesIO(bytes(200_000)),))
    finally:
        run(root, "SET GLOBAL max_allowed_packet = @before")
    assert run(root, "SELECT LENGTH(b) FROM t WHERE id = 1") == [(200_000,)]


def test_a_slow_condition_of_show_can_be_killed(deployed, root):
    with deployed.connect(**ACCOUNT) as client, ThreadPoolExecutor() as pool:
        endless = "SELECT SUM(a.id ^ b.id ^ c.id ^ d.id ^ e.id) FROM t a, t b, t c, t d, t e"
        show = pool.submit(errno, client, f"SHOW VARIABLES WHERE ({endless})")
        until(lambda: show.done() or is_running(root, endless))
        run(root, f"KILL QUERY {client.thread_id()}")
        assert show.result() == 1317


@pytest.mark.parametrize("how", ["text", "prepared", "long data", "hex", "computed", "view"])
def test_a_boolean_search_with_thousands_of_groups_is_answered(deployed, root, how):
    run(root, "CREATE TABLE notes (a TEXT, FULLTEXT (a)) SELECT 'abc' a", "GRANT ALL ON limits.* TO limited")
    query = "SELECT a FROM notes WHERE MATCH (a) AGAINST (%s IN BOOLEAN MODE)"
    options = {"host": deployed.host, "port": deployed.port, "autocommit": True, "use_pure": True, "ssl_disabled": True}
    with (
        mysql.connector.connect(**options, **ACCOUNT) as client,
        client.cursor(prepared=how in ("prepared", "long data")) as cursor,
    ):
        cursor.execute(query, ("abc",))  # the route of a plain string must not serve the other forms
        cursor.fetchall()
        for count in [1] * (80 if how in ("text", "prepared") else 1) + [4000, 1]:  # repetition invites a relay thread
            search = "(abc) " * count
            if how == "view":
                cursor.execute(f"CREATE OR REPLACE VIEW found AS {query}", (search,))
                cursor.execute("SELECT a FROM found")
            elif how in ("hex", "computed"):
                cursor.execute(query % (f"0x{search.encode().hex()}" if how == "hex" else f"REPEAT('(abc) ', {count})"))
            else:
                cursor.execute(query, (io.BytesIO(search.encode()) if how == "long data" else search,))
            assert cursor.fetchall() == [("abc",)]
