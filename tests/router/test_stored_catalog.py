"""The stored catalog: two query nodes, interrupted DDL, hidden row keys, native objects, events and migration."""

from __future__ import annotations

import contextlib
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator

import pymysql
import pytest

import fauna.database
from fauna.parser.columns import HASH_CHECK
from fauna.sql.bind.expressions.functions import NOT_IN_MARIADB
from tests.extent import extent
from tests.harness import NotAvailable, Server, mariadb
from tests.harness.statements import errno, run
from tests.router.cluster import Cluster, cluster


@pytest.fixture(scope="module")
def two() -> Iterator[tuple[Cluster, Server]]:
    try:
        server = mariadb.start("--log-bin=binlog", "--binlog-format=ROW", "--log-bin-trust-function-creators=ON")
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with server, cluster(server) as found, found.start_node("query2", FAUNADB_MASTER_KEY="5a" * 32) as second:
        found.node.query("CREATE USER ann IDENTIFIED BY 'pw'")
        yield found, second


@pytest.fixture
def pair(two: tuple[Cluster, Server]) -> Iterator[tuple[pymysql.Connection, pymysql.Connection]]:
    """Provide root on the first node and an account with all privileges on `d` on the second."""
    two[0].node.query("CREATE OR REPLACE DATABASE d")
    two[0].node.query("GRANT ALL ON d.* TO ann")
    with two[0].node.connect(database="d", autocommit=True) as root:
        with two[1].connect(user="ann", password="pw", database="d", autocommit=True) as ann:
            yield root, ann


