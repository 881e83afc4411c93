"""Every system variable and sql_mode that can be set has an effect, is refused, or is declared inert."""

from __future__ import annotations

import contextlib
import socket
from pathlib import Path

import pymysql
import pytest
from pymysql.constants import CLIENT

from fauna.session.variable_definitions import INERT, SYNONYMS, VARIABLES
from fauna.sql.sql_modes import SQL_MODES
from tests.harness import faunadb

TESTS = Path(__file__).parents[1]
SETUP = (
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT, u INT UNSIGNED, d DATE, s VARCHAR(2), KEY (n) COMMENT 'c')",
    "INSERT INTO t (n, u) VALUES (1, 0), (2, 0)",
    "CREATE TABLE child (t INT, FOREIGN KEY (t) REFERENCES t (id))",
)
NEW_ID = "INSERT INTO t (n) VALUES (3); SELECT MAX(id) FROM t"
NEW_DATABASE = "DROP DATABASE IF EXISTS probe_other; CREATE DATABASE probe_other; SHOW CREATE DATABASE probe_other"
NOTE = "DROP TABLE IF EXISTS missing; SHOW WARNINGS"
ABOUT = "CREATE TABLE doc (s TEXT, FULLTEXT (s)); INSERT INTO doc VALUES ('about')"
TRANSACTIONS = "information_schema.INNODB_TRX"
SLOW = "SELECT COUNT(*) FROM seq_1_to_1000 a, seq_1_to_1000 b WHERE a.seq + b.seq > 0"

