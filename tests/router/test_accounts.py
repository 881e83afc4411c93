"""Accounts on a cluster: changes on one query node apply to the whole group, and the query node checks privileges."""

from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from fauna import database
from fauna.wire.protocol import COM_FIELD_LIST
from tests.harness import Server
from tests.harness.statements import run
from tests.oracle.privileges import HIDDEN, TOLD, answers
from tests.router.cluster import Cluster


@pytest.fixture
def ann(group: Cluster, client: pymysql.Connection) -> Iterator[pymysql.Connection]:
    run(client, "CREATE OR REPLACE USER ann IDENTIFIED BY 'pw'", "GRANT SELECT, CREATE ROUTINE, CREATE VIEW ON relay.* TO ann")
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1)")
    with group.node.connect(user="ann", password="pw", database="relay") as connection:
        yield connection
    run(client, "DROP USER ann")


def test_a_procedure_has_the_rights_of_its_definer(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(ann, "CREATE PROCEDURE seen (x INT) SELECT id FROM t WHERE id = x", "CREATE PROCEDURE gone () DELETE FROM t")
    assert run(ann, "CALL seen(1)") == run(client, "CALL seen(1)") == ((1,),)
    for caller in (ann, client):
        with pytest.raises(pymysql.MySQLError, match="DELETE command denied to user 'ann'"):
            run(caller, "CALL gone()")
    run(client, "CREATE DEFINER = ann SQL SECURITY DEFINER VIEW v AS SELECT id FROM t")
    assert "DEFINER=`ann`@`%`" in run(client, "SHOW CREATE VIEW v")[0][1]
    assert run(client, "SELECT id FROM v") == ((1,),)
    run(client, "DROP PROCEDURE seen")
    assert "seen" not in str(run(client, "SHOW GRANTS FOR ann"))


def test_a_trigger_has_the_privileges_of_its_definer(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "GRANT TRIGGER, EVENT, INSERT ON relay.* TO ann", "CREATE TABLE log (id INT)")
    run(ann, "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW DELETE FROM log")
    for writer in (ann, client):
        with pytest.raises(pymysql.MySQLError, match="DELETE command denied to user 'ann'"):
            run(writer, "INSERT INTO t VALUES (5)")
    run(ann, "DROP TRIGGER g", "CREATE EVENT e ON SCHEDULE EVERY 1 DAY DISABLE DO DELETE FROM log")
    assert run(client, "SELECT DEFINER FROM information_schema.EVENTS WHERE EVENT_SCHEMA = 'relay'") == (("ann@%",),)
    run(client, "CREATE DEFINER = ann TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO log VALUES (NEW.id)")
    run(ann, "INSERT INTO t VALUES (5)")
    assert run(client, "SELECT id FROM log") == ((5,),)


def test_set_global_holds_for_new_sessions(group: Cluster, client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "SET GLOBAL group_concat_max_len = 5")
    try:
        assert run(client, "SELECT @@GLOBAL.group_concat_max_len, @@group_concat_max_len") == ((5, 1048576),)
        with group.node.connect(database="relay") as other:
            assert run(other, "SELECT GROUP_CONCAT('abcdefgh') FROM t") == (("abcde",),)
    finally:
        run(client, "SET GLOBAL group_concat_max_len = DEFAULT")
    with pytest.raises(pymysql.MySQLError, match="SUPER privilege"):
        run(ann, "SET GLOBAL group_concat_max_len = 7")
    with pytest.raises(pymysql.MySQLError, match="on a cluster"):
        run(client, "SET GLOBAL read_only = 1")


def test_the_default_collation_of_mysql(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "SET NAMES utf8mb4 COLLATE utf8mb4_0900_ai_ci")  # as mysql-connector begins
    run(client, "CREATE TABLE c (a VARCHAR(9)) DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci", "INSERT INTO c VALUES ('Ä')")
    assert run(client, "SELECT a = 'a', a = 'a ' FROM c") == ((1, 0),)


def test_rows_of_accounts_are_changed(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "UPDATE mysql.db SET Insert_priv = 'Y' WHERE User = 'ann'", "FLUSH PRIVILEGES")
    run(ann, "INSERT INTO t VALUES (7)")


def test_proxies_are_kept(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "GRANT PROXY ON root TO ann")
    assert ("GRANT PROXY ON `root`@`%` TO `ann`@`%`",) in run(ann, "SHOW GRANTS")


def test_a_foreign_key_does_not_tell_of_hidden_tables(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES t (id))", "INSERT INTO child VALUES (1)")
    run(client, "REVOKE ALL ON relay.* FROM ann", "GRANT SELECT, DELETE ON relay.t TO ann")
    with pytest.raises(pymysql.MySQLError) as told:
        run(ann, "DELETE FROM t")
    assert told.value.args == (1451, "Cannot delete or update a parent row: a foreign key constraint fails")
    with pytest.raises(pymysql.MySQLError, match="`relay`.`child`"):
        run(client, "DELETE FROM t")


def test_the_same_text_is_another_statement_in_another_mode(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "ALTER TABLE t ADD secret INT DEFAULT 7", "REVOKE ALL ON relay.* FROM ann", "GRANT SELECT (id) ON relay.t TO ann")
    for _ in range(2):
        assert run(ann, 'SELECT "secret" FROM t') == (("secret",),)
    run(ann, "SET sql_mode = 'ANSI_QUOTES'")
    for _ in range(2):
        with pytest.raises(pymysql.MySQLError, match="column 'secret'"):
            run(ann, 'SELECT "secret" FROM t')
    run(client, "GRANT SELECT ON relay.t TO ann")
    assert run(ann, 'SELECT "secret" FROM t') == ((7,),)


@pytest.mark.long
def test_every_privilege_and_statement(group: Cluster, mariadb_server: Server) -> None:
    expected, found = answers(mariadb_server), answers(group.node)
    allowed = {case for case, answer in expected.items() if (answer[0], found[case][0]) == (TOLD, HIDDEN)}
    refused = {case for case in expected if case[1] == "SHOW MASTER STATUS"}  # a query node has no binary log
    assert {found[case][0] for case in refused} == {1235}
    allowed |= refused
    assert {
        case: (answer, found[case]) for case, answer in expected.items() if found[case] != answer and case not in allowed
    } == {}


def test_a_body_does_no_more_than_its_definer_may(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "CREATE OR REPLACE DATABASE not_hers", "CREATE TABLE not_hers.s (n INT)", "INSERT INTO not_hers.s VALUES (7)")
    try:
        for body, number in (
            ("SET GLOBAL max_connections = 20", 1227),
            ("IF 1 THEN GRANT ALL ON *.* TO ann; END IF", 1045),
            ("CREATE USER eve", 1227),
            ("EXECUTE IMMEDIATE 'DELETE FROM t'", 1142),
            ("PREPARE s FROM 'DELETE FROM t'; EXECUTE s", 1142),
            ("IF (SELECT n FROM not_hers.s) = 7 THEN SELECT 1; END IF", 1142),
            ("DECLARE v INT DEFAULT (SELECT n FROM not_hers.s); SELECT v", 1142),
            ("DECLARE v INT; SET v = (SELECT n FROM not_hers.s); SELECT v", 1142),
            ("DECLARE v INT; SELECT n INTO v FROM not_hers.s; SELECT v", 1142),
            ("SET @v = (SELECT n FROM not_hers.s); SELECT @v", 1142),
            ("CASE (SELECT n FROM not_hers.s) WHEN 7 THEN SELECT 1; END CASE", 1142),
            ("FOR i IN 1..(SELECT n FROM not_hers.s) DO SELECT i; END FOR", 1142),
            ("FOR r IN (SELECT n FROM not_hers.s) DO SELECT 1; END FOR", 1142),
            ("DECLARE c CURSOR (a INT) FOR SELECT a; OPEN c((SELECT n FROM not_hers.s))", 1142),
            ("DECLARE EXIT HANDLER FOR SQLEXCEPTION DELETE FROM t; SIGNAL SQLSTATE '45000'", 1142),
        ):
            run(ann, f"CREATE PROCEDURE hers () BEGIN {body}; END")
            for caller in (ann, client):
                with pytest.raises(pymysql.MySQLError) as refused:
                    run(caller, "CALL hers()")
                assert refused.value.args[0] == number, body
            run(ann, "DROP PROCEDURE hers")
        assert run(client, "SELECT id FROM t") == ((1,),)
    finally:
        run(client, "DROP DATABASE not_hers")


# A query node checks privileges before every execution on every route, because the data node does not.
@pytest.fixture
def somebody(group: Cluster, client: pymysql.Connection) -> Iterator[database.Database]:
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "CREATE TABLE seen (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1)")
    run(client, "CREATE OR REPLACE USER somebody IDENTIFIED BY 'pw'", "GRANT SELECT ON relay.* TO somebody")
    with database.connect(host="127.0.0.1", port=group.node.port, user="somebody", password="pw", database="relay") as db:
        yield db
    run(client, "DROP USER somebody")


