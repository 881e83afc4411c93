"""When a transaction's snapshot begins, and what its searches and keys lock."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor, wait
from itertools import product

import pytest

from tests.harness import faunadb
from tests.harness.statements import errno
from tests.router.shards.support import run, until

pytestmark = pytest.mark.configurations("tested")

SCHEMA = (
    "CREATE TABLE job (id INT PRIMARY KEY, state INT, n INT, KEY (state))",
    "CREATE TABLE task (id INT PRIMARY KEY) SELECT 3 AS id",
    "CREATE TABLE step (id INT PRIMARY KEY, task INT, FOREIGN KEY (task) REFERENCES task (id))",
    "CREATE TABLE counter (id INT PRIMARY KEY, n INT)",
    "CREATE TABLE log (id INT)",
    "CREATE TABLE noted (id INT PRIMARY KEY)",
    "CREATE TRIGGER note AFTER INSERT ON noted FOR EACH ROW INSERT INTO log SELECT id FROM job WHERE id = NEW.id",
    "CREATE PROCEDURE look() IF EXISTS (SELECT 1 FROM job WHERE state = 0) THEN SET @found = 1; END IF",
    "CREATE FUNCTION waiting() RETURNS INT RETURN (SELECT COUNT(*) FROM job WHERE state = 0)",
    "INSERT INTO job VALUES (1, 0, 0), (2, 0, 0), (3, 1, 0), (4, 2, 0), (5, 3, 0), (6, 4, 0)",
    "INSERT INTO step VALUES (1, 3)",
    "INSERT INTO counter VALUES (1, 0)",
)
SHARED_READS = [
    "INSERT INTO log SELECT id FROM job WHERE state = 0",
    "SET @n = (SELECT COUNT(*) FROM job WHERE state = 0)",
    "CALL look()",
    "SET @n = waiting()",
]
READS_OF_JOBS = [
    *SHARED_READS,
    "UPDATE job SET n = 1 WHERE state = 0",
    "SELECT id FROM job WHERE state = 0 FOR UPDATE",
    "SET @n = (SELECT MAX(n) FROM job WHERE state = 0 FOR UPDATE)",
    "SELECT * FROM (SELECT id FROM job WHERE state = 0 FOR UPDATE) j",
    "SELECT SQL_CALC_FOUND_ROWS id FROM job WHERE state = 0 LIMIT 1 FOR UPDATE",
]


@pytest.fixture(scope="module", params=["1", "4"])
def tested(request):
    with faunadb.start("--shards", request.param) as server:
        yield server


@pytest.fixture
def clients(tested):
    settings = {"database": "d", "init_command": "SET innodb_lock_wait_timeout = 0"}
    with tested.database("d"), tested.connect(**settings) as one, tested.connect(**settings) as other:
        run(one, *SCHEMA, "BEGIN")
        yield one, other


@pytest.mark.parametrize("first", [*READS_OF_JOBS, "INSERT INTO noted VALUES (1)"])
@pytest.mark.parametrize("next_", ["SELECT n FROM counter", "UPDATE counter SET n = n WHERE id = 1"])
def test_only_a_plain_select_fixes_the_snapshot(clients, first, next_):
    one, other = clients
    run(one, first)
    run(other, "UPDATE counter SET n = 1")
    assert run(one, next_, "SELECT n FROM counter") == [(1,)]
    run(other, "INSERT INTO counter VALUES (2, 2)")
    assert run(one, "SET @n = (SELECT COUNT(*) FROM counter)", "SELECT n FROM counter") == [(1,)]


@pytest.mark.parametrize("first", READS_OF_JOBS)
def test_a_locked_search_keeps_new_rows_out(clients, first):
    one, other = clients
    run(one, first)
    assert errno(other, "INSERT INTO job VALUES (9, 0, 0)") == 1205
    assert one.query("DELETE FROM job WHERE state = 0") == 2


def test_a_copy_that_has_waited_reads_again(tested, clients):
    one, other = clients
    run(other, "BEGIN", "DELETE FROM step", "UPDATE job SET state = 9 WHERE id = 3", "SELECT * FROM task FOR UPDATE")
    run(one, "SET innodb_lock_wait_timeout = 60")
    with ThreadPoolExecutor() as pool:
        copy = pool.submit(run, one, "INSERT INTO step SELECT 2, id FROM job WHERE id = 3 AND state = 1")
        until(lambda: tested.query("SELECT * FROM information_schema.innodb_lock_waits"))
        run(other, "COMMIT")
        copy.result()
    assert run(one, "COMMIT", "SELECT * FROM step") == []


@pytest.mark.parametrize(
    "write",
    [
        "INSERT INTO job VALUES ({}, 0, 0) ON DUPLICATE KEY UPDATE n = (SELECT MAX(n) + 1 FROM job z)",
        "DELETE FROM job WHERE id = {} AND (SELECT COUNT(*) FROM job z) > 5",
    ],
)
def test_writes_that_read_their_own_table_take_turns(clients, write):
    one, other = clients
    run(one, write.format(1))
    assert errno(other, write.format(2)) == 1205


@pytest.mark.parametrize(
    "statements",
    [
        ["INSERT INTO job SELECT MAX(id) + 2, 0, 0 FROM job"],
        ["INSERT INTO job VALUES ((SELECT MAX(id) + 2 FROM job j), 0, 0)"],
        ["SET innodb_snapshot_isolation = OFF", "INSERT INTO log SELECT id FROM job"],
    ],
)
def test_an_autocommit_insert_waits_for_the_rows_that_it_reads(clients, statements):
    one, other = clients
    run(one, "UPDATE job SET n = 1 WHERE id = 1", "INSERT INTO job VALUES (7, 0, 0)")
    run(other, "DO 0", *statements[:-1])
    assert errno(other, statements[-1]) == 1205


@pytest.mark.parametrize("ddl", ["ALTER TABLE job ADD x INT", "CREATE INDEX n ON job (n)", "RENAME TABLE job TO j, j TO job"])
def test_overlapping_transactions_do_not_starve_ddl(tested, clients, ddl):
    _, other = clients
    done, updates = threading.Event(), []

    def write(number):
        with tested.connect(database="d") as client:
            while not done.is_set():
                run(client, "BEGIN", f"UPDATE job SET n = n + 1 WHERE id = {number}", f"DO SLEEP({0.04 + number / 99})", "COMMIT")
                updates.append(number)

    with ThreadPoolExecutor(6) as pool:
        writers = [pool.submit(write, number) for number in range(1, 7)]
        try:
            until(lambda: len(updates) > 12)
            run(other, "SET lock_wait_timeout = 60, innodb_lock_wait_timeout = 60", ddl)
        finally:
            done.set()
    assert [writer.result() for writer in writers] == [None] * 6


def test_a_delete_waits_for_the_rows_of_its_subquery(clients):
    one, other = clients
    run(one, "UPDATE job SET state = 9 WHERE id = 1")
    assert errno(other, "DELETE FROM counter WHERE id IN (SELECT id FROM job WHERE state = 0)") == 1205


@pytest.mark.parametrize(
    ("kind", "key"),
    [
        ("CHAR(32)", "MD5('a')"),
        ("BINARY(2)", "UNHEX('abcd')"),
        ("INT", "10 + 1"),
        ("DATE", "DATE'2024-01-02'"),
        ("INT", "ABS(3)"),
    ],
)
def test_a_computed_key_waits_for_an_uncommitted_row(clients, kind, key):
    one, other = clients
    run(one, f"CREATE TABLE t (k {kind} PRIMARY KEY, n INT)", "BEGIN", f"INSERT INTO t VALUES ({key}, 1)")
    for statement in ("UPDATE t SET n = 2 WHERE k = {}", "DELETE FROM t WHERE k = {}", "SELECT n FROM t WHERE k = {} FOR UPDATE"):
        assert errno(other, statement.format(key)) == 1205


@pytest.mark.parametrize("statement", ["DELETE FROM t WHERE p = 1", "SELECT * FROM t WHERE p = 1 FOR UPDATE"])
def test_a_first_statement_that_has_waited_has_no_conflict(tested, clients, statement):
    one, other = clients
    run(one, "CREATE TABLE t (p INT, tag INT, PRIMARY KEY (p, tag))", "SET innodb_lock_wait_timeout = 60")
    for tag in range(8):  # on each shard in turn
        run(other, "DELETE FROM t", f"INSERT INTO t VALUES (1, {tag})", "BEGIN", "DELETE FROM t WHERE p = 1")
        run(other, "INSERT INTO t SELECT 1, seq FROM seq_10_to_20")
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(run, one, "BEGIN", statement, "COMMIT")
            until(lambda: tested.query("SELECT * FROM information_schema.innodb_lock_waits"))
            run(other, "COMMIT")
            waiting.result()


def test_a_swapped_table_is_not_read_from_an_older_snapshot(clients):
    one, other = clients
    run(other, "CREATE TABLE staged LIKE counter")
    run(one, "SELECT n FROM counter WHERE id = 1")
    run(other, "INSERT INTO staged SELECT * FROM counter", "RENAME TABLE counter TO former, staged TO counter")
    assert errno(one, "SELECT n FROM counter WHERE id = 1") == errno(one, "INSERT INTO log SELECT n FROM counter") == 1412
    assert run(one, "ROLLBACK", "SELECT n FROM counter") == [(0,)]


def test_a_function_in_a_select_fixes_the_snapshot(clients):
    one, other = clients
    run(one, "CREATE FUNCTION jobs() RETURNS INT RETURN (SELECT COUNT(*) FROM job)", "BEGIN", "SELECT jobs()")
    run(other, "UPDATE counter SET n = 1")
    assert run(one, "SELECT n FROM counter") == [(0,)]


def test_copies_of_two_tables_show_one_state(clients):
    one, other = clients
    run(one, "INSERT INTO log SELECT COUNT(*) FROM job")
    assert errno(other, "INSERT INTO job VALUES (9, 0, 0)") == 1205
    assert run(one, "INSERT INTO log SELECT n FROM counter", "SELECT id FROM log ORDER BY id") == [(0,), (6,)]


def test_a_first_select_of_the_locked_range_shows_no_phantom(clients):
    one, other = clients
    run(one, "DELETE FROM job WHERE state = 0")
    assert errno(other, "INSERT INTO job VALUES (9, 0, 0)") == 1205
    assert run(one, "SELECT id FROM job WHERE state = 0") == []


@pytest.mark.parametrize(
    ("change", "write", "conflicts"),
    [
        ("DELETE FROM job WHERE id = 1", "DELETE FROM job WHERE state = 0", False),
        ("UPDATE job SET state = 9 WHERE id = 1", "UPDATE job SET n = 1 WHERE state = 0", False),
        ("DELETE FROM step", "DELETE FROM task WHERE id = 3", False),
        ("UPDATE job SET n = 5 WHERE id = 1", "UPDATE job SET n = 1 WHERE state = 0 AND n = 0", False),
        ("UPDATE job SET n = 5 WHERE id = 1", "UPDATE job SET n = 1 WHERE state = 0", True),
        ("UPDATE job SET n = 5 WHERE id = 1", "DELETE FROM job WHERE id = 1", True),
    ],
)
def test_a_row_that_has_left_the_searched_index_is_no_conflict(clients, change, write, conflicts):
    one, other = clients
    run(one, "SELECT * FROM job", "SELECT * FROM step")
    run(other, change)
    if conflicts:
        assert errno(one, write) == 1213
    else:
        assert one.query(write) == 1


@pytest.mark.parametrize(
    "columns",
    [
        "size INT AS (LENGTH(name)) VIRTUAL UNIQUE",
        "UNIQUE (name(2))",
        "UNIQUE ((LOWER(LEFT(name, 2))))",
        "padded TEXT AS (CONCAT(name, ')')) VIRTUAL, loud VARCHAR(20) AS (IF(name = 'X', 'x', padded)) VIRTUAL, UNIQUE (loud(2))",
        "raw BLOB AS (LOWER(name)) STORED, UNIQUE (raw(2))",
    ],
)
def test_computed_keys_lock_their_values_and_not_the_shard(clients, columns):
    one, other = clients
    run(one, f"CREATE TABLE label (id INT PRIMARY KEY, name VARCHAR(9), {columns})")
    run(one, "BEGIN", "INSERT INTO label (id, name) VALUES (1, 'x')", "UPDATE label SET name = 'abc' WHERE id = 1")
    run(other, "INSERT INTO log SELECT seq FROM seq_1_to_20", "INSERT INTO label (id, name) VALUES (2, 'other')")
    for number in range(3, 12):  # on every shard
        assert errno(other, f"INSERT INTO label (id, name) VALUES ({number}, 'ABd')") == 1205
    assert run(one, "COMMIT", "SELECT id, name FROM label ORDER BY id") == [(1, "abc"), (2, "other")]
    run(one, "BEGIN", "DELETE FROM label WHERE id = 1")
    for number in range(3, 12):  # the rollback needs the freed value
        assert errno(other, f"INSERT INTO label (id, name) VALUES ({number}, 'ABd')") == 1205
        run(other, f"INSERT INTO label (id, name) VALUES ({number}, 'free')", f"DELETE FROM label WHERE id = {number}")
    assert run(one, "ROLLBACK", "SELECT id, name FROM label ORDER BY id") == [(1, "abc"), (2, "other")]


def test_a_locking_read_counts_and_locks_the_latest_rows(clients):
    one, other = clients
    run(one, "SET innodb_snapshot_isolation = OFF", "SELECT n FROM counter")
    run(other, "INSERT INTO job VALUES (9, 0, 0)")
    query = "SELECT SQL_CALC_FOUND_ROWS id FROM job WHERE state {} ORDER BY id LIMIT 1 FOR UPDATE"
    assert run(one, query.format("= 0"), "SELECT FOUND_ROWS()") == [(3,)]
    assert errno(other, "DELETE FROM job WHERE id = 9") == 1205
    assert run(other, query.format("< 3") + " SKIP LOCKED") == [(3,)]


UNCOMMITTED = [
    "INSERT INTO item VALUES (9, 1, 1, 0)",
    "UPDATE item SET k = 1, g = 1 WHERE id = 2",
    "UPDATE item SET k = 2, g = 2 WHERE id = 1",
    "DELETE FROM item WHERE id = 1",
    "SELECT * FROM item WHERE id = 1 FOR UPDATE",
    "UPDATE source SET n = 7 WHERE id = 1",
    "INSERT INTO source VALUES (9, 1)",
    "DELETE FROM source WHERE id = 3",
]
AT_READ_COMMITTED = [
    *[
        f"UPDATE item SET n = n + 1 WHERE {where}"
        for where in ("g = 1", "k = 1", "id = 9", "id = 2 AND g = 1", "id IN (3, 9)", "id > 2", "id > 1 AND g = 1", "g = 7")
    ],
    "UPDATE item SET n = n + 1 WHERE g = 1 ORDER BY id LIMIT 3",
    "UPDATE IGNORE item SET n = CONCAT('x', g) WHERE g = 1",
    "UPDATE item SET id = id + 100 WHERE g = 1",
    "UPDATE item SET n = (SELECT SUM(n) FROM source) WHERE id = 1",
    "UPDATE item SET n = (SELECT SUM(n) FROM source) WHERE k = 1",
    "UPDATE item SET n = (SELECT n FROM source WHERE source.id = item.id) WHERE g = 1",
    "UPDATE item SET n = 5 WHERE g = 1 AND EXISTS (SELECT 1 FROM source WHERE source.id = item.id AND source.n = 1)",
    "UPDATE item SET n = (SELECT SUM(g) FROM item) WHERE id = 4",
    "INSERT INTO item SELECT id + 100, 0, 0, n FROM source",
    "INSERT INTO source SELECT id + 100, k FROM item WHERE g = 1",
    "DELETE FROM item WHERE g = 1",
    "UPDATE item JOIN source USING (id) SET item.n = source.n WHERE item.id = 1",
]


def outcome_without_waiting(watcher, connection, write, thread):
    """Return a write's count and warnings, or "waits". InnoDB makes no semi-consistent read with a timeout of 0."""
    running = thread.submit(connection.query, write)
    while not wait([running], 0.005).done:
        if run(watcher, "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'")[0][1] != "0":
            run(watcher, f"KILL QUERY {connection.thread_id()}")
            assert running.exception().args[0] == 1317
            return "waits"
    return running.result(), run(connection, "SELECT @@warning_count")


