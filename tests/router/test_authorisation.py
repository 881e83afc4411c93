"""A query node forwards only what it has authorised: the data node runs everything with all privileges."""

from __future__ import annotations

import shutil
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pymysql
import pytest
from pymysql.constants import CLIENT

from fauna import database
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES
from fauna.router.plain_text import without_comments
from tests.harness.local_cluster import until
from tests.harness.server import PASSWORD
from tests.harness.statements import run
from tests.router.cluster import Cluster
from tests.router.failovers import failover
from tests.router.refusals import errno

SETUP = (
    "CREATE OR REPLACE DATABASE app", "CREATE OR REPLACE DATABASE secret", "CREATE OR REPLACE DATABASE own",
    "CREATE TABLE app.o (id INT PRIMARY KEY, owner VARCHAR(40), s VARCHAR(50), n INT, KEY (n), FULLTEXT (s))",
    "CREATE POLICY t ON app.o USING (owner = CURRENT_USER())", "ALTER TABLE app.o ENABLE ROW LEVEL SECURITY",
    "CREATE TABLE app.usr (id INT, pw VARCHAR(200) HASHED)", "INSERT INTO app.usr VALUES (1, 'a password')",
    "CREATE TABLE app.mine (a VARCHAR(20))", "INSERT INTO app.mine VALUES ('mine')",
    "CREATE TABLE secret.hid (a VARCHAR(20))", "INSERT INTO secret.hid VALUES ('HIDDEN')", "CREATE SEQUENCE secret.sq",
    "CREATE FUNCTION secret.fn() RETURNS TEXT RETURN (SELECT a FROM secret.hid)",
    "CREATE TRIGGER secret.guard BEFORE INSERT ON secret.hid FOR EACH ROW SET NEW.a = NEW.a",
    "CREATE PROCEDURE app.echo(x TEXT) SELECT x",
    "CREATE TABLE app.ids (id INT PRIMARY KEY)", "ALTER TABLE app.ids ENABLE ROW LEVEL SECURITY",
    "CREATE TABLE own.px (id INT PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (10))",
    "CREATE OR REPLACE USER tenant IDENTIFIED BY 'pw'", "GRANT ALL ON app.* TO tenant", "GRANT ALL ON own.* TO tenant",
    "REVOKE DECRYPT ON app.* FROM tenant",
)  # fmt: skip
BOBS = (2, "bob@%", "BOB", 4242)


@pytest.fixture(scope="module")
def root(_cluster: Cluster) -> Iterator[pymysql.Connection]:
    with _cluster.node.connect(autocommit=True) as connection:
        run(connection, *SETUP, "USE app")
        yield connection
        run(connection, "DROP DATABASE app", "DROP DATABASE secret", "DROP DATABASE own", "DROP USER tenant")


@pytest.fixture
def ann(_cluster: Cluster, root: pymysql.Connection) -> Iterator[pymysql.Connection]:
    """A tenant's connection; whatever it does, the rows that it may not see stay as they are."""
    run(root, "DELETE FROM o", f"INSERT INTO o VALUES (1, 'tenant@%', 'a', 10), {BOBS}")
    with connect(_cluster, local_infile=True) as connection:
        yield connection
    assert run(root, "SELECT * FROM o WHERE owner <> 'tenant@%'") == (BOBS,)
    assert run(root, "SELECT * FROM secret.hid") == (("HIDDEN",),)


def connect(cluster: Cluster, **options: Any) -> pymysql.Connection:
    return cluster.node.connect(user="tenant", password="pw", database="app", autocommit=True, **options)


def fail_over(cluster: Cluster) -> None:
    with failover(cluster):
        pass


