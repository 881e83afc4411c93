"""A query or a write inside another statement waits for table locks, and its commit is visible when that statement ends."""

from __future__ import annotations

import pymysql
import pytest

from tests.harness import faunadb
from tests.harness.statements import errno
from tests.router.shards.support import run


@pytest.fixture(scope="module", params=["1", "4"])
def server(request):
    with faunadb.start("--shards", request.param) as started:
        yield started


@pytest.fixture
def client(server):
    with server.connect() as connection:
        run(connection, "CREATE OR REPLACE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        run(connection, "INSERT INTO t SELECT seq, 0 FROM seq_1_to_8", "CREATE VIEW v AS SELECT * FROM t")
        yield connection


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE TABLE z SELECT SUM(n) x FROM t",
        "CREATE TEMPORARY TABLE t SELECT * FROM t",
        "CREATE TABLE z (x INT) SELECT (SELECT SUM(n) FROM v) x",
        "CHECKSUM TABLE t",
        "ANALYZE SELECT * FROM t",
        "EXPLAIN ANALYZE SELECT * FROM v",
    ],
)
def test_a_read_waits_for_a_write_lock_only(server, client, statement):
    run(client, "SET lock_wait_timeout = 0")
    with server.connect() as holder:
        run(holder, "LOCK TABLES d.t WRITE")
        with pytest.raises(pymysql.OperationalError, match="1205"):
            run(client, statement)
        run(holder, "LOCK TABLES d.t READ")
        run(client, statement)


def test_a_subquery_of_load_data_waits_for_a_write_lock(server, client, tmp_path):
    (tmp_path / "ids").write_text("1\n")
    with server.connect(local_infile=True) as loader:
        run(loader, "CREATE TABLE d.z LIKE d.t", "SET lock_wait_timeout = 0")
        run(client, "LOCK TABLES t WRITE")
        with pytest.raises(pymysql.OperationalError, match="1205"):
            run(loader, f"LOAD DATA LOCAL INFILE '{tmp_path}/ids' INTO TABLE d.z (id) SET n = (SELECT COUNT(*) FROM d.t)")


@pytest.mark.parametrize(
    "statement",
    [
        "ANALYZE UPDATE t SET n = n + 1",
        "ANALYZE SELECT f()",
        "EXPLAIN ANALYZE SELECT f()",
        "BEGIN NOT ATOMIC DECLARE c CURSOR FOR SELECT f(); OPEN c; CLOSE c; END",
        "BEGIN NOT ATOMIC DECLARE x INT; SELECT f() INTO x; END",
    ],
)
def test_the_next_statement_sees_the_write(client, statement):
    run(client, "CREATE FUNCTION f() RETURNS INT BEGIN UPDATE t SET n = n + 1; RETURN 1; END")
    for turn in range(1, 21):
        assert run(client, statement, "SELECT SUM(n) FROM t") == [(8 * turn,)]
    assert run(client, "ROLLBACK", "SELECT SUM(n) FROM t") == [(160,)]


def test_a_row_alias_names_the_columns_of_a_view(client):
    run(client, "CREATE VIEW swapped AS SELECT id AS n, n AS id FROM t")
    run(client, "INSERT INTO swapped (n, id) VALUES (1, 7) AS new ON DUPLICATE KEY UPDATE id = new.id")
    assert run(client, "SELECT n FROM t WHERE id = 1") == [(7,)]


def test_values_in_a_subquery_must_not_be_ambiguous(client):
    upsert = "INSERT INTO t VALUES (3, 0) ON DUPLICATE KEY UPDATE n = (SELECT SUM(s.id) FROM s WHERE s.id = VALUES({}))"
    run(client, "CREATE TABLE s SELECT id FROM t")
    with pytest.raises(pymysql.OperationalError, match="1052"):
        run(client, upsert.format("id"))
    assert run(client, upsert.format("t.id"), "SELECT n FROM t WHERE id = 3") == [(3,)]


def test_a_default_that_names_columns_is_refused_through_a_view(client):
    run(client, "ALTER TABLE t ADD b INT DEFAULT (n * 2)", "CREATE VIEW hiding AS SELECT id, b FROM t")
    with pytest.raises(pymysql.NotSupportedError, match="1235"):
        run(client, "UPDATE hiding SET b = DEFAULT(b)")


PARTS = "PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (10), PARTITION high VALUES LESS THAN (20))"


def test_a_trigger_cannot_move_a_row_out_of_the_named_partition(faunadb_server):
    """PARTITION (…) in writes to a table with triggers."""
    with faunadb_server.database("parts"), faunadb_server.connect(database="parts") as client:
        run(client, f"CREATE TABLE t (id INT, a INT) {PARTS}", "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 1")
        run(client, "INSERT INTO t PARTITION (low) VALUES (4, 0)")
        run(client, "CREATE OR REPLACE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.id = NEW.id + 10")
        assert errno(client, "INSERT INTO t PARTITION (low) VALUES (5, 0)") == 1235
        run(client, "CREATE TRIGGER h BEFORE UPDATE ON t FOR EACH ROW SET NEW.id = 15")
        assert errno(client, "UPDATE t PARTITION (low) SET a = 2") == 1235
        assert run(client, "SELECT * FROM t PARTITION (low)") == [(4, 1)]
