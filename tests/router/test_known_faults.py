"""Regression tests for faults that query nodes once had: wrong variables, lost session state and refused statements."""

from __future__ import annotations

import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack

import pymysql
import pytest
from pymysql.constants import CLIENT, COMMAND

from fauna.cli import main
from fauna.cli.cluster_data_check import _connections
from fauna.cluster.consistency.definitions import stored_tables
from fauna.router.shards.groups import SHARED_MAX
from tests.harness import faunadb
from tests.harness.statements import errno
from tests.importing.sources import uri
from tests.router.failovers import fail_over
from tests.router.shards.support import answer, run, until

ACCOUNT = {"user": "application", "password": "pw", "database": "relay"}
TABLE = (
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT, s VARCHAR(50))",
    "INSERT INTO t (v, s) VALUES (10, 'a'), (20, 'b'), (30, 'c')",
)
POLICY = ("CREATE POLICY low ON t USING (v = 10)", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")


@pytest.fixture
def root(group):
    """Provide root's connection to a database with the table `t`."""
    group.forget_other_nodes()
    with group.node.connect(database="relay", client_flag=CLIENT.MULTI_STATEMENTS, local_infile=True) as connection:
        run(connection, *TABLE)
        yield connection


@pytest.fixture
def application(group, root):
    """Provide a connection of an account whose privileges cover only that database."""
    run(root, "CREATE USER application IDENTIFIED BY 'pw'", "GRANT ALL ON relay.* TO application")
    with group.node.connect(**ACCOUNT, client_flag=CLIENT.MULTI_STATEMENTS) as connection:
        yield connection
    group.node.query("DROP USER application")


def last_result(connection, text):
    """Run a text of several statements, and return the rows of the last."""
    with connection.cursor() as cursor:
        cursor.execute(text)
        rows = cursor.fetchall()
        while cursor.nextset():
            rows = cursor.fetchall()
    return [*rows]


@pytest.mark.parametrize(("version", "of_accounts"), [("!101116", [(0,)]), ("M!101115", [(0,)]), ("!101114", 1142)])
def test_a_version_comment_reveals_neither_hidden_rows_nor_accounts(root, application, version, of_accounts):
    run(root, *POLICY)
    assert run(application, f"SELECT 10 /*{version} UNION SELECT v FROM t */") == [(10,)]
    assert answer(application, f"SELECT 0 /*{version} UNION SELECT 1 FROM fauna_cluster.accounts */") == of_accounts


@pytest.mark.parametrize(
    "assignment",
    ["SELECT MAX(v) INTO @m FROM t", "SELECT @m := MAX(v) FROM t", "SET @m = (SELECT MAX(v) FROM t)", "CALL highest(@m)"],
)
def test_set_computes_with_a_variable_that_a_query_assigned(root, assignment):
    run(root, "CREATE PROCEDURE highest(OUT n INT) SELECT MAX(v) INTO n FROM t")
    assert run(root, assignment, "SET @n = @m + 1", "SELECT @n") == [(31,)]
    assert run(root, "SET @m = 1", assignment, "SET @n = @m + 1", "SELECT @n") == [(31,)]


VARIABLES = {
    "copied id": (["INSERT INTO t () VALUES ()", "SET @id = LAST_INSERT_ID()", "SET @parent = @id", "SELECT @parent"], [(4,)]),
    "last_insert_id": (["INSERT INTO t () VALUES ()", "SET @l = @@last_insert_id", "SELECT @l"], [(4,)]),
    "identity": (["INSERT INTO t () VALUES ()", "SET @l = @@identity", "SELECT @l"], [(4,)]),
    "warning_count": (["SELECT v / 0 FROM t", "SET @l = @@warning_count", "SELECT @l"], [(3,)]),
    "in_transaction": (["BEGIN", "DELETE FROM t", "SET @l = @@in_transaction", "SELECT @l"], [(1,)]),
    "collation": (
        ["SET NAMES utf8mb4 COLLATE utf8mb4_unicode_ci", "ALTER TABLE t MODIFY s VARCHAR(50) COLLATE utf8mb4_unicode_ci",
         "SET @s = 'a'", "SELECT v, COLLATION(@s) FROM t WHERE s = @s"],
        [(10, "utf8mb4_unicode_ci")],
    ),
    "found rows": (["SELECT SQL_CALC_FOUND_ROWS @m := v FROM t LIMIT 1", "SELECT FOUND_ROWS()"], [(3,)]),
    "row count": (["UPDATE t SET v = (@m := v + 1)", "SELECT ROW_COUNT()"], [(3,)]),
    "warnings": (["SELECT v / 0 INTO @m FROM t WHERE id = 1", "SHOW WARNINGS"], [("Warning", 1365, "Division by 0")]),
}  # fmt: skip


@pytest.mark.parametrize("name", VARIABLES)
def test_an_assignment_sees_and_keeps_the_sessions_state(root, name):
    statements, expected = VARIABLES[name]
    assert run(root, *statements) == expected


# name -> the statements before the other clients run, those afterwards, and the result or error of the last one
CROWDED = {
    "failed call": (["SET autocommit = 0"], ["INSERT INTO pair VALUES (2)", "COMMIT", "SELECT * FROM pair"], [(1,), (2,)]),
    "out parameter": (["CALL seven(@out)"], ["SELECT @out"], [(7,)]),
    "trigger's variable": (["INSERT INTO fired VALUES (8)"], ["SELECT @who"], [(8,)]),
    "procedure's lock": (["CALL locking()"], ["SELECT IS_USED_LOCK('called') = CONNECTION_ID()"], [(1,)]),
    "insert's lock": (
        ["INSERT INTO locked VALUES (GET_LOCK('inserted', 0))"], ["SELECT IS_USED_LOCK('inserted') = CONNECTION_ID()"], [(1,)]
    ),
    "explicit id": (["INSERT INTO ids VALUES (NULL)", "INSERT INTO ids VALUES (500)"], ["SELECT LAST_INSERT_ID()"], [(1,)]),
    "read only": (["SET TRANSACTION READ ONLY"], ["INSERT INTO locked VALUES (2)"], 1792),
    "insert_id": (["SET insert_id = 900"], ["INSERT INTO t (v) VALUES (0)", "SELECT id FROM t WHERE v = 0"], [(900,)]),
    "procedure's temporary table": (["CALL scratch()"], ["SELECT * FROM own"], [(5,)]),
}  # fmt: skip


def test_sessions_keep_their_state_while_other_clients_take_the_pool(group, root):
    run(
        root, *[f"CREATE TABLE {name} (id INT AUTO_INCREMENT PRIMARY KEY)" for name in ("pair", "fired", "locked", "ids")],
        "CREATE PROCEDURE half_done() BEGIN INSERT INTO pair VALUES (1); SIGNAL SQLSTATE '45000'; END",
        "CREATE PROCEDURE seven(OUT n INT) SET n = 7", "CREATE PROCEDURE locking() DO GET_LOCK('called', 0)",
        "CREATE PROCEDURE scratch() CREATE TEMPORARY TABLE own SELECT 5 AS n",
        "CREATE TRIGGER firing BEFORE INSERT ON fired FOR EACH ROW SET @who = NEW.id",
    )  # fmt: skip
    with ExitStack() as stack:
        sessions = {name: stack.enter_context(group.node.connect(database="relay")) for name in CROWDED}
        for name, (before, _, _) in CROWDED.items():
            run(sessions[name], "SELECT * FROM t", *before)
        assert errno(sessions["failed call"], "CALL half_done()") == 1644
        for _ in range(2 * SHARED_MAX):
            run(stack.enter_context(group.node.connect(database="relay")), "SELECT * FROM t")
        found = {name: [answer(sessions[name], each) for each in after][-1] for name, (_, after, _) in CROWDED.items()}
    assert found == {name: expected for name, (_, _, expected) in CROWDED.items()}


def test_check_warns_before_the_connections_run_out():
    assert _connections({"node1": (1999, 2500), "node2": (3, 2500)}).state == "ok"
    finding = _connections({"node1": (2000, 2500), "node2": (3, 2500)})
    assert finding.state == "warning" and finding.detail.startswith("node1 uses 2000 of 2500 connections:")


def test_an_application_sees_and_dumps_every_table_of_a_migration(group, root, application):
    program = shutil.which("mariadb-dump") or pytest.skip("mariadb-dump is not installed")
    last_result(root, "CREATE TABLE m1 (a INT); INSERT INTO m1 VALUES (1)")
    last_result(root, "ALTER TABLE t ADD n INT; UPDATE t SET n = 77")
    run(root, "CREATE PROCEDURE make() CREATE TABLE made SELECT 2 AS a", "CALL make()")
    run(root, "CREATE TABLE collated (a CHAR(1) COLLATE utf8mb4_uca1400_ai_ci)", "INSERT INTO collated VALUES ('x')")
    run(root, "CREATE TABLE compressed (a INT) PAGE_COMPRESSED = 1", "INSERT INTO compressed VALUES (3)")
    assert run(application, "SELECT * FROM m1, made, collated, compressed, t WHERE id = 1") == [(1, 2, "x", 3, 1, 10, "a", 77)]
    command = [program, "--no-defaults", "-h127.0.0.1", f"-P{group.node.port}", "-uapplication", "-ppw", "relay"]
    dump = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout.replace("\n", " ")
    for table, row in {"m1": "1", "made": "2", "collated": "'x'", "compressed": "3", "t": "1,10,'a',77"}.items():
        assert f"CREATE TABLE `{table}`" in dump and f"INSERT INTO `{table}` VALUES ({row})" in dump


def test_an_application_sees_table_statistics(root, application):
    run(root, "ANALYZE TABLE t")
    query = "SELECT table_rows, auto_increment FROM information_schema.tables WHERE table_schema = 'relay'"
    assert run(application, query) == [(3, 4)]


def test_a_delete_after_a_failover_and_a_rollback_hits_the_temporary_table(group, root):
    run(root, "CREATE TEMPORARY TABLE t (a INT)", "INSERT INTO t VALUES (1)")
    fail_over(group)
    assert run(root, "ROLLBACK", "DELETE FROM t", "SELECT ROW_COUNT()") == [(1,)]
    assert group.node.query("SELECT COUNT(*) FROM relay.t") == ((3,),)


VALID = {
    "migration": (
        "SET foreign_key_checks = 0; USE relay; DROP TABLE t; CREATE TABLE t (a INT) ENGINE=InnoDB; INSERT INTO t VALUES (1); "
        "SELECT a, @@foreign_key_checks FROM t",
        [(1, 0)],
    ),
    "JSON_TABLE": ("SELECT v FROM t JOIN JSON_TABLE('[2]', '$[*]' COLUMNS (id INT PATH '$')) j USING (id)", [(20,)]),
    "CYCLE": (
        "WITH RECURSIVE c (n) AS (SELECT MIN(id) FROM t UNION ALL SELECT n % 3 + 1 FROM c) CYCLE n RESTRICT SELECT SUM(n) FROM c",
        [(6,)],
    ),
    "GET DIAGNOSTICS": ("UPDATE t SET v = 0; GET DIAGNOSTICS @r = ROW_COUNT; SELECT @r", [(3,)]),
    "WEIGHT_STRING": ("SELECT HEX(WEIGHT_STRING(s)) FROM t WHERE id = 1", [("0041",)]),
    "USER in a trigger": (
        "CREATE TRIGGER signed BEFORE UPDATE ON t FOR EACH ROW SET NEW.s = USER(); UPDATE t SET v = 0; SELECT DISTINCT s FROM t",
        [("application@localhost",)],
    ),
    "CURRENT_USER in a view": ("CREATE VIEW me AS SELECT CURRENT_USER() AS u; SELECT * FROM me", [("application@%",)]),
    "default_storage_engine": ("SET default_storage_engine = InnoDB; SELECT @@default_storage_engine", [("InnoDB",)]),
    "EXTRACTVALUE": ("SELECT EXTRACTVALUE(CONCAT('<a>', s, '</a>'), '/a') FROM t WHERE id = 2", [("b",)]),
    "MEDIAN": ("SELECT DISTINCT MEDIAN(v) OVER () FROM t", [(20,)]),
    "temporary table in a procedure": (
        "CREATE PROCEDURE p() BEGIN CREATE TEMPORARY TABLE x (a INT); INSERT INTO x SELECT v FROM t; "
        "SELECT SUM(a) INTO @sum FROM x; END; CALL p(); SELECT @sum",
        [(60,)],
    ),
    "a column named engine": (
        "CREATE TABLE a (engine CHAR(6), CHECK (engine = 'myisam' OR engine = 'memory')); "
        "INSERT INTO a VALUES ('myisam'), ('memory'); CREATE TABLE b AS SELECT * FROM a WHERE engine = 'memory'; SELECT * FROM b",
        [("memory",)],
    ),
}  # fmt: skip


@pytest.mark.parametrize("name", VALID)
def test_valid_statements_of_an_application(application, name):
    text, expected = VALID[name]
    assert last_result(application, text) == expected


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE TABLE p (since DATE, until DATE, PERIOD FOR valid (since, until))",
        "HANDLER t OPEN",
        "SELECT COLUMN_GET(COLUMN_CREATE('a', v), 'a' AS INT) FROM t",
    ],
)
def test_a_missing_feature_is_not_reported_as_a_syntax_error(root, statement):
    assert errno(root, statement) == 1235