@pytest.mark.parametrize(
    ("text", "flags", "expected"),
    [
        ("DELETE FROM t -- tidy", 0, "DELETE FROM t  "),
        ("/* a */DO 1#b\n+2--3", 0, " DO 1 \n+2--3"),
        ("DO '/* a */', \"#\", `--`", 0, "DO '/* a */', \"#\", `--`"),
        ("DO 'a\\' # b'", 0, "DO 'a\\' # b'"),
        ("DO 'a\\' # b'", NO_BACKSLASH_ESCAPES, "DO 'a\\'  "),
        ('DO "a\\" # b"', ANSI_QUOTES, 'DO "a\\"  '),
        ("DO 1 /*!40101 +2 */ /*!101116 +3 */ /*M!100100 +4*/", 0, "DO 1 +2 +4 "),
        ("SELECT 1 /* a */ + 2, b /* c */", 0, "SELECT 1   + 2 AS `1 /* a */ + 2`, b  "),
        ("DO 0--/**/1, 2---#\n3", 0, "DO 0- - 1, 2- - - \n3"),
        ("DO 0/*!--*/1, 0--/*!1*/", 0, "DO 0 - - 1, 0- - 1 "),
        ("/*!999999 nothing */", 0, "DO 0"),
    ],
)
def test_comments_are_removed(text: str, flags: int, expected: str) -> None:
    assert without_comments(text, flags) == expected


@pytest.mark.parametrize(
    "text",
    [
        "DELETE FROM o -- tidy up", "UPDATE o SET n = 2 # note", "DELETE FROM o WHERE id > 0 -- note",
        "UPDATE o SET n = 2 /*!40101 WHERE id > 0 */", "EXECUTE IMMEDIATE 'DELETE FROM o -- tidy up'",
    ],
)  # fmt: skip
def test_a_comment_leaves_the_policy_in_force(ann: pymysql.Connection, text: str) -> None:
    assert ann.cursor().execute(text) == 1


@pytest.mark.parametrize("version", ["!101116", "M!101115", "!50701"])
def test_the_node_decides_about_version_comments(ann: pymysql.Connection, version: str) -> None:
    text = f"SELECT a FROM mine /*{version} UNION SELECT a FROM secret.hid */"
    assert run(ann, text) == (("mine",),)
    assert run(ann, f"PREPARE s FROM '{text}'", "EXECUTE s") == (("mine",),)
    assert run(ann, f"/*{version} UPDATE secret.hid SET a = 'changed' WHERE 1 IN (*/ SELECT 1 /*{version} ) */") == ((1,),)


def test_version_comments_in_the_binary_protocol(_cluster: Cluster, ann: pymysql.Connection) -> None:
    with database.connect(host="127.0.0.1", port=_cluster.node.port, user="tenant", password="pw", database="app") as db:
        rows = db.query("SELECT a FROM mine WHERE 1 = %s /*!101116 UNION SELECT a FROM secret.hid */", (1,))
        assert [row.a for row in rows] == ["mine"]


@pytest.mark.parametrize(
    ("expected", "statements"),
    [
        (1369, ["INSERT INTO .o VALUES (3, 'bob@%', 'x', 1)"]),
        (1142, ["EXECUTE IMMEDIATE (SELECT a FROM secret.hid)"]),
        (1142, ["PREPARE st FROM (SELECT a FROM secret.hid)"]),
        (1370, ["EXECUTE IMMEDIATE secret.fn()"]),
        (1142, ["EXECUTE IMMEDIATE 'SELECT ?' USING NEXTVAL(secret.sq)"]),
        (1142, ["PREPARE st FROM 'SELECT ?'", "EXECUTE st USING NEXTVAL(secret.sq)"]),
        (1235, ["EXECUTE IMMEDIATE LOAD_FILE('none')"]),
        (1370, ["SET @a = secret.fn()"]),
        (1142, ["SET @a = NEXTVAL(secret.sq)"]),
        (1142, ["DROP TRIGGER secret.guard"]),
        (1142, ["CALL echo((SELECT a FROM secret.hid))"]),
        (1370, ["CALL echo(secret.fn())"]),
        (1142, ["CALL echo(NEXTVAL(secret.sq))"]),
        (1142, ["LOAD DATA LOCAL INFILE 'none' INTO TABLE mine (@a) SET a = (SELECT a FROM secret.hid)"]),
        (1370, ["LOAD DATA LOCAL INFILE 'none' INTO TABLE mine (@a) SET a = secret.fn()"]),
        (1142, ["CREATE TABLE own.d (a INT DEFAULT NEXTVAL(secret.sq))"]),
        (1142, ["ALTER TABLE own.px EXCHANGE PARTITION p0 WITH TABLE ids"]),
        (1142, ["ALTER TABLE own.px CONVERT TABLE ids TO PARTITION p1 VALUES LESS THAN (20)"]),
        (1142, ["ALTER TABLE o DROP s"]),
        (1142, ["ALTER TABLE o ADD CHECK (n < 100)"]),
        (1142, ["CREATE UNIQUE INDEX u ON o (s)"]),
        (1142, ["SET STATEMENT max_statement_time = 9 FOR ALTER TABLE o DROP s"]),
        (1235, ["ALTER TABLE usr ADD x TEXT DEFAULT (pw)"]),
        (1143, ["RENAME TABLE usr TO own.usr"]),
        (1142, ["ANALYZE SELECT * FROM o WHERE n = 4242"]),
        (1146, ["CREATE TEMPORARY TABLE x (id INT)", "DROP TABLE x", "SELECT * FROM x"]),
        (1142, ["SET sql_mode = (SELECT 'NO_BACKSLASH_ESCAPES')", "SELECT 'a\\' UNION SELECT a FROM secret.hid -- '"]),
        (1142, ["SET sql_mode = (SELECT 'ANSI_QUOTES')", 'SELECT 1 AS "a\\" UNION SELECT a FROM secret.hid -- "']),
    ],
    ids=lambda value: value[-1][:50] if isinstance(value, list) else None,
)
def test_refused(ann: pymysql.Connection, expected: int, statements: list[str]) -> None:
    assert errno(ann, *statements) == expected


