"""Routines and triggers that only MariaDB understands run there, unless that would give a wrong result."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.harness.statements import errno
from tests.router.shards.support import run, until

VALUE = "COLUMN_CREATE('a', 1)"


@pytest.fixture(autouse=True)
def _table(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, b BLOB)")


def test_a_procedure_does_not_write_past_a_temporary_table(client):
    run(client, f"CREATE PROCEDURE p(n INT) INSERT INTO t VALUES (n, {VALUE})", "CALL p(1)")
    run(client, "CREATE TEMPORARY TABLE t (id INT, b BLOB)")
    assert errno(client, "CALL p(2)") == 1235
    assert run(client, "DROP TEMPORARY TABLE t", "SELECT id FROM t") == [(1,)]


def test_a_procedure_cannot_change_the_backend_session(client):
    run(client, f"CREATE PROCEDURE local_only(b BLOB) SET b = {VALUE}")
    assert errno(client, f"CREATE PROCEDURE p() BEGIN DO {VALUE}; SET time_zone = '+05:00'; END") == 1235


def test_a_fill_that_would_fire_a_trigger_is_refused(client):
    run(client, f"CREATE TRIGGER changing BEFORE UPDATE ON t FOR EACH ROW SET NEW.b = {VALUE}")
    assert errno(client, "ALTER TABLE t ADD x TEXT DEFAULT UUID()") == 1235


def test_returning_follows_a_key_that_a_trigger_changes(client):
    run(client, f"CREATE TRIGGER moving BEFORE INSERT ON t FOR EACH ROW SET NEW.id = NEW.id + 100, NEW.b = {VALUE}", "SET @n = 1")
    assert run(client, "INSERT INTO t (id) VALUES (@n), (@n + 100) RETURNING id") == [(101,), (201,)]


def test_a_trigger_has_the_time_zone_of_a_planned_write(client):
    body = f"SET NEW.b = CONCAT(FROM_UNIXTIME(0), LEFT({VALUE}, 0))"
    run(client, f"CREATE TRIGGER dating BEFORE INSERT ON t FOR EACH ROW {body}", "SET time_zone = '+03:00', @n = 1")
    assert run(client, "INSERT INTO t (id) VALUES (@n) RETURNING b") == [(b"1970-01-01 03:00:00",)]


@pytest.mark.parametrize("query", ["SELECT f()", "SELECT * FROM v", "SELECT * FROM above"])
def test_a_query_whose_function_writes_is_not_repeated_after_a_failover(group, client, query):
    body = f"INSERT INTO t SELECT COUNT(*), {VALUE} FROM t; RETURN GET_LOCK('gate', 60)"
    run(client, f"CREATE FUNCTION f() RETURNS INT BEGIN {body}; END", f"CREATE VIEW v AS SELECT f() AS n, {VALUE} AS b")
    run(client, "CREATE VIEW above AS SELECT n FROM v")
    with group.server.connect() as gate, ThreadPoolExecutor() as pool:
        run(gate, "DO GET_LOCK('gate', 60)")
        try:
            calling = pool.submit(errno, client, query)
            until(lambda: calling.done() or run(gate, "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'User lock'"))
            group.slam()
            group.open_again()
        finally:
            run(gate, "DO RELEASE_ALL_LOCKS()")
        assert calling.result() == 1180


def test_a_function_that_only_reads_works_in_a_read_only_transaction(client):
    run(client, f"CREATE FUNCTION f() RETURNS INT RETURN {VALUE} IS NOT NULL", "START TRANSACTION READ ONLY")
    assert run(client, "SELECT f()") == [(1,)]
