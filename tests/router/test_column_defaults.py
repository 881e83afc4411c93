"""On a cluster, a default or a generated column has the value that it has on a standalone server, or is refused."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.harness.statements import errno
from tests.router.cluster import INHERITED
from tests.router.shards.support import run, until

BERLIN = "CONVERT_TZ(d, '+00:00', 'Europe/Berlin')"


@pytest.fixture(autouse=True)
def _table(client):
    run(
        client, "CREATE TABLE t (id INT PRIMARY KEY, d DATETIME, n DECIMAL(4, 2))", "INSERT INTO t VALUES (1, '2021-01-03', 1.55)"
    )


@pytest.mark.parametrize(
    "change",
    [
        "ADD x INT DEFAULT (@v := @v + 1)",
        f"ADD x DATETIME DEFAULT ({BERLIN})",
        f"ADD x DATETIME AS ({BERLIN})",
        f"ADD CHECK ({BERLIN} > '2020-01-01')",
        "MODIFY n INT, ADD x TEXT DEFAULT (CONCAT(n, UUID()))",
    ],
)
def test_an_expression_that_would_differ_is_refused(client, change):
    assert errno(client, f"ALTER TABLE t {change}") == 1235


@pytest.mark.parametrize("lock", ["DO 0", "LOCK TABLES t WRITE"])
def test_existing_rows_get_defaults_from_the_session(client, lock):
    defaults = [
        "1 - @v", "@unset", "@text", "@text = UPPER(@text)", "HEX(@latin)", "DATABASE()", "@@auto_increment_offset", "MONTHNAME(d)",
        "CONCAT(n / 7)", "EXTRACT(WEEK FROM d)", "'a' REGEXP ' a'",
    ]  # fmt: skip
    run(client, r"SET @v = -4, @text = 'a''\\😀' COLLATE utf8mb4_bin, @latin = CONVERT('é' USING latin1)")
    run(client, "SET lc_time_names = 'de_DE', div_precision_increment = 9, default_week_format = 3")
    run(client, "SET default_regex_flags = 'EXTENDED'", lock)
    query = f"SELECT {', '.join(f'CAST({each} AS CHAR)' for each in defaults)} FROM t"
    expected = run(client, query)
    run(client, f"ALTER TABLE t {', '.join(f'ADD c{n} TEXT DEFAULT ({each})' for n, each in enumerate(defaults))}")
    assert [row[3:] for row in run(client, "SELECT * FROM t")] == expected
    assert run(client, "SELECT MONTHNAME(d) FROM t") == [("Januar",)]
    run(client, "UNLOCK TABLES", "SET lc_time_names = DEFAULT", "ALTER TABLE t ADD later TEXT DEFAULT (MONTHNAME(d))")
    assert run(client, "SELECT later FROM t") == [("January",)]


def test_a_random_default_sees_the_time_of_its_statement(client):
    run(client, "SET timestamp = 1700000000", "ALTER TABLE t ADD x CHAR(4) DEFAULT (LEFT(CONCAT(NOW(), UUID()), 4))")
    assert run(client, "SELECT x FROM t") == [("2023",)]


def test_a_random_default_is_not_cut_silently(client):
    run(client, "SET sql_mode = ''")
    assert errno(client, "ALTER TABLE t ADD x CHAR(3) DEFAULT UUID()") == 1406


def test_the_default_function_sees_the_session(client):
    run(client, "ALTER TABLE t ALTER n SET DEFAULT (@v)", "SET @v = 3")
    assert run(client, "SELECT DEFAULT(n) FROM t") == [(3,)]


def test_a_float_default_keeps_its_digits_after_another_change(client):
    run(client, "ALTER TABLE t ADD f FLOAT DEFAULT 1.2345678", "ALTER TABLE t ADD x INT", "INSERT INTO t (id) VALUES (2)")
    assert run(client, "SELECT COUNT(DISTINCT f) FROM t") == [(1,)]


def test_a_locked_table_can_use_the_sequence_of_its_default(client):
    run(client, "CREATE SEQUENCE s", "CREATE TABLE u (id INT DEFAULT NEXTVAL(s) PRIMARY KEY)", "LOCK TABLES u WRITE")
    run(client, "ALTER TABLE u DISABLE KEYS", "INSERT INTO u VALUES (7), (DEFAULT)", "ALTER TABLE u ENABLE KEYS", "UNLOCK TABLES")
    assert run(client, "SELECT id FROM u ORDER BY id") == [(1,), (7,)]


def test_a_copying_alter_computes_expressions_in_the_sessions_zone(client):
    run(client, "SET time_zone = '+09:00'")
    run(client, f"CREATE TABLE z (id INT PRIMARY KEY, at TIMESTAMP, h INT AS (HOUR(at)) STORED) {INHERITED}")
    run(client, "INSERT INTO z (id, at) VALUES (1, '2024-01-02 03:00:00')", "ALTER TABLE z ADD CHECK (DAY(at) = 2)")
    assert run(client, "ALTER TABLE z MODIFY id BIGINT", "SELECT h FROM z") == [(3,)]


def test_generated_columns_ignore_the_settings_of_the_session_that_opens_the_table(client):
    run(client, "CREATE TABLE g (id INT PRIMARY KEY, q DECIMAL(20, 12) AS (id / 3) STORED, r INT AS (id REGEXP ' 1') STORED)")
    run(client, "SET div_precision_increment = 12, default_regex_flags = 'EXTENDED'", "SELECT * FROM t")
    assert run(client, "INSERT INTO g (id) VALUES (1)", "SELECT CONCAT(q), r FROM g") == [("0.333333333000", 0)]


def test_the_last_member_of_a_set_counts_in_planned_statements(client):
    run(client, f"CREATE TABLE s (id INT PRIMARY KEY, v SET({', '.join(repr(f'm{n}') for n in range(64))}))")
    run(client, "INSERT INTO s VALUES (1, 'm0,m63'), (2, 'm1')")
    query = "SELECT v, v + 0, v & 1, IF(v, 1, 0), v = 'm0,m63', FIND_IN_SET('m63', v), CAST(v AS UNSIGNED) FROM s ORDER BY id"
    assert run(client, query) == run(client, "SET plan_all_statements = ON", query)


def test_a_new_column_can_refer_to_one_with_the_substitute_collation(client):
    run(client, "CREATE TABLE p (k VARCHAR(9) COLLATE utf8mb4_unicode_520_nopad_ci PRIMARY KEY)", "INSERT INTO p VALUES ('a')")
    run(client, "CREATE TABLE c (k VARCHAR(9) COLLATE utf8mb4_0900_ai_ci REFERENCES p (k))", "INSERT INTO c VALUES ('A')")
    assert errno(client, "INSERT INTO c VALUES ('b')") == 1452


@pytest.mark.parametrize("default", ["UUID()", "RAND()", "NEXTVAL(s)", "@v"])
def test_a_snapshot_from_before_a_fill_cannot_read_the_table(group, client, default):
    run(client, "CREATE SEQUENCE s", "SET @v = 1")
    with group.node.connect(database="relay") as reader:
        run(reader, "START TRANSACTION WITH CONSISTENT SNAPSHOT")
        run(client, f"ALTER TABLE t ADD x CHAR(36) DEFAULT ({default})")
        assert errno(reader, "SELECT x FROM t") == 1412
        assert run(reader, "COMMIT", "SELECT COUNT(x) FROM t") == [(1,)]


def test_a_snapshot_from_during_a_fill_reads_no_nulls(group, client):
    run(client, "INSERT INTO t (id) VALUES (2)")
    filling = "SELECT 1 FROM information_schema.processlist WHERE info LIKE 'UPDATE %fauna_new%'"
    with ThreadPoolExecutor() as threads, group.node.connect(database="relay") as reader:
        altering = threads.submit(run, client, "ALTER TABLE t ADD x TEXT DEFAULT (MD5(REPEAT(UUID(), 400000)))")
        until(lambda: altering.done() or group.server.query(filling), every_s=0)
        run(reader, "START TRANSACTION WITH CONSISTENT SNAPSHOT")
        altering.result(60)
        try:
            assert run(reader, "SELECT COUNT(x) FROM t") == [(2,)]  # the snapshot came too late
        except pymysql.OperationalError as problem:
            assert problem.args[0] == 1412


@pytest.mark.parametrize("later", ["d + INTERVAL ({}) DAY", "ADDDATE(d, {})", "TIMESTAMPADD(DAY, {}, d)"])
def test_a_view_has_an_interval_that_begins_with_a_row(group, client, later):
    run(client, f"CREATE VIEW v AS SELECT DAY({later.format('(id, 0) = (1, 0)')}) AS c FROM t")
    assert run(client, "SELECT c FROM v") == [(4,)]
    assert not group.server.query("SHOW TABLES IN relay LIKE 'v'")
    assert run(client, "DROP VIEW v", run(client, "SHOW CREATE VIEW v")[0][1], "SELECT c FROM v") == [(4,)]


@pytest.mark.parametrize(("moment", "local"), [(1719790200, "2024-07-01 01:30:00"), (1704065400, "2024-01-01 00:30:00")])
def test_an_added_column_gets_the_zones_offset_at_the_statements_time(client, moment, local):
    run(client, f"SET time_zone = 'Europe/Berlin', timestamp = {moment}")
    run(client, "ALTER TABLE t ADD a DATETIME DEFAULT NOW(), ADD b TIME DEFAULT CURTIME()")
    assert run(client, "SELECT CONCAT(a), CONCAT(b) FROM t") == [(local, local[11:])]


def test_converting_to_the_default_character_set_takes_its_default_collation(client):
    run(client, "ALTER DATABASE relay COLLATE latin1_bin", "CREATE TABLE u (z VARCHAR(3)) CHARSET utf8mb4")
    run(client, "INSERT INTO u VALUES ('x')", "ALTER TABLE u CONVERT TO CHARACTER SET DEFAULT")
    assert run(client, "SELECT COLLATION(z), z = 'X' FROM u") == [("latin1_swedish_ci", 1)]


@pytest.mark.parametrize(
    ("default", "value"),
    [
        ("HOUR(CONVERT_TZ(d, '+00:00', z))", "1"),
        ("REGEXP_REPLACE(z, '(Eu).*', '<$1>')", "<Eu>"),
        ("LENGTH(AES_ENCRYPT(z, 'k', '1234567890123456'))", "16"),
        ("cased REGEXP '^a'", "0"),
        ("REGEXP_LIKE(z, 'x')", "0"),
    ],
)
def test_a_default_that_mariadb_computes_differently_fills_no_rows(client, default, value):
    run(client, "ALTER TABLE t ADD z VARCHAR(30) DEFAULT 'Europe/Berlin', ADD cased TEXT COLLATE utf8mb4_0900_as_cs DEFAULT 'A'")
    if "AES" in default:
        run(client, "SET block_encryption_mode = 'aes-256-cbc'")
    assert errno(client, f"ALTER TABLE t ADD x VARCHAR(30) DEFAULT ({default})") == 1235
    assert run(client, "ALTER TABLE t ADD x VARCHAR(30)", f"UPDATE t SET x = {default}", "SELECT x FROM t") == [(value,)]


def test_a_default_keeps_the_case_of_a_0900_collation(client):
    run(client, "CREATE TABLE u (s VARCHAR(9) COLLATE utf8mb4_0900_as_cs, x INT DEFAULT (s REGEXP '^a'))")
    assert run(client, "INSERT INTO u (s) VALUES ('A')", "SELECT x FROM u") == [(0,)]


def test_a_generated_column_cannot_compute_the_name_of_a_zone(client):
    assert errno(client, "ALTER TABLE t ADD g DATETIME AS (CONVERT_TZ(d, '+00:00', CONCAT('Europe/', 'Berlin')))") == 1235


@pytest.mark.parametrize(
    ("change", "numbers"),
    [
        ("MODIFY id INT NOT NULL, DROP PRIMARY KEY, DROP n, ADD m INT AUTO_INCREMENT PRIMARY KEY", [1, 2, 3]),
        ("MODIFY id INT, CHANGE n m INT AUTO_INCREMENT, ADD KEY (m)", [1, 2, 3]),
        ("MODIFY id INT, CHANGE n m INT AUTO_INCREMENT, ADD KEY (m), AUTO_INCREMENT = 9", [9, 2, 10]),
    ],
)
def test_a_new_auto_increment_column_does_not_depend_on_the_primarys_counter(client, change, numbers):
    run(
        client,
        "CREATE OR REPLACE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT)",
        "INSERT INTO t (n) VALUES (NULL), (2), (NULL)",
    )
    run(client, "BEGIN", "INSERT INTO t (n) VALUES (4)", "ROLLBACK", f"ALTER TABLE t {change}")
    assert run(client, "SELECT m FROM t ORDER BY id") == [(each,) for each in numbers]


def test_a_default_that_reads_columns_sees_one_state_of_the_table(group, client):
    """A writer keeps the first and the last row equal, which are in different batches of the fill."""
    rows, written = 25_000, []
    run(client, "CREATE TABLE w (id INT PRIMARY KEY, v INT)")
    group.server.query(f"INSERT INTO relay.w SELECT seq, 0 FROM relay.seq_1_to_{rows}")
    with ThreadPoolExecutor() as threads, group.node.connect(database="relay") as writer:
        altering = threads.submit(run, client, "ALTER TABLE w ADD x TEXT DEFAULT (CONCAT(v, ':', UUID()))")
        while not altering.done():
            written.append(run(writer, f"UPDATE w SET v = v + 1 WHERE id IN (1, {rows})"))
        altering.result()
    first, last = run(client, f"SELECT v, SUBSTRING_INDEX(x, ':', 1) FROM w WHERE id IN (1, {rows})")
    assert first == last and first[0] == len(written)


def test_only_a_self_contained_default_is_filled_without_a_lock(client):
    for default in ("CONCAT(id, UUID())", "@v", "CONCAT(NOW(), UUID())"):
        assert errno(client, f"ALTER TABLE t ADD x TEXT DEFAULT ({default}), LOCK=NONE") == 1235
    assert run(client, "ALTER TABLE t ADD x TEXT DEFAULT (MD5(UUID())), LOCK=NONE", "SELECT LENGTH(x) FROM t") == [(32,)]


def test_a_default_with_a_sequence_cannot_read_the_columns_of_existing_rows(client):
    run(client, "CREATE SEQUENCE s", "CREATE TABLE empty LIKE t", "ALTER TABLE empty ADD x INT DEFAULT (id + NEXTVAL(s))")
    assert errno(client, "ALTER TABLE t ADD x INT DEFAULT (id + NEXTVAL(s))") == 1235
    run(client, "SET timestamp = 1700000000", "ALTER TABLE t ADD x TEXT DEFAULT (CONCAT(YEAR(NOW()), '-', NEXTVAL(s)))")
    assert run(client, "SELECT x FROM t") == [("2023-1",)]


@pytest.mark.parametrize(
    "column",
    ["CHAR(36) DEFAULT UUID() CHECK (LENGTH(x) = 32)", "JSON DEFAULT UUID()", "INT DEFAULT (NEXTVAL(s)) CHECK (x > 5)",
     "INT DEFAULT (@v) CHECK (x > 5)"],
)  # fmt: skip
def test_a_filled_column_must_meet_its_own_check(client, column):
    run(client, "CREATE SEQUENCE s", "SET @v = 1")
    assert errno(client, f"ALTER TABLE t ADD x {column}") == 4025
    run(client, "ALTER TABLE t ADD x CHAR(36) DEFAULT UUID() CHECK (LENGTH(x) = 36)")
    assert run(client, "SELECT LENGTH(x) FROM t") == [(36,)]


@pytest.mark.parametrize(
    "change",
    ["ADD x INT DEFAULT (NEXTVAL(s)), ADD y INT DEFAULT (x * 2)", "ADD x CHAR(36) DEFAULT UUID(), ADD y CHAR(36) DEFAULT (x)"],
)  # fmt: skip
def test_a_random_default_never_reaches_the_replicas_as_a_statement(client, change):
    run(client, "CREATE SEQUENCE s")
    assert errno(client, f"ALTER TABLE t {change}") == 1235


def test_a_default_that_repeats_a_random_default_is_filled(client):
    run(client, "ALTER TABLE t ADD x CHAR(36) DEFAULT UUID()")
    assert errno(client, "ALTER TABLE t ADD y CHAR(36) DEFAULT (DEFAULT(x)), ALGORITHM=INSTANT") == 1235
    assert run(client, "ALTER TABLE t ADD y CHAR(36) DEFAULT (DEFAULT(x))", "SELECT LENGTH(y), x = y FROM t") == [(36, 0)]


@pytest.mark.parametrize("column", ["BIGINT DEFAULT (UNIX_TIMESTAMP('2020-07-01'))", "TIMESTAMP DEFAULT (MAKEDATE(2020, 183))"])
def test_a_constant_default_follows_the_sessions_zone(client, column):
    run(client, "SET time_zone = '+02:00'", f"CREATE TABLE u (id INT, c {column})", "INSERT INTO u (id) VALUES (1)")
    assert run(client, "SELECT c + 0 FROM u") in ([(1593554400,)], [(20200701000000,)])


@pytest.mark.parametrize("table", ["parent", "child"])
@pytest.mark.parametrize("change", ["MODIFY v BIGINT", "ALGORITHM = COPY", "ADD CHECK (v > 0)"])
def test_a_table_with_foreign_keys_is_not_renamed_by_a_copy(client, table, change):
    run(client, "CREATE TABLE parent (id INT PRIMARY KEY, v INT)")
    run(client, "CREATE TABLE child (p INT, v INT, FOREIGN KEY (p) REFERENCES parent (id))")
    assert errno(client, f"ALTER TABLE {table} RENAME other, {change}") == 1235
    run(client, f"ALTER TABLE {table} RENAME other, ADD w INT FIRST, FORCE", f"ALTER TABLE other RENAME {table}")
    run(client, "INSERT INTO parent (id) VALUES (1)", "INSERT INTO child (p) VALUES (1)")
    assert errno(client, "INSERT INTO child (p) VALUES (2)") == 1452
