"""DDL on a cluster, beside the statements and locks of other sessions."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor, wait
from decimal import Decimal
from functools import partial

import pymysql
import pytest

from tests.harness.statements import errno
from tests.router.cluster import sharded_cluster
from tests.router.shards.support import answer, on_each, run, until, waits_for_lock

# DDL does not change the triggers, routines and views under a session that is using them.
WAITING = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'"
LOGGING = "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO log VALUES (NEW.v)"


@pytest.fixture(params=["cluster", "standalone"])
def server(request):
    if request.param == "cluster":
        return request.getfixturevalue("group").node
    found = request.getfixturevalue("standalone")
    found.query("CREATE OR REPLACE DATABASE relay")
    return found


@pytest.mark.parametrize(("start", "end"), [("LOCK TABLES t WRITE", "UNLOCK TABLES"), ("BEGIN", "COMMIT")], ids=["lock", "write"])
@pytest.mark.parametrize(
    ("before", "change", "logged"), [(LOGGING, "DROP TRIGGER g", [(1,), (2,)]), ("DO 0", LOGGING, [(3,)])], ids=["drop", "create"]
)
def test_trigger_ddl_waits_for_the_table(server, start, end, before, change, logged):
    with server.connect(database="relay") as a, server.connect(database="relay") as b, ThreadPoolExecutor() as pool:
        run(a, "CREATE TABLE t (v INT)", "CREATE TABLE log (v INT)", before, start, "INSERT INTO t VALUES (1)")
        try:
            changing = pool.submit(run, b, change)
            assert not wait([changing], 0.2).done
            run(a, "INSERT INTO t VALUES (2)")
        finally:
            run(a, end)
        changing.result()
        assert run(a, "INSERT INTO t VALUES (3)", "SELECT v FROM log ORDER BY v") == logged


def test_trigger_ddl_under_lock_tables_needs_a_write_lock(server):
    with server.connect(database="relay") as a:
        run(a, "CREATE TABLE t (v INT)", "CREATE TABLE log (v INT)", LOGGING, "CREATE TABLE u (v INT)", "SET autocommit = 0")
        for lock, number in (("u WRITE", 1100), ("t READ", 1099)):
            run(a, f"LOCK TABLES {lock}")
            assert errno(a, "DROP TRIGGER g") == number
        assert run(a, "LOCK TABLES t WRITE", "DROP TRIGGER g", "SELECT @@in_transaction") == [(0,)]


def test_trigger_ddl_times_out_and_restarts_the_writes_behind_it(group, client):
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE log (v INT)", "BEGIN", "INSERT INTO t VALUES (1)")
    with group.node.connect(database="relay") as b, group.node.connect(database="relay") as c, ThreadPoolExecutor() as pool:
        try:
            with pytest.raises(pymysql.MySQLError, match="1205"):
                run(b, "SET lock_wait_timeout = 0", LOGGING)
            creating = pool.submit(run, b, "SET lock_wait_timeout = 60", LOGGING)
            until(lambda: group.server.query(WAITING))
            writing = pool.submit(run, c, "INSERT INTO t VALUES (2)")
            until(lambda: len(group.server.query(WAITING)) == 2)
        finally:
            run(client, "COMMIT")
        assert not (creating.result() or writing.result())
    assert run(client, "SELECT v FROM log") == [(2,)]


@pytest.mark.parametrize(
    "write", ["INSERT IGNORE INTO t SELECT 2 + IFNULL(@a, 0)", "LOAD DATA LOCAL INFILE '{}' INTO TABLE t (@a) SET v = @a"]
)
def test_a_write_with_ignore_behind_trigger_ddl_does_not_skip_the_trigger(group, client, tmp_path, write):
    (tmp_path / "rows").write_text("2\n")
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE log (v INT)", "BEGIN", "INSERT INTO t VALUES (1)")
    connect = partial(group.node.connect, database="relay", local_infile=True)
    with connect() as b, connect() as c, ThreadPoolExecutor() as pool:
        try:
            creating = pool.submit(run, b, LOGGING)
            until(lambda: group.server.query(WAITING))
            writing = pool.submit(answer, c, write.format(tmp_path / "rows"))
            until(lambda: len(group.server.query(WAITING)) == 2)
        finally:
            run(client, "ROLLBACK")
        assert not creating.result()
        if writing.result() == 1412:
            run(c, write.format(tmp_path / "rows"))
    assert run(client, "SELECT v FROM log") == run(client, "SELECT v FROM t") == [(2,)]


def test_a_waiting_rename_does_not_hold_up_the_transaction_that_it_waits_for(group, client):
    run(client, "CREATE TABLE u (v INT)", "CREATE TABLE n LIKE u", "BEGIN", "INSERT INTO u VALUES (1)")
    with group.node.connect(database="relay") as other, ThreadPoolExecutor() as pool:
        try:
            renaming = pool.submit(run, other, "RENAME TABLE u TO o, n TO u")
            until(lambda: group.server.query(WAITING))
            shown = group.server.query("SHOW GLOBAL STATUS LIKE 'Com_show_create_table'")
            run(client, "INSERT INTO u VALUES (2)")
            assert group.server.query("SHOW GLOBAL STATUS LIKE 'Com_show_create_table'") == shown  # which would wait for `n`
        finally:
            run(client, "COMMIT")
        renaming.result()
    assert run(client, "SELECT v FROM o ORDER BY v") == [(1,), (2,)]


PAUSE = "SLEEP(IF(id = 2, 0.4, 0))"
FUNCTION = "CREATE OR REPLACE FUNCTION f() RETURNS INT RETURN {}"
VIEW = "CREATE OR REPLACE VIEW w AS SELECT {} AS a"
PROCEDURE = "CREATE OR REPLACE PROCEDURE p(OUT a INT) SET a = {}"
TRIGGER = "CREATE OR REPLACE TRIGGER g BEFORE INSERT ON log FOR EACH ROW SET @a = {}"
OUTER = "CREATE FUNCTION o() RETURNS INT BEGIN DECLARE n INT; {}; RETURN n; END"
ON_UPDATE = "CREATE TRIGGER h BEFORE UPDATE ON t FOR EACH ROW BEGIN DO SLEEP(IF(NEW.id = 2, 0.4, 0)); {}; END"


@pytest.mark.parametrize(
    ("definition", "caller", "statement"),
    [
        (FUNCTION, "DO 0", f"UPDATE t SET v = f() + {PAUSE}"),
        (FUNCTION, OUTER.format("SET n = f()"), f"SELECT o() + {PAUSE} FROM t"),
        (VIEW, OUTER.format("SELECT a INTO n FROM w"), f"SELECT o() + {PAUSE} FROM t"),
        (PROCEDURE, OUTER.format("CALL p(n)"), f"SELECT o() + {PAUSE} FROM t"),
        (PROCEDURE, ON_UPDATE.format("CALL p(NEW.v)"), "UPDATE t SET v = 0"),
        (TRIGGER, ON_UPDATE.format("INSERT INTO log VALUES (0); SET NEW.v = @a"), "UPDATE t SET v = 0"),
    ],
    ids=["function", "inner function", "view", "procedure", "procedure of a trigger", "trigger of a trigger"],
)
def test_a_statement_uses_one_version(server, definition, caller, statement):
    def values():
        return run(a, statement) or run(a, "SELECT v FROM t")

    with server.connect(database="relay") as a, server.connect(database="relay") as b, ThreadPoolExecutor() as pool:
        run(a, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t (id) VALUES (1), (2), (3)")
        run(a, "CREATE TABLE log (v INT)", definition.format(1), caller)
        running = pool.submit(values)
        wait([running], 0.2)
        run(b, definition.format(2))
        assert running.result() in ([(1,)] * 3, [(2,)] * 3)  # the latter if the statement starts late, or again
        assert run(a, "DELETE FROM t WHERE id = 2") or values() == [(2,)] * 2


def test_a_query_waits_behind_a_rename_that_holds_another_table(group, client):
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE n LIKE t", "INSERT INTO n VALUES (7)", "BEGIN", "SELECT v FROM t")
    with group.node.connect(database="relay") as b, group.node.connect(database="relay") as c, ThreadPoolExecutor() as pool:
        try:
            renaming = pool.submit(run, b, "RENAME TABLE t TO x, n TO t")
            until(lambda: group.server.query(WAITING))
            reading = pool.submit(run, c, "SELECT v FROM t")
            until(lambda: reading.done() or group.server.query(f"{WAITING} AND INFO LIKE '%SELECT 1 FROM%'"))
        finally:
            run(client, "COMMIT")
        assert not renaming.result() and reading.result() == [(7,)]


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("ALTER TABLE t ADD c INT, ALGORITHM=INSTANT, LOCK=NONE", 0),
        ("ALTER TABLE t ADD c INT, ALGORITHM=COPY, LOCK=SHARED", 2),
        ("ALTER TABLE t ALGORITHM=COPY", 0),
        ("ALTER TABLE t MODIFY v BIGINT, ALGORITHM=INPLACE", 1846),
        ("ALTER TABLE t MODIFY v BIGINT, LOCK=NONE", 1846),
        ("ALTER TABLE t MODIFY v BIGINT, LOCK=NONE, LOCK=DEFAULT", 2),
        ("ALTER ONLINE TABLE t MODIFY v BIGINT", 1846),
        ("CREATE INDEX i ON t (v) WAIT 5 ALGORITHM=INSTANT", 1846),
    ],
)
def test_algorithm_and_lock_act_as_on_mariadb(group, client, statement, expected):
    with group.server.database("plain"), group.server.connect(database="plain") as plain:
        for each in (plain, client):
            run(each, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 1), (2, 2)")
            try:
                found = each.cursor().execute(statement)
            except pymysql.MySQLError as problem:
                found = problem.args[0]
            assert found == expected


def test_clauses_that_a_cluster_cannot_follow_are_refused(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2")
    assert errno(client, "ALTER TABLE t ADD u CHAR(36) DEFAULT (UUID()), LOCK=EXCLUSIVE") == 1235
    assert errno(client, "ALTER ONLINE TABLE t ADD PARTITION PARTITIONS 1") == 1235


@pytest.mark.parametrize(
    "ddl", ["ALTER TABLE t NOWAIT ADD c INT", "DROP TABLE t NOWAIT", "TRUNCATE t NOWAIT", "RENAME TABLE t NOWAIT TO u"]
)
def test_nowait_does_not_wait(group, client, ddl):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "BEGIN", "SELECT * FROM t")
    with group.node.connect(database="relay") as other:
        assert errno(other, ddl) == 1205


def test_rollback_to_a_savepoint_releases_the_table_of_a_planned_read(group, client):
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE kept (v INT)", "INSERT INTO t VALUES (1)", "SET plan_all_statements = ON")
    run(client, "BEGIN", "SELECT * FROM kept", "SAVEPOINT s", "SELECT * FROM t", "ROLLBACK TO s")
    with group.node.connect(database="relay") as other:
        assert answer(other, "ALTER TABLE t NOWAIT ADD w INT DEFAULT 2") == []
        assert answer(other, "ALTER TABLE kept NOWAIT ADD w INT") == 1205
    assert run(client, "SELECT * FROM t") == [(1, 2)]


PAUSE = "DO GET_LOCK('paused', 0); DO GET_LOCK('gate', 60); DO RELEASE_ALL_LOCKS(); INSERT INTO log VALUES (1)"


@pytest.mark.parametrize("change", ["ADD w INT DEFAULT 8 FIRST", "MODIFY d DECIMAL(9, 3) DEFAULT 1.5, ADD w INT DEFAULT 8"])
@pytest.mark.parametrize(
    ("before", "write"),
    [
        ("DO 0", "INSERT INTO t (v) VALUES (f())"),
        ("DO 0", "INSERT INTO t (v) SELECT f()"),
        ("DO 0", "REPLACE INTO t (v) VALUES (f())"),
        (f"CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW BEGIN {PAUSE}; END", "INSERT INTO t (v) VALUES (7)"),
        ("CREATE PROCEDURE p() INSERT INTO t (v) VALUES (f())", "CALL p()"),
        ("CREATE FUNCTION o() RETURNS INT BEGIN INSERT INTO t (v) VALUES (f()); RETURN 0; END", "DO o()"),
    ],
    ids=["values", "select", "replace", "trigger", "procedure", "nested"],
)
def test_a_plan_keeps_its_catalog_when_its_function_sees_a_newer_one(server, before, write, change):
    with server.connect(database="relay") as a, server.connect(database="relay") as b, ThreadPoolExecutor() as pool:
        run(a, "CREATE TABLE t (v INT, d DECIMAL(9, 1) DEFAULT 1.5)", "CREATE TABLE log (v INT)", "DO GET_LOCK('gate', 0)")
        run(a, f"CREATE FUNCTION f() RETURNS INT BEGIN {PAUSE}; RETURN 7; END", before)
        try:
            writing = pool.submit(run, b, write)
            until(lambda: run(a, "SELECT IS_USED_LOCK('paused')") != [(None,)])
            changing = pool.submit(server.query, f"ALTER TABLE relay.t {change}")
            wait([changing], 1)  # it may wait for the write, or overtake it
        finally:
            run(a, "DO RELEASE_ALL_LOCKS()")
        assert not (writing.result() or changing.result())
        assert run(a, "SELECT w, t.v, d = 1.5, log.v FROM t, log") == [(8, 7, 1, 1)]


@pytest.mark.parametrize(("second", "altered"), [("(SELECT SUM(n) FROM b)", 1205), ("sum_of_b()", [])])
def test_an_autocommit_query_outlives_the_rebuild_of_its_second_table(group, client, second, altered):
    """The query locks the tables that it names at its start, and runs again if a function's table was rebuilt meanwhile."""
    run(client, "CREATE TABLE a (n INT)", "CREATE TABLE b LIKE a", "INSERT INTO a VALUES (1)", "INSERT INTO b VALUES (2)")
    run(client, "CREATE FUNCTION sum_of_b() RETURNS INT RETURN (SELECT SUM(n) FROM b)", "DO GET_LOCK('gate', 0)")
    query = f"SELECT (SELECT SUM(n) FROM a), GET_LOCK('gate', 60), {second}"
    with group.node.connect(database="relay") as reader, ThreadPoolExecutor() as pool:
        reading = pool.submit(run, reader, query)
        try:
            until(lambda: group.server.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'User lock'"))
            run(client, f"SET lock_wait_timeout = {1 if altered else 60}")
            assert answer(client, "ALTER TABLE b FORCE, ALGORITHM = COPY") == altered
        finally:
            run(client, "DO RELEASE_ALL_LOCKS()")
        assert reading.result() == [(1, 1, 2)]
        assert run(reader, "SELECT RELEASE_ALL_LOCKS()") == [(1,)]


def test_ddl_on_another_table_does_not_restart_a_function(group, client):
    run(client, "CREATE TABLE t (v INT)", "CREATE TABLE log (v INT)", "CREATE SEQUENCE s", "DO GET_LOCK('gate', 0)")
    run(client, f"CREATE FUNCTION f() RETURNS INT BEGIN DO NEXTVAL(s); {PAUSE}; RETURN LASTVAL(s); END")
    with group.node.connect(database="relay") as writer, ThreadPoolExecutor() as pool:
        writing = pool.submit(run, writer, "INSERT INTO t VALUES (f())")
        try:
            until(lambda: run(client, "SELECT IS_USED_LOCK('paused')") != [(None,)])
            run(client, "CREATE TABLE other (v INT)")
        finally:
            run(client, "DO RELEASE_ALL_LOCKS()")
        writing.result()
    assert run(client, "SELECT * FROM t") == [(1,)]


# A query that overlaps the rebuild of one of its tables misses no row. InnoDB's rebuilt table lacks old row versions.
ROWS = 60_000
IN_STATE = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE IN ({})"


@pytest.fixture(scope="module", params=[1, 2], ids=["one shard", "two shards"])
def cluster(request):
    with sharded_cluster(request.param) as found, found.node.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE one (id INT PRIMARY KEY) SELECT 1 AS id")
        run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT) SINGLE")
        found.server.query(f"INSERT INTO d.t SELECT seq, 0 FROM d.seq_1_to_{ROWS}")
        yield found