def test_revoked_after_it_was_prepared(client: pymysql.Connection, somebody: database.Database) -> None:
    def read() -> list[int]:
        return [row.id for row in somebody.query("SELECT id FROM t WHERE id = %s", (1,))]

    assert read() == [1]
    run(client, "REVOKE SELECT ON relay.* FROM somebody", "GRANT SELECT ON relay.seen TO somebody")
    with pytest.raises(database.Error, match="1142"):
        read()
    run(client, "GRANT SELECT ON relay.t TO somebody")
    assert read() == [1]
    run(client, "ALTER USER somebody PASSWORD EXPIRE")
    for sql, params in ("SELECT id FROM t WHERE id = %s", (1,)), ("SELECT id FROM t", None):
        with pytest.raises(database.Error, match="1820"):
            somebody.query(sql, params)


def test_columns_are_not_listed_for_everybody(group: Cluster, client: pymysql.Connection, somebody: database.Database) -> None:
    run(client, "REVOKE SELECT ON relay.* FROM somebody", "GRANT SELECT ON relay.seen TO somebody")
    with group.node.connect(user="somebody", password="pw", database="relay") as connection:
        connection._execute_command(COM_FIELD_LIST, b"t\0")  # type: ignore[attr-defined]
        with pytest.raises(pymysql.MySQLError, match="1142"):
            connection._read_packet()  # type: ignore[attr-defined]
        connection._execute_command(COM_FIELD_LIST, b"seen\0")  # type: ignore[attr-defined]
        assert b"seen" in connection._read_packet().get_all_data()  # type: ignore[attr-defined]
