"""A snapshot that is older than the rows of a table's altered copy cannot read it."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pymysql
import pytest

from tests.harness.statements import errno
from tests.router.shards.support import run

ROWS = 300


@pytest.mark.parametrize("change", ["ADD x CHAR(36) DEFAULT (UUID())", "ADD x INT DEFAULT 1, ADD CHECK (id >= 0), ADD y INT"])
def test_snapshots_from_before_and_during_a_copy(shards, client, change):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", f"INSERT INTO t VALUES {', '.join(f'({n})' for n in range(ROWS))}")
    with ThreadPoolExecutor() as threads, ExitStack() as stack:
        waiting = [stack.enter_context(shards.node.connect(database="relay")) for _ in range(30)]
        for reader in waiting:
            run(reader, "START TRANSACTION WITH CONSISTENT SNAPSHOT", "COMMIT")  # so that it has its connections
        altering, readers = threads.submit(run, client, f"ALTER TABLE t {change}"), []
        while waiting and not altering.done():
            readers.append(waiting.pop())
            run(readers[-1], "START TRANSACTION WITH CONSISTENT SNAPSHOT")
        altering.result(60)
        for reader in readers:
            try:
                assert run(reader, "SELECT COUNT(*), COUNT(x) FROM t") == [(ROWS, ROWS)]
            except pymysql.OperationalError as problem:
                assert problem.args[0] == 1412


def test_ignore_drops_no_row_of_a_referenced_table(client):
    run(client, "CREATE TABLE p (id INT PRIMARY KEY, z INT, s VARCHAR(9))", "INSERT INTO p VALUES (1, 0, 'long'), (2, 0, 'b')")
    run(client, "CREATE TABLE c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES p (id))", "INSERT INTO c VALUES (1), (2)")
    assert errno(client, "ALTER IGNORE TABLE p ADD UNIQUE (z)") == 1062
    assert errno(client, "ALTER IGNORE TABLE p ADD CHECK (id = 1)") == 4025
    assert run(client, "ALTER IGNORE TABLE p MODIFY s CHAR(2)", "SELECT s FROM p ORDER BY id") == [("lo",), ("b",)]