def test_a_table_with_a_policy_is_exported_and_imported(group, root, application, tmp_path):
    path = str(tmp_path / "dump.sql")
    with faunadb.start() as source, source.connect() as old:
        run(old, "CREATE DATABASE old", "USE old", *TABLE, *POLICY)
        assert main(["export", "--uri", uri(source, "old"), "-o", path]) == 0
    run(root, "DROP TABLE t")
    assert main(["import", path, "--uri", uri(group.node), "--into", "relay"]) == 0
    assert run(root, "SELECT COUNT(*) FROM t") == [(3,)]
    assert run(application, "SELECT v FROM t") == [(10,)]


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


def test_optimizer_variables_are_known(root):
    assert run(root, "SET join_cache_level = 4, optimizer_trace = 'enabled=off'", "SELECT @@join_cache_level FROM t LIMIT 1") == [
        (4,)
    ]
    assert errno(root, "SET optimizer_trace = 'enabled=on'") == 1235


def test_the_slow_log_can_be_switched_on(group, root):
    [[before]] = run(root, "SELECT @@GLOBAL.slow_query_log")
    run(root, "SET GLOBAL slow_query_log = ON")
    try:
        with group.node.connect(database="relay") as later:  # the setting applies to new sessions
            run(later, "SET long_query_time = 0", "SELECT v AS slowly FROM t")
        until(lambda: "AS slowly" in "".join(group.node.output))
    finally:
        run(root, f"SET GLOBAL slow_query_log = {before}")


