"""PARTITION (…) in writes to a table with triggers."""

from __future__ import annotations

from tests.harness.statements import errno
from tests.router.shards.support import run

PARTS = "PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (10), PARTITION high VALUES LESS THAN (20))"


def test_a_trigger_cannot_move_a_row_out_of_the_named_partition(faunadb_server):
    with faunadb_server.database("parts"), faunadb_server.connect(database="parts") as client:
        run(client, f"CREATE TABLE t (id INT, a INT) {PARTS}", "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 1")
        run(client, "INSERT INTO t PARTITION (low) VALUES (4, 0)")
        run(client, "CREATE OR REPLACE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.id = NEW.id + 10")
        assert errno(client, "INSERT INTO t PARTITION (low) VALUES (5, 0)") == 1235
        run(client, "CREATE TRIGGER h BEFORE UPDATE ON t FOR EACH ROW SET NEW.id = 15")
        assert errno(client, "UPDATE t PARTITION (low) SET a = 2") == 1235
        assert run(client, "SELECT * FROM t PARTITION (low)") == [(4, 1)]
