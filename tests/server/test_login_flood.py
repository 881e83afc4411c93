"""A flood of failed logins from a hundred clients affects neither logged-in clients nor valid logins."""

from __future__ import annotations

import time

import pymysql
import pymysql.cursors
import pytest

from tests.harness import Server
from tests.server.login_flood import flooding

CLIENTS = 100
SECONDS = 3.0


@pytest.mark.long
def test_a_hundred_that_fail(own_server: Server) -> None:
    own_server.query("SET GLOBAL server_audit_logging = 1")
    own_server.query("CREATE USER late IDENTIFIED BY 'right'")
    with own_server.connect() as inside, inside.cursor() as cursor, flooding(own_server.port, CLIENTS):
        deadline = time.monotonic() + 60
        while failed(cursor) < CLIENTS:
            assert time.monotonic() < deadline, "nobody tries"
            time.sleep(0.1)
        used = own_server.cpu_s()
        time.sleep(SECONDS)
        assert own_server.cpu_s() - used < 0.1 * SECONDS
        for user, password in ("root", own_server.password), ("late", "right"):
            begun = time.monotonic()
            pymysql.connect(host="127.0.0.1", port=own_server.port, user=user, password=password, ssl_disabled=True).close()
            assert time.monotonic() - begun < 10, "drivers give up after ten seconds"
    records = own_server.query("SELECT COUNT(*) FROM fauna.audit WHERE event = 'FAILED_CONNECT'")
    assert 2 <= records[0][0] <= 100


def failed(cursor: pymysql.cursors.Cursor) -> int:
    cursor.execute("SHOW STATUS LIKE 'Aborted_connects'")
    return int(cursor.fetchall()[0][1])
