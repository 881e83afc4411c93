"""Locks and snapshots of statements whose rows are on several shards, or have a copy on each."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack

import pymysql
import pytest

from tests.harness import faunadb
from tests.harness.statements import errno
from tests.router.shards.support import ON, run, until, waits_for_lock

LOW, HIGH = ON[0][0], ON[2][0]


@pytest.fixture(scope="module", params=["1", "3", "cluster"])
def server(request):
    if request.param == "cluster":
        yield request.getfixturevalue("_three_shards").node
    else:
        with faunadb.start("--shards", request.param) as started:
            yield started


@pytest.fixture
def pair(server):
    with server.connect() as first, server.connect() as second:
        run(first, "CREATE OR REPLACE DATABASE relay", "USE relay")
        run(second, "USE relay")
        yield first, second


# ── locks of BROADCAST rows ──

ROOMS = (
    "CREATE TABLE room (id INT PRIMARY KEY, seats INT) BROADCAST",
    "CREATE TABLE guest (id INT PRIMARY KEY, room INT, n INT)",
    "INSERT INTO room VALUES (1, 5), (2, 6)",
    f"INSERT INTO guest VALUES ({ON[1][0]}, 1, 0), ({HIGH}, 1, 0)",
)
JOIN = "SELECT seats FROM guest g JOIN room r ON r.id = g.room WHERE g.id = {}"
EXCLUSIVE = (f"{JOIN.format(ON[1][0])} FOR UPDATE", "SELECT seats FROM room WHERE id = 1 FOR UPDATE")


@pytest.mark.parametrize("level", ["REPEATABLE READ", "READ COMMITTED"])
def test_an_exclusive_lock_of_a_broadcast_row_excludes_all_others(pair, level):
    first, second = pair
    run(first, *ROOMS)
    for each in pair:
        run(each, f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")
    for exclusive in EXCLUSIVE:
        for other in (f"{JOIN.format(HIGH)} FOR UPDATE", f"{JOIN.format(HIGH)} LOCK IN SHARE MODE"):
            for held, wanted in ((exclusive, other), (other, exclusive)):
                assert run(first, "BEGIN", held) == [(5,)]
                run(second, "BEGIN")
                assert errno(second, f"{wanted} NOWAIT") == 1205, (held, wanted)
                assert run(second, f"{wanted} SKIP LOCKED") == [], (held, wanted)
                assert run(second, "SELECT seats FROM room WHERE id = 2 FOR UPDATE NOWAIT") == [(6,)]
                run(first, "ROLLBACK")
                assert run(second, f"{wanted} NOWAIT") == [(5,)]
                run(second, "ROLLBACK")


def test_skip_locked_goes_on_behind_a_broadcast_row_with_a_shared_lock(pair):
    first, second = pair
    run(first, *ROOMS, "BEGIN", f"{JOIN.format(HIGH)} LOCK IN SHARE MODE")
    assert run(second, "BEGIN", f"{JOIN.format(ON[1][0])} LOCK IN SHARE MODE NOWAIT") == [(5,)]
    assert run(second, "ROLLBACK", "SELECT id FROM room ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED") == [(2,)]


def test_an_update_with_a_join_excludes_a_lock_of_the_broadcast_row(shards, client):
    run(client, *ROOMS, "BEGIN", f"UPDATE guest g JOIN room r ON r.id = g.room SET g.n = r.seats WHERE g.id = {HIGH}")
    with shards.node.connect(database="relay") as other:
        assert [errno(other, f"{each} NOWAIT") for each in EXCLUSIVE] == [1205, 1205]


# ── one snapshot for a statement ──

ACCOUNTS = (
    "CREATE TABLE x (id INT PRIMARY KEY, n INT)",
    f"INSERT INTO x VALUES ({LOW}, 100), ({HIGH}, 100)",
    "CREATE FUNCTION g(k INT) RETURNS INT READS SQL DATA RETURN (SELECT n FROM x WHERE id = k)",
    # Returns 0 once the test has made its transfer.
    "CREATE FUNCTION pause() RETURNS INT RETURN GET_LOCK('reached', 0) + GET_LOCK('resume', 30) - 2",
    f"""CREATE FUNCTION total() RETURNS INT READS SQL DATA BEGIN
    DECLARE a, b INT; SELECT n INTO a FROM x WHERE id = {LOW}; DO pause(); SELECT n INTO b FROM x WHERE id = {HIGH}; RETURN a + b;
    END""",
    "CREATE VIEW v AS SELECT total() AS n",
    "CREATE PROCEDURE p(a INT, b INT, c INT) SET @n = a + b + c",
)
FIRST, SECOND = (f"(SELECT n FROM x WHERE id = {key})" for key in (LOW, HIGH))
READS = {
    "functions": [f"SELECT g({LOW}) + pause() + g({HIGH})"],
    "one function": ["SELECT total()"],
    "a table and a function": [f"SELECT n + pause() + g({HIGH}) FROM x WHERE id = {LOW}"],
    "a view": ["SELECT n FROM v"],
    "INTO": [f"SELECT g({LOW}), pause(), g({HIGH}) INTO @a, @b, @c", "SELECT @a + @c"],
    "SET of a function": ["SET @n = total()", "SELECT @n"],
    "SET": [f"SET @a = {FIRST}, @b = pause(), @c = {SECOND}", "SELECT @a + @c"],
    "CALL": [f"CALL p({FIRST}, pause(), {SECOND})", "SELECT @n"],
    "CALL in a block": [f"BEGIN NOT ATOMIC CALL p({FIRST}, pause(), {SECOND}); END", "SELECT @n"],
    "IF": [f"BEGIN NOT ATOMIC IF g({LOW}) + pause() + g({HIGH}) = 200 THEN SET @n = 200; END IF; END", "SELECT @n"],
}


@pytest.mark.parametrize("name", READS)
def test_an_autocommit_statement_reads_one_snapshot(server, pair, name):
    first, second = pair
    run(first, *ACCOUNTS, "DO GET_LOCK('resume', 30)")
    with ThreadPoolExecutor(2) as pool:
        read = pool.submit(run, second, *READS[name])
        until(lambda: read.done() or run(first, "SELECT IS_USED_LOCK('reached')") != [(None,)])
        transfer = pool.submit(server.query, f"UPDATE relay.x SET n = n + IF(id = {LOW}, -10, 10)")
        wait([transfer], timeout=0.2)  # on a cluster it waits for the shared locks of SET, IF and CALL
        run(first, "DO RELEASE_ALL_LOCKS()")
        assert read.result() == [(200,)]
        transfer.result()
    assert run(second, "DO RELEASE_ALL_LOCKS()", f"SELECT g({HIGH})") == [(110,)]


def test_a_function_sees_and_commits_what_it_writes_after_a_read(pair):
    first, second = pair
    body = f"BEGIN UPDATE x SET n = n + 1; RETURN {SECOND}; END"
    run(first, *ACCOUNTS, f"CREATE FUNCTION raised() RETURNS INT {body}")
    assert run(first, f"SELECT g({LOW}), raised(), g({LOW})") == [(100, 101, 101)]
    assert run(first, f"SET @a = g({LOW}), @b = raised()", "SELECT @a, @b") == [(101, 102)]
    assert run(second, "SELECT n FROM x") == [(102,), (102,)]


# ── a row that moves to a shard that was already searched ──

SEARCHES = {
    "UPDATE": ("UPDATE t SET v = v + 1 WHERE id = 1", "SELECT v - 1 FROM t"),
    "UPDATE of a range": ("UPDATE t SET v = v + 1 WHERE id > 0", "SELECT v - 1 FROM t"),
    "DELETE": ("DELETE FROM t WHERE id = 1", "SELECT 10 - COUNT(*) FROM t"),
    "FOR UPDATE": ("SELECT v FROM t WHERE id = 1 FOR UPDATE",),
    "INSERT SELECT": ("INSERT INTO o SELECT v FROM t", "SELECT 10 * COUNT(*) FROM o"),
}


@pytest.mark.parametrize("begin", ["DO 0", "BEGIN"])
@pytest.mark.parametrize("name", SEARCHES)
def test_a_waiting_statement_does_not_miss_a_row_that_moves(request, server, pair, name, begin):
    first, second = pair
    run(first, "CREATE TABLE t (id INT PRIMARY KEY, k INT, v INT) PARTITION BY KEY (k)", "CREATE TABLE o (v INT)")
    run(first, f"INSERT INTO t VALUES (1, {HIGH}, 0)", "BEGIN", f"UPDATE t SET v = 10 WHERE id = 1 AND k = {HIGH}")
    run(second, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", begin)
    with ThreadPoolExecutor(1) as pool:
        found = pool.submit(run, second, *SEARCHES[name])
        is_cluster = request.node.callspec.params["server"] == "cluster"
        if is_cluster and (name, begin) != ("INSERT SELECT", "BEGIN"):
            waits_for_lock(request.getfixturevalue("_three_shards").shards[2])
        else:
            wait([found], timeout=0.1)
        run(first, f"UPDATE t SET k = {LOW} WHERE id = 1 AND k = {HIGH}", "COMMIT")
        problem = found.exception()
    if is_cluster and isinstance(problem, pymysql.MySQLError) and (begin == "BEGIN" or name == "FOR UPDATE"):
        assert problem.args[0] == 1213
    else:
        assert found.result() == [(10,)]


@pytest.mark.parametrize(
    "move",
    [[f"REPLACE t VALUES (1, {LOW}, 10)"], [f"DELETE FROM t WHERE id = 1 AND k = {HIGH}", f"INSERT t VALUES (1, {LOW}, 10)"]],
)
def test_a_waiting_update_does_not_miss_a_row_that_is_replaced(shards, client, move):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, k INT, v INT) PARTITION BY KEY (k)", f"INSERT INTO t VALUES (1, {HIGH}, 0)")
    run(client, "BEGIN", f"UPDATE t SET v = 5 WHERE id = 1 AND k = {HIGH}")
    with shards.node.connect(database="relay") as other, ThreadPoolExecutor(1) as pool:
        found = pool.submit(run, other, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", *SEARCHES["UPDATE"])
        waits_for_lock(shards.shards[2])
        run(client, *move, "COMMIT")
        assert found.result() == [(10,)]


def test_a_statement_is_not_refused_for_its_own_moves(client):
    run(
        client,
        "CREATE TABLE t (id INT PRIMARY KEY, k INT) PARTITION BY KEY (k)",
        f"INSERT INTO t VALUES (1, {HIGH}), (2, {HIGH})",
    )
    run(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "BEGIN", f"UPDATE t SET k = {LOW}")
    assert run(client, "SELECT k FROM t FOR UPDATE") == [(LOW,), (LOW,)]


def test_read_committed_locks_the_rows_that_values_and_conditions_read(shards, client):
    run(client, "CREATE TABLE price (id INT PRIMARY KEY, v INT)", "CREATE TABLE o (id INT PRIMARY KEY, v INT)")
    run(client, "CREATE TRIGGER g BEFORE DELETE ON o FOR EACH ROW SET @v = (SELECT SUM(v) FROM price)")
    run(client, f"INSERT INTO price VALUES ({LOW}, 1), ({HIGH}, 1)", "INSERT INTO o VALUES (1, 0)")
    run(client, "SET innodb_lock_wait_timeout = 0, tx_isolation = 'READ-COMMITTED'")
    total = "(SELECT SUM(v) FROM price)"
    with shards.node.connect(database="relay") as other:
        run(other, "BEGIN", f"UPDATE price SET v = 2 WHERE id = {HIGH}")
        for begin in ("ROLLBACK", "BEGIN"):
            for statement in (f"INSERT INTO o VALUES (2, {total})", "DELETE FROM o", f"SET @v = {total}"):
                run(client, begin)
                assert errno(client, statement) == 1205, (begin, statement)
        dirty = ("ROLLBACK", "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED", "SELECT SUM(v) FROM price")
        assert run(client, *dirty) == [(3,)]


# A snapshot that is older than the rows of a table's altered copy cannot read it.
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


def test_a_read_that_ddl_overtakes_is_planned_again(shards, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, price DECIMAL(10,2))", "INSERT INTO t SELECT seq, 12.5 FROM seq_1_to_30")
    query, alter = "SELECT DISTINCT price = 12.5 FROM t WHERE id {}".format, "ALTER TABLE t MODIFY price DECIMAL(10,{})".format
    [(first,)] = shards.server.query("SELECT MIN(id) FROM relay.t")
    assert shards.overtaken(shards.node, query(f"= {first}"), b"`price`", alter(4)) == ((1,),)
