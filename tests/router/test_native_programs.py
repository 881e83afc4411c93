"""Objects of earlier releases that only MariaDB understands run there, unless that would give a wrong result."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from fauna.cli import main
from tests.harness import NotAvailable, mariadb
from tests.harness.statements import errno
from tests.importing.sources import uri
from tests.router.cluster import Cluster, cluster
from tests.router.failovers import fail_over
from tests.router.shards.support import answer, run, until

VALUE = "COLUMN_CREATE('a', 1)"
CZECH = "utf8mb4_uca1400_czech_as_cs"
# The objects of each database, besides its table `t`.
INHERITED = {
    "hidden": [f"CREATE PROCEDURE p(n INT) INSERT INTO t VALUES (n, {VALUE})"],
    "filled": [f"CREATE TRIGGER changing BEFORE UPDATE ON t FOR EACH ROW SET NEW.b = {VALUE}"],
    "moved": [f"CREATE TRIGGER moving BEFORE INSERT ON t FOR EACH ROW SET NEW.id = NEW.id + 100, NEW.b = {VALUE}"],
    "dated": [f"CREATE TRIGGER dating BEFORE INSERT ON t FOR EACH ROW SET NEW.b = CONCAT(FROM_UNIXTIME(0), LEFT({VALUE}, 0))"],
    "writing": [
        f"CREATE FUNCTION f() RETURNS INT BEGIN INSERT INTO t SELECT COUNT(*), {VALUE} FROM t; RETURN GET_LOCK('gate', 60); END",
        f"CREATE VIEW v AS SELECT f() AS n, {VALUE} AS b", "CREATE VIEW above AS SELECT n FROM v",
    ],
    "viewing": [
        "INSERT INTO t (id) VALUES (1)", "CREATE VIEW inner_view AS SELECT id FROM t",
        "CREATE VIEW v AS SELECT DECODE_ORACLE((SELECT id FROM inner_view), 1, 2) AS c",
    ],
    "reading": [f"CREATE FUNCTION f() RETURNS INT RETURN {VALUE} IS NOT NULL"],
    "calling": [
        "CREATE TABLE numbered (id INT AUTO_INCREMENT PRIMARY KEY, b BLOB)",
        f"CREATE PROCEDURE inserting() INSERT INTO numbered (b) VALUES ({VALUE})",
        f"CREATE PROCEDURE committing() BEGIN DO {VALUE}; COMMIT; END",
        f"CREATE PROCEDURE early() INSERT INTO late VALUES (1, {VALUE})",
    ],
    "guarded": [
        "CREATE TABLE log (id INT PRIMARY KEY)", "CREATE PROCEDURE inner_one(n INT) INSERT INTO log VALUES (n)",
        f"CREATE PROCEDURE p(n INT) BEGIN DO {VALUE}; CALL inner_one(n); END",
        f"CREATE PROCEDURE dynamic() BEGIN DO {VALUE}; EXECUTE IMMEDIATE CONCAT('DELETE FROM l', 'og'); END",
        f"CREATE TRIGGER logging AFTER INSERT ON t FOR EACH ROW INSERT INTO log VALUES (NEW.id + ({VALUE} IS NULL))",
        f"CREATE VIEW v AS SELECT id, {VALUE} AS b FROM log",
    ],
    "listed": [
        f"CREATE TABLE czech (id INT PRIMARY KEY, s VARCHAR(9) COLLATE {CZECH})", "INSERT INTO czech VALUES (1, 'ch'), (2, 'd')",
        "CREATE TABLE wide (o CHAR(1) COLLATE utf16_uca1400_ai_ci, z VARCHAR(4) DEFAULT '😀') COLLATE utf8mb4_bin",
        f"CREATE VIEW v AS SELECT COLUMN_JSON({VALUE}) AS j",
        "CREATE TABLE sale (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED)",
    ],
}  # fmt: skip


@pytest.fixture(scope="module")
def group() -> Iterator[Cluster]:
    """Provide a cluster that has taken over these objects in an upgrade."""
    try:
        server = mariadb.start()
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with server:
        with server.connect() as direct:
            for database, objects in INHERITED.items():
                run(
                    direct,
                    f"CREATE DATABASE {database}",
                    f"USE {database}",
                    "CREATE TABLE t (id INT PRIMARY KEY, b BLOB)",
                    *objects,
                )
        with cluster(server) as found:
            yield found


@pytest.fixture
def client(group: Cluster) -> Iterator[pymysql.Connection]:
    with group.node.connect() as connection:
        yield connection


@pytest.mark.parametrize(
    "definition",
    [
        f"CREATE TABLE u (s VARCHAR(9) COLLATE {CZECH})", "CREATE TABLE u (s VARCHAR(9) COLLATE utf8mb4_myanmar_ci)",
        f"ALTER TABLE t ADD s VARCHAR(9) COLLATE {CZECH}", "CREATE TABLE u LIKE czech", "CREATE TABLE u LIKE sale",
        f"CREATE VIEW u AS SELECT {VALUE} AS b", f"CREATE TABLE u (b BLOB AS ({VALUE}))",
    ],
)  # fmt: skip
def test_no_new_one_is_created(client, definition):
    run(client, "USE listed")
    assert errno(client, definition) in (1115, 1235, 1273, 1305, 1901)


def test_a_new_routine_runs_on_the_query_node(client):
    run(client, "USE listed", f"CREATE PROCEDURE p() DO {VALUE}")
    assert errno(client, "CALL p()") in (1235, 1305)


def test_tables_and_views_stay_usable(group, client):
    run(client, "USE listed", "GRANT ALL ON listed.* TO ann IDENTIFIED BY 'pw'")
    run(client, "ALTER TABLE czech ADD n INT", "ALTER TABLE sale ADD n INT, RENAME COLUMN at TO sold")
    assert run(client, "SELECT j FROM v") == [('{"a":1}',)]
    with group.node.connect(user="ann", password="pw", database="listed") as ann:
        assert CZECH in (shown := run(ann, "SHOW CREATE TABLE czech")[0][1]) and "`n` int" in shown
        assert [row[0] for row in run(ann, "SHOW COLUMNS FROM v")] == ["j"]
        assert run(ann, "INSERT INTO czech (id, s) VALUES (3, 'i')", "SELECT id FROM czech ORDER BY s") == [(2,), (1,), (3,)]
        assert errno(ann, "SELECT EXTRACTVALUE(s, '/a') FROM czech") == 1235
        assert run(ann, "INSERT INTO sale (id, sold) VALUES (1, '2027-01-01 12:00') RETURNING DAY(day)") == [(1,)]


def test_an_exported_table_keeps_its_defaults_and_collation(group, tmp_path):
    assert main(["export", "--uri", uri(group.node, "listed"), "-o", str(tmp_path / "t.sql")]) == 0
    assert "DEFAULT '😀'" in (tmp_path / "t.sql").read_text(encoding="utf-8")
    query = "SELECT collation_name FROM information_schema.columns WHERE table_schema = 'listed' AND column_name = 'z'"
    assert group.node.query(query) == (("utf8mb4_bin",),)


def test_a_view_is_limited_only_by_its_own_tables(client):
    run(client, "USE viewing", "CREATE TABLE h (pw TEXT HASHED)")
    assert run(client, "SELECT * FROM v") == [(2,)]
    run(client, "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    assert errno(client, "SELECT * FROM v") == 1356
    run(client, "DROP DATABASE viewing")


@pytest.mark.parametrize(
    ("guard", "undo"),
    [
        ("ALTER TABLE log ENABLE ROW LEVEL SECURITY", "ALTER TABLE log DISABLE ROW LEVEL SECURITY"),
        ("ALTER TABLE log ADD pw TEXT HASHED", "ALTER TABLE log DROP pw"),
        ("CREATE TRIGGER checking BEFORE INSERT ON log FOR EACH ROW SET NEW.id = -NEW.id", "DROP TRIGGER checking"),
    ],
)
def test_none_gets_around_a_policy_a_secret_or_a_trigger(client, guard, undo):
    run(client, "USE guarded", "DELETE FROM t", "DELETE FROM log", guard)
    for text in ("CALL p(1)", "CALL dynamic()", "INSERT INTO t (id) VALUES (2)", "UPDATE v SET id = 3"):
        assert errno(client, text) in (1235, 1305, 1356), text
    assert run(client, "SELECT id FROM log") == [] and run(client, "SHOW CREATE TRIGGER logging")
    assert run(client, undo, "CALL p(1)", "INSERT INTO t (id) VALUES (2)", "SELECT id FROM v") == [(1,), (2,)]


def test_a_routine_does_not_read_the_present_instead_of_the_past(client):
    run(client, "USE reading", "SET system_versioning_asof = NOW(6)")
    assert errno(client, "SELECT f()") == errno(client, "CALL hidden.p(9)") == 1235


def test_the_id_of_a_procedures_insert_is_lost_in_a_failover(group, client):
    run(client, "USE calling", "CALL inserting()")
    fail_over(group)
    assert answer(client, "SELECT LAST_INSERT_ID()") == 1927


def test_a_transaction_that_a_procedure_commits_has_ended(client):
    run(client, "USE calling", "SET @zero = 0", "BEGIN", "INSERT INTO t (id) VALUES (1 + @zero)", "CALL committing()")
    assert errno(client, "INSERT INTO t (id) VALUES (2 + @zero), (3), (1)") == 1062
    assert run(client, "SELECT id, @@in_transaction FROM t") == [(1, 0)]


@pytest.mark.long
def test_mariadb_writes_no_encrypted_column(group):
    with group.start_node("query2", FAUNADB_MASTER_KEY="5a" * 32) as node, node.connect(database="calling") as client:
        run(client, "CREATE TABLE late (id INT PRIMARY KEY, x BLOB ENCRYPTED)")
        assert errno(client, "CALL early()") == errno(client, "ALTER TABLE moved.t ADD x INT ENCRYPTED") == 1235
        run(client, "DROP TABLE late")


def test_a_procedure_does_not_write_past_a_temporary_table(client):
    run(client, "USE hidden", "CALL p(1)")
    run(client, "CREATE TEMPORARY TABLE t (id INT, b BLOB)")
    assert errno(client, "CALL p(2)") == 1235
    assert run(client, "DROP TEMPORARY TABLE t", "SELECT id FROM t") == [(1,)]


def test_a_fill_that_would_fire_a_trigger_is_refused(client):
    run(client, "USE filled")
    assert errno(client, "ALTER TABLE t ADD x TEXT DEFAULT UUID()") == 1235


def test_returning_follows_a_key_that_a_trigger_changes(client):
    run(client, "USE moved", "SET @n = 1")
    assert run(client, "INSERT INTO t (id) VALUES (@n), (@n + 100) RETURNING id") == [(101,), (201,)]


def test_a_trigger_has_the_time_zone_of_a_planned_write(client):
    run(client, "USE dated", "SET time_zone = '+03:00', @n = 1")
    assert run(client, "INSERT INTO t (id) VALUES (@n) RETURNING b") == [(b"1970-01-01 03:00:00",)]


@pytest.mark.parametrize("query", ["SELECT f()", "SELECT * FROM v", "SELECT * FROM above"])
def test_a_query_whose_function_writes_is_not_repeated_after_a_failover(group, client, query):
    run(client, "USE writing")
    with group.server.connect() as gate, ThreadPoolExecutor() as pool:
        run(gate, "DO GET_LOCK('gate', 60)")
        try:
            calling = pool.submit(errno, client, query)
            until(lambda: calling.done() or run(gate, "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'User lock'"))
            group.slam()
            group.open_again()
        finally:
            run(gate, "DO RELEASE_ALL_LOCKS()")
        assert calling.result() == 1180


def test_a_function_that_only_reads_works_in_a_read_only_transaction(client):
    run(client, "USE reading", "START TRANSACTION READ ONLY")
    assert run(client, "SELECT f()") == [(1,)]
