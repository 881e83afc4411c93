"""State that is lost with a backend connection is reported to the client, and never replaced by a wrong value."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import mysql.connector
import pymysql
import pytest

from tests.harness.statements import errno
from tests.router.failovers import fail_over
from tests.router.shards.support import answer, run, until

LOST = 1927
PARENTS = "CREATE TABLE p (id INT AUTO_INCREMENT PRIMARY KEY, v INT UNIQUE)"


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        (["INSERT INTO p (v) VALUES (2)"], [(2,)]),
        (["INSERT INTO p (v) VALUES (2) RETURNING id"], LOST),
        (["REPLACE INTO p (v) VALUES (2) RETURNING id", "SELECT * FROM p"], LOST),
        (["ANALYZE INSERT INTO p (v) VALUES (2)"], LOST),
        (["INSERT INTO p (v) VALUES (2), (1)"], LOST),
        (["LOAD DATA LOCAL INFILE '{file}' INTO TABLE p (v)"], LOST),
        (["CALL on_server()"], LOST),
        (["INSERT INTO c VALUES (1) RETURNING a", "INSERT INTO c VALUES (1)"], [(1,)]),
        (["SELECT LAST_INSERT_ID(7) FROM p"], [(7,)]),
        (["INSERT INTO p VALUES (50, @unset)", "INSERT IGNORE INTO p (v) VALUES (1)"], [(1,)]),
    ],
)
def test_the_insert_id_is_right_or_lost(group, client, tmp_path, statements, expected):
    (tmp_path / "rows").write_text("2\n")
    run(client, PARENTS, "CREATE TABLE c (a INT PRIMARY KEY)")
    run(client, "CREATE PROCEDURE on_server() INSERT INTO p (v) VALUES (LENGTH(COLUMN_CREATE('a', 1)))")
    with group.node.connect(database="relay", local_infile=True) as session:
        run(session, "INSERT INTO p (v) VALUES (1)")
        for statement in statements:
            assert answer(session, statement.format(file=tmp_path / "rows")) not in (1064, 1235)
        fail_over(group)
        assert answer(session, "SELECT LAST_INSERT_ID()") == expected


def test_an_insert_without_a_reply_loses_the_id(group, client):
    run(client, PARENTS, "INSERT INTO p (v) VALUES (1)")
    with group.node.connect(database="relay") as holder:
        run(holder, "BEGIN", "INSERT INTO p (v) VALUES (2)")
        client._execute_command(3, "INSERT INTO p (v) VALUES (2)")
        until(lambda: group.server.query("SELECT 1 FROM information_schema.processlist WHERE info LIKE 'INSERT INTO p %'"))
        fail_over(group)
    with pytest.raises(pymysql.MySQLError, match="1180"):
        client._read_query_result()
    run(client, "SELECT * FROM p")
    assert errno(client, "SELECT LAST_INSERT_ID()") == LOST


@pytest.mark.parametrize(
    ("before", "expected"),
    [(["BEGIN", "INSERT INTO p (v) VALUES (1)"], 1213), (["DO GET_LOCK('job', 0)"], LOST)],
)
@pytest.mark.parametrize("call", ["CALL careless()", "SELECT wrapped()"])
def test_a_handler_cannot_catch_a_loss(group, client, before, expected, call):
    handler = "DECLARE CONTINUE HANDLER FOR SQLEXCEPTION, 1213, 1927 SET @caught = 1"
    run(client, PARENTS, f"CREATE PROCEDURE careless() BEGIN {handler}; INSERT INTO p (v) VALUES (2); END")
    run(client, f"CREATE FUNCTION wrapped() RETURNS INT BEGIN {handler}; CALL careless(); RETURN 1; END", *before)
    fail_over(group)
    assert errno(client, call) == expected
    assert run(client, "COMMIT", "SELECT COUNT(*), @caught FROM p") == [(0, None)]
    run(client, f"BEGIN NOT ATOMIC {handler}; SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = {expected}; END")
    assert run(client, "SELECT @caught") == [(1,)]


def test_every_read_of_a_lost_value_is_an_error(group, client):
    run(
        client, PARENTS, "CREATE TABLE c (a INT)", "CREATE TABLE fired (a INT)", "CREATE VIEW v AS SELECT LAST_INSERT_ID() AS id",
        "CREATE FUNCTION f() RETURNS INT RETURN LAST_INSERT_ID()",
        "CREATE TRIGGER t BEFORE INSERT ON fired FOR EACH ROW SET NEW.a = LAST_INSERT_ID()",
        "CREATE PROCEDURE child() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO 0; INSERT INTO c VALUES (f()); END",
        "CREATE PROCEDURE changed() SELECT ROW_COUNT()", "CREATE PROCEDURE counted() SELECT FOUND_ROWS()",
    )  # fmt: skip
    of_id = [
        "SELECT f()", "SET @a = f()", "CALL child()", "SELECT * FROM v", "INSERT INTO fired VALUES (1)", "SELECT @@last_insert_id",
        "EXECUTE IMMEDIATE 'INSERT INTO c VALUES (LAST_INSERT_ID())'", "SHOW VARIABLES LIKE 'last_insert_id'",
        "INSERT INTO c VALUES (LAST_INSERT_ID())", "BEGIN NOT ATOMIC DECLARE a INT DEFAULT LAST_INSERT_ID(); END",
    ]  # fmt: skip
    reads = [*of_id, "CALL changed()", "CALL counted()", "GET DIAGNOSTICS @r = ROW_COUNT"]
    with ExitStack() as stack:
        sessions = {read: stack.enter_context(group.node.connect(database="relay")) for read in reads}
        for read, session in sessions.items():
            run(session, read, "INSERT INTO p VALUES (NULL, NULL)", "SELECT * FROM p")  # the first run caches its plan
        run(client, "DELETE FROM c", "DELETE FROM fired")
        fail_over(group)
        for read in of_id:
            run(sessions[read], "SET @other = 1", "SHOW VARIABLES LIKE 'sql_mode'")
        assert {read: answer(session, read) for read, session in sessions.items()} == dict.fromkeys(reads, LOST)
        assert run(client, "SELECT * FROM c UNION SELECT * FROM fired") == []
        assert [read for read in of_id if answer(sessions[read], read) != LOST] == []  # a retry must not store 0


def test_a_lost_value_stays_lost_until_it_is_replaced(group, client):
    run(client, PARENTS, "INSERT INTO p VALUES (NULL, 1)", "SELECT * FROM p")
    fail_over(group)
    run(client, "SET @a = 1", "DO 0")
    assert errno(client, "SELECT FOUND_ROWS()") == LOST
    assert dict(run(client, "SHOW VARIABLES"))["last_insert_id"] is None
    listed = "SELECT variable_value FROM information_schema.session_variables WHERE variable_name = 'last_insert_id'"
    assert run(client, listed) == [(None,)]
    assert run(client, "INSERT INTO p VALUES (NULL, 2)", "SELECT LAST_INSERT_ID()") == [(2,)]


@pytest.mark.parametrize("begin", ["BEGIN", "SET autocommit = 0"])
@pytest.mark.parametrize("told_by", ["INSERT INTO p (v) VALUES (2)", "SELECT * FROM p", "SELECT v, @planned FROM p"])
def test_savepoints_end_with_a_lost_transaction(group, client, begin, told_by):
    run(client, PARENTS, begin, "INSERT INTO p (v) VALUES (1)", "SAVEPOINT a")
    fail_over(group)
    assert errno(client, told_by) == 1213
    assert run(client, "SELECT @@in_transaction") == [(0,)]
    assert errno(client, "ROLLBACK TO a") == 1305


@pytest.mark.parametrize("value", ["v + SLEEP(2)", "slow()"])
def test_a_failover_during_create_select_leaves_all_rows_or_no_table(group, client, value):
    run(client, PARENTS, "INSERT INTO p (v) VALUES (1)")
    run(client, "CREATE FUNCTION slow() RETURNS INT BEGIN DO SLEEP(2); RETURN (SELECT v FROM p); END")
    with ThreadPoolExecutor(1) as pool:
        created = pool.submit(answer, client, f"CREATE TABLE copy SELECT {value} AS v FROM p")
        until(lambda: group.server.query("SELECT 1 FROM information_schema.tables WHERE table_name = 'copy'"))
        fail_over(group)
    expected = {1213: [1146], 1180: [1146, [(1,)]]}[created.result()] if created.result() else [[(1,)]]
    assert answer(client, "SELECT * FROM copy") in expected


def test_a_transaction_that_mariadbs_procedure_commits_has_ended(client):
    run(client, PARENTS, "CREATE PROCEDURE on_server() BEGIN DO COLUMN_CREATE('a', 1); COMMIT; END", "SET @zero = 0")
    run(client, "BEGIN", "INSERT INTO p (v) VALUES (1 + @zero)", "CALL on_server()")
    assert errno(client, "INSERT INTO p (v) VALUES (2 + @zero), (3), (1)") == 1062
    assert run(client, "SELECT v, @@in_transaction FROM p") == [(1, 0)]


@pytest.mark.parametrize("loses_connection", [True, False])
def test_a_session_returns_to_its_recreated_database(group, client, loses_connection):
    run(client, "CREATE TABLE t (v INT)", "INSERT INTO t VALUES (1)", "CREATE OR REPLACE DATABASE again")
    with group.node.connect(database="relay") as session:
        run(session, "SELECT * FROM t", "USE again", *["SELECT * FROM relay.t"] * loses_connection)
        run(client, "DROP DATABASE again")
        if loses_connection:
            fail_over(group)
            with group.node.connect(database="relay") as earlier_owner:
                run(earlier_owner, "SELECT * FROM t")
        assert run(session, "SELECT * FROM relay.t") == [(1,)]
        run(client, "CREATE DATABASE again", "CREATE TABLE again.t (v INT)")
        run(session, "INSERT INTO t VALUES (2)")
    assert run(client, "SELECT relay.t.v, again.t.v FROM relay.t, again.t") == [(1, 2)]
    run(client, "DROP DATABASE again")


@pytest.mark.parametrize(
    ("before", "after"),
    [("SET SESSION TRANSACTION READ ONLY", "SET SESSION TRANSACTION READ WRITE"), ("RENAME TABLE t TO u", "RENAME TABLE u TO t")],
)
def test_a_prepared_write_outlives_a_failover_during_which_it_is_invalid(group, client, before, after):
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE other (v INT)")
    login = {"port": group.node.port, "user": "root", "password": group.node.password, "database": "relay"}
    with mysql.connector.connect(host=group.node.host, autocommit=True, use_pure=True, **login) as session:
        prepared, text, insert = session.cursor(prepared=True), session.cursor(buffered=True), "INSERT INTO t VALUES (%s)"
        prepared.execute(insert, (1,))
        text.execute(before)
        text.execute("SELECT * FROM other")
        fail_over(group)
        text.execute("SELECT * FROM other")
        text.execute(after)
        prepared.execute(insert, (2,))
    assert run(client, "SELECT SUM(v) FROM t") == [(3,)]


@pytest.mark.parametrize("value", ["%s", "%s + (@unset IS NOT NULL)"], ids=["passed", "planned"])
def test_the_c_client_reports_a_lost_transaction_only_once(group, client, value):
    """The driver resets a statement before each execution, and its library never clears the error of a failed reset."""
    run(client, "CREATE TABLE t (v INT)")
    login = {"port": group.node.port, "user": "root", "password": group.node.password, "database": "relay"}
    with mysql.connector.connect(host=group.node.host, autocommit=True, use_pure=False, **login) as session:
        prepared, insert = session.cursor(prepared=True), f"INSERT INTO t VALUES ({value})"
        prepared.execute(insert, (1,))
        session.start_transaction()
        session.cursor().execute("INSERT INTO t VALUES (10)")
        fail_over(group)
        with pytest.raises(mysql.connector.Error, match="1213"):
            prepared.execute(insert, (100,))
        session.rollback()
        prepared.execute(insert, (2,))
    assert run(client, "SELECT SUM(v) FROM t") == [(3,)]