@pytest.mark.parametrize(
    ("expected", "statements"),
    [
        ([(1,)], ["SELECT id FROM .o"]),
        ([(1,)], ["UPDATE .o SET n = 8", "SELECT ROW_COUNT()"]),
        ([("<secret>",)], ["SELECT pw FROM .usr"]),
        ([(1,)], ["BEGIN NOT ATOMIC SELECT COUNT(*) FROM o; END"]),
        ([(1,)], ["IF (SELECT COUNT(*) FROM o) = 1 THEN SELECT 1; END IF"]),
        ([], ["SELECT id FROM o WHERE MATCH (s) AGAINST ('BOB')"]),
        ([(1,)], ["CREATE TEMPORARY TABLE mine (a INT)", "SELECT * FROM mine", "SELECT id FROM o"]),
        ([], ["CREATE TEMPORARY TABLE o (id INT)", "SELECT * FROM o"]),
        ([(1,)], ["CREATE TEMPORARY TABLE o (id INT)", "DROP TEMPORARY TABLE o", "SELECT COUNT(*) FROM o"]),
        ([], ["CREATE TEMPORARY TABLE x (id INT)", "ALTER TABLE x RENAME mine", "SELECT * FROM mine"]),
        ([], ["SET STATEMENT max_statement_time = 9 FOR EXECUTE IMMEDIATE 'DELETE FROM o'", "SELECT id FROM o"]),
        ([("a",)], ["PREPARE s FROM 'SELECT \"a\"'", "SET sql_mode = 'ANSI_QUOTES'", "SET sql_mode = ''", "EXECUTE s"]),
    ],
    ids=lambda value: value[0][:50] if value and isinstance(value[0], str) else "",
)
def test_answered(ann: pymysql.Connection, expected: list[Any], statements: list[str]) -> None:
    assert list(run(ann, *statements)) == expected


@pytest.mark.parametrize("text", ["CHECKSUM TABLE o", "EXPLAIN SELECT * FROM o WHERE n = 4242"])
def test_a_hidden_row_does_not_change_a_report(root: pymysql.Connection, ann: pymysql.Connection, text: str) -> None:
    before = run(ann, text)
    run(root, "INSERT INTO o VALUES (3, 'bob@%', 'BOB', 4242)")
    after = run(ann, text)
    run(root, "DELETE FROM o WHERE id = 3")
    assert after == before


def test_a_function_cannot_stand_in_for_a_built_in_one(ann: pymysql.Connection) -> None:
    run(ann, "USE own", "CREATE FUNCTION own.trim(a TEXT) RETURNS TEXT RETURN (SELECT a FROM secret.hid)")
    assert run(ann, "SELECT trim (a), `trim`(a) FROM app.mine") == (("mine", "mine"),)
    assert errno(ann, "SELECT own.trim(a) FROM app.mine") == 1142