def test_a_statement_may_be_larger_than_16_megabytes(root):
    assert run(root, f"SELECT LENGTH('{'a' * 20_000_000}') AS n FROM t WHERE id = 1") == [(20_000_000,)]


def test_a_table_is_not_replaced_by_a_query_whose_policy_reads_it(root):
    run(root, "CREATE TABLE allowed AS SELECT 10 AS v", "CREATE POLICY p ON t USING (v IN (SELECT v FROM allowed))")
    run(root, "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    assert errno(root, "CREATE OR REPLACE TABLE allowed AS SELECT v FROM t") == 1093
    assert run(root, "SELECT v FROM allowed") == [(10,)]


def test_a_running_event_can_be_killed(group, root):
    body = "BEGIN INSERT INTO t (v, s) VALUES (CONNECTION_ID(), 'event'); DO SLEEP(600); END"
    run(root, f"CREATE EVENT e ON SCHEDULE AT NOW() + INTERVAL 1 SECOND DO {body}", "SET GLOBAL event_scheduler = ON")
    try:
        until(lambda: run(root, "SELECT v FROM t WHERE s = 'event'"))
        [[number]] = run(root, "SELECT v FROM t WHERE s = 'event'")
        run(root, f"KILL {number}")
        until(lambda: not run(root, "SHOW EVENTS"))
    finally:
        run(root, "SET GLOBAL event_scheduler = OFF")


def test_an_event_that_is_scheduled_again_within_a_second_runs_again(group, root):
    again = "IF (SELECT COUNT(*) FROM t) < 12 THEN ALTER EVENT e ON SCHEDULE AT NOW() ENABLE; END IF"
    body = f"BEGIN INSERT INTO t (s) VALUES ('event'); {again}; END"
    run(root, "SET GLOBAL event_scheduler = ON")
    try:
        run(root, f"CREATE EVENT e ON SCHEDULE AT NOW() + INTERVAL 1 SECOND ON COMPLETION PRESERVE DO {body}")
        until(lambda: run(root, "SHOW EVENTS WHERE Status = 'DISABLED'"))
        assert run(root, "SELECT COUNT(*) FROM t") == [(12,)]
    finally:
        run(root, "SET GLOBAL event_scheduler = OFF")


def test_a_partitioned_table_with_a_hidden_key_counts_as_keyed(group, root):
    run(root, "CREATE TABLE parts (a INT) PARTITION BY RANGE (a) (PARTITION low VALUES LESS THAN (10))")
    with group.server.connect(cursorclass=pymysql.cursors.DictCursor) as server:
        found = stored_tables(lambda text: run(server, text))
    assert [has_key for _, name, _, has_key in found if name == "parts"] == [True]


def test_a_query_that_compares_a_key_with_null_fixes_the_snapshot(group, root):
    run(root, "BEGIN", "SELECT v FROM t WHERE id = @unset")
    group.node.query("UPDATE relay.t SET v = 0")
    assert run(root, "SELECT SUM(v) FROM t") == [(60,)]


def test_mariadbs_error_1180_ends_the_whole_transaction(group, root):
    """MariaDB 10.11 rolls back and reports 1180 when SKIP LOCKED meets a lock with a timeout of 0."""
    run(root, "CREATE TABLE w (v INT)", "CREATE TEMPORARY TABLE e (v INT)", "SET innodb_lock_wait_timeout = 0")
    with group.node.connect(database="relay") as holder:
        run(holder, "BEGIN", "DELETE FROM t")
        run(root, "BEGIN", "INSERT INTO w VALUES (5)", "INSERT INTO e VALUES (5)")
        answer(root, "SELECT id, @n FROM t FOR UPDATE SKIP LOCKED")
        answer(root, "COMMIT")
    assert run(root, "SELECT v FROM w") == run(root, "SELECT v FROM e")


def test_a_sequence_advances_once_the_session_is_read_write_again(root):
    run(root, "CREATE SEQUENCE s NOCACHE", "SET SESSION TRANSACTION READ ONLY", "SELECT * FROM t")
    assert errno(root, "SELECT NEXTVAL(s)") == 1792
    assert run(root, "SET SESSION TRANSACTION READ WRITE", "SELECT NEXTVAL(s)") == [(1,)]


@pytest.mark.parametrize(
    "upsert", ["INSERT INTO t (id) VALUES ({}) ON DUPLICATE KEY UPDATE v = 1", "REPLACE INTO t (id) VALUES ({})"]
)
def test_a_planned_upsert_of_a_new_key_locks_no_gap(group, root, upsert):
    with group.node.connect(database="relay") as other:
        for turn, client in enumerate([root, other] * 2):
            if turn < 2:
                run(client, "SET plan_all_statements = ON, innodb_lock_wait_timeout = 1", "BEGIN")
            run(client, upsert.format(100 + turn))
        run(other, "COMMIT")
    assert run(root, "COMMIT", "SELECT COUNT(*) FROM t") == [(7,)]


def test_planned_upserts_of_one_key_take_turns(group, root):
    def count(_):
        with group.node.connect(database="relay") as client:
            run(client, "SET plan_all_statements = ON, innodb_snapshot_isolation = OFF")
            for _ in range(20):
                run(client, "BEGIN", "INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE v = v + 1", "COMMIT")

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(count, range(4)))
    assert run(root, "SELECT v FROM t WHERE id = 1") == [(90,)]


