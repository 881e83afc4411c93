"""The audit trail through a query node."""

from __future__ import annotations

import mysql.connector
import pymysql
import pytest

from tests.cluster.chain.support import behind_the_back, events, problems
from tests.harness.local_cluster import until
from tests.harness.server import PASSWORD
from tests.harness.statements import errno
from tests.router.shards.support import run

pytestmark = pytest.mark.timeout(400)


@pytest.fixture
def audited(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)")
    run(
        client,
        "SET GLOBAL server_audit_events = 'CONNECT,QUERY_DDL,QUERY_DCL,QUERY_DML', GLOBAL server_audit_incl_tables = 'shop.*'",
    )
    run(client, "SET GLOBAL server_audit_logging = ON")
    yield client
    run(client, "SET GLOBAL server_audit_logging = OFF")


def outcomes(client, statement):
    return [each for (each,) in run(client, f"SELECT outcome FROM fauna.audit WHERE statement = {client.escape(statement)}")]


def test_a_write_and_its_record_are_one_transaction(audited):
    start = repr(run(audited, "CALL fauna.changes(NULL, 1, 0)")[0][0])
    for key in range(6):
        run(audited, f"INSERT INTO t VALUES ({key}, 0)")
        assert outcomes(audited, f"INSERT INTO t VALUES ({key}, 0)") == ["OK"]
    run(audited, "BEGIN", "UPDATE t SET n = 1", "COMMIT", "BEGIN", "UPDATE t SET n = 2", "ROLLBACK")
    assert outcomes(audited, "UPDATE t SET n = 1") == ["OK"]
    assert until(lambda: outcomes(audited, "UPDATE t SET n = 2"), "no record") == ["ROLLED BACK"]
    assert errno(audited, "INSERT INTO t VALUES (1, 9)") == 1062
    assert until(lambda: outcomes(audited, "INSERT INTO t VALUES (1, 9)"), "no record") == ["ERROR 1062"]
    times = [{each["source"]["ts_us"] for each in events(audited, start, table)} for table in ("shop.t", "fauna.audit")]
    assert len(times[0]) == 7 and times[0] <= times[1]
    ((update,),) = set(run(audited, "SELECT transaction FROM fauna.changes WHERE `table` = 't' AND `before` IS NOT NULL"))
    run(audited, f"FLASHBACK TRANSACTION '{update}'")
    assert run(audited, "SELECT SUM(n) FROM t") == [(0,)] and outcomes(audited, "UPDATE t SET n = 1") == ["OK"]


def test_definitions_and_accounts_are_recorded_before_the_reply(cluster, audited):
    for statement in (
        "CREATE TABLE u (id INT)",
        "CREATE ROLE clerk",
        "GRANT SELECT ON shop.* TO clerk",
        "CREATE TABLE v SELECT 1 AS n",
    ):
        run(audited, statement)
        assert outcomes(audited, statement) == ["OK"], statement
    run(audited, "CREATE USER ann IDENTIFIED BY 'a long password'")
    with pytest.raises(pymysql.MySQLError):
        cluster.connect(user="ann", password="wrong")
    with cluster.connect(user="ann", password="a long password") as ann:
        assert errno(ann, "SELECT * FROM fauna.audit") == 1142
    query = "SELECT event, outcome FROM fauna.audit WHERE user = 'ann' ORDER BY id"
    expected = [("FAILED_CONNECT", "ERROR 1045"), ("CONNECT", "OK"), ("QUERY_DML", "ERROR 1142"), ("DISCONNECT", "OK")]
    until(lambda: len(run(audited, query)) >= 4, "no records")
    assert run(audited, query) == expected


def test_no_route_avoids_the_trail(cluster, audited):
    run(audited, "SET GLOBAL server_audit_logging = OFF")
    login = {"host": cluster.host, "port": cluster.port, "user": "root", "password": PASSWORD, "autocommit": True}
    with mysql.connector.connect(database="shop", ssl_disabled=True, **login) as other, other.cursor(prepared=True) as cursor:
        for _ in range(2):  # the first round is relayed
            for key in range(150):
                cursor.execute("SELECT n FROM t WHERE id = ?", (key,))
                cursor.fetchall()
            run(audited, "SET GLOBAL server_audit_logging = ON")
    run(audited, "LOCK TABLES t WRITE", "INSERT INTO t VALUES (70, 0)", "UNLOCK TABLES")
    run(audited, "CREATE TEMPORARY TABLE scratch (n INT)", "INSERT INTO scratch SELECT id FROM t")
    assert until(lambda: outcomes(audited, "INSERT INTO scratch SELECT id FROM t"), "no record") == ["OK"]
    assert until(lambda: outcomes(audited, "INSERT INTO t VALUES (70, 0)"), "no record") == ["OK"]
    until(lambda: len(outcomes(audited, "SELECT n FROM t WHERE id = ?")) == 150, "the prepared reads are not recorded once each")


def test_nobody_changes_the_trail_unnoticed(cluster, audited):
    run(audited, "CREATE VIEW trail AS SELECT * FROM fauna.audit", "SET GLOBAL server_audit_logging = OFF")
    for statement in (
        "DELETE FROM fauna.audit", "UPDATE fauna.audit SET user = ''", "INSERT INTO fauna.audit SELECT * FROM fauna.audit",
        "DELETE FROM trail", "TRUNCATE fauna.audit", "DROP TABLE fauna.audit", "DROP DATABASE fauna",
        "RENAME TABLE fauna.audit TO mine", "ALTER TABLE fauna.audit DROP user", "CREATE TABLE fauna.mine (n INT)",
    ):  # fmt: skip
        assert errno(audited, statement) in (1044, 1142), statement
    assert problems(audited) == []
    with behind_the_back(cluster, cluster.primary()) as server:
        ((key,),) = run(server, "SELECT MIN(id) FROM fauna.audit")
        run(server, f"UPDATE fauna.audit SET count = count + 1 WHERE id = {key}")
        assert [(table, str(key) in named) for table, named, _ in problems(audited)] == [("fauna.audit", True)]
        run(server, f"UPDATE fauna.audit SET count = count - 1 WHERE id = {key}")


@pytest.mark.long
def test_the_trail_survives_a_restart_and_a_new_shard(cluster, audited):
    run(audited, "INSERT INTO t VALUES (80, 0)")
    before = run(audited, "SELECT * FROM fauna.audit")
    cluster.run("add-shard")
    assert all(run(audited, f"SELECT * FROM fauna.audit WHERE id = {row[0]}") == [row] for row in before)
    cluster.run("down")
    cluster.run("up")
    audited.connect()
    run(audited, "INSERT INTO shop.t VALUES (81, 0)")
    assert outcomes(audited, "INSERT INTO shop.t VALUES (81, 0)") == ["OK"]