@pytest.mark.parametrize("rebuild", ["OPTIMIZE TABLE t", "ALTER TABLE t FORCE", "ALTER TABLE t ENGINE = InnoDB"])
def test_a_row_that_is_written_during_a_rebuild_stays_visible(cluster, rebuild):
    """The writer joins the rebuild if that lets it, and commits while the query is waiting for the rebuild's last step."""

    def await_state(states, unless):
        until(lambda: unless.done() or any(on_each(cluster, IN_STATE.format(states))), every_s=0.002)

    client, writer, reader = [cluster.node.connect(database="d") for _ in range(3)]
    with ThreadPoolExecutor(2) as threads, client, writer, reader:
        query = "SELECT (SELECT MAX(id) FROM one), (SELECT COUNT(*) FROM t WHERE id < 3)"
        run(reader, "SET plan_all_statements = ON", query)
        rebuilding = threads.submit(run, client, rebuild)
        await_state("'altering table'", rebuilding)
        try:
            run(writer, "BEGIN", "UPDATE t SET v = v + 1 WHERE id = 1")
        except pymysql.OperationalError as problem:  # it arrived with the rebuild's last step, and lost a metadata lock deadlock
            if problem.args[0] != 1213:
                raise
        await_state("'Waiting for table metadata lock'", rebuilding)
        reading = threads.submit(run, reader, query)
        until(lambda: reading.done() or len(cluster.server.query(IN_STATE.format("'Waiting for table metadata lock'"))) > 1)
        run(writer, "COMMIT")
        assert reading.result(60) == [(1, 2)]
        rebuilding.result(60)


