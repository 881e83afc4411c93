"""On a cluster, a default or a generated column has the value that it has on a standalone server, or is refused."""

from __future__ import annotations

import pytest

from tests.router.shards.support import errno, run

BERLIN = "CONVERT_TZ(d, '+00:00', 'Europe/Berlin')"


@pytest.fixture(autouse=True)
def _table(client):
    run(
        client, "CREATE TABLE t (id INT PRIMARY KEY, d DATETIME, n DECIMAL(4, 2))", "INSERT INTO t VALUES (1, '2021-01-03', 1.55)"
    )


@pytest.mark.parametrize(
    "change",
    [
        "ADD x INT DEFAULT (@v)",
        "ADD x TEXT DEFAULT (DATABASE())",
        "ADD x TEXT DEFAULT (MONTHNAME(d))",
        "ADD x DOUBLE DEFAULT (n/7)",
        f"ADD x DATETIME DEFAULT ({BERLIN})",
        f"ADD x DATETIME AS ({BERLIN})",
        f"ADD CHECK ({BERLIN} > '2020-01-01')",
        "MODIFY n INT, ADD x TEXT DEFAULT (CONCAT(n, UUID()))",
    ],
)
def test_an_expression_that_would_differ_is_refused(client, change):
    run(client, "SET @v = 4, lc_time_names = 'de_DE', div_precision_increment = 9")
    assert errno(client, f"ALTER TABLE t {change}") == 1235


def test_a_random_default_sees_the_time_of_its_statement(client):
    run(client, "SET timestamp = 1700000000", "ALTER TABLE t ADD x CHAR(4) DEFAULT (LEFT(CONCAT(NOW(), UUID()), 4))")
    assert run(client, "SELECT x FROM t") == [("2023",)]


def test_a_random_default_is_not_cut_silently(client):
    run(client, "SET sql_mode = ''")
    assert errno(client, "ALTER TABLE t ADD x CHAR(3) DEFAULT UUID()") == 1406


def test_the_default_function_sees_the_session(client):
    run(client, "ALTER TABLE t ALTER n SET DEFAULT (@v)", "SET @v = 3")
    assert run(client, "SELECT DEFAULT(n) FROM t") == [(3,)]


def test_a_float_default_keeps_its_digits_after_another_change(client):
    run(client, "ALTER TABLE t ADD f FLOAT DEFAULT 1.2345678", "ALTER TABLE t ADD x INT", "INSERT INTO t (id) VALUES (2)")
    assert run(client, "SELECT COUNT(DISTINCT f) FROM t") == [(1,)]


def test_a_locked_table_can_use_the_sequence_of_its_default(client):
    run(client, "CREATE SEQUENCE s", "CREATE TABLE u (id INT DEFAULT NEXTVAL(s) PRIMARY KEY)", "LOCK TABLES u WRITE")
    run(client, "ALTER TABLE u DISABLE KEYS", "INSERT INTO u VALUES (7), (DEFAULT)", "ALTER TABLE u ENABLE KEYS", "UNLOCK TABLES")
    assert run(client, "SELECT id FROM u ORDER BY id") == [(1,), (7,)]