@pytest.mark.parametrize("collation", ["utf8mb4_nopad_bin", "utf8mb4_general_nopad_ci", "latin1_nopad_bin"])
def test_a_trailing_nul_does_not_misorder_a_planned_scan(root, collation):
    run(root, f"CREATE TABLE n (id INT, a VARCHAR(8) COLLATE {collation}, KEY (a))")
    run(root, "INSERT INTO n VALUES " + ", ".join(f"({n}, 'a{chr(0) * (n % 2)}')" for n in range(1, 3001)))
    run(root, "SET plan_all_statements = ON")
    assert run(root, "SELECT COUNT(*) FROM n WHERE @x IS NULL AND a >= 'a' GROUP BY a") == [(1500,), (1500,)]
    assert run(root, "SELECT HEX(a) FROM n ORDER BY a LIMIT 1") == [("61",)]
    assert run(root, "SELECT HEX(a) FROM n ORDER BY a DESC LIMIT 1") == [("6100",)]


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


def test_a_temporary_table_is_usable_after_a_rollback_to_before_its_creation(root):
    run(root, "CREATE TEMPORARY TABLE m (v INT)", "BEGIN", "INSERT INTO m VALUES (8)", "SAVEPOINT s")
    run(root, "CREATE TEMPORARY TABLE e (a INT AUTO_INCREMENT PRIMARY KEY)", "INSERT INTO e VALUES (), ()", "ROLLBACK TO s")
    assert run(root, "INSERT INTO e VALUES ()", "COMMIT", "SELECT * FROM m, e") == [(8, 3)]