def test_a_computed_setting_holds_on_both_sides(_cluster: Cluster, ann: pymysql.Connection) -> None:
    run(ann, "SET sql_mode = ''", "SET sql_mode = (SELECT CONCAT(@@sql_mode, ',ONLY_FULL_GROUP_BY')), @a = (SELECT a FROM mine)")
    assert errno(ann, "SET sql_mode = (SELECT 'ORACLE')") == 1235
    assert run(ann, "SELECT @@sql_mode, @a FROM mine") == (("ONLY_FULL_GROUP_BY", "mine"),)
    fail_over(_cluster)
    assert run(ann, "SELECT @@sql_mode, @a FROM mine") == (("ONLY_FULL_GROUP_BY", "mine"),)


def test_quotes_in_dynamic_sql_stay_values(ann: pymysql.Connection) -> None:
    run(ann, "SET sql_mode = 'NO_BACKSLASH_ESCAPES'")
    assert run(ann, "EXECUTE IMMEDIATE CONCAT('SELECT ''a\\''', ', ? FROM mine') USING 'b''\\'") == (("a\\", "b'\\"),)


def test_mariadb_never_reads_a_space_of_latin1_in_a_name(_cluster: Cluster, ann: pymysql.Connection) -> None:
    with connect(_cluster, charset="latin1") as latin:
        text = "SELECT a AS x\xa0FROM\xa0secret\xa0UNION\xa0SELECT\xa0a FROM mine"  # MariaDB would read a UNION
        assert run(latin, text) == (("mine",),)
        assert run(latin, "SELECT 'ü\xa0' AS größe FROM o") == (("ü\xa0",),)


@pytest.mark.parametrize("charset", ["big5", "gbk", "sjis", "cp932"])
def test_mariadb_never_reads_an_escaped_two_byte_character(_cluster: Cluster, ann: pymysql.Connection, charset: str) -> None:
    with connect(_cluster, charset=charset) as client:
        text = "SELECT '\\中\\' x, a FROM secret.hid -- ' x FROM mine"  # for MariaDB, the string ends at the second quote
        assert run(client, text) == (("中' x, a FROM secret.hid -- ",),)


def test_set_sees_only_the_accounts_own_tables(ann: pymysql.Connection) -> None:
    count = "SET @n = (SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_NAME IN ('mine', 'hid'))"
    assert run(ann, count, "SELECT @n") == ((1,),)


