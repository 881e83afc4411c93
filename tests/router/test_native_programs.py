"""Routines and triggers that only MariaDB understands run there, unless that would give a wrong result."""

from __future__ import annotations

import pytest

from tests.router.shards.support import errno, run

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
