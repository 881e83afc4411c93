"""A statement is planned under its own session's modes, whichever session the thread served before."""

from __future__ import annotations

import pytest

from tests.harness import faunadb
from tests.harness.statements import errno
from tests.router.shards.support import run


@pytest.fixture
def sessions(faunadb_server):
    with faunadb_server.database("neighbours"):
        with faunadb_server.connect(database="neighbours") as one, faunadb_server.connect(database="neighbours") as other:
            run(one, "CREATE TABLE t (id INT PRIMARY KEY, m DECIMAL(5, 2))", "INSERT INTO t VALUES (1, 2.25)")
            yield one, other


def test_a_warning_about_a_constant_does_not_reach_another_session(sessions):
    one, other = sessions
    run(other, "SELECT m FROM t WHERE id = 1")
    run(one, "SELECT ROUND(m, 'secret') FROM t")
    assert run(other, "SHOW WARNINGS") == []


def test_a_date_literal_follows_the_current_sql_mode(sessions):
    strict, lenient = sessions
    run(lenient, "SET sql_mode = 'ALLOW_INVALID_DATES'", "SELECT m FROM t WHERE id = 1")
    assert errno(strict, "SELECT DATE'2020-02-31'") == 1525
    assert run(lenient, "SELECT DAY(DATE'2020-02-31')") == [(31,)]
    run(lenient, "SET sql_mode = DEFAULT")
    assert errno(lenient, "SELECT DATE'2020-04-31'") == 1525


def test_a_write_finds_its_shard_under_its_own_modes():
    with faunadb.start("--shards", "4") as server, server.database("d"):
        with server.connect(database="d") as lenient, server.connect() as strict:
            run(lenient, "SET sql_mode = 'ALLOW_INVALID_DATES'", "CREATE TABLE t (day DATE PRIMARY KEY)")
            for year in range(2020, 2028):
                run(lenient, f"INSERT INTO t VALUES ('{year}-02-31')", "BEGIN")
                run(strict, "SELECT 1 / 0")
                assert run(lenient, f"DELETE FROM t WHERE day = {year}0231", "COMMIT", "SELECT * FROM t") == []
