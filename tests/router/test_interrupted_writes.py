"""A write that a time limit interrupts at a random moment takes effect as a whole or not at all."""

from __future__ import annotations

import itertools
import os
import random
import struct
import time
from contextlib import ExitStack

import pytest

from fauna.errors import SqlError
from fauna.rowstore.engines import Engine
from fauna.shard.interrupt import Watch
from fauna.wire import protocol
from tests.harness import faunadb
from tests.router.cluster import sharded_cluster
from tests.router.shards.support import answer, run
from tests.unit.wire.raw_client import RawClient, ServerError

ATTEMPTS = 600 if os.environ.get("FAUNA_TEST_FULL") else 40
DEFINITIONS = [
    "CREATE TABLE t (id INT PRIMARY KEY, v INT)",
    "CREATE TABLE keyed (id INT AUTO_INCREMENT PRIMARY KEY, u INT UNIQUE, v INT)",
    "INSERT INTO keyed VALUES (1, 1, 0), (2, 2, 0)",
    "CREATE TABLE fired (id INT PRIMARY KEY, v INT)",
    "CREATE TABLE log (id INT PRIMARY KEY, v INT)",
    "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0), (4, 0)",
    "INSERT INTO fired SELECT * FROM t",
    "INSERT INTO log VALUES (1, 0)",
    "CREATE FUNCTION f() RETURNS INT BEGIN UPDATE log SET v = v + 1; UPDATE own SET v = v + 1; RETURN 1; END",
    "CREATE TRIGGER g AFTER UPDATE ON fired FOR EACH ROW SET @ignored = f()",
]
# What each statement adds to the sums of t, fired and keyed, of log, and of the temporary table.
EFFECTS = {
    "UPDATE t SET v = v + f()": (4, 4, 4),
    "UPDATE fired SET v = v + 1": (4, 4, 4),
    "SELECT f() FROM t": (0, 4, 4),
    "SET @a = f(), @b = f()": (0, 2, 2),
    "INSERT INTO t SELECT id, 0 FROM fired ON DUPLICATE KEY UPDATE v = t.v + f()": (4, 4, 4),
    "INSERT INTO keyed VALUES ({new}, -{new}, 1)": (1, 0, 0),
    "INSERT INTO keyed VALUES (NULL, -{new}, 1), (NULL, -{new} - 1, 1)": (2, 0, 0),
    "UPDATE keyed SET u = u + 2, v = v + 1 WHERE id <= 2": (2, 0, 0),
    "UPDATE t, own SET t.v = t.v + 1, own.v = own.v + 1": (4, 0, 1),
}
SUMS = (
    "SELECT (SELECT SUM(v) FROM t) + (SELECT SUM(v) FROM fired) + (SELECT SUM(v) FROM keyed), "
    "(SELECT v FROM log), (SELECT v FROM own)"
)
NUMBERS = itertools.count(100, 10)
TIMED_OUT, ROLLED_BACK = 1969, 1213


@pytest.fixture(scope="module", params=[0, 1, 2], ids=["standalone", "one shard", "two shards"])
def client(request):
    with ExitStack() as stack:
        server = (
            stack.enter_context(sharded_cluster(request.param)).node if request.param else stack.enter_context(faunadb.start())
        )
        connection = stack.enter_context(server.connect())
        run(connection, "CREATE DATABASE stopped", "USE stopped", *DEFINITIONS)
        run(connection, "CREATE TEMPORARY TABLE own (v INT)", "INSERT INTO own VALUES (0)")
        yield connection


@pytest.mark.parametrize("statement", EFFECTS)
def test_an_interrupted_statement_leaves_the_earlier_ones(client, statement):
    dice, usual_s = random.Random(statement), 0.02
    for _ in range(ATTEMPTS):
        start = dice.choice(["BEGIN", "DO 0"])
        committed = run(client, SUMS)[0]
        before = run(client, start, "UPDATE log SET v = v + 100", "UPDATE own SET v = v + 100", SUMS)[0]
        run(client, f"SET max_statement_time = {dice.random() * usual_s:f}")
        started_s = time.monotonic()
        outcome = answer(client, statement.format(new=next(NUMBERS)))
        usual_s = usual_s * 1.1 if isinstance(outcome, int) else time.monotonic() - started_s
        while answer(client, "SET max_statement_time = 0") == TIMED_OUT:
            pass
        if isinstance(outcome, int):
            assert outcome in (TIMED_OUT, ROLLED_BACK)
            expected = committed if outcome == ROLLED_BACK and start == "BEGIN" else before
        else:
            expected = tuple(old + added for old, added in zip(before, EFFECTS[statement], strict=True))
        assert run(client, SUMS) == [expected], outcome
        assert run(client, "COMMIT", SUMS) == [expected], outcome


def test_a_kill_does_not_interrupt_the_savepoints_of_temporary_tables():
    engine, watch = Engine(lambda connection: None, lambda: False, lambda *_: None), Watch()
    watch.interrupt()
    engine.guard.start(watch, inline=False)
    for sql in ["BEGIN", *["SAVEPOINT s", "ROLLBACK TO s", "RELEASE s"] * 20_000]:
        engine.control(sql)
    with pytest.raises(SqlError, match="interrupted"):
        engine.connection.execute("WITH RECURSIVE r AS (SELECT 1 UNION ALL SELECT 1 FROM r) SELECT count(*) FROM r").fetchall()
    engine.close()


@pytest.mark.parametrize("start", ["DO 0", "BEGIN"])
@pytest.mark.parametrize("text", ["UPDATE t SET v = v + f() WHERE id < EXP(?)", "DELETE FROM keyed WHERE id = -EXP(?) * f()"])
def test_a_bulk_execution_keeps_or_undoes_its_functions_with_its_sets(client, start, text):
    run(client, "GRANT ALL ON stopped.* TO batches IDENTIFIED VIA mysql_native_password USING PASSWORD('pw')")
    with RawClient(client.port, "batches", "pw", protocol.MARIADB_CLIENT_STMT_BULK_OPERATIONS) as raw:
        for statement in ("USE stopped", "CREATE TEMPORARY TABLE own (v INT)", start):
            raw.ask(protocol.COM_QUERY, statement.encode())
        head = struct.pack("<IH", raw.prepare(text), protocol.STMT_BULK_FLAG_CLIENT_SEND_TYPES) + b"\xfd\0"
        before = run(client, SUMS)[0]
        with pytest.raises(ServerError, match="out of range"):
            raw.ask(protocol.COM_STMT_BULK_EXECUTE, head + b"\0\x011\0\x012\0\x03999")
        raw.ask(protocol.COM_QUERY, b"COMMIT AND CHAIN" if start == "BEGIN" else b"DO 0")
        assert run(client, SUMS) == [before]
        raw.ask(protocol.COM_STMT_BULK_EXECUTE, head + b"\0\x011\0\x012")
        raw.ask(protocol.COM_QUERY, b"COMMIT")
    assert run(client, SUMS)[0][1] > before[1]
