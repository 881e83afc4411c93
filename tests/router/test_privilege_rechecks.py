"""A query node checks privileges before every execution on every route, because the data node does not."""

from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from fauna import database
from fauna.wire.protocol import COM_FIELD_LIST
from tests.harness.statements import run
from tests.router.cluster import Cluster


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
