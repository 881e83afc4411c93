"""A statement that commits implicitly does so even if the account may not run it, as in MariaDB."""

import pytest

from tests.harness import faunadb, mariadb
from tests.harness.statements import errno
from tests.router.shards.support import run

DENIED = ["FLUSH TABLES t", "LOCK TABLES other.t READ", "ANALYZE TABLE other.t", "DROP TABLE other.t"]


@pytest.mark.parametrize("start", [faunadb.start, mariadb.start], ids=["faunadb", "mariadb"])
def test_the_earlier_rows_stay(start):
    with start() as server, server.connect() as root:
        run(
            root, "CREATE DATABASE d", "CREATE TABLE d.t (n INT)", "GRANT ALL ON d.* TO plain@'%' IDENTIFIED BY 'a long password'"
        )
        with server.connect(user="plain", password="a long password", database="d") as client:
            for count, statement in enumerate(DENIED, 1):
                run(client, "BEGIN", "INSERT INTO t VALUES (1)")
                assert errno(client, statement) in (1044, 1142, 1227)
                assert run(client, "ROLLBACK", "SELECT COUNT(*) FROM t") == [(count,)], statement