def eventually(holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + 30
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def waiting(server: Server) -> bool:
    return bool(server.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for table metadata%'"))


def on_server(server: Server, table: str) -> str:
    return str(server.query(f"SHOW CREATE TABLE {table}")[0][1])


def test_the_other_node_sees_ddl_at_once(pair: tuple[pymysql.Connection, pymysql.Connection]) -> None:
    root, ann = pair
    for number in range(5):
        run(root, f"CREATE TABLE t{number} (id INT AUTO_INCREMENT PRIMARY KEY) PARTITION BY KEY (id)")
        run(ann, f"INSERT INTO t{number} VALUES (3)", f"ALTER TABLE t{number} ADD n INT DEFAULT 7")
        assert run(root, f"SELECT n FROM t{number}") == ((7,),)
    shown = run(ann, "SHOW CREATE TABLE t0")[0][1]
    assert "AUTO_INCREMENT=4" in shown and "PARTITION BY KEY (`id`)" in shown
    run(root, "REVOKE SELECT ON d.* FROM ann")
    assert errno(ann, "SELECT * FROM t0") == 1142


def test_a_failed_preparation_replaces_the_diagnostics(two, pair) -> None:
    run(pair[0], "CREATE TABLE t SELECT 1 AS n")
    [[database]], node = run(pair[0], "SELECT DATABASE()"), two[1]
    with fauna.database.connect(host=node.host, port=node.port, password=node.password, database=database) as db:
        for change, column, number in (("DO 0", "missing", 1054), ("DROP TABLE t", "n", 1146)):
            db.execute("UPDATE t SET n = n + ?", [1])
            run(pair[0], change)
            with pytest.raises(fauna.Error):
                db.execute(f"UPDATE t SET n = {column} + ?", [1])
            assert tuple(db.query("SELECT ROW_COUNT(), @@error_count")[0]) == (-1, 1)
            assert [row[1] for row in db.query("SHOW ERRORS")] == [number]


def test_the_other_node_sees_a_new_account_at_login(two: tuple[Cluster, Server]) -> None:
    for number in range(3):
        two[0].node.query(f"CREATE USER new{number} IDENTIFIED BY 'pw'")
        two[1].connect(user=f"new{number}", password="pw").close()


def test_concurrent_changes_of_one_table_are_all_kept(pair: tuple[pymysql.Connection, pymysql.Connection]) -> None:
    root, ann = pair
    run(root, "CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1)")
    adding = threading.Thread(target=run, args=(ann, *[f"ALTER TABLE t ADD a{number} INT" for number in range(8)]))
    adding.start()
    for number in range(8):
        run(root, f"CREATE POLICY p{number} ON t USING (id = {number})", f"ALTER TABLE t ADD r{number} INT")
    adding.join()
    assert len(run(ann, "SHOW COLUMNS FROM t")) == len(run(root, "SELECT * FROM t")[0]) == 17
    assert len(run(root, "SHOW POLICIES ON t")) == 8


def test_the_hidden_row_key(two: tuple[Cluster, Server], pair: tuple[pymysql.Connection, pymysql.Connection]) -> None:
    root, server = pair[0], two[0].server
    run(root, "CREATE TABLE t (a INT NOT NULL)", "INSERT INTO t VALUES (3), (1), (2)")
    assert "PRIMARY KEY (`fauna_row`)" in on_server(server, "d.t") and "fauna_row" not in run(root, "SHOW CREATE TABLE t")[0][1]
    assert run(root, "SELECT *, LAST_INSERT_ID() FROM t") == ((3, 0), (1, 0), (2, 0))
    assert errno(root, "SELECT x.a FROM t x JOIN t y USING (fauna_row)") == 1054
    run(root, "ALTER TABLE t ADD PRIMARY KEY (a)")
    assert "fauna_row" not in on_server(server, "d.t")
    run(root, "ALTER TABLE t DROP PRIMARY KEY")
    assert server.query("SELECT COUNT(DISTINCT fauna_row) FROM d.t")[0][0] == 3


def test_a_nondeterministic_default_is_replicated_as_rows(
    two: tuple[Cluster, Server], pair: tuple[pymysql.Connection, pymysql.Connection]
) -> None:
    root, server = pair[0], two[0].server
    run(root, "CREATE TABLE t (id INT PRIMARY KEY, at DATETIME DEFAULT '2020-01-01' ON UPDATE NOW())")
    server.query("INSERT INTO d.t (id) SELECT seq FROM d.seq_1_to_10500")
    file, position = server.query("SHOW MASTER STATUS")[0][:2]
    run(root, "ALTER TABLE t ADD token CHAR(36) NOT NULL DEFAULT (UUID()) FIRST")
    assert run(root, "SELECT COUNT(DISTINCT token), MAX(YEAR(at)) FROM t") == ((10500, 2020),)
    events = server.query(f"SHOW BINLOG EVENTS IN '{file}' FROM {position}")
    assert not [info for _, _, kind, *_, info in events if kind == "Query" and "ADD COLUMN" in info and "uuid" in info]


def test_a_failed_statement_changes_nothing(
    two: tuple[Cluster, Server], pair: tuple[pymysql.Connection, pymysql.Connection]
) -> None:
    root, server = pair[0], two[0].server
    run(root, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 5), (2, 5)")
    before = on_server(server, "d.t")
    assert errno(root, "ALTER TABLE t ADD r DOUBLE DEFAULT (RAND()), ADD UNIQUE (n)") == 1062
    assert on_server(server, "d.t") == before and not server.query("SELECT 1 FROM fauna_cluster.catalog_intent")
    run(root, "CREATE TABLE u LIKE t", "CREATE POLICY p ON t USING (id = 1)", "RENAME TABLE t TO x, u TO t, x TO u")
    assert len(run(root, "SHOW POLICIES ON u")) == 1 and run(root, "SELECT COUNT(*) FROM u") == ((2,),)
    run(root, "CREATE OR REPLACE TABLE u (z INT)")
    assert run(root, "SELECT z FROM u") == ()


def test_a_node_dies_during_alter(two: tuple[Cluster, Server], pair: tuple[pymysql.Connection, pymysql.Connection]) -> None:
    (root, ann), server = pair, two[0].server
    run(root, "CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1)")
    doomed = two[0].start_node("query3")

    def alter() -> None:
        with contextlib.suppress(pymysql.MySQLError):
            doomed.query("ALTER TABLE d.t ADD n INT DEFAULT 7")

    with server.connect(autocommit=False) as blocker:
        run(blocker, "BEGIN", "SELECT * FROM d.t")
        threading.Thread(target=alter, daemon=True).start()
        eventually(lambda: waiting(server))
        run(root, "GRANT SELECT ON d.t TO ann")  # a waiting ALTER blocks no GRANT
        doomed.process.kill()
        doomed.process.wait()
        run(blocker, "COMMIT")
    eventually(lambda: not server.query("SELECT 1 FROM fauna_cluster.catalog_intent"))
    run(root, "ALTER TABLE t ADD m INT")
    assert [row[0] for row in run(ann, "SHOW COLUMNS FROM t")] == [row[0] for row in server.query("SHOW COLUMNS FROM d.t")]


@pytest.mark.parametrize("how", ["kill", "failover"])
def test_an_interrupted_alter_leaves_the_catalog_as_the_server(
    two: tuple[Cluster, Server], pair: tuple[pymysql.Connection, pymysql.Connection], how: str
) -> None:
    (root, ann), (found, _) = pair, two
    run(root, "CREATE TABLE t (id INT PRIMARY KEY)")
    errors: list[int] = []
    altering = threading.Thread(target=lambda: errors.append(errno(root, "ALTER TABLE t ADD n INT")))
    with found.server.connect(autocommit=False) as blocker:
        run(blocker, "BEGIN", "SELECT * FROM d.t")
        altering.start()
        eventually(lambda: waiting(found.server))
        if how == "kill":
            found.node.query(f"KILL QUERY {root.thread_id()}")
        else:
            found.slam()
            eventually(lambda: not waiting(found.server))
            found.open_again()
        altering.join()
    assert errors == [1317 if how == "kill" else 1180]
    run(ann, "ALTER TABLE t ADD n INT")


def test_encrypted_columns_are_binary(two: tuple[Cluster, Server], pair: tuple[pymysql.Connection, pymysql.Connection]) -> None:
    ann = pair[1]
    run(ann, "CREATE TABLE t (id INT PRIMARY KEY, m VARCHAR(60) ENCRYPTED DETERMINISTIC UNIQUE, n INT ENCRYPTED)")
    run(ann, "ALTER TABLE t ADD x TEXT ENCRYPTED, RENAME COLUMN m TO mail")
    shown = on_server(two[0].server, "d.t")
    assert "`mail` varbinary(388)" in shown and "(`mail`(44))" in shown and "`x` mediumblob" in shown


@pytest.mark.parametrize("value", ["CURRENT_USER()", "id = @tenant"])
def test_a_generated_column_cannot_depend_on_the_client(pair: tuple[pymysql.Connection, pymysql.Connection], value: str) -> None:
    assert errno(pair[0], f"CREATE TABLE c (id INT PRIMARY KEY, u VARCHAR(80) AS ({value}) VIRTUAL)") in (1235, 1901)


def test_each_run_of_an_event_is_claimed_once(
    two: tuple[Cluster, Server], pair: tuple[pymysql.Connection, pymysql.Connection]
) -> None:
    root = pair[0]
    run(root, "SET GLOBAL event_scheduler = ON", "CREATE TABLE t (n INT)", "CREATE TABLE done (n INT)")
    run(root, "CREATE EVENT e ON SCHEDULE AT NOW() + INTERVAL 2 SECOND DO INSERT INTO t VALUES (1)")
    eventually(lambda: not run(root, "SHOW EVENTS"))
    run(root, "SET GLOBAL event_scheduler = OFF")
    assert run(root, "SELECT COUNT(*) FROM t") == ((1,),)


OLD_CLUSTER = (
    "UPDATE fauna_cluster.catalog_version SET format = 0", "CREATE DATABASE d",
    "CREATE OR REPLACE TABLE fauna_cluster.definitions (number BIGINT PRIMARY KEY, names LONGTEXT)",
    "CREATE TABLE fauna_cluster.definers (db VARCHAR(64), name VARCHAR(64), kind VARCHAR(64), definer VARCHAR(500))",
    "CREATE TABLE fauna_cluster.table_options (db VARCHAR(64), name VARCHAR(64), options LONGTEXT)",
    "CREATE TABLE d.t (id INT PRIMARY KEY, p VARCHAR(255) CHECK (`p` = '' or `p` like '$argon2id$%'))",
    "CREATE TABLE d.trail (what VARCHAR(9))", "CREATE SEQUENCE d.s", "CREATE VIEW d.v AS SELECT id FROM d.t",
    "CREATE VIEW d.a AS SELECT id FROM d.v", "CREATE FUNCTION d.f() RETURNS INT RETURN 1",
    "CREATE TRIGGER d.one AFTER INSERT ON d.t FOR EACH ROW INSERT INTO trail VALUES ('it''s 1')",
    "CREATE TRIGGER d.two AFTER INSERT ON d.t FOR EACH ROW BEGIN INSERT INTO trail VALUES ('2'); END",
    "CREATE EVENT d.e ON SCHEDULE EVERY 1 DAY STARTS '2036-01-01' DO DELETE FROM trail",
    "CREATE EVENT d.replicated ON SCHEDULE EVERY 1 DAY DISABLE ON SLAVE DO DELETE FROM trail",
    "UPDATE mysql.event SET originator = originator + 1 WHERE name = 'replicated'",
    "INSERT INTO fauna_cluster.definers VALUES ('d', 'v', '', 'DEFINER=`root`@`%` SQL SECURITY DEFINER'), "
    "('d', 'f', 'FUNCTION', 'DEFINER=`ann`@`%`')",
    "INSERT INTO fauna_cluster.table_options VALUES ('d', 't', ' ENABLE ROW LEVEL SECURITY POLICY own TO `renamed`@`%` USING (CAST(id AS SIGNED) = 1)')",
)  # fmt: skip


def test_a_migration() -> None:
    with mariadb.start() as server, cluster(server) as found:
        found.node.stop()
        for statement in OLD_CLUSTER:
            server.query(statement)
        found.node = found.start_node("query1")
        with found.node.connect(database="d", autocommit=True) as root:
            assert run(root, "SHOW TABLES") == (("a",), ("s",), ("t",), ("trail",), ("v",))
            shown = run(root, "SHOW CREATE TABLE t")[0][1]
            assert "HASHED" in shown and "ENABLE ROW LEVEL SECURITY" in shown and "POLICY `own`" in shown
            assert "DEFINER=`ann`@`%`" in run(root, "SHOW CREATE FUNCTION f")[0][2]
            assert "EVERY 1 DAY STARTS '2036-01-01 00:00:00'" in run(root, "SHOW CREATE EVENT e")[0][3]
            eventually(lambda: "unknown account renamed@%" in "".join(found.node.output))
            eventually(lambda: "`own` on `d`.`t` may admit the wrong rows" in "".join(found.node.output))
            assert [row[2] for row in run(root, "CHECK TABLE t FOR UPGRADE")] == ["warning", "status"]
            statuses = dict(run(root, "SELECT event_name, status FROM information_schema.events"))
            assert statuses == {"e": "ENABLED", "replicated": "SLAVESIDE_DISABLED"}
            run(root, "CREATE TABLE n (a INT)")
            assert run(root, "SHOW TRIGGERS")[0][3] == "INSERT INTO trail VALUES ('it''s 1')"
            assert not server.query("SHOW TRIGGERS IN d") and not server.query("SHOW EVENTS IN d")
            run(root, "INSERT INTO t (id) VALUES (3)")
            assert run(root, "SELECT what FROM trail") == (("it's 1",), ("2",))


MISPRINTED = (
    "VARCHAR(9) NOT NULL DEFAULT '😀é?'", "FLOAT DEFAULT 1.2345678", "ENUM('😀', '😎x', '?y') NOT NULL DEFAULT '😎x'",
    "SET('😀', 'a😎') DEFAULT '😀,a😎'", "VARBINARY(9) DEFAULT X'FF003F5C27'", "BINARY(4) DEFAULT '😀'", "TEXT DEFAULT '😀'",
    "BLOB DEFAULT X'FF00'", "VARCHAR(9) DEFAULT (CONCAT('😀', id))", "VARCHAR(9) AS (CONCAT('😀', id))", "DOUBLE DEFAULT 0.1e-40",
    "CHAR(2) CHARSET latin1 DEFAULT 'é?'", "CHAR(2) DEFAULT '?' INVISIBLE CHECK (id > 0)", "TEXT DEFAULT 'why?'",
    "TIMESTAMP(2) DEFAULT '2020-01-01 01:02:03.45'", "BIT(9) DEFAULT 257", "ENUM('😀', 'b') AS ('😀')",
    "ENUM('a', 'é', '😀') CHARSET binary DEFAULT '😀'", "SET('é', '?') CHARSET binary DEFAULT 'é,?'",
)  # fmt: skip


def test_a_migration_keeps_the_values_that_mariadb_misprints() -> None:
    definitions = [
        *[f"CREATE TABLE d.m{at} (id INT PRIMARY KEY, c {each})" for at, each in enumerate(MISPRINTED)],
        "CREATE VIEW d.emoji AS SELECT '😀' AS a, X'FF' AS b, _latin1 X'E9' AS c, 1.5e0 / 7 AS d, HEX(_latin1'é') AS e",
        "CREATE FUNCTION d.emoji() RETURNS TEXT RETURN '😀'",
        "CREATE TABLE d.fired (c TEXT)", "CREATE TRIGGER d.emoji BEFORE INSERT ON d.fired FOR EACH ROW SET NEW.c = '😀'",
        "SET collation_connection = utf8mb4_bin", "CREATE VIEW d.exact AS SELECT 'a' = 'A' AS a",
        "SET collation_connection = latin1_german2_ci", "CREATE VIEW d.german AS SELECT 'ä' = 'ae' AS a, LENGTH('ä') AS b, 'ä' AS c",
        "SET NAMES utf8mb4 COLLATE utf8mb4_unicode_ci", "CREATE TABLE d.u (id INT, s TEXT) COLLATE utf8mb4_unicode_ci",
        "CREATE VIEW d.conflict AS SELECT id FROM d.u WHERE s = CAST(id AS CHAR)",
        "CREATE VIEW d.unused AS WITH q AS (SELECT * FROM d.u), r AS (SELECT u.* FROM d.u) SELECT COUNT(*) FROM d.u",
        "CREATE VIEW d.unparsable AS WITH `a b` AS (SELECT id FROM d.u) SELECT * FROM `a b`",
        "USE d", "CREATE VIEW calling AS SELECT id, f() AS x FROM u",
        "CREATE FUNCTION dynamic() RETURNS TEXT RETURN COLUMN_JSON(COLUMN_CREATE('a', 1))",
        "SET NAMES latin1", b"CREATE VIEW d.latin AS SELECT '\xe4' AS `\xe4`",
        "CREATE VIEW d.introduced AS SELECT HEX(_binary'é') AS a, HEX(_utf8mb4'é') AS b, HEX(_latin1'é') AS c, HEX(_cp1251'é') AS d",
        b"CREATE FUNCTION d.latin() RETURNS TEXT RETURN '\xe4'",
        b"CREATE TRIGGER d.latin BEFORE INSERT ON d.fired FOR EACH ROW SET NEW.c = CONCAT(NEW.c, '\xe4')", "SET NAMES utf8mb4",
        "ALTER DATABASE d COLLATE latin1_bin", "CREATE FUNCTION d.collated(x TEXT) RETURNS TEXT RETURN COLLATION(x)",
        "ALTER DATABASE d COLLATE utf8mb4_general_ci",
    ]  # fmt: skip
    queries = [
        *[f"REPLACE INTO m{at} (id) VALUES (1) RETURNING HEX(c), c + 0e0" for at in range(len(MISPRINTED))],
        "SELECT *, emoji() FROM emoji", "INSERT INTO fired VALUES ('') RETURNING c",
        "SELECT * FROM exact, german, unused, introduced", "SELECT ä, latin() FROM latin", "SELECT collated(''), @@collation_database",
    ]  # fmt: skip
    with mariadb.start() as server, cluster(server) as found, server.connect() as direct:
        found.node.stop()
        run(direct, *OLD_CLUSTER, *definitions, "USE d", "SET sql_mode = ''", "BEGIN")
        expected = {query: run(direct, query) for query in queries}
        run(direct, "ROLLBACK")
        found.node = found.start_node("query1")
        with found.node.connect(database="d", autocommit=True) as root:
            run(root, "SET plan_all_statements = ON, sql_mode = ''")
            different = [(query, ours, theirs) for query, theirs in expected.items() if (ours := run(root, query)) != theirs]
            assert not different, str(different)
            run(root, "DROP VIEW conflict, unparsable", "SET plan_all_statements = OFF")
            assert errno(root, "SELECT missing FROM u") == 1054 and run(root, "SELECT dynamic()") == (('{"a":1}',),)
            assert "`d`." not in run(root, "SHOW CREATE VIEW calling")[0][1]
        assert "Check the table" not in "".join(found.node.output)


def test_migrated_functions_keep_their_meaning() -> None:
    names = [*sorted(NOT_IN_MARIADB), "`my f`"]
    calls = ", ".join(f"{name}('a') AS c{at}" for at, name in enumerate(names))
    definitions = [
        *[f"CREATE FUNCTION {name}(x TEXT) RETURNS TEXT RETURN 'mine'" for name in names],
        f"CREATE VIEW calling AS SELECT {calls}", f"CREATE PROCEDURE calling() SELECT {calls}",
        "CREATE FUNCTION before_d(a TEXT, b TEXT) RETURNS INT RETURN a COLLATE utf8mb4_myanmar_ci < b",
        "CREATE TABLE bytes (e ENUM('a', 0xFF) CHARSET binary)", "INSERT INTO bytes VALUES (2)",
        "ALTER DATABASE d COLLATE utf8mb4_myanmar_ci", "CREATE FUNCTION after_h(a TEXT) RETURNS INT RETURN a > 'h'",
        "CREATE PROCEDURE sorting(a TEXT) SELECT a > 'h' FROM t", "ALTER DATABASE d COLLATE utf8mb4_general_ci",
        "CREATE TABLE constants (misprinted INT DEFAULT (LENGTH(_binary'é')), literal TEXT DEFAULT 'é')",
        "CREATE PROCEDURE ranked() SELECT RANK() OVER (ORDER BY id), MEDIAN(id) OVER () FROM t",
        "CREATE FUNCTION unloadable() RETURNS ENUM('😀', '😁') COLLATE utf8mb4_bin RETURN '😁'",
        "SET sql_mode = NO_BACKSLASH_ESCAPES", r"CREATE PROCEDURE noted() COMMENT 'a\b' DO 0",
    ]  # fmt: skip
    with mariadb.start() as server, cluster(server) as found, server.connect() as direct:
        found.node.stop()
        run(direct, *OLD_CLUSTER, "USE d", *definitions)
        found.node = found.start_node("query1")
        with found.node.connect(database="d", autocommit=True) as root:
            run(root, "CREATE OR REPLACE FUNCTION is_uuid(x TEXT) RETURNS TEXT RETURN 'mine'")
            for query in (f"SELECT {calls}", "SELECT * FROM calling", "CALL calling"):
                assert run(root, query) == (("mine",) * len(names),)
            assert run(root, "SELECT before_d('ch', 'd'), after_h('ch'), HEX(e) FROM bytes") == ((1, 0, "FF"),)
            assert errno(root, "SELECT HEX(e), @planned FROM bytes") == 1235
            assert r"a\b" in run(root, "SHOW PROCEDURE STATUS LIKE 'noted'")[0]
            run(root, "DROP FUNCTION is_uuid", "CREATE FUNCTION is_uuid(x TEXT) RETURNS TEXT RETURN 'new'")
            assert run(root, "SELECT is_uuid('a')") == ((0,),)
            run(root, "DROP FUNCTION unloadable")
        log = "".join(found.node.output)
        assert "`before_d`" in log and "`sorting`" in log and "`unloadable`" in log and "`ranked`" not in log
        assert "`misprinted`" in log and "`literal`" not in log


KEYLESS_WRITES = (
    "UPDATE {t} SET a = (a + 1) % 4", "UPDATE {t} SET a = {n}, b = UPPER(b) WHERE a < 2", "UPDATE IGNORE {t} SET a = 3 - a",
    "UPDATE {t} SET a = a - 1 ORDER BY a DESC, BINARY b LIMIT {n}", "DELETE FROM {t} ORDER BY a, BINARY b LIMIT {n}",
    "INSERT INTO {t} VALUES ({n}, 'x'), ({n}, 'x'), (1, 'X'), (NULL, NULL) RETURNING a, b", "REPLACE INTO {t} VALUES ({n}, 'x')",
    "UPDATE {t} JOIN (SELECT 1 AS n UNION SELECT {n}) s ON a = n SET a = a + 1", "DELETE FROM {t} WHERE a = {n} RETURNING a",
    "DELETE {t} FROM {t} JOIN (SELECT {n} AS n) s ON a = n", "INSERT INTO {t} SELECT * FROM {t} WHERE a = {n}",
    "SELECT COUNT(*) FROM {t} WHERE a = {n} OR b = 'x' FOR UPDATE",
)  # fmt: skip


def test_a_migrated_table_without_a_key_tells_equal_rows_apart() -> None:
    definitions = [
        *[f"CREATE TABLE {name} (a INT, b VARCHAR(3), KEY (a), KEY (b))" for name in ("plain", "fired", "log")],
        *[f"CREATE TRIGGER {time}_{event} {time} {event} ON fired FOR EACH ROW INSERT INTO log VALUES ({row}.a, {row}.b)"
          for time in ("BEFORE", "AFTER") for event, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD"))],
    ]  # fmt: skip
    dice = random.Random(1)
    choices = [(dice.choice(KEYLESS_WRITES), dice.randrange(4)) for _ in range(extent(40, 200))]

    def outcomes(connection):
        with connection.cursor() as cursor:
            for (text, n), table in itertools.product(choices, ("plain", "fired")):
                for sql in (text.format(t=table, n=n), f"SELECT * FROM {table}", "DELETE FROM log RETURNING a, b"):
                    yield text, sql, cursor.execute(sql), sorted(map(str, cursor.fetchall()))

    with mariadb.start() as server, cluster(server) as found, server.connect() as direct:
        found.node.stop()
        run(direct, *OLD_CLUSTER, "USE d", *definitions, "BEGIN")
        expected = list(outcomes(direct))
        run(direct, "ROLLBACK")
        found.node = found.start_node("query1")
        with found.node.connect(database="d", autocommit=True) as root:
            run(root, "SET plan_all_statements = ON")
            for ours, theirs in zip(outcomes(root), expected, strict=True):
                assert ours == theirs, (ours, theirs)


def test_a_node_starts_between_the_creation_of_the_accounts_table_and_its_row() -> None:
    with mariadb.start() as server, cluster(server) as found:
        found.node.stop()
        server.query("DELETE FROM fauna_cluster.accounts")
        with found.start_node("query2") as second:
            assert second.query("SELECT 1") == ((1,),)


def test_only_mariadb_reads_a_migrated_two_digit_year() -> None:
    with mariadb.start() as server, cluster(server) as found, server.connect(autocommit=True) as direct:
        found.node.stop()
        run(direct, *OLD_CLUSTER, "USE d", "CREATE TABLE y (id INT PRIMARY KEY, y YEAR(2))", "INSERT INTO y VALUES (1, 1999)")
        found.node = found.start_node("query1")
        with found.node.connect(database="d", autocommit=True) as root:
            assert run(root, "SELECT y, y = 1999 FROM y") == ((99, 1),)
            with pytest.raises(pymysql.Error, match="1235"):
                run(root, "SELECT @y := y FROM y")
            run(root, "ALTER TABLE y MODIFY y YEAR")
            assert run(root, "SELECT id FROM y WHERE (@y := y) = 1999") == ((1,),)


def test_migrated_definitions_of_a_utf8mb3_client_keep_four_byte_characters() -> None:
    definitions = [
        "CREATE TABLE notes (id INT PRIMARY KEY, s TEXT CHARSET utf8mb4, b BLOB)",
        "CREATE TRIGGER fill BEFORE INSERT ON notes FOR EACH ROW SET NEW.s = _utf8mb4'é😀', NEW.b = '😀'",
        "CREATE FUNCTION face() RETURNS TEXT DETERMINISTIC RETURN HEX(_utf8mb4'😀')",
        "CREATE VIEW shown AS SELECT HEX(_utf8mb4'😀') AS h",
        b"CREATE FUNCTION raw() RETURNS TEXT DETERMINISTIC RETURN HEX(_binary'\xff')",
        b"CREATE TRIGGER raw BEFORE INSERT ON notes FOR EACH ROW SET NEW.b = CONCAT(NEW.b, _binary'\xfe')",
    ]
    with mariadb.start() as server, cluster(server) as found, server.connect() as direct:
        found.node.stop()
        run(direct, *OLD_CLUSTER, "USE d", "SET NAMES utf8mb3", *definitions)
        found.node = found.start_node("query1")
        with found.node.connect(database="d", autocommit=True) as root:
            rows = run(root, "INSERT INTO notes (id) VALUES (1)", "SELECT s, HEX(b), face(), h, raw() FROM notes, shown")
            assert rows == (("é😀", "F09F9880FE", "F09F9880", "F09F9880", "FF"),)


def test_the_migration_warns_of_an_empty_default_password() -> None:
    columns = f"a VARCHAR(200) DEFAULT '' CHECK ({HASH_CHECK.format('a')}), b VARCHAR(200) CHECK ({HASH_CHECK.format('b')})"
    with mariadb.start() as server, cluster(server) as found, server.connect() as direct:
        found.node.stop()
        run(direct, *OLD_CLUSTER, f"CREATE TABLE d.logins ({columns})")
        found.node = found.start_node("query1")
        log = "".join(found.node.output)
        assert "`logins`.`a` accept the empty password" in log and "`logins`.`b`" not in log


@pytest.mark.parametrize("search", ["'+apple banana'", "CONCAT('+', LOWER('APPLE'))"])
def test_a_boolean_search_has_the_same_relevance_for_every_account(pair, search) -> None:
    root, ann = pair
    [[name]] = run(ann, "SELECT SUBSTRING_INDEX(CURRENT_USER(), '@', 1)")
    run(root, "CREATE TABLE t (a TEXT, FULLTEXT (a))", "INSERT INTO t VALUES ('apple banana'), ('pear'), ('apple')")
    run(root, f"GRANT SELECT ON t TO {name}")
    query = f"SELECT MATCH (a) AGAINST ({search} IN BOOLEAN MODE) FROM t ORDER BY a"
    assert run(ann, query) == run(root, query)
