"""State that is lost with a backend connection is reported to the client, and never replaced by a wrong value."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack

import mysql.connector
import pymysql
import pytest
from pymysql.constants import COMMAND

from tests.harness.statements import errno
from tests.router.application import POLICY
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
        (["INSERT INTO c VALUES (1) RETURNING a", "INSERT INTO c VALUES (1)"], [(1,)]),
        (["SELECT LAST_INSERT_ID(7) FROM p"], [(7,)]),
        (["INSERT INTO p VALUES (50, @unset)", "INSERT IGNORE INTO p (v) VALUES (1)"], [(1,)]),
    ],
)
def test_the_insert_id_is_right_or_lost(group, client, tmp_path, statements, expected):
    (tmp_path / "rows").write_text("2\n")
    run(client, PARENTS, "CREATE TABLE c (a INT PRIMARY KEY)")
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


def test_a_delete_after_a_failover_and_a_rollback_hits_the_temporary_table(group, root):
    run(root, "CREATE TEMPORARY TABLE t (a INT)", "INSERT INTO t VALUES (1)")
    fail_over(group)
    assert run(root, "ROLLBACK", "DELETE FROM t", "SELECT ROW_COUNT()") == [(1,)]
    assert group.node.query("SELECT COUNT(*) FROM relay.t") == ((3,),)


def test_a_failover_while_row_security_is_enabled(group, root, application):
    run(root, POLICY[0])
    storing = "SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT version + 1 INTO%'"
    with ThreadPoolExecutor(1) as pool, group.server.connect() as blocker:
        run(blocker, "BEGIN", "SELECT 1 FROM fauna_cluster.catalog_version FOR UPDATE")
        enabling = pool.submit(answer, root, POLICY[1])
        until(lambda: group.server.query(storing))
        group.slam()
        run(blocker, "COMMIT")
        group.open_again()
    if enabling.result() == 1180:
        run(root, POLICY[1])
    else:
        assert enabling.result() == []
    assert run(application, "SELECT v FROM t") == [(10,)]


def _begin_upload(client):
    client._read_timeout = 60
    client._execute_command(COMMAND.COM_QUERY, "LOAD DATA LOCAL INFILE 'rows' INTO TABLE t (v)")
    assert client._read_packet().is_load_local_packet()


@pytest.mark.parametrize(("start", "expected"), [("DO 0", 1180), ("BEGIN", 1213), ("SET autocommit = 0", 1213)])
def test_a_failover_during_load_data_keeps_the_connection(group, root, start, expected):
    run(root, start)
    _begin_upload(root)
    root.write_packet(b"1\n" * 1000)
    until(lambda: group.server.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'LOAD DATA%'"))
    fail_over(group)
    root.write_packet(b"2\n" * 1000)
    root.write_packet(b"")
    with pytest.raises(pymysql.MySQLError) as lost:
        root._read_packet()
    assert lost.value.args[0] == expected
    assert run(root, "SELECT COUNT(*) FROM t") == [(3,)]


def test_mariadbs_error_1180_ends_the_whole_transaction(group, root):
    """MariaDB 10.11 rolls back and reports 1180 when SKIP LOCKED meets a lock with a timeout of 0."""
    run(root, "CREATE TABLE w (v INT)", "CREATE TEMPORARY TABLE e (v INT)", "SET innodb_lock_wait_timeout = 0")
    with group.node.connect(database="relay") as holder:
        run(holder, "BEGIN", "DELETE FROM t")
        run(root, "BEGIN", "INSERT INTO w VALUES (5)", "INSERT INTO e VALUES (5)")
        answer(root, "SELECT id, @n FROM t FOR UPDATE SKIP LOCKED")
        answer(root, "COMMIT")
    assert run(root, "SELECT v FROM w") == run(root, "SELECT v FROM e")


@pytest.mark.parametrize("planned", [False, True])
def test_a_deadlock_on_the_auto_increment_lock_ends_the_transaction(group, root, planned):
    """MariaDB rolls the victim back but answers 1467, after which the rest of the transaction must not commit."""
    run(
        root, "CREATE TABLE w (v INT)", f"SET plan_all_statements = {planned}", "BEGIN", "SELECT * FROM t WHERE id = 3 FOR UPDATE"
    )
    with group.server.connect(database="relay") as other, ThreadPoolExecutor() as pool:
        run(other, "BEGIN", "INSERT INTO w SELECT seq FROM seq_1_to_100")  # the heavier transaction survives
        copying = pool.submit(run, other, "REPLACE INTO t (id) SELECT IF(seq = 1, NULL, 3) FROM seq_1_to_2")
        until(
            lambda: group.server.query("SELECT 1 FROM information_schema.INNODB_TRX WHERE trx_state = 'LOCK WAIT'"), every_s=0.2
        )
        assert errno(root, "INSERT INTO t (v) VALUES (0)") == (1213 if planned else 1467)
        copying.result()
    if not planned:
        assert errno(root, "INSERT INTO w VALUES (0)") == 1213
    assert run(root, "SELECT @@in_transaction") == [(0,)]


def test_a_file_is_read_no_faster_than_the_data_node_loads_it(group, root):
    """A row lock stops MariaDB at the first line. The query node must then stop reading instead of buffering the file."""
    line, sent = b"1" + b" " * 1022 + b"\n", []

    def upload():
        for _ in range(128):
            sent.append(root.write_packet(line * 1024))
        root.write_packet(b"")
        return root._read_packet().is_ok_packet()

    def has_stalled():
        before = len(sent)
        return wait([uploading], 0.5).done or len(sent) == before > 0

    with group.node.connect(database="relay") as holder, ThreadPoolExecutor() as threads:
        run(holder, "BEGIN", "SELECT * FROM t FOR UPDATE")
        _begin_upload(root)
        uploading = threads.submit(upload)
        try:
            until(has_stalled)
            assert len(sent) < 100
        finally:
            run(holder, "COMMIT")
        assert uploading.result()
    assert run(root, "SELECT COUNT(*) FROM t") == [(3 + 128 * 1024,)]
