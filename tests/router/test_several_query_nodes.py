"""Several query nodes for one replica group share accounts and see each other's connections."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator

import pymysql
import pytest

from tests.harness import Server
from tests.harness.statements import run
from tests.router.cluster import Cluster


@pytest.fixture(scope="module")
def other(_cluster: Cluster) -> Iterator[Server]:
    node = _cluster.start_node("query2")
    yield node
    node.stop()


def until(condition, seconds: float) -> None:  # type: ignore[no-untyped-def]
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def test_a_revoke_holds_on_every_node_within_a_second(group: Cluster, other: Server, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a INT)", "INSERT INTO t VALUES (7)", "CREATE OR REPLACE USER ann IDENTIFIED BY 'x'")
    run(client, "GRANT SELECT ON relay.* TO ann")
    until(lambda: other.query("SHOW DATABASES LIKE 'relay'"), 2)
    time.sleep(0.5)
    with other.connect(user="ann", password="x", database="relay") as theirs:
        assert run(theirs, "SELECT a FROM t") == ((7,),)
        with pytest.raises(pymysql.MySQLError, match="INSERT command denied"):
            run(theirs, "INSERT INTO t VALUES (8)")
        run(client, "REVOKE SELECT ON relay.* FROM ann")
        time.sleep(1)
        with pytest.raises(pymysql.MySQLError, match="denied"):
            run(theirs, "SELECT a FROM t")


def test_who_may_not_see_everything_sees_his_own(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (a INT, b INT)", "CREATE TABLE u (a INT)", "INSERT INTO t VALUES (1, 2)")
    run(
        client,
        "CREATE VIEW v AS SELECT a FROM u",
        "CREATE OR REPLACE USER eve IDENTIFIED BY 'x'",
        "GRANT SELECT (a) ON relay.t TO eve",
    )
    with group.node.connect(user="eve", password="x", database="relay") as theirs:
        assert run(theirs, "SHOW TABLES") == (("t",),)
        assert run(theirs, "SELECT table_name FROM information_schema.tables WHERE table_schema = 'relay'") == (("t",),)
        assert run(theirs, "SELECT a FROM t") == ((1,),)
        for forbidden in (
            "SELECT b FROM t", "SELECT * FROM v", "SELECT a FROM u", "SET @x = (SELECT MAX(b) FROM t)", "DO (SELECT b FROM t)",
            "PREPARE s FROM 'SELECT b FROM t'", "EXECUTE IMMEDIATE 'SELECT b FROM t'", "DROP TABLE t", "SELECT * FROM mysql.user",
            "SELECT * FROM fauna_cluster.accounts", "CREATE PROCEDURE p() SELECT b FROM t", "LOCK TABLES u READ",
        ):  # fmt: skip
            with pytest.raises(pymysql.MySQLError):
                run(theirs, forbidden)


def test_a_connection_is_killed_through_any_node(group: Cluster, other: Server, client: pymysql.Connection) -> None:
    numbers = {run(client, "SELECT CONNECTION_ID()")[0][0]}
    with other.connect() as killer:
        numbers.add(run(killer, "SELECT CONNECTION_ID()")[0][0])
        assert len(numbers) == 2
        with pytest.raises(pymysql.MySQLError, match="Unknown thread id"):
            run(killer, f"KILL {client.thread_id() + 1000}")
        for_a_while = threading.Timer(0.5, run, (killer, f"KILL QUERY {client.thread_id()}"))
        for_a_while.start()
        began = time.monotonic()
        try:
            assert run(client, "SELECT SLEEP(20)") == ((1,),)  # MariaDB's answer when it is stopped
        except pymysql.MySQLError as stopped:
            assert stopped.args[0] == 1317
        assert time.monotonic() - began < 10
        for_a_while.join()
        run(killer, f"KILL {client.thread_id()}")
        with pytest.raises(pymysql.MySQLError):
            run(client, "SELECT 1")
            run(client, "SELECT 1")


def test_short_uuids_fit_a_signed_column_and_differ_between_nodes(
    group: Cluster, other: Server, client: pymysql.Connection
) -> None:
    run(
        client,
        "CREATE TABLE t (id BIGINT PRIMARY KEY DEFAULT (UUID_SHORT()), node INT)",
        "CREATE VIEW v AS SELECT UUID_SHORT() id",
    )
    with other.connect(database="relay") as theirs:
        for node, each in enumerate((client, theirs)):
            run(each, f"INSERT INTO t VALUES (UUID_SHORT(), {node})", f"INSERT INTO t (node) VALUES ({node})")
            run(each, f"INSERT INTO t SELECT id, {node} FROM v", "SET plan_all_statements = ON")
            run(each, f"INSERT INTO t VALUES (UUID_SHORT(), {node})")
    numbers = dict(group.server.query("SELECT name, number FROM fauna_cluster.query_nodes"))
    found = run(client, "SELECT node, id >> 51, COUNT(*) FROM t GROUP BY 1, 2 ORDER BY 1")
    assert found == ((0, numbers["query1"], 4), (1, numbers["query2"], 4))
    run(client, "ALTER TABLE t ADD added BIGINT NOT NULL DEFAULT (UUID_SHORT())")
    assert run(client, "SELECT COUNT(DISTINCT added) FROM t") == ((8,),)