def outcomes_at_read_committed(server):
    """Return what each write does, or that it waits, beside each uncommitted change."""
    settings = {"database": "d", "init_command": "SET innodb_snapshot_isolation = OFF, tx_isolation = 'READ-COMMITTED'"}
    found = {}
    with (
        server.database("d"),
        server.connect(**settings) as one,
        server.connect(**settings) as other,
        ThreadPoolExecutor(1) as thread,
    ):
        run(one, "CREATE TABLE item (id INT PRIMARY KEY, k INT, g INT, n INT, KEY (k))")
        run(one, "INSERT INTO item SELECT seq, IF(seq IN (1, 3), 1, seq), IF(seq IN (1, 3), 1, seq), 0 FROM seq_1_to_8")
        run(one, "CREATE TABLE source (id INT PRIMARY KEY, n INT) SELECT seq AS id, 1 AS n FROM seq_1_to_4")
        for change, write in product(UNCOMMITTED, AT_READ_COMMITTED):
            run(one, "BEGIN", change)
            run(other, "BEGIN")
            outcome = outcome_without_waiting(one, other, write, thread)
            found[change, write] = outcome, *[run(other, f"SELECT * FROM {name} ORDER BY id") for name in ("item", "source")]
            run(other, "ROLLBACK")
            run(one, "ROLLBACK")
    return found


def test_read_committed_waits_as_innodb_does(tested, mariadb_server):
    expected = outcomes_at_read_committed(mariadb_server)
    assert outcomes_at_read_committed(tested) == expected