# name: the assignment, and statements whose last answer it changes
EFFECTS = {
    "auto_increment_increment": ("= 10", NEW_ID),
    "auto_increment_offset": ("= 7, auto_increment_increment = 7", NEW_ID),
    "autocommit": ("= 0", "DELETE FROM t; ROLLBACK; SELECT COUNT(*) FROM t"),
    "block_encryption_mode": ("= 'aes-256-ecb'", "SELECT HEX(AES_ENCRYPT('a', 'k'))"),
    "character_set_client": ("= latin1", "SELECT CHAR_LENGTH('é') AS n"),
    "character_set_connection": ("= latin1", "SELECT CHARSET('a')"),
    "character_set_results": ("= ascii", "SELECT 'é' AS c"),
    "character_set_server": ("= latin1", NEW_DATABASE),
    "collation_connection": ("= utf8mb4_bin", "SELECT 'a' = 'A'"),
    "collation_server": ("= utf8mb4_bin", NEW_DATABASE),
    "completion_type": ("= CHAIN", "COMMIT; SELECT @@in_transaction"),
    "default_regex_flags": ("= 'DOTALL'", r"SELECT 'a\nb' REGEXP 'a.b'"),
    "default_storage_engine": ("= Aria", "CREATE TABLE e (i INT); SHOW CREATE TABLE e"),
    "default_tmp_storage_engine": ("= Aria", "CREATE TEMPORARY TABLE e (i INT); SHOW CREATE TABLE e"),
    "default_week_format": ("= 1", "SELECT EXTRACT(WEEK FROM '2024-01-01')"),
    "div_precision_increment": ("= 2", "SELECT 1 / 3"),
    "foreign_key_checks": ("= 0", "INSERT INTO child VALUES (99)"),
    "group_concat_max_len": ("= 4", "SELECT GROUP_CONCAT('abc') FROM t"),
    "innodb_ft_enable_stopword": ("= 0", f"{ABOUT}; SELECT * FROM doc WHERE MATCH (s) AGAINST ('about' IN BOOLEAN MODE)"),
    "insert_id": ("= 50", NEW_ID),
    "last_insert_id": ("= 50", "SELECT LAST_INSERT_ID()"),
    "lc_time_names": ("= de_DE", "SELECT MONTHNAME('2024-03-01')"),
    "long_query_time": ("= 0", f"{SLOW}; SHOW SESSION STATUS LIKE 'Slow_queries'"),
    "max_allowed_packet": ("= 1024", "SELECT LENGTH(REPEAT('x', 2000))"),
    "max_error_count": ("= 1", "SELECT 'a' + 'b' + 'c'; SHOW WARNINGS"),
    "max_execution_time": ("= 1", SLOW),
    "max_join_size": ("= 1", "SELECT SUM(u) FROM t"),
    "max_recursive_iterations": (
        "= 1",
        "WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 5) SELECT * FROM r",
    ),
    "max_sp_recursion_depth": ("= 3", "CREATE PROCEDURE p(n INT) CALL q(n); CREATE PROCEDURE q(n INT) CALL p(n); CALL p(1)"),
    "max_statement_time": ("= 0.001", SLOW),
    "note_verbosity": ("= ''", NOTE),
    "pseudo_thread_id": ("= 123456", "SELECT CONNECTION_ID() = 123456"),
    "session_track_state_change": ("= 1", "SET sql_notes = 0"),
    "sql_big_selects": ("= 1, max_join_size = 1", "SELECT SUM(u) FROM t"),
    "sql_if_exists": ("= 1", "DROP TABLE missing"),
    "sql_mode": ("= ''", "INSERT INTO t (s) VALUES ('abc')"),
    "sql_notes": ("= 0", NOTE),
    "sql_quote_show_create": ("= 0", "SHOW CREATE TABLE t"),
    "sql_safe_updates": ("= 1", "DELETE FROM t"),
    "sql_select_limit": ("= 1", "SELECT n FROM t"),
    "sql_warnings": ("= 1", "INSERT IGNORE INTO t (s) VALUES ('abc')"),
    "time_zone": ("= '+05:45'", "SELECT FROM_UNIXTIME(1000000)"),
    "timestamp": ("= 1000000", "SELECT YEAR(NOW())"),
    "transaction_isolation": ("= 'SERIALIZABLE'", f"BEGIN; DELETE FROM t; SELECT trx_isolation_level FROM {TRANSACTIONS}"),
    "transaction_read_only": ("= 1", "DELETE FROM t"),
}
# Those that need other clients, files or waiting are tested in these files, or below.
TESTED_IN = {
    "unit/session/test_statistics.py": "innodb_stats_auto_recalc",
    "unit/session/shards/test_distributed_queries.py": "gather_rows_max",
    "drivers/test_accounts.py": "max_password_errors",
    "drivers/test_character_sets.py": "session_track_schema session_track_system_variables",
    "drivers/test_limits.py": "interactive_timeout max_prepared_stmt_count",
    "server/test_monitoring.py": "slow_query_log",
    "router/test_planned_statements.py": "plan_all_statements",
    "router/shards/test_direct_statements.py": "single_shard_snapshots",
    "router/test_replica_reads.py": "read_from",
    "golden/sql/fulltext/elsewhere.test": "ft_boolean_syntax innodb_ft_user_stopword_table",
    "unit/session/security/test_masked_values.py": "mask_secrets",
    "unit/session/test_audit.py": "server_audit_logging server_audit_events server_audit_excl_users "
    "server_audit_incl_users server_audit_incl_tables server_audit_query_log_limit",
    "unit/session/test_full_text.py": "innodb_ft_server_stopword_table",
    "unit/session/history/test_time_travel.py": "system_versioning_asof",
    "unit/session/history/test_retention.py": "history_retention",
    "unit/session/test_triggers.py": "event_scheduler",
    "unit/session/test_xa.py": "innodb_lock_wait_timeout",
    "unit/wire/test_flow.py": "net_read_timeout net_write_timeout wait_timeout",
    "generators/test_conflicts.py": "innodb_snapshot_isolation",
    "golden/sql/transactions/lock_tables.test": "lock_wait_timeout",
    "drivers/test_settings_take_effect.py": "read_only max_connections connect_timeout idle_transaction_timeout local_infile "
    "character_set_database collation_database",
}
REFUSED = {
    "character_set_filesystem": "latin1", "check_constraint_checks": 0, "explicit_defaults_for_timestamp": 0, "general_log": 1,
    "init_connect": "'SET @a = 1'", "max_user_connections": 5, "old_mode": "''", "old_passwords": 1, "optimizer_trace": "'enabled=on'",
    "idle_readonly_transaction_timeout": 1, "idle_write_transaction_timeout": 1, "rand_seed1": 1, "rand_seed2": 1,
    "session_track_transaction_info": "STATE", "sql_auto_is_null": 1, "standard_compliant_cte": 0,
    "updatable_views_with_limit": "'NO'", "wsrep_on": 1,
}  # fmt: skip
RESET = {
    "innodb_flush_log_at_trx_commit": 2,
    "lc_messages": "de_DE",
    "profiling": 1,
    "log_slow_filter": "admin",
    "log_slow_verbosity": "query_plan",
}