# A statement that waits behind LOCK TABLES obeys the definitions that the lock's holder creates.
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
            until(lambda: group.server.query(f"{WAITING} AND INFO LIKE '%RENAME%'"))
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


def waiting_count(cluster):
    return sum(map(len, on_each(cluster, WAITING)))


@pytest.mark.parametrize("change", ["ADD n INT", "ADD INDEX (v)"])
def test_a_waiting_statement_lets_other_ddl_run(cluster, change):
    holder, altering = [cluster.node.connect(database="d") for _ in range(2)]
    with ThreadPoolExecutor(1) as threads, altering, holder:
        run(holder, "CREATE OR REPLACE TABLE busy (id INT PRIMARY KEY, v INT)", "INSERT INTO busy SELECT seq, 0 FROM seq_1_to_9")
        before = run(holder, "SHOW CREATE TABLE busy")
        run(holder, "BEGIN", "UPDATE busy SET v = 1")
        altered = threads.submit(run, altering, f"ALTER TABLE busy {change}", "SHOW CREATE TABLE busy")
        until(lambda: waiting_count(cluster))
        cluster.node.query("CREATE OR REPLACE TABLE d.fresh (id INT PRIMARY KEY)")
        run(holder, "COMMIT")
        assert altered.result(60) != before


def test_a_table_swap_under_lock_tables_precedes_the_waiting_writes(cluster):
    """The steps of gh-ost's cut-over, in which the RENAME's target exists until just before UNLOCK TABLES."""
    holder, renaming, writer = [cluster.node.connect(database="d") for _ in range(3)]
    is_single = len(cluster.shards) == 1  # several shards refuse DDL under LOCK TABLES
    with ThreadPoolExecutor(2) as threads, renaming, writer, holder:
        run(holder, "CREATE TABLE live (id INT PRIMARY KEY)", "CREATE TABLE ghost LIKE live")
        run(holder, *["CREATE TABLE old LIKE live"] * is_single, "LOCK TABLES live WRITE" + ", old WRITE" * is_single)
        renamed = threads.submit(run, renaming, "RENAME TABLE live TO old, ghost TO live")
        until(lambda: waiting_count(cluster) == len(cluster.shards))
        written = threads.submit(run, writer, "INSERT INTO live VALUES (1)")
        until(lambda: waiting_count(cluster) > len(cluster.shards))
        cluster.node.query("CREATE OR REPLACE TABLE d.fresh (id INT PRIMARY KEY)")
        run(holder, *["DROP TABLE old"] * is_single, "UNLOCK TABLES")
        renamed.result(60), written.result(60)
        assert (run(holder, "SELECT * FROM live"), run(holder, "SELECT * FROM old")) == ([(1,)], [])


