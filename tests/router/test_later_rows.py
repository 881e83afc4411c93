"""Every row of an INSERT counts for its route and its privileges, although a digest covers only the first."""

from __future__ import annotations

import pymysql
import pytest

from tests.harness.statements import run
from tests.router.cluster import Cluster


def test_a_later_row_reads_a_user_variable(client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (v INT)", "SET @a = 7", "INSERT INTO t VALUES (1), (NULL)", "INSERT INTO t VALUES (2), (@a)")
    assert run(client, "SELECT v FROM t ORDER BY v") == ((None,), (1,), (2,), (7,))


@pytest.mark.parametrize(("value", "errno"), [("(SELECT v FROM hidden)", 1142), ("f()", 1370), ("NEXTVAL(s)", 1142)])
def test_a_later_row_needs_its_privileges(group: Cluster, client: pymysql.Connection, value: str, errno: int) -> None:
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE hidden AS SELECT 42 AS v", "CREATE SEQUENCE s")
    run(client, "CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 42")
    run(client, "CREATE OR REPLACE USER clerk IDENTIFIED BY 'pw'", "GRANT SELECT, INSERT ON relay.t TO clerk")
    with group.node.connect(user="clerk", password="pw", database="relay", autocommit=True) as clerk:
        run(clerk, "INSERT INTO t VALUES (1)")
        with pytest.raises(pymysql.MySQLError) as raised:
            run(clerk, f"INSERT INTO t VALUES (2), ({value})")
        assert raised.value.args[0] == errno
        assert run(clerk, "SELECT v FROM t") == ((1,),)
    run(client, "DROP USER clerk")
