"""Direct reads and writes: which statements run as one, and that they are as safe as planned ones."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from random import Random

import pymysql
import pytest

from fauna.rowstore.shards.redo_log import Batch, RedoLog
from fauna.session.status.session_counters import DIRECT_READS, DIRECT_WRITES, PASSED
from tests.extent import extent
from tests.generators import direct_writes, distributed
from tests.harness.statements import errno
from tests.router.cluster import sharded_cluster
from tests.router.failovers import failover
from tests.router.shards.support import ON, answer, is_settled, on_each, run, until, waits_for_lock

A, B, C = [keys[0] for keys in ON]
ADD = "UPDATE t SET n = n + 1 WHERE id = {}".format


def count(client, counter=DIRECT_WRITES):
    return int(run(client, f"SHOW SESSION STATUS LIKE '{counter}'")[0][1])


def is_direct(client, first, second):
    """Run two statements of one digest, and tell whether the second is a direct write."""
    run(client, first)
    before = count(client)
    run(client, second)
    return count(client) > before


@pytest.fixture
def table(client):
    """Provide a row on each shard, and a plan for `ADD`."""
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t VALUES ({A}, 0), ({B}, 0), ({C}, 0)")
    assert is_direct(client, ADD(0), ADD(0))


@pytest.fixture
def thread():
    with ThreadPoolExecutor(2) as threads:
        yield threads.submit


def test_the_settings_of_a_transactions_writes_do_not_outlast_it(client, table):
    """They stay on the connection to shard 0, which passed-through queries share."""
    query = f"SELECT 'a' || 'b', FROM_UNIXTIME(n) FROM t WHERE id = {A}"
    run(client, "SET sql_mode = 'PIPES_AS_CONCAT', time_zone = '+03:00'")
    expected = [run(client, query) for _ in range(3)]
    run(client, ADD(0))
    before = count(client)
    run(client, "BEGIN", ADD(A), "ROLLBACK")
    assert count(client) > before and [run(client, query) for _ in range(3)] == expected
    run(client, "SET innodb_lock_wait_timeout = 7", "BEGIN", ADD(A), ADD(B), "COMMIT")
    assert values(client) == [1, 1, 0]


def values(client):
    return [n for key in (A, B, C) for (n,) in run(client, f"SELECT n FROM t WHERE id = {key}")]


def test_only_writes_that_concern_one_shard_are_direct(client):
    run(
        client,
        "CREATE TABLE p (id INT AUTO_INCREMENT PRIMARY KEY, n INT, email INT UNIQUE, at TIMESTAMP NULL)",
        "CREATE TABLE c (p INT, id INT, n INT, PRIMARY KEY (p, id), FOREIGN KEY (p) REFERENCES p (id)) PARTITION BY KEY (p)",
        "CREATE TABLE a (id INT AUTO_INCREMENT PRIMARY KEY, n INT)",
        "CREATE TABLE b (id INT PRIMARY KEY, n INT) BROADCAST",
        "CREATE TABLE guarded (id INT PRIMARY KEY, n INT)",
        "ALTER TABLE guarded ENABLE ROW LEVEL SECURITY",
        "CREATE TRIGGER logs AFTER DELETE ON a FOR EACH ROW INSERT INTO b VALUES (OLD.id, 0)",
        "CREATE VIEW v AS SELECT * FROM a",
    )
    expected = {
        "INSERT INTO p (id, email) VALUES ({0}, {0})": False,
        "INSERT INTO c VALUES ({0}, 1, 0)": True,
        "INSERT INTO a VALUES ({0}0, 0)": False,  # it raises the counter
        "INSERT INTO a VALUES ({0}, 0)": True,
        "INSERT INTO a (n) VALUES ({0})": False,
        "INSERT INTO guarded VALUES ({0}, 0)": False,
        "UPDATE p SET n = 5, at = NOW() WHERE id = {0}": True,
        "UPDATE p SET n = RAND() WHERE id = {0}": False,
        "UPDATE p SET email = 1{0} WHERE id = {0}": False,
        "UPDATE p SET n = 6 WHERE email = 1{0}": False,
        "UPDATE c SET n = n + 1 WHERE p = {0}": True,
        "UPDATE c SET id = 2 WHERE p = {0}": False,
        "UPDATE v SET n = 1 WHERE id = {0}": False,
        "DELETE FROM a WHERE id = {0}": False,
        "UPDATE b SET n = 1 WHERE id = {0}": False,
        "DELETE FROM c WHERE p = {0}": True,
        "DELETE FROM p WHERE id = {0}": False,
    }
    assert {text: is_direct(client, text.format(1), text.format(2)) for text in expected} == expected
    run(client, "BEGIN")
    assert is_direct(client, *["UPDATE c SET n = 1 WHERE p = 1 AND id = 1"] * 2)
    assert not is_direct(client, *["UPDATE c SET n = n + 1 WHERE p = 1"] * 2)  # recovery might find other rows


def test_a_direct_insert_needs_and_locks_its_parents(shards, client, table, thread):
    run(
        client,
        "CREATE TABLE kind (id INT PRIMARY KEY) BROADCAST",
        "CREATE TABLE c (t INT, kind INT, other INT, FOREIGN KEY (t) REFERENCES t (id), FOREIGN KEY (kind) REFERENCES kind (id), "
        "FOREIGN KEY (other) REFERENCES t (id)) PARTITION BY KEY (t)",
        "INSERT INTO kind VALUES (1)",
    )
    insert = "INSERT INTO c VALUES ({}, {}, {})".format
    assert is_direct(client, insert(A, 1, A), insert(A, 1, A))
    assert not is_direct(client, insert(A, 1, A), insert(A, 1, B))
    assert [errno(client, insert(*row)) for row in ((ON[1][1], 1, ON[1][1]), (B, 2, B), (B, 1, ON[1][1]))] == [1452] * 3
    run(client, "BEGIN")
    assert is_direct(client, insert(C, 1, C), insert(B, 1, B))
    with shards.node.connect(database="relay") as other:
        deleting = thread(answer, other, f"DELETE FROM t WHERE id = {B}")
        waits_for_lock(shards.shards[1])
        run(client, "COMMIT")
        assert deleting.result() == 1451
    assert run(client, "SELECT COUNT(*) FROM c") == [(6,)]


@pytest.mark.parametrize("seed", range(extent(2, 100)))
def test_direct_reads_agree_with_the_virtual_tables(client, seed):
    random = Random(seed)
    for statement in distributed.schema_script(random):
        answer(client, statement)
    for number, query in enumerate([distributed.short_query(random) for _ in range(60)]):
        if number % 10 == 0:  # outside a transaction, a query of one shard would pass through
            run(client, "BEGIN")
        where = query.partition(" ORDER BY")[0].partition(" LIMIT")[0]
        unlisted = query.replace(where, f"{where} {'AND' if 'WHERE' in where else 'WHERE'} @none IS NULL", 1)
        first, second, expected = [answer(client, each) for each in (query, query, unlisted)]
        assert first == second, query
        if " LIMIT" in query and " ORDER BY" not in query:  # any rows will do
            assert len(first) == len(expected), query
        else:
            assert sorted(first, key=repr) == sorted(expected, key=repr), query
        if " ORDER BY" in query and " LIMIT" in query:
            assert first == expected, query
    assert count(client, DIRECT_READS) > 20
    run(client, f"DROP DATABASE {distributed.DATABASE}")


def test_a_direct_read_keeps_the_snapshot_and_locks_as_asked(shards, client, table, thread):
    read, total = "SELECT n FROM t WHERE id = {}".format, "SELECT SUM(n) FROM t"
    run(client, "BEGIN", read(A), total, f"{read(A)} FOR UPDATE", "COMMIT", "BEGIN")
    before = count(client, DIRECT_READS)
    assert run(client, read(A)) == [(0,)]
    with shards.node.connect(database="relay") as other:
        run(other, ADD(B))
        assert run(client, ADD(C), total) == [(1,)]
        assert run(client, read(B)) == run(client, f"{read(A)} FOR UPDATE") == [(0,)]
        assert count(client, DIRECT_READS) == before + 4
        adding = thread(run, other, ADD(A))
        waits_for_lock(shards.shards[0])
        assert errno(client, f"{read(B)} FOR UPDATE") == 1213
        adding.result()
    assert values(client) == [1, 1, 0]


JOINED = "SELECT t.id, t.n, AVG(c.n) FROM t LEFT JOIN c ON c.t = t.id WHERE t.id = {} GROUP BY t.id, t.n".format


@pytest.fixture
def joined(client, table):
    """Provide a child table, and a plan for `JOINED`, which is no direct read."""
    run(client, "CREATE TABLE c (t INT, id INT, n INT, PRIMARY KEY (t, id)) PARTITION BY KEY (t)", JOINED(A))


@pytest.mark.parametrize("level", ["REPEATABLE READ", "READ COMMITTED"])
@pytest.mark.parametrize("seed", range(extent(1, 20)))
def test_a_query_of_one_shard_passes_through_in_a_transaction(shards, client, joined, level, seed):
    dice = Random(seed)
    changes = ["BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT s", "ROLLBACK TO s", "SET autocommit = 0", "SET autocommit = 1",
               "SET div_precision_increment = 2", "SET div_precision_increment = 4"]  # fmt: skip
    run(client, f"SET SESSION TRANSACTION ISOLATION LEVEL {level}", "BEGIN")
    in_transactions = 0
    with shards.node.connect(database="relay") as other:
        for step in range(120):
            key, choice = dice.choice((A, B, C)), dice.random()
            if choice < 0.15:
                answer(client, dice.choice(changes))
            elif choice < 0.5:
                run(client if choice < 0.35 else other, f"INSERT INTO c VALUES ({key}, {step}, {dice.randrange(99)})")
            else:
                before = count(client, PASSED)
                found = run(client, JOINED(key))
                in_transactions += (count(client, PASSED) > before) * run(client, "SELECT @@in_transaction")[0][0]
                assert found == run(client, JOINED(key).replace("WHERE", "WHERE @none IS NULL AND")), step
    assert in_transactions > 10


def test_a_transaction_ends_on_all_shards_when_a_passed_query_loses_its_branch(shards, client, joined):
    run(client, "BEGIN", ADD(A), ADD(B), JOINED(B))
    shards.shards[1].slam()
    shards.shards[1].open_again()
    assert errno(client, JOINED(B)) == 1213
    with shards.node.connect(database="relay") as other:
        run(other, "SET innodb_lock_wait_timeout = 10", ADD(A))
    run(client, "COMMIT")
    assert values(client) == [1, 0, 0]


def test_ddl_waits_for_a_transaction_whose_query_has_passed_through(shards, client, joined, thread):
    with shards.node.connect(database="relay") as other:
        assert run(client, "BEGIN", JOINED(B)) == [(B, 0, None)]
        altering = thread(run, other, "ALTER TABLE t MODIFY n DECIMAL(5,1)")
        until(lambda: "LOCK TABLES" in str(shards.shards[1].server.query("SHOW PROCESSLIST")))
        assert run(client, ADD(C), JOINED(C)) == [(C, 1, None)]
        run(client, "COMMIT")
        altering.result()


def test_a_single_shard_snapshot_leaves_the_other_shards_alone(shards, client, table):
    read = "SELECT n FROM t WHERE id = {}".format
    run(
        client,
        "CREATE TABLE kind (id INT PRIMARY KEY) BROADCAST",
        "INSERT INTO kind VALUES (1)",
        "SET single_shard_snapshots = ON",
    )
    with shards.shards[0].server.connect() as holder:
        run(holder, "BEGIN", "SELECT * FROM fauna_cluster.barrier FOR UPDATE")
        run(client, "SET innodb_lock_wait_timeout = 1")
        for n in range(2):
            assert run(client, "BEGIN", read(B), "SELECT id FROM kind") == [(1,)]
            assert run(client, ADD(B), read(B)) == [(n + 1,)]
            run(client, "COMMIT")
    run(client, "SET innodb_lock_wait_timeout = 50")
    for _ in range(2):
        run(client, "BEGIN", read(B))
        assert errno(client, read(C)) == 1213
        assert run(client, "BEGIN", read(B), read(C)) == [(0,)]  # the retry has a snapshot of all shards
        run(client, "COMMIT")


def test_a_single_shard_snapshot_allows_a_unique_key_that_spans_shards(client, table):
    run(client, "CREATE TABLE d (id INT AUTO_INCREMENT PRIMARY KEY, t INT, email INT UNIQUE) PARTITION BY KEY (t)")
    run(client, f"INSERT INTO d VALUES (1, {A}, 1)", "SET single_shard_snapshots = ON")
    run(client, "BEGIN", f"SELECT * FROM d WHERE t = {B}", f"INSERT INTO d (t, email) VALUES ({B}, 2)")
    assert errno(client, f"INSERT INTO d (t, email) VALUES ({B}, 1)") == 1062
    assert run(client, "COMMIT", "SELECT email FROM d ORDER BY 1") == [(1,), (2,)]


def test_random_statements_agree_with_planned_ones_and_mariadb(shards):
    assert sum([direct_writes.run_seed(shards, seed, 50) for seed in (1, 2)])


@pytest.mark.long
@pytest.mark.parametrize("count", [2, 3])
def test_many_random_statements(count):
    with sharded_cluster(count) as cluster:
        assert sum([direct_writes.run_seed(cluster, seed, 150) for seed in range(100 * count, 100 * count + 30)]) > 500


@pytest.mark.parametrize(
    ("level", "start"),
    [
        *[(level, ()) for level in ("READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")],
        ("REPEATABLE READ", ("BEGIN",)),
        ("REPEATABLE READ", ("BEGIN", ADD(ON[1][1]))),
        ("REPEATABLE READ", ("SET innodb_snapshot_isolation = OFF", "BEGIN", f"SELECT * FROM t WHERE id = {B}")),
    ],
)
def test_a_write_does_not_commit_over_an_orphan_that_arises_while_it_waits(shards, client, table, thread, level, start):
    log, gtrid = RedoLog(), "0.orphan"
    log.add(1, Batch("", [f"UPDATE relay.t SET n = 100 WHERE id = {B}"], 1))
    run(client, f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")
    with shards.shards[1].server.connect() as holder, shards.server.connect() as decider:
        run(holder, "BEGIN", f"SELECT * FROM relay.t WHERE id = {B} FOR UPDATE")
        writing = thread(run, client, *start, ADD(B), "COMMIT")
        waits_for_lock(shards.shards[1])
        run(decider, "BEGIN", f"INSERT INTO fauna_cluster.decisions VALUES ('{gtrid}')")
        run(holder, f"INSERT INTO fauna_cluster.redo VALUES ('{gtrid}', 0, X'{log.parts()[0].hex()}')", "COMMIT")
        run(decider, "COMMIT")
    problem = writing.exception()
    assert problem is None or problem.args[0] == 1213
    until(lambda: is_settled(shards))
    assert values(client) == [0, 100 if problem else 101, 0]


def test_recovery_repeats_the_writes_that_have_changed_a_row(shards, client, table, thread):
    """Shard 0's connection has the client's flags, so its counts are of matched rows."""
    late, new = ON[0][1:3]
    with shards.node.connect(database="relay", client_flag=pymysql.constants.CLIENT.FOUND_ROWS) as writer:
        same, insert = "UPDATE t SET n = n * 1 WHERE id = {}".format, "INSERT INTO t VALUES ({}, 7)".format
        run(writer, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "BEGIN", ADD(0), same(0), insert(0), "ROLLBACK")
        before = count(writer)
        run(writer, "BEGIN", ADD(A), same(A), ADD(late), insert(new), "SAVEPOINT s", ADD(new), "ROLLBACK TO s", ADD(A), ADD(C))
        run(writer, *[ADD(B)] * 5)  # shard 1 decides
        assert count(writer) == before + 12
        run(client, f"INSERT INTO t VALUES ({late}, 0)")
        with shards.shards[2].server.connect() as reader:
            run(reader, "BEGIN", "SELECT * FROM fauna_cluster.barrier FOR UPDATE")
            committing = thread(run, writer, "COMMIT")
            waits_for_lock(shards.shards[2])
            shards.slam()
            shards.open_again()
        committing.result()
    assert sorted(on_each(shards, "SELECT id, n FROM relay.t")[0]) == [(A, 2), (late, 0), (new, 7)]
    assert values(client) == [2, 5, 1]


def test_a_deadlock_across_shards_ends_one_transaction(shards, client, table, thread):
    with shards.node.connect(database="relay") as other:
        run(client, "BEGIN", ADD(A))
        run(other, "BEGIN", ADD(B))
        older = thread(run, client, ADD(B), "COMMIT")
        assert errno(other, ADD(A)) == 1213
        older.result()
    assert values(client) == [1, 1, 0] and count(client) == 3


@pytest.mark.parametrize("start", [(), ("BEGIN", ADD(A))])
def test_a_waiting_write_ends_by_kill_or_with_its_client(shards, client, table, thread, start):
    with shards.node.connect(database="relay") as waiter:
        run(client, "BEGIN", ADD(B))
        for kill, errors in (("KILL QUERY", {1317}), ("KILL", {1317, 1927, 2013})):
            waiting = thread(run, waiter, *start, ADD(B))
            waits_for_lock(shards.shards[1])
            shards.node.query(f"{kill} {waiter.thread_id()}")
            assert waiting.exception().args[0] in errors
            if kill == "KILL QUERY":
                run(waiter, "COMMIT")
    run(client, ADD(A), "COMMIT")
    assert values(client) == [1 + bool(start), 1, 0]


def test_a_lock_wait_timeout_ends_only_the_statement(shards, client, table):
    with shards.node.connect(database="relay") as holder:
        run(holder, "BEGIN", ADD(B))
        run(client, "SET innodb_lock_wait_timeout = 0")
        assert errno(client, ADD(B)) == 1205
        run(client, "BEGIN", ADD(A))
        assert errno(client, ADD(B)) == 1205
        run(client, "COMMIT")
    assert values(client) == [1, 0, 0]


@pytest.mark.parametrize("impossible", ["id = 3000000000", "id = 1 AND 0 = 1"])
def test_an_impossible_condition_matches_no_row(client, table, impossible):
    assert [client.cursor().execute(f"UPDATE t SET n = n + 1 WHERE {impossible}") for _ in range(3)] == [0, 0, 0]


@pytest.mark.parametrize("earlier", [(), (ADD(ON[1][1]), "SAVEPOINT s")], ids=["first on its shard", "later"])
def test_a_failover_during_a_waiting_write_leaves_no_half_transaction(shards, client, table, thread, earlier):
    with shards.node.connect(database="relay") as holder:
        run(holder, "BEGIN", ADD(B))
        waiting = thread(run, client, "BEGIN", ADD(A), *earlier, ADD(B))
        waits_for_lock(shards.shards[1])
        shards.shards[1].slam()
        shards.shards[1].open_again()
        problem = waiting.exception()
    run(client, "COMMIT")
    assert (problem and problem.args[0], values(client)) in ((1213, [0, 0, 0]), (None, [1, 1, 0]))


def test_changes_at_another_query_node_apply_at_once(shards, client, table):
    run(client, "CREATE OR REPLACE USER writer IDENTIFIED BY 'x'", "GRANT ALL ON relay.* TO writer")
    other = shards.start_node("query2")
    try:
        with other.connect(database="relay", user="writer", password="x") as writer:
            assert is_direct(writer, ADD(B), ADD(B))
            run(client, "CREATE TRIGGER more BEFORE UPDATE ON t FOR EACH ROW SET NEW.n = NEW.n + 10")
            run(writer, ADD(B))
            run(client, "DROP TRIGGER more")
            assert is_direct(writer, ADD(B), ADD(B))
            run(client, "ALTER TABLE t RENAME COLUMN n TO old, ADD n INT DEFAULT 0")
            assert is_direct(writer, ADD(B), ADD(B))
            run(client, "REVOKE UPDATE ON relay.* FROM writer")
            assert errno(writer, ADD(B)) == 1142
    finally:
        other.stop()
        shards.forget_other_nodes()
    assert run(client, f"SELECT old, n FROM t WHERE id = {B}") == [(15, 2)]


def test_ddl_waits_for_a_transaction_of_direct_writes(shards, client, table, thread):
    with shards.node.connect(database="relay") as other:
        run(client, "BEGIN", ADD(B))
        altering = thread(run, other, "ALTER TABLE t MODIFY n DECIMAL(5,1)")
        until(lambda: "LOCK TABLES" in str(shards.shards[1].server.query("SHOW PROCESSLIST")))
        run(client, ADD(C), "COMMIT")
        altering.result()
    assert values(client) == [0, 1, 1]


def test_a_literal_with_invalid_bytes_is_left_to_the_session(client):
    run(client, "CREATE TABLE s (id INT PRIMARY KEY, b VARBINARY(9))", "INSERT INTO s VALUES (1, '')")
    assert is_direct(client, *["UPDATE s SET b = 'é' WHERE id = 1"] * 2)
    assert not is_direct(client, "DO 0", b"UPDATE s SET b = '\xff' WHERE id = 1")
    assert run(client, "SELECT b FROM s") == [(b"\xff",)]


@pytest.mark.parametrize("value", ["1", "LENGTH(UUID())"], ids=["direct", "planned"])
def test_a_write_on_another_shard_reports_a_lost_named_lock(shards, client, value):
    run(client, "CREATE TABLE guarded (id INT PRIMARY KEY, n INT)", f"INSERT INTO guarded VALUES ({ON[1][0]}, {value})")
    run(client, "DO GET_LOCK('job', 0)")
    with failover(shards):
        assert errno(client, f"INSERT INTO guarded VALUES ({ON[1][1]}, {value})") == 1927
    assert run(client, "SELECT COUNT(*) FROM guarded") == [(1,)]


def test_concurrent_replace_succeeds_or_deadlocks(shards, client):
    """REPLACE meets no duplicate, although READ COMMITTED lets other clients take its keys while it runs."""

    def errors(seed):
        chance, found = Random(seed), set()
        with shards.node.connect(database="relay") as writer:
            run(writer, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
            for _ in range(extent(15, 200)):
                try:
                    run(writer, f"REPLACE INTO t VALUES ({chance.randrange(20)}, {chance.randrange(3)})")
                except pymysql.Error as problem:
                    found.add(problem.args[0])
        return found

    run(client, "CREATE TABLE t (id INT PRIMARY KEY, u INT UNIQUE)")
    with ThreadPoolExecutor(4) as pool:
        assert set().union(*pool.map(errors, range(4))) <= {1213}
    assert run(client, "SELECT COUNT(*) = COUNT(DISTINCT u) FROM t") == [(1,)]