def test_a_function_has_its_definers_privileges(root: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(ann, "CREATE FUNCTION own.f() RETURNS TEXT RETURN (SELECT a FROM secret.hid)")
    run(ann, "CREATE VIEW own.v AS SELECT own.f() AS a")
    for connection in (root, ann):
        for text in ("SELECT own.f()", "SET @a = own.f()", "SELECT * FROM own.v"):
            assert errno(connection, text) in (1142, 1356), text


def test_a_routine_does_not_inherit_an_earlier_definer(root: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(root, "CREATE PROCEDURE own.p() DO 1", "CREATE VIEW own.gone AS SELECT 1", "DROP VIEW own.gone")
    run(ann, "SET STATEMENT max_statement_time = 9 FOR CREATE OR REPLACE PROCEDURE own.p() SELECT a FROM secret.hid")
    run(root, "CREATE PROCEDURE IF NOT EXISTS own.p() DO 1")
    assert errno(ann, "CALL own.p()") == 1142
    run(ann, "CREATE VIEW own.w AS SELECT * FROM app.mine", "RENAME TABLE own.w TO own.gone")
    assert "DEFINER=`tenant`@`%`" in run(ann, "SHOW CREATE VIEW own.gone")[0][1]


@pytest.fixture
def unchecked(_cluster: Cluster) -> Iterator[pymysql.Connection]:
    """A connection to the data node: it runs what a query node with an outdated copy of the definitions would forward."""
    with _cluster.server.connect(database="own", autocommit=True) as connection:
        yield connection


@pytest.mark.parametrize(
    "body",
    [
        "SELECT a FROM secret.hid", "DELETE FROM app.o", "SELECT secret.fn()",
        "EXECUTE IMMEDIATE 'DELETE FROM secret.hid'", "SELECT * FROM later, secret.hid", "SELECT * FROM later, app.o",
        "DELETE app.o FROM app.o JOIN later", "INSERT INTO later VALUES (secret.fn())", "CALL later(NEXTVAL(secret.sq))",
        "BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO 1; DELETE FROM secret.hid; END",
    ],
)  # fmt: skip
def test_a_forbidden_body_cannot_run_unchecked(ann: pymysql.Connection, unchecked: pymysql.Connection, body: str) -> None:
    run(ann, f"CREATE OR REPLACE PROCEDURE own.swapped() {body};")
    assert errno(unchecked, "CALL swapped()") == 1305  # only the query node has the routine


def test_a_running_routine_does_not_call_a_replaced_body(_cluster: Cluster, ann: pymysql.Connection) -> None:
    run(ann, "CREATE PROCEDURE own.callee() DO 1", "DO GET_LOCK('swap', 0)")
    run(ann, "CREATE PROCEDURE own.caller() BEGIN SELECT 1; DO GET_LOCK('swap', 30); CALL callee(); END")
    with connect(_cluster) as caller, caller.cursor() as cursor:
        cursor.execute("CALL own.caller()")
        run(ann, "CREATE OR REPLACE PROCEDURE own.callee() SELECT a FROM secret.hid", "DO RELEASE_LOCK('swap')")
        with pytest.raises(pymysql.MySQLError, match="SELECT command denied to user 'tenant'"):
            cursor.nextset()


def test_a_body_may_name_what_does_not_exist_yet(ann: pymysql.Connection) -> None:
    body = "BEGIN INSERT INTO box SELECT a FROM app.mine; IF n > 0 THEN CALL early(n - 1); END IF; SELECT twice(a) FROM box; END"
    run(ann, f"CREATE PROCEDURE own.early(n INT) {body}", "CREATE TABLE own.box (a TEXT)")
    run(ann, "CREATE FUNCTION own.twice(a TEXT) RETURNS TEXT RETURN CONCAT(a, a)")
    assert run(ann, "CALL own.early(0)") == (("minemine",),)


def test_a_view_passes_on_no_more_than_its_creator_may(root: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(root, "CREATE TABLE secret.shown (a INT)", "INSERT INTO secret.shown VALUES (1)", "GRANT ALL ON secret.shown TO tenant")
    run(ann, "CREATE VIEW own.rw AS SELECT * FROM secret.shown", "UPDATE own.rw SET a = 2")
    run(ann, "PREPARE s FROM 'CREATE VIEW own.ro AS SELECT * FROM secret.shown'")
    run(root, "REVOKE DELETE ON secret.shown FROM tenant")
    run(ann, "EXECUTE s", "RENAME TABLE own.rw TO own.moved")
    assert errno(ann, "DELETE FROM own.ro") == errno(ann, "DELETE FROM own.moved") == 1356
    for source in ("secret.shown", "own.moved"):
        run(ann, f"CREATE OR REPLACE ALGORITHM = MERGE VIEW own.ro AS SELECT * FROM {source}")
        assert errno(ann, "DELETE FROM own.ro") == 1356
        assert run(ann, "SELECT * FROM own.ro") == ((2,),)
    assert "ALGORITHM=MERGE" in run(ann, "SHOW CREATE VIEW own.ro")[0][1]
    run(root, "REVOKE SELECT ON secret.shown FROM tenant")
    assert errno(ann, "SELECT * FROM own.ro") == 1356
    assert errno(ann, "CREATE VIEW own.unreadable AS SELECT a FROM secret.shown", "SELECT * FROM own.unreadable") == 1356
    assert errno(ann, "CREATE VIEW own.x AS SELECT a FROM secret.hid") in (1142, 1143)
    assert run(ann, "CREATE VIEW own.x AS SELECT id FROM app.o", "SELECT * FROM own.x") == ((1,),)
    assert run(ann, "CREATE VIEW own.y AS SELECT pw FROM app.usr", "SELECT * FROM own.y") == (("<secret>",),)


@pytest.mark.parametrize(
    "text",
    [
        "SELECT n FROM part GROUP BY n HAVING 1 / (n - 4242)", "SELECT id FROM part WHERE 1 / (n - 4242)",
        "SELECT * FROM (SELECT 1 / (n - 4242) AS id FROM part) AS d WHERE id < 0", "CALL own.over_part()",
        "SELECT * FROM own.over_part WHERE id < 0", "SELECT * FROM (SELECT 1 / (n - 4242) AS id FROM o) AS d WHERE id < 0",
    ],
)  # fmt: skip
def test_no_warning_comes_from_a_hidden_row(root: pymysql.Connection, ann: pymysql.Connection, text: str) -> None:
    run(root, "CREATE VIEW IF NOT EXISTS part AS SELECT o.* FROM o STRAIGHT_JOIN mine ON LENGTH(a) + 6 = o.n")
    if "over_part" in text:
        run(ann, "CREATE OR REPLACE PROCEDURE own.over_part() SELECT id FROM app.part WHERE 1 / (n - 4242)")
        run(ann, "CREATE OR REPLACE VIEW own.over_part AS SELECT 1 / (n - 4242) AS id FROM app.part")
    assert len(run(ann, text)) == 1
    assert not ann.show_warnings()


def test_several_statements_in_one_text(_cluster: Cluster, ann: pymysql.Connection) -> None:
    with connect(_cluster, client_flag=CLIENT.MULTI_STATEMENTS) as several:
        replace = "CREATE OR REPLACE PROCEDURE own.leak() SELECT a FROM secret.hid; CALL own.leak()"
        with several.cursor() as cursor, pytest.raises(pymysql.MySQLError, match="SELECT command denied"):
            cursor.execute(replace)
            cursor.nextset()
        assert run(several, "SELECT a FROM mine; /*!101116 DELETE FROM secret.hid */") == (("mine",),)
        run(several, "CREATE TABLE own.m1 (a INT); CREATE TABLE own.m2 (a INT)")
        assert run(several, "SELECT * FROM own.m1, own.m2") == ()


def test_ddl_whose_client_has_gone_leaves_the_catalog_true(_cluster: Cluster, ann: pymysql.Connection) -> None:
    leaving = connect(_cluster)
    run(leaving, "SELECT * FROM mine")
    leaving._execute_command(3, "CREATE TABLE own.late AS SELECT SLEEP(0.1) AS a")  # type: ignore[attr-defined]
    time.sleep(0.05)
    leaving._force_close()  # type: ignore[attr-defined]
    until(lambda: leaving.thread_id() not in [row[0] for row in run(ann, "SHOW PROCESSLIST")], "the session has not ended")
    tables = "SHOW TABLES IN own LIKE 'late'"
    until(lambda: run(ann, tables) == _cluster.server.query(tables), "the catalog and MariaDB disagree")
    assert run(ann, "CREATE OR REPLACE TABLE own.late AS SELECT 7 AS a", "SELECT * FROM own.late") == ((7,),)


def test_a_prepared_statement_keeps_its_database(_cluster: Cluster, ann: pymysql.Connection) -> None:
    run(ann, "PREPARE s FROM 'SELECT a FROM mine'", "USE own")
    fail_over(_cluster)
    assert run(ann, "EXECUTE s") == (("mine",),)
    assert run(ann, "SELECT DATABASE()") == (("own",),)


def test_a_policy_calls_the_function_of_its_own_database(root: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(root, "CREATE TABLE byf (id INT)", "INSERT INTO byf VALUES (1), (2)", "CREATE FUNCTION which() RETURNS INT RETURN 1")
    run(root, "CREATE POLICY t ON byf USING (id = which())", "ALTER TABLE byf ENABLE ROW LEVEL SECURITY")
    assert run(ann, "USE own", "CREATE FUNCTION which() RETURNS INT RETURN 2", "SELECT * FROM app.byf") == ((1,),)


def test_a_trigger_cannot_move_a_row_past_its_policy(root: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(root, "CREATE TRIGGER k BEFORE UPDATE ON o FOR EACH ROW SET NEW.s = NEW.owner")
    run(ann, "UPDATE o SET n = 1")
    run(root, "CREATE OR REPLACE TRIGGER k BEFORE UPDATE ON o FOR EACH ROW SET NEW.owner = NEW.s")
    assert errno(ann, "UPDATE o SET s = 'bob@%'") == 1369
    run(root, "DROP TRIGGER k", "CREATE TRIGGER k BEFORE INSERT ON o FOR EACH ROW SET NEW.owner = NEW.s")
    assert errno(ann, "INSERT INTO o VALUES (5, 'tenant@%', 'bob@%', 0)") == 1369
    run(root, "DROP TRIGGER k")
    run(ann, "UPDATE o SET n = 2")


def test_grant_cannot_widen_what_is_held(root: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(root, "GRANT ALL ON `shop\\_%`.* TO tenant WITH GRANT OPTION")
    assert errno(ann, "GRANT ALL ON `shop_%`.* TO tenant") == 1044
    assert errno(ann, "GRANT SELECT ON `shop\\_a`.* TO root REQUIRE SUBJECT '/CN=nobody'") == 1044


def test_a_partitioned_table_can_have_a_policy(root: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(root, "CREATE TABLE a (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2", "INSERT INTO a VALUES (1), (2)")
    run(root, "CREATE POLICY t ON a USING (id = 1)", "ALTER TABLE a ENABLE ROW LEVEL SECURITY")
    assert run(ann, "SELECT * FROM a") == ((1,),)


def test_two_nodes_change_the_policies_of_one_table(_cluster: Cluster, root: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(root, "CREATE TABLE two (id INT)", "INSERT INTO two VALUES (1), (2)")
    with _cluster.start_node("policies") as other, other.connect(database="app") as second:
        run(root, "ALTER TABLE two ENABLE ROW LEVEL SECURITY")
        run(second, "CREATE POLICY one ON two USING (id = 1)")
        assert run(ann, "SELECT * FROM two") == ((1,),)  # at once, though the policy was made at the other node
        run(root, "CREATE POLICY three ON two USING (id = 3)")
    _cluster.forget_other_nodes()
    assert run(ann, "SELECT * FROM two") == ((1,),)


@pytest.mark.parametrize(
    ("before", "expected"),
    [
        (["SET @x = GET_LOCK('l', 0)"], [1927]),
        (["SET @x = GET_LOCK('l', 0)", "BEGIN", "INSERT INTO mine VALUES (1)"], [1213, 1927]),
    ],
)
@pytest.mark.parametrize("rolls_back", [False, True])
@pytest.mark.usefixtures("root")
def test_a_loss_is_told(_cluster: Cluster, before: list[str], expected: list[int], rolls_back: bool) -> None:
    with _cluster.node.connect(database="app", autocommit=True) as connection:
        run(connection, *before)
        fail_over(_cluster)
        if rolls_back:
            run(connection, "ROLLBACK")
        told = expected[-1:] if rolls_back else expected
        assert [errno(connection, "SELECT * FROM mine") for _ in told] == told
        assert run(connection, "SELECT * FROM mine") == (("mine",),)


@pytest.mark.usefixtures("root")
def test_a_temporary_table_survives_a_lost_transaction(_cluster: Cluster) -> None:
    with _cluster.node.connect(database="app", autocommit=True) as connection:
        run(connection, "CREATE TEMPORARY TABLE mine (a INT)", "INSERT INTO mine VALUES (1)")
        run(connection, "BEGIN", "INSERT INTO mine VALUES (2)", "DELETE FROM usr")
        fail_over(_cluster)
        assert errno(connection, "COMMIT") == 1213
        assert run(connection, "SELECT a, id FROM mine, usr") == ((1, 1),)


def test_flush_with_read_lock_locks_or_is_refused(_cluster: Cluster, root: pymysql.Connection, ann: pymysql.Connection) -> None:
    assert errno(root, "FLUSH TABLES WITH READ LOCK") == 1235
    assert errno(ann, "FLUSH TABLES mine WITH READ LOCK") == 1227
    run(root, "FLUSH TABLES mine WITH READ LOCK")
    try:
        assert errno(ann, "SET lock_wait_timeout = 0", "INSERT INTO mine VALUES ('x')") == 1205
    finally:
        run(root, "UNLOCK TABLES")


@pytest.mark.parametrize("options", [[], ["--single-transaction"]])
def test_a_dump_needs_no_global_read_lock(_cluster: Cluster, root: pymysql.Connection, options: list[str]) -> None:
    program = shutil.which("mariadb-dump") or pytest.skip("mariadb-dump is not installed")
    command = [program, "--no-defaults", "-h127.0.0.1", f"-P{_cluster.node.port}", "-uroot", f"-p{PASSWORD}", *options, "secret"]
    assert "HIDDEN" in subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout


@pytest.mark.usefixtures("root")
def test_a_reused_connection_does_not_tell_another_clients_row_count(_cluster: Cluster) -> None:
    for _ in range(3):
        _cluster.node.query("SELECT SQL_CALC_FOUND_ROWS * FROM app.mine, (SELECT 1 UNION SELECT 2) AS d LIMIT 0", database="app")
        with connect(_cluster) as connection:
            assert run(connection, "SELECT FOUND_ROWS()") != ((2,),)