@pytest.mark.parametrize("change", ["FORCE", "ADD INDEX (v)"])
def test_a_snapshot_from_during_an_alter_table_is_refused_for_that_table(group, client, change):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "CREATE TABLE u LIKE t")
    with group.node.connect(database="relay") as reader, ThreadPoolExecutor(1) as threads:
        with group.holding_up(b"FOR ALTER TABLE") as is_held:
            altering = threads.submit(run, client, f"ALTER TABLE t {change}")
            assert is_held.wait(30)
            run(reader, "BEGIN", "SELECT * FROM u")
        altering.result(60)
        assert [answer(reader, f"SELECT * FROM {name}") for name in "tu"] == [1412, []]
        assert run(reader, "BEGIN", "SELECT * FROM t") == []


@pytest.mark.parametrize(("checks", "other_parent"), [(0, 2), (1, 1)])
def test_a_child_waits_for_the_cascade_that_replicas_will_repeat(group, client, checks, other_parent):
    run(client, "CREATE TABLE p (id INT PRIMARY KEY, k INT, KEY (k))", f"INSERT INTO p VALUES (1, {other_parent}), (2, 1)")
    run(client, "CREATE TABLE c (id INT PRIMARY KEY, k INT, FOREIGN KEY (k) REFERENCES p (k) ON DELETE CASCADE)")
    with group.node.connect(database="relay") as writer, ThreadPoolExecutor(1) as threads:
        run(client, "SET tx_isolation = 'READ-COMMITTED'", "BEGIN", "DELETE FROM p WHERE id = 2")
        writing = threads.submit(run, writer, f"SET foreign_key_checks = {checks}", "INSERT INTO c VALUES (1, 1)")
        waits_for_lock(group)
        run(client, "COMMIT")
        writing.result(60)
    assert run(client, "SELECT * FROM c") == [(1, 1)]
