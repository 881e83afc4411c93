"""Privileges, policies, hashing and locks hold on a query node however a definition was made or replaced."""

from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from fauna import database
from tests.harness.server import PASSWORD
from tests.harness.statements import errno, run
from tests.router.cluster import Cluster

POLICY = ("CREATE POLICY own ON t USING (o = 'a')", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
GRANT = "GRANT SELECT, INSERT, UPDATE ON relay.* TO ann"


@pytest.fixture
def ann(group: Cluster, client: pymysql.Connection) -> Iterator[pymysql.Connection]:
    group.forget_other_nodes()
    client.autocommit(True)
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, o VARCHAR(20))", "INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'a')")
    run(client, "CREATE OR REPLACE USER ann IDENTIFIED BY 'pw'", "GRANT SELECT (id, o) ON t TO ann")
    with connect(group) as connection:
        yield connection
    run(client, "DROP USER ann")


def connect(group: Cluster) -> pymysql.Connection:
    return group.node.connect(user="ann", password="pw", database="relay", autocommit=True)


def test_ddl_in_a_procedure_is_followed(group: Cluster, client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "CREATE PROCEDURE step() ALTER TABLE t ADD secret INT DEFAULT 42")
    run(client, "CREATE PROCEDURE migrate() BEGIN CALL step(); SIGNAL SQLSTATE '45000'; END")
    assert errno(client, "CALL migrate()") == 1644
    assert errno(ann, "SELECT * FROM t") == 1142
    run(client, "CREATE PROCEDURE make(name TEXT) EXECUTE IMMEDIATE CONCAT('CREATE TABLE ', name, ' AS SELECT 1 i')", GRANT)
    with database.connect(host="127.0.0.1", port=group.node.port, user="root", password=PASSWORD, database="relay") as db:
        for name in ("n", "m"):
            db.query("CALL make(%s)", (name,))
            assert run(ann, f"SELECT i FROM {name}") == ((1,),)
    run(client, "CREATE TABLE p (id INT) PARTITION BY LIST (id) (PARTITION a VALUES IN (1), PARTITION b VALUES IN (2))")
    run(client, "ALTER TABLE p CONVERT PARTITION a TO TABLE old")
    assert run(ann, "SELECT * FROM old") == ()


def test_a_view_that_a_procedure_replaces(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "CREATE TABLE hidden AS SELECT 7 id", "CREATE VIEW v AS SELECT id FROM hidden", "GRANT SELECT ON v TO ann")
    replace = "CREATE OR REPLACE SQL SECURITY INVOKER VIEW v AS SELECT id FROM hidden"
    run(client, f"CREATE PROCEDURE swap(x INT) IF x THEN {replace}; END IF", "CALL swap(0)")
    assert run(ann, "SELECT * FROM v") == ((7,),)
    run(client, "CALL swap(1)")
    assert errno(ann, "SELECT * FROM v") == 1356
    run(client, "CREATE PROCEDURE make() CREATE VIEW w AS SELECT id FROM hidden", "CALL make()", "GRANT SELECT ON w TO ann")
    assert run(ann, "SELECT * FROM w") == ((7,),)


def test_a_procedure_keeps_policies(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, *POLICY, GRANT, "CREATE VIEW v AS SELECT 1")
    for body, name in {
        "ALTER TABLE t CHANGE o o2 VARCHAR(20), ADD o VARCHAR(20) DEFAULT 'a'": "t",
        "CREATE TABLE IF NOT EXISTS t (id INT)": "t", "RENAME TABLE t TO old, v TO w": "old",
        "EXECUTE IMMEDIATE 'RENAME TABLE old TO older'": "older",
    }.items():  # fmt: skip
        run(client, f"CREATE OR REPLACE PROCEDURE p() {body}", "CALL p()")
        assert run(ann, f"SELECT id FROM {name}") == ((1,), (3,)), body


def test_a_hashed_column_stays_hashed(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "CREATE TABLE h (id INT, p VARCHAR(50) HASHED)", "INSERT INTO h VALUES (1, 'one')", GRANT)
    run(client, "CREATE PROCEDURE widen() ALTER TABLE h MODIFY p TEXT")
    for text in ("ALTER TABLE h MODIFY P VARCHAR(200) NOT NULL", "ALTER TABLE h CHANGE p q TEXT", "CALL widen()"):
        assert errno(client, text) == 1235, text
    run(client, "ALTER TABLE h MODIFY id BIGINT", "ALTER TABLE h RENAME COLUMN p TO q")
    assert run(ann, "SELECT * FROM h WHERE q = 'one'") == ((1, "<secret>"),)