# mode: a statement whose answer differs from that under an empty sql_mode
MODES = {
    "ALLOW_INVALID_DATES": "INSERT INTO t (id, d) VALUES (9, '2024-02-31'); SELECT CAST(d AS CHAR) FROM t WHERE id = 9",
    "ANSI": "SELECT 'a' || 'b'",
    "ANSI_QUOTES": 'SELECT "n" FROM t',
    "ERROR_FOR_DIVISION_BY_ZERO": "SELECT 1 / 0; SHOW WARNINGS",
    "HIGH_NOT_PRECEDENCE": "SELECT NOT 1 BETWEEN -5 AND 5",
    "MYSQL323": "SHOW CREATE TABLE t",
    "MYSQL40": "SHOW CREATE TABLE t",
    "NO_AUTO_VALUE_ON_ZERO": "INSERT INTO t (id) VALUES (0); SELECT MIN(id) FROM t",
    "NO_BACKSLASH_ESCAPES": r"SELECT LENGTH('\n')",
    "NO_FIELD_OPTIONS": "SHOW CREATE TABLE t",
    "NO_KEY_OPTIONS": "SHOW CREATE TABLE t",
    "NO_TABLE_OPTIONS": "SHOW CREATE TABLE t",
    "NO_UNSIGNED_SUBTRACTION": "SELECT u - 1 FROM t",
    "NO_ZERO_DATE": "INSERT INTO t (d) VALUES ('0000-00-00'); SHOW WARNINGS",
    "NO_ZERO_IN_DATE": "INSERT INTO t (d) VALUES ('2024-00-01'); SHOW WARNINGS",
    "ONLY_FULL_GROUP_BY": "SELECT n, COUNT(*) FROM t GROUP BY u",
    "PIPES_AS_CONCAT": "SELECT 'a' || 'b'",
    "REAL_AS_FLOAT": "CREATE TABLE r (x REAL); SHOW CREATE TABLE r",
    "STRICT_ALL_TABLES": "INSERT INTO t (s) VALUES ('abc')",
    "STRICT_TRANS_TABLES": "INSERT INTO t (s) VALUES ('abc')",
    "TIME_ROUND_FRACTIONAL": "SELECT CAST('10:00:00.7' AS TIME)",
    "TRADITIONAL": "INSERT INTO t (d) VALUES ('0000-00-00')",
}
# mode: a statement, and its error under that mode (None: it succeeds); FaunaDB behaves so in every mode
MODES_ALWAYS_ON = {
    "IGNORE_SPACE": ("SELECT COUNT (*) FROM t", None),
    "NO_AUTO_CREATE_USER": ("GRANT SELECT ON t TO nobody_at_all", 1133),
    "NO_DIR_IN_CREATE": ("CREATE TABLE e (i INT) DATA DIRECTORY = 'elsewhere'", None),
    "NO_ENGINE_SUBSTITUTION": ("CREATE TABLE e (i INT) ENGINE = missing", 1286),
}


@pytest.fixture(scope="module")
def db():
    with faunadb.start() as server:
        yield server


def last_answer(server, assignment: str | None, statements: str):
    with (
        server.database("probe"),
        server.connect(database="probe", client_flag=CLIENT.SESSION_TRACK) as client,
        client.cursor() as cursor,
    ):
        for sql in (*SETUP, *([f"SET {assignment}"] if assignment else [])):
            cursor.execute(sql)
        try:
            for sql in statements.split("; "):
                cursor.execute(sql)
        except pymysql.MySQLError as problem:
            return problem.args
        return None, cursor.fetchall(), cursor._result.message, client.server_status


def test_every_variable_is_accounted_for():
    elsewhere = [name for names in TESTED_IN.values() for name in names.split()]
    listed = [*EFFECTS, *elsewhere, *REFUSED, *RESET, *(name for names in INERT.values() for name in names)]
    assert sorted(listed) == sorted(name for name, each in VARIABLES.items() if not each.read_only and name not in SYNONYMS)
    for path, names in TESTED_IN.items():
        text = (TESTS / path).read_text()
        assert all(name in text or name.replace("_", "-") in text for name in names.split()), path


@pytest.mark.parametrize("name", EFFECTS)
def test_variable_has_an_effect(db, name):
    assignment, statements = EFFECTS[name]
    others = assignment.partition(", ")[2]
    before = last_answer(db, others or None, statements)
    assert last_answer(db, f"{others}, " * bool(others) + f"{name} {assignment.partition(', ')[0]}", statements) != before


@pytest.mark.parametrize("name", REFUSED)
def test_variable_is_refused(db, name):
    scope = "GLOBAL" if VARIABLES[name].scope == "global" else "SESSION"
    assert last_answer(db, None, f"SET {scope} {name} = {REFUSED[name]}")[0] == 1235
    assert last_answer(db, None, f"SET {scope} {name} = @@{scope}.{name}")[0] is None


