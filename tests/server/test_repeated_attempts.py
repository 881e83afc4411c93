"""A statement that waits for a lock runs again. Its first attempt must leave nothing in the session."""

from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.harness import faunadb
from tests.router.shards.support import run, until

_PATIENT = "SET innodb_lock_wait_timeout = 3600, lock_wait_timeout = 3600"


@pytest.fixture(scope="module", params=["1", "4"])
def server(request):
    with faunadb.start("--shards", request.param) as started:
        yield started


@pytest.fixture
def client(server):
    with server.connect() as connection:
        run(connection, "CREATE OR REPLACE DATABASE d", "USE d", "CREATE TABLE p (id INT PRIMARY KEY, n INT)")
        run(connection, "INSERT INTO p VALUES (1, 1)")
        yield connection


def after_a_wait(server, client, statement):
    with ThreadPoolExecutor(1) as threads, server.connect() as holder:
        run(holder, "BEGIN", "UPDATE d.p SET n = 9 WHERE id = 1")
        waiting = threads.submit(run, client, statement)
        until(lambda: server.query("SELECT COUNT(*) FROM information_schema.INNODB_LOCK_WAITS")[0][0])
        run(holder, "COMMIT")
        waiting.result(60)


def test_system_variables(server, client):
    run(
        client,
        """CREATE FUNCTION f() RETURNS INT BEGIN
            DECLARE before_ TEXT DEFAULT @@time_zone;
            SET time_zone = '+05:00'; UPDATE p SET n = n + 1 WHERE id = 1; SET time_zone = before_; RETURN 1; END""",
        "SET time_zone = '+01:00'",
    )
    after_a_wait(server, client, "DO f()")
    assert run(client, "SELECT @@time_zone, n FROM p") == [("+01:00", 10)]


def test_lastval(server, client):
    run(client, "CREATE SEQUENCE s", "CREATE TABLE q (id INT PRIMARY KEY, last INT, next INT)", "DO NEXTVAL(s)")
    run(client, "CREATE TRIGGER counts AFTER INSERT ON q FOR EACH ROW UPDATE p SET n = n + 1 WHERE id = 1")
    after_a_wait(server, client, "INSERT INTO q VALUES (1, LASTVAL(s), NEXTVAL(s))")
    assert run(client, "SELECT last, next = LASTVAL(s) FROM q") == [(1, 1)]


@pytest.mark.parametrize("begin", ["DO 0", "BEGIN"])
@pytest.mark.parametrize("create", ["CREATE", "CREATE OR REPLACE"])
def test_temporary_tables(server, client, begin, create):
    run(
        client,
        "CREATE OR REPLACE TABLE p (id INT PRIMARY KEY, n INT) SINGLE",  # a new temporary table commits on one shard only
        "INSERT INTO p VALUES (1, 1)",
    )
    run(
        client,
        f"""CREATE FUNCTION f() RETURNS INT BEGIN
            {create} TEMPORARY TABLE w (a INT); INSERT INTO w VALUES (4);
            UPDATE p SET n = n + (SELECT SUM(a) FROM w) WHERE id = 1; DROP TEMPORARY TABLE w; RETURN 1; END""",
        "SET innodb_snapshot_isolation = OFF",
        "DO 0" if create == "CREATE" else "CREATE TEMPORARY TABLE w (b TEXT)",
        begin,
    )
    after_a_wait(server, client, "DO f()")
    assert run(client, "SELECT n FROM p") == [(13,)]


@pytest.mark.parametrize("hides", ["writer", "holder"])
def test_a_temporary_table_does_not_exempt_a_view_from_table_locks(server, client, hides):
    run(client, "CREATE VIEW v AS SELECT * FROM p", "SET lock_wait_timeout = 0")
    with server.connect() as holder:
        run(client if hides == "writer" else holder, "CREATE TEMPORARY TABLE d.p (a INT)")
        run(holder, "LOCK TABLES d.p WRITE" if hides == "writer" else "LOCK TABLES d.v WRITE")
        with pytest.raises(pymysql.OperationalError, match="1205"):
            run(client, "UPDATE v SET n = 2" if hides == "writer" else "UPDATE p SET n = 2")


def test_a_client_with_a_temporary_table_leaves_while_another_holds_the_write_lock(server, client):
    with server.connect() as leaving:
        ((number,),) = run(leaving, "CREATE TEMPORARY TABLE d.own (a INT)", _PATIENT, "SELECT CONNECTION_ID()")
        run(client, "BEGIN", "CREATE TEMPORARY TABLE w (a INT)")
    until(lambda: not run(client, f"SELECT 1 FROM information_schema.PROCESSLIST WHERE id = {number}"))
    assert run(client, "COMMIT", "SELECT COUNT(*) FROM w") == [(0,)]


@pytest.mark.parametrize("timing", ["BEFORE", "AFTER"])
@pytest.mark.parametrize(("errno", "timeout_s"), [(1213, 0), (1205, 0), (1205, 1)])
def test_a_handler_in_a_trigger_cannot_catch_a_lock_error(server, client, timing, errno, timeout_s):
    run(
        client,
        "CREATE TABLE q (id INT)",
        "INSERT INTO p VALUES (2, 2), (3, 3)",
        f"""CREATE TRIGGER counts {timing} INSERT ON q FOR EACH ROW BEGIN
            DECLARE CONTINUE HANDLER FOR SQLEXCEPTION SET @caught = 1; UPDATE p SET n = n + 1 WHERE id = NEW.id; END""",
        f"SET innodb_lock_wait_timeout = {timeout_s}",
        "BEGIN",
        "SELECT * FROM p",
    )
    with server.connect() as other:
        run(other, "BEGIN", "UPDATE d.p SET n = 9 WHERE id = 1", "COMMIT" if errno == 1213 else "DO 0")
        with pytest.raises(pymysql.OperationalError, match=str(errno)):
            run(client, "INSERT INTO q VALUES (2), (1), (3)")
    assert run(client, "COMMIT", "SELECT (SELECT COUNT(*) FROM q), SUM(n) FROM p WHERE id > 1") == [(0, 5)]


def test_a_handler_in_a_function_catches_a_signal_with_the_number_of_a_lock_error(client):
    run(
        client,
        """CREATE FUNCTION f() RETURNS INT BEGIN
            DECLARE EXIT HANDLER FOR 1213 RETURN 1; SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1213; RETURN 0; END""",
    )
    assert run(client, "SELECT f()") == [(1,)]