def test_locking_through_a_view_with_policies(group: Cluster, client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, *POLICY, GRANT, "CREATE SQL SECURITY INVOKER VIEW v AS SELECT * FROM t")
    run(client, "CREATE SQL SECURITY INVOKER VIEW w AS SELECT id FROM v")
    with connect(group) as other:
        run(other, "SET innodb_lock_wait_timeout = 5")
        for view, clause in (("v", "FOR UPDATE"), ("w", "FOR UPDATE"), ("v", "LOCK IN SHARE MODE"), ("w", "FOR UPDATE WAIT 5")):
            run(ann, "BEGIN", f"SELECT id FROM {view} WHERE id = 1 {clause}")
            assert errno(other, f"SELECT id FROM {view} WHERE id = 1 FOR UPDATE NOWAIT") == 1205
            assert run(other, f"SELECT id FROM {view} FOR UPDATE SKIP LOCKED") == ((3,),)
            run(ann, "ROLLBACK")


def test_locking_through_a_read_only_view(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "GRANT SELECT, UPDATE, CREATE VIEW ON relay.* TO ann")
    run(ann, "CREATE VIEW v AS SELECT * FROM t", "CREATE VIEW n AS SELECT COUNT(*) c FROM t")
    run(client, "CREATE VIEW w AS SELECT * FROM v")
    run(ann, "BEGIN", "SELECT * FROM v FOR UPDATE")
    assert errno(client, "SELECT * FROM w LOCK IN SHARE MODE NOWAIT") == 1205
    run(ann, "ROLLBACK")
    assert len(run(ann, "SELECT * FROM v")) == 3
    assert run(ann, "SELECT * FROM n FOR UPDATE") == ((3,),)


def test_a_replaced_routine_keeps_its_grants(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "CREATE PROCEDURE p() SELECT 1", "CREATE FUNCTION f() RETURNS INT RETURN 1")
    run(client, "GRANT EXECUTE ON PROCEDURE p TO ann", "GRANT EXECUTE ON FUNCTION f TO ann")
    run(client, "CREATE OR REPLACE PROCEDURE p() SELECT 2", "CREATE OR REPLACE FUNCTION f() RETURNS INT RETURN 2")
    run(client, "ALTER PROCEDURE p COMMENT 'changed'")
    assert run(ann, "CALL p()") == run(ann, "SELECT f()") == ((2,),)
    run(client, "DROP PROCEDURE p", "CREATE PROCEDURE p() SELECT 3")
    assert errno(ann, "CALL p()") == 1370


def test_show_create_has_the_routines_definer(group: Cluster, client: pymysql.Connection, ann: pymysql.Connection) -> None:
    with group.node.connect(database="relay", charset="latin1") as latin1:
        run(latin1, "SET sql_mode = 'ANSI_QUOTES'", "CREATE DEFINER=ann PROCEDURE p() SELECT 'é'")
    [shown] = run(client, "SHOW CREATE PROCEDURE p")
    assert shown[:5] == (
        "p",
        "ANSI_QUOTES",
        'CREATE DEFINER="ann"@"%" PROCEDURE "p"()\nSELECT \'é\'',
        "latin1",
        "latin1_swedish_ci",
    )


def test_insert_under_a_policy_with_a_variable(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, *POLICY, GRANT, "ALTER POLICY own ON t USING (o = @tenant)")
    assert run(ann, "SET @tenant = 'b'", "SELECT id FROM t") == ((2,),)
    assert errno(ann, "INSERT INTO t VALUES (9, 'a')") == 1369
    assert run(ann, "INSERT INTO t VALUES (9, 'b')", "SELECT id FROM t") == ((2,), (9,))


def test_a_role_as_definer(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "CREATE OR REPLACE ROLE readers", "GRANT SELECT ON t TO readers")
    run(client, "CREATE DEFINER=readers VIEW w AS SELECT id FROM t", "GRANT SELECT ON w TO ann")
    assert run(ann, "SELECT * FROM w") == ((1,), (2,), (3,))
    run(client, "DROP ROLE readers")
