"""Stored routines with queries of more rows than are prefetched, in each state of a transaction."""

from __future__ import annotations

import itertools
from contextlib import closing

import pytest

SCHEMA = (
    "CREATE TABLE source (id INT PRIMARY KEY)",
    "INSERT INTO source SELECT seq FROM seq_1_to_300",
    "CREATE TABLE counter (id INT PRIMARY KEY, n INT)",
    "CREATE TABLE other (id INT PRIMARY KEY, n INT)",
    "CREATE FUNCTION reading(i INT) RETURNS INT RETURN i + (SELECT COUNT(*) FROM source WHERE id = i)",
    "CREATE FUNCTION writing(i INT) RETURNS INT BEGIN UPDATE counter SET n = n + 1 WHERE id = 1; RETURN i; END",
)
STARTS = {
    "fresh": (),
    "has written": ("UPDATE other SET n = 1",),
    "is outdated": ("SELECT * FROM source WHERE id = 1",),  # then another session commits, so a write moves the snapshot
}


def outcomes(server, isolation):
    found = {}
    with server.database("calls") as name, closing(server.connect(database=name)) as connection:
        cursor = connection.cursor()
        for sql in (*SCHEMA, f"SET SESSION TRANSACTION ISOLATION LEVEL {isolation}"):
            cursor.execute(sql)
        for start, function in itertools.product(STARTS, ("reading", "writing")):
            for sql in ("REPLACE INTO counter VALUES (1, 0)", "REPLACE INTO other VALUES (1, 0)", "BEGIN", *STARTS[start]):
                cursor.execute(sql)
            if start == "is outdated":
                server.query("UPDATE counter, other SET counter.n = 1000, other.n = 1000", database=name)
            cursor.execute(f"SELECT {function}(id) FROM source")
            rows = sorted(cursor.fetchall())
            cursor.execute("UPDATE other SET n = n + 1")
            cursor.execute("COMMIT")
            cursor.execute("SELECT counter.n, other.n, SLEEP(0) FROM counter, other")  # SLEEP: use a pooled connection
            found[start, function] = rows, cursor.fetchall()
    return found


@pytest.mark.parametrize("isolation", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
def test_every_row_arrives_and_later_reads_are_current(mariadb_server, faunadb_server, isolation):
    assert outcomes(faunadb_server, isolation) == outcomes(mariadb_server, isolation)


@pytest.mark.parametrize("call", ["CALL handling(600)", "CALL calling(600)"])
def test_a_handler_catches_an_error_in_a_late_row(faunadb_server, call):
    failing = "SELECT id, (SELECT 1 FROM b x WHERE x.id < 3 AND b.id = n) FROM b ORDER BY id"
    body = "BEGIN DECLARE EXIT HANDLER FOR SQLEXCEPTION ROLLBACK; START TRANSACTION; DELETE FROM kept; {}; COMMIT; END"
    with faunadb_server.database("late") as name, closing(faunadb_server.connect(database=name)) as connection:
        cursor = connection.cursor()
        for sql in (
            "CREATE TABLE b (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_700", "CREATE TABLE kept SELECT 1 AS id",
            f"CREATE PROCEDURE failing(n INT) {failing}", f"CREATE PROCEDURE handling(n INT) {body.format(failing)}",
            f"CREATE PROCEDURE calling(n INT) {body.format('CALL failing(n)')}",
        ):  # fmt: skip
            cursor.execute(sql)
        cursor.execute(call)
        while cursor.nextset():
            pass
        cursor.execute("SELECT COUNT(*), @@in_transaction FROM kept")
        assert cursor.fetchall() == ((1, 0),)
        assert cursor.execute(call.replace("600", "0")) == 700
