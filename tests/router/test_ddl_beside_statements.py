"""DDL does not change the triggers, routines and views under a session that is using them."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor, wait

import pymysql
import pytest

from tests.harness import faunadb
from tests.router.shards.support import errno, run, until

WAITING = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'"
LOGGING = "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO log VALUES (NEW.v)"


@pytest.fixture(scope="module")
def standalone():
    with faunadb.start() as server:
        yield server


@pytest.fixture(params=["cluster", "standalone"])
def server(request):
    if request.param == "cluster":
        return request.getfixturevalue("group").node
    found = request.getfixturevalue("standalone")
    found.query("CREATE OR REPLACE DATABASE relay")
    return found


@pytest.mark.parametrize(("start", "end"), [("LOCK TABLES t WRITE", "UNLOCK TABLES"), ("BEGIN", "COMMIT")], ids=["lock", "write"])
@pytest.mark.parametrize(
    ("before", "change", "logged"), [(LOGGING, "DROP TRIGGER g", [(1,), (2,)]), ("DO 0", LOGGING, [(3,)])], ids=["drop", "create"]
)
def test_trigger_ddl_waits_for_the_table(server, start, end, before, change, logged):
    with server.connect(database="relay") as a, server.connect(database="relay") as b, ThreadPoolExecutor() as pool:
        run(a, "CREATE TABLE t (v INT)", "CREATE TABLE log (v INT)", before, start, "INSERT INTO t VALUES (1)")
        try:
            changing = pool.submit(run, b, change)
            assert not wait([changing], 0.2).done
            run(a, "INSERT INTO t VALUES (2)")
        finally:
            run(a, end)
        changing.result()
        assert run(a, "INSERT INTO t VALUES (3)", "SELECT v FROM log ORDER BY v") == logged


def test_trigger_ddl_under_lock_tables_needs_a_write_lock(server):
    with server.connect(database="relay") as a:
        run(a, "CREATE TABLE t (v INT)", "CREATE TABLE log (v INT)", LOGGING, "CREATE TABLE u (v INT)", "SET autocommit = 0")
        for lock, number in (("u WRITE", 1100), ("t READ", 1099)):
            run(a, f"LOCK TABLES {lock}")
            assert errno(a, "DROP TRIGGER g") == number
        assert run(a, "LOCK TABLES t WRITE", "DROP TRIGGER g", "SELECT @@in_transaction") == [(0,)]


def test_trigger_ddl_times_out_and_restarts_the_writes_behind_it(group, client):
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE log (v INT)", "BEGIN", "INSERT INTO t VALUES (1)")
    with group.node.connect(database="relay") as b, group.node.connect(database="relay") as c, ThreadPoolExecutor() as pool:
        try:
            with pytest.raises(pymysql.MySQLError, match="1205"):
                run(b, "SET lock_wait_timeout = 0", LOGGING)
            creating = pool.submit(run, b, "SET lock_wait_timeout = 60", LOGGING)
            until(lambda: group.server.query(WAITING))
            writing = pool.submit(run, c, "INSERT INTO t VALUES (2)")
            until(lambda: len(group.server.query(WAITING)) == 2)
        finally:
            run(client, "COMMIT")
        assert not (creating.result() or writing.result())
    assert run(client, "SELECT v FROM log") == [(2,)]
