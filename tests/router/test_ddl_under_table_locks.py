"""A statement that waits behind LOCK TABLES obeys the definitions that the lock's holder creates."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pytest

from tests.harness.statements import errno
from tests.router.shards.support import run, until

WAITING = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'"
CHANGES = (
    "CREATE TRIGGER inserted AFTER INSERT ON t FOR EACH ROW INSERT INTO log VALUES (NEW.v)",
    "CREATE TRIGGER updated AFTER UPDATE ON t FOR EACH ROW INSERT INTO log VALUES (NEW.v)",
    "ALTER TABLE t MODIFY v DECIMAL(5, 2)",
)


@pytest.mark.parametrize("start", ["DO 0", "BEGIN"])
@pytest.mark.parametrize("planned", [False, True], ids=["routed", "planned"])
@pytest.mark.parametrize(
    ("sql", "rows", "logged"),
    [
        ("INSERT INTO t (v) VALUES (2.25)", [], [(Decimal("2.25"),)]),
        ("UPDATE all_rows SET v = v + 0.5", [], [(Decimal("1.5"),)]),
        ("SELECT CONCAT(v) FROM t FOR UPDATE", [("1.00",)], []),
    ],
    ids=["insert", "update", "select"],
)
def test_a_waiting_statement_starts_again(group, client, start, planned, sql, rows, logged):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)", "CREATE TABLE log (v DECIMAL(5, 2))")
    run(client, "CREATE VIEW all_rows AS SELECT v FROM t", "INSERT INTO t VALUES (1, 1)", "LOCK TABLES t WRITE")
    with group.node.connect(database="relay") as other, ThreadPoolExecutor() as pool:
        waiting = pool.submit(run, other, f"SET plan_all_statements = {planned}", start, sql)
        try:
            for change in CHANGES:
                until(lambda: waiting.done() or group.server.query(WAITING))
                run(client, change)
        finally:
            run(client, "UNLOCK TABLES")
        assert waiting.result() == rows
        assert run(other, "COMMIT", "SELECT v FROM log") == logged


@pytest.mark.parametrize("planned", [False, True], ids=["routed", "planned"])
def test_a_write_that_a_rename_overtakes_fires_the_new_trigger(group, client, planned):
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE next (v INT)")
    run(client, "CREATE TRIGGER doubling BEFORE INSERT ON next FOR EACH ROW SET NEW.v = NEW.v * 2", "LOCK TABLES t WRITE")
    with group.node.connect(database="relay") as other, ThreadPoolExecutor() as pool:
        try:
            writing = pool.submit(run, other, f"SET plan_all_statements = {planned}", "INSERT INTO t VALUES (4)")
            until(lambda: group.server.query(WAITING))
            renaming = pool.submit(group.node.query, "RENAME TABLE relay.t TO relay.u, relay.next TO relay.t")
            until(lambda: group.server.query(f"{WAITING} AND INFO LIKE 'RENAME%'"))
        finally:
            run(client, "UNLOCK TABLES")
        assert not (writing.result() or renaming.result())
    assert run(client, "SELECT v FROM t") == [(8,)]


@pytest.mark.parametrize("start", ["DO 0", "BEGIN"])
def test_an_eviction_that_arrives_after_replanning_does_not_fail_the_statement(group, client, start):
    run(client, "CREATE TABLE t (v INT)", "LOCK TABLES t WRITE")
    query_ids = "SELECT QUERY_ID FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'"
    with group.node.connect(database="relay") as other, ThreadPoolExecutor() as pool:
        try:
            writing = pool.submit(run, other, "SET plan_all_statements = ON", start, "INSERT INTO t VALUES (4)", "COMMIT")
            until(lambda: group.server.query(query_ids))
            [evicted] = group.server.query(query_ids)
            group.server.query(f"KILL QUERY ID {evicted[0]}")
            until(lambda: evicted not in group.server.query(query_ids))
        finally:
            run(client, "UNLOCK TABLES")
        writing.result()
    assert run(client, "SELECT v FROM t") == [(4,)]


def test_a_time_limit_ends_a_waiting_lock_tables(group, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "LOCK TABLES t WRITE")
    with group.node.connect(database="relay") as other:
        try:
            assert errno(other, "SET STATEMENT max_statement_time = 0.2 FOR LOCK TABLES t READ") == 1969
            run(other, "SET max_statement_time = 0.2")
            assert errno(other, "LOCK TABLES t READ") == 1969
        finally:
            run(client, "UNLOCK TABLES")
        assert run(other, "SET max_statement_time = 0", "INSERT INTO t VALUES (1)", "SELECT * FROM t") == [(1,)]
