"""What applications and administrators expect of any MySQL server also works through a query node."""

from __future__ import annotations

import shutil
import subprocess

import pymysql
import pytest

from fauna.cli import main
from fauna.cli.cluster_data_check import _connections
from fauna.cluster.consistency.definitions import stored_tables
from tests.harness import faunadb
from tests.harness.statements import errno
from tests.importing.sources import uri
from tests.router.application import POLICY, TABLE, last_result
from tests.router.shards.support import answer, run, until


@pytest.mark.parametrize(("version", "of_accounts"), [("!101116", [(0,)]), ("M!101115", [(0,)]), ("!101114", 1142)])
def test_a_version_comment_reveals_neither_hidden_rows_nor_accounts(root, application, version, of_accounts):
    run(root, *POLICY)
    assert run(application, f"SELECT 10 /*{version} UNION SELECT v FROM t */") == [(10,)]
    assert answer(application, f"SELECT 0 /*{version} UNION SELECT 1 FROM fauna_cluster.accounts */") == of_accounts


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