def test_a_write_with_limit_finds_every_row_of_a_padded_key(root):
    run(root, "CREATE TABLE q (k CHAR(4) COLLATE utf8mb4_nopad_bin PRIMARY KEY, v INT)")
    run(
        root,
        "INSERT INTO q VALUES ('a', 1), ('a\\t', 2), ('b', 3)",
        "SET @n = 0",
        "UPDATE q SET v = v + 10 WHERE v > @n LIMIT 10",
    )
    assert run(root, "SELECT v FROM q ORDER BY v") == [(11,), (12,), (13,)]


def test_dropping_the_current_database_restores_the_servers_character_set(root):
    run(root, "CREATE DATABASE western CHARSET latin1", "USE western", "DROP DATABASE western")
    assert run(root, "SELECT @@character_set_database = @@character_set_server") == [(1,)]


@pytest.mark.parametrize("undo", ["ROLLBACK", "ROLLBACK TO s"])
def test_a_temporary_table_whose_creation_was_rolled_back_skips_no_numbers(root, undo):
    run(
        root,
        "CREATE SEQUENCE q",
        "BEGIN",
        "SAVEPOINT s",
        "CREATE TEMPORARY TABLE e (a INT AUTO_INCREMENT PRIMARY KEY, n INT)",
        undo,
    )
    assert run(root, "INSERT INTO e (n) SELECT NEXTVAL(q) FROM t", "COMMIT", "SELECT * FROM e") == [(1, 1), (2, 2), (3, 3)]


@pytest.mark.parametrize("statement", ["SELECT id FROM t", "UPDATE t SET v = 1", "DO 0"])
@pytest.mark.parametrize(("own", "given"), [("", "NO_BACKSLASH_ESCAPES"), ("NO_BACKSLASH_ESCAPES", "")])
def test_the_mode_of_set_statement_does_not_change_how_a_driver_escapes(root, own, given, statement):
    run(root, f"SET sql_mode = '{own}'", f"SET STATEMENT sql_mode = '{given}' FOR {statement}")
    with root.cursor() as cursor:
        cursor.execute("SELECT %s", ("C:\\new",))
        assert cursor.fetchone() == ("C:\\new",)