@pytest.mark.parametrize("name", RESET)
def test_variable_keeps_its_value_with_a_warning(db, name):
    assignment = f"{'GLOBAL' if VARIABLES[name].scope == 'global' else 'SESSION'} {name} = {RESET[name]}"
    assert last_answer(db, assignment, "SHOW WARNINGS")[1][0][1] == 1292
    assert last_answer(db, assignment, f"SELECT @@{name}") == last_answer(db, None, f"SELECT @@{name}")


@pytest.mark.parametrize("mode", SQL_MODES)
def test_sql_mode_has_an_effect_or_is_refused(db, mode):
    if mode in MODES:
        assert last_answer(db, f"sql_mode = '{mode}'", MODES[mode]) != last_answer(db, "sql_mode = ''", MODES[mode])
    elif mode in MODES_ALWAYS_ON:
        assert last_answer(db, f"sql_mode = '{mode}'", MODES_ALWAYS_ON[mode][0])[0] == MODES_ALWAYS_ON[mode][1]
    else:
        for value in (f"'{mode}'", 1 << SQL_MODES.index(mode)):
            assert last_answer(db, None, f"SET sql_mode = {value}")[0] == 1235


@contextlib.contextmanager
def globally(server, name: str, value: object):
    with server.connect() as client:
        client.query(f"SET @before = @@global.{name}, GLOBAL {name} = {value}")
        try:
            yield
        finally:
            client.query(f"SET GLOBAL {name} = @before")


def test_read_only_stops_ordinary_accounts(db):
    db.query("CREATE OR REPLACE USER clerk IDENTIFIED BY 'a long password'")
    db.query("GRANT ALL ON probe.* TO clerk")
    with db.database("probe"), db.connect(user="clerk", password="a long password", database="probe") as clerk:
        clerk.query("CREATE TABLE t (id INT PRIMARY KEY)")
        with globally(db, "read_only", 1):
            for sql in ("INSERT INTO t VALUES (1)", "DELETE FROM t", "DROP TABLE t", "CREATE VIEW v AS SELECT 1"):
                with pytest.raises(pymysql.MySQLError, match="1290"):
                    clerk.query(sql)
            clerk.query("CREATE TEMPORARY TABLE own SELECT * FROM t")
            clerk.query("INSERT INTO own VALUES (1)")
            db.query("INSERT INTO probe.t VALUES (2)")
        clerk.query("INSERT INTO t VALUES (1)")


def test_max_connections_is_changed_at_run_time(db):
    with globally(db, "max_connections", 10), contextlib.ExitStack() as clients:
        with pytest.raises(pymysql.MySQLError, match="1040"):
            for _ in range(10):
                clients.enter_context(db.connect())


def test_connect_timeout_is_changed_at_run_time(db):
    with globally(db, "connect_timeout", 3600), globally(db, "connect_timeout", 2):
        with socket.create_connection((db.host, db.port), timeout=9) as silent:  # the default is 10 s
            while silent.recv(4096):
                pass


def test_idle_transaction_timeout_ends_the_transaction(db):
    with db.database("probe"), contextlib.closing(db.connect(database="probe")) as idle:
        for sql in (*SETUP, "SET idle_transaction_timeout = 1", "BEGIN", "UPDATE t SET n = 50 WHERE id = 1"):
            idle.query(sql)
        assert db.query("SELECT n FROM probe.t WHERE id = 1 FOR UPDATE") == ((1,),)


def test_local_infile_and_the_database_character_set_govern_load_data(db, tmp_path):
    (tmp_path / "rows").write_bytes(b"\xe9\n")
    load = f"LOAD DATA LOCAL INFILE '{tmp_path / 'rows'}' INTO TABLE t"
    with db.database("probe"), db.connect(database="probe", local_infile=True) as client:
        client.query("CREATE TABLE t (s TEXT)")
        with globally(db, "local_infile", 0), pytest.raises(pymysql.MySQLError, match="4166"):
            client.query(load)
        for assignment in ("character_set_database = latin1", "collation_database = cp1251_bin"):
            client.query(f"SET {assignment}")
            client.query(load)
        assert db.query("SELECT s FROM probe.t") == (("é",), ("й",))


@pytest.mark.parametrize("mode", ["aes-128-ofb", "aes-256-gcm", "junk"])
def test_an_unknown_block_encryption_mode_is_refused(faunadb_server, mode):
    with pytest.raises(pymysql.MySQLError) as refused:
        faunadb_server.query(f"SET block_encryption_mode = '{mode}'")
    assert refused.value.args[0] == 1231
