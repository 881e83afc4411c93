"""A query node with three shards: placement, DDL, transactions, and faults between the steps of a commit."""

from __future__ import annotations

import contextlib
import random
from concurrent.futures import ThreadPoolExecutor, wait

import pymysql
import pytest

from tests.harness.statements import errno
from tests.router.shards.support import ON, is_settled, on_each, run, until, waits_for_lock

A, B, C = [keys[0] for keys in ON]
BALANCES = "SELECT id, n FROM t ORDER BY FIELD(id, %d, %d, %d)" % (A, B, C)  # noqa: UP031


@pytest.fixture
def threads():
    pool = ThreadPoolExecutor(4)
    yield pool
    pool.shutdown(wait=False)  # after a failure, a statement may wait for a connection that closes later


@pytest.fixture
def other(shards):
    with shards.node.connect(database="relay") as connection:
        yield connection


@pytest.fixture
def accounts(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT NOT NULL)", f"INSERT INTO t VALUES ({A}, 10), ({B}, 10), ({C}, 10)")


def balances(connection):
    return [n for _, n in run(connection, BALANCES)]


@contextlib.contextmanager
def barrier_of(shard):
    """Hold a shard's barrier, which stops a commit after it has stored its redo rows there."""
    with shard.server.connect() as holder:
        run(holder, "BEGIN", "SELECT * FROM fauna_cluster.barrier FOR UPDATE")
        yield


def begin_transfer(connection):
    """Write all three shards. Shard 0 has the most writes, so it decides."""
    run(connection, "BEGIN", f"UPDATE t SET n = n - 1 WHERE id = {A}", f"UPDATE t SET n = n - 1 WHERE id = {A}")
    run(connection, f"UPDATE t SET n = n + 1 WHERE id = {B}", f"UPDATE t SET n = n + 1 WHERE id = {C}")


# ── placement and keys ──


def test_rows_go_to_the_shards_of_their_placement(shards, client):
    for name, placement in (("h", "PARTITION BY KEY (k)"), ("b", "BROADCAST"), ("s", "SINGLE")):
        run(client, f"CREATE TABLE {name} (id INT PRIMARY KEY, k INT) {placement}")
        run(client, f"INSERT INTO {name} VALUES (1, {A}), (2, {B}), (3, {C})")
    assert on_each(shards, "SELECT id FROM relay.h") == [[(1,)], [(2,)], [(3,)]]
    assert on_each(shards, "SELECT COUNT(*) FROM relay.b") == [[(3,)]] * 3
    assert on_each(shards, "SELECT COUNT(*) FROM relay.s") == [[(3,)], [(0,)], [(0,)]]
    run(client, f"UPDATE h SET k = {C} WHERE id = 1")
    assert on_each(shards, "SELECT id FROM relay.h") == [[], [(2,)], [(1,), (3,)]]
    assert errno(client, f"INSERT INTO h VALUES (2, {A})") == 1062


def test_all_copies_of_a_broadcast_table_follow_a_changed_text_key(shards, client):
    run(client, "CREATE TABLE b (k VARCHAR(9) PRIMARY KEY, r DOUBLE) BROADCAST", "CREATE TABLE n (a INT) BROADCAST")
    run(client, "INSERT INTO b VALUES ('a', 0), ('b', 0)", "UPDATE b SET k = CONCAT(k, 'x'), r = RAND() ORDER BY k")
    run(client, "INSERT INTO n VALUES (1), (1), (2)", "DELETE FROM n WHERE a = 1 LIMIT 1")
    for query in ("SELECT * FROM relay.b", "SELECT a, fauna_row FROM relay.n"):
        first, *others = on_each(shards, query)
        assert others == [first, first] and len(first) == 2
    assert run(client, "SELECT k FROM b ORDER BY k") == [("ax",), ("bx",)]


def test_generated_ids_rise_across_query_nodes_and_pass_explicit_ones(shards, client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY) AUTO_INCREMENT = 5")
    with shards.start_node("query2") as node, node.connect(database="relay") as second:
        for connection, values in ((client, "NULL"), (second, "NULL"), (client, "20"), (second, "NULL), (30), (NULL")):
            run(connection, f"INSERT INTO t VALUES ({values})")
        assert run(client, "SELECT id FROM t") == [(5,), (6,), (20,), (21,), (30,), (31,)]
        run(client, "TRUNCATE t")
        run(second, "INSERT INTO t VALUES (NULL)")
    assert run(client, "SELECT id FROM t") == [(1,)]


def test_a_unique_value_waits_for_its_writer_on_another_shard(shards, client, other, threads):
    run(client, "CREATE TABLE u (id INT PRIMARY KEY, v INT UNIQUE)", "BEGIN", f"INSERT INTO u VALUES ({A}, 7)")
    waiting = threads.submit(errno, other, f"INSERT INTO u VALUES ({B}, 7)")
    waits_for_lock(shards.shards[0])
    run(client, "COMMIT")
    assert waiting.result() == 1062


def test_two_writers_that_both_found_a_unique_value_free_do_not_both_keep_it(shards, client, other, threads):
    run(client, "CREATE TABLE u (id INT PRIMARY KEY, v INT UNIQUE)")
    with shards.shards[1].server.connect() as holder:
        run(holder, "BEGIN", f"INSERT INTO relay.u VALUES ({B}, 99)")  # stops the next insert between its check and its write
        late = threads.submit(errno, other, f"INSERT INTO u VALUES ({B}, 7)")
        waits_for_lock(shards.shards[1])
        run(client, f"INSERT INTO u VALUES ({A}, 7)")
    assert late.result() == 1062
    assert run(client, "SELECT * FROM u") == [(A, 7)]


def test_a_parent_cannot_go_while_its_child_is_uncommitted_on_another_shard(shards, client, other, threads):
    run(
        client,
        "CREATE TABLE p (id INT PRIMARY KEY)",
        "CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id))",
    )
    run(client, f"INSERT INTO p VALUES ({A})", "BEGIN", f"INSERT INTO c VALUES ({B}, {A})")
    deleting = threads.submit(errno, other, "DELETE FROM p")
    waits_for_lock(shards.shards[0])
    run(client, "COMMIT")
    assert deleting.result() == 1451


def test_a_repeated_query_by_shard_key_passes_through_with_the_sessions_state(shards, client):
    run(client, "CREATE TABLE z (id INT PRIMARY KEY, at TIMESTAMP)", "SET time_zone = '+00:00'")
    run(client, f"INSERT INTO z VALUES ({A}, '2030-01-01'), ({B}, '2030-01-02'), ({C}, '2030-01-03')")
    for zone in (0, 5, 5):
        run(client, f"SET time_zone = '+0{zone}:00'")
        for day, key in enumerate((A, B, C), 1):
            assert run(client, f"SELECT DAY(at), HOUR(at), 1 + '1x' FROM z WHERE id = {key}") == [(day, zone, 2)]
            assert run(client, "SHOW WARNINGS")[0][1] == 1292 and run(client, "SELECT FOUND_ROWS()") == [(1,)]
    query = "SELECT n FROM (SELECT SLEEP(0) AS n FROM z WHERE id = %d) d"
    run(client, query % C, "BEGIN", f"DELETE FROM z WHERE id = {C}")
    assert run(client, query % C) == []
    run(client, "ROLLBACK")
    with shards.shards[2].server.connect() as holder, ThreadPoolExecutor(1) as thread:
        run(client, f"SELECT at FROM z WHERE id = {C}")
        run(holder, "LOCK TABLES relay.z WRITE")
        waiting = thread.submit(errno, client, f"SELECT at FROM z WHERE id = {C}")
        until(lambda: run(holder, "SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT at FROM z%'"))
        shards.node.query(f"KILL QUERY {client.thread_id()}")
        assert waiting.result() == 1317


# ── transactions ──


def test_a_failed_statement_and_a_savepoint_are_undone_on_every_shard(accounts, client):
    run(client, "BEGIN", f"UPDATE t SET n = 1 WHERE id = {A}", "SAVEPOINT s", "UPDATE t SET n = 2", "ROLLBACK TO s")
    assert errno(client, f"INSERT INTO t VALUES ({ON[1][1]}, 0), ({ON[2][1]}, 0), ({A}, 0)") == 1062
    run(client, "COMMIT")
    assert balances(client) == [1, 10, 10]


@pytest.mark.parametrize(
    "ending", ["SET autocommit = 1", "BEGIN", "LOCK TABLES t READ", "CREATE TABLE u (a INT)", "COMMIT AND CHAIN"]
)
def test_an_implicit_commit_keeps_the_writes_on_all_shards(accounts, client, other, ending):
    run(client, "SET autocommit = 0", "UPDATE t SET n = 1", ending, "ROLLBACK")
    assert balances(other) == [1, 1, 1]


def test_a_transaction_reads_all_shards_as_of_its_first_read(accounts, client, other):
    run(client, "BEGIN", f"SELECT * FROM t WHERE id = {A}")
    begin_transfer(other)
    run(other, "COMMIT")
    assert balances(client) == [10, 10, 10]
    assert errno(client, f"UPDATE t SET n = 0 WHERE id = {C}") == 1213


def test_a_deadlock_across_shards_ends_the_younger_transaction(shards, accounts, client, other, threads):
    run(client, "BEGIN", f"UPDATE t SET n = 1 WHERE id = {A}")
    run(other, "BEGIN", f"UPDATE t SET n = 2 WHERE id = {B}")
    younger = threads.submit(errno, other, f"UPDATE t SET n = 2 WHERE id = {A}")
    waits_for_lock(shards.shards[0])
    run(client, f"UPDATE t SET n = 1 WHERE id = {B}", "COMMIT")
    assert younger.result() == 1213
    assert balances(other) == [1, 1, 10]


def test_a_lock_wait_on_any_shard_is_listed_and_can_be_killed(shards, accounts, client, other, threads):
    run(client, "BEGIN", f"UPDATE t SET n = 1 WHERE id = {C}")
    waiting = threads.submit(errno, other, "UPDATE t SET n = 2")
    waits_for_lock(shards.shards[2])
    waits = (
        "SELECT r.trx_mysql_thread_id, r.trx_query, b.trx_mysql_thread_id FROM information_schema.INNODB_LOCK_WAITS "
        "JOIN information_schema.INNODB_TRX r ON r.trx_id = requesting_trx_id JOIN information_schema.INNODB_TRX b ON b.trx_id = blocking_trx_id"
    )
    assert until(lambda: run(client, waits), every_s=0.3) == [(other.thread_id(), "UPDATE t SET n = 2", client.thread_id())]
    run(client, f"KILL QUERY {other.thread_id()}")
    assert waiting.result() == 1317
    run(client, "ROLLBACK")
    assert balances(other) == [10, 10, 10]


def test_lock_tables_holds_on_all_shards_and_allows_commits_over_them(accounts, client, other):
    run(client, "LOCK TABLES t WRITE", "UPDATE t SET n = n + 1")
    run(other, "SET lock_wait_timeout = 1")
    assert errno(other, f"SELECT * FROM t WHERE id = {C}") == 1205
    run(other, "CREATE TABLE free (id INT PRIMARY KEY)", f"INSERT INTO free VALUES ({A}), ({B}), ({C})")
    run(client, "UNLOCK TABLES")
    assert balances(other) == [11, 11, 11]


# ── faults during a commit ──


def test_a_branch_that_is_lost_after_it_prepared_is_repeated(shards, accounts, client, other, threads):
    """A transaction that took the lost branch's rows meanwhile must not commit, or its update would be based on old values."""
    begin_transfer(client)
    with barrier_of(shards.shards[2]):
        committing = threads.submit(run, client, "COMMIT")
        waits_for_lock(shards.shards[2])
        shards.shards[1].slam()
        shards.shards[1].open_again()
        run(other, "BEGIN", f"UPDATE t SET n = n + 100 WHERE id = {B}")
    committing.result()
    assert errno(other, "COMMIT") == 1213
    assert balances(other) == [8, 11, 11]
    until(lambda: is_settled(shards))


def test_the_loss_of_the_commit_shard_before_the_decision_rolls_back_everywhere(shards, accounts, client, threads):
    begin_transfer(client)
    with barrier_of(shards.shards[2]):
        committing = threads.submit(errno, client, "COMMIT")
        waits_for_lock(shards.shards[2])
        shards.slam()
        shards.open_again()
    assert committing.result() == 1213
    assert balances(client) == [10, 10, 10]
    until(lambda: is_settled(shards))


def test_another_query_node_settles_the_commit_of_one_that_has_died(shards, accounts, client, threads):
    with shards.start_node("query2") as node:
        doomed = node.connect(database="relay")
        begin_transfer(doomed)
        with barrier_of(shards.shards[2]):
            committing = threads.submit(errno, doomed, "COMMIT")
            waits_for_lock(shards.shards[2])
            node.kill()
    assert committing.result() == 2013
    assert balances(client) == [10, 10, 10]
    until(lambda: is_settled(shards))


@pytest.mark.parametrize("down", [0, 2])
def test_statements_on_other_shards_go_on_while_one_is_down(shards, accounts, client, down):
    shards.shards[down].slam()
    try:
        run(client, "BEGIN", f"SELECT * FROM t WHERE id = {B}", f"UPDATE t SET n = 5 WHERE id = {B}", "COMMIT")
        assert run(client, f"SELECT n FROM t WHERE id = {B}") == [(5,)]
    finally:
        shards.shards[down].open_again()


@pytest.mark.long
def test_the_error_names_a_shard_that_stays_down(shards, accounts, client):
    shards.shards[2].slam()
    try:
        with pytest.raises(pymysql.MySQLError, match="1429.*Shard 2 is unavailable"):
            run(client, "SELECT SUM(n) FROM t")
    finally:
        shards.shards[2].open_again()


# ── DDL ──


@pytest.mark.parametrize(
    ("change", "refusal"),
    [
        ("ADD UNIQUE (n)", 1062),
        ("MODIFY id TINYINT", 1264),
        (f"ADD CHECK (id <> {C})", 4025),
        ("ADD FOREIGN KEY (n) REFERENCES t (id)", 1452),
        ("DROP PRIMARY KEY, ADD PRIMARY KEY (n)", 1062),
    ],
)
def test_an_alter_that_one_shard_refuses_changes_none(shards, client, change, refusal):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT NOT NULL)")
    run(client, f"INSERT INTO t VALUES ({A}, 0), ({B}, 0), ({C}, 1), ({ON[2][-1]}, 2)")
    before = on_each(shards, "SHOW CREATE TABLE relay.t"), on_each(shards, "SHOW TABLES IN fauna_cluster")
    assert errno(client, f"ALTER TABLE t {change}") == refusal
    assert (on_each(shards, "SHOW CREATE TABLE relay.t"), on_each(shards, "SHOW TABLES IN fauna_cluster")) == before
    assert run(client, "SELECT COUNT(*) FROM t") == [(4,)]


def test_a_new_primary_key_moves_the_rows_to_their_shards(shards, client):
    run(client, "CREATE TABLE t (id INT, s TEXT)", f"INSERT INTO t VALUES ({C}, 'c'), ({A}, 'a'), ({B}, 'b')")
    run(client, "ALTER TABLE t ADD PRIMARY KEY (id)")
    assert on_each(shards, "SELECT s FROM relay.t") == [[("a",)], [("b",)], [("c",)]]
    run(client, "ALTER TABLE t DROP PRIMARY KEY", f"DELETE FROM t WHERE id = {B}")
    assert run(client, "SELECT s FROM t ORDER BY s") == [("a",), ("c",)]


def test_alter_waits_for_a_transaction_that_then_uses_another_shard(shards, accounts, client, other, threads):
    run(client, "BEGIN", f"UPDATE t SET n = 1 WHERE id = {C}")
    altering = threads.submit(errno, other, "ALTER TABLE t ADD UNIQUE (n)")
    until(
        lambda: shards.shards[2].server.query(
            "SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SET STATEMENT%LOCK TABLES%'"
        )
    )
    run(client, f"UPDATE t SET n = 1 WHERE id = {A}", "COMMIT")
    assert altering.result() == 1062


def test_ddl_that_shard_0_has_run_is_completed_after_its_query_node_has_died(shards, accounts, client, threads):
    with shards.start_node("query2") as node, shards.shards[2].server.connect() as holder:
        with shards.server.connect() as first_holder:  # the statement waits for the other shards' users before shard 0 runs it
            run(first_holder, "BEGIN", "SELECT * FROM relay.t")
            altering = threads.submit(errno, node.connect(database="relay"), "ALTER TABLE t ADD KEY k (n)")
            until(lambda: shards.server.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'"))
            run(holder, "BEGIN", "SELECT * FROM relay.t")
        until(lambda: shards.shards[1].server.query("SHOW KEYS IN relay.t WHERE Key_name = 'k'"))
        node.kill()
    assert altering.result() == 2013
    until(lambda: run(client, "SHOW KEYS IN t WHERE Key_name = 'k'"))
    assert [len(rows) for rows in on_each(shards, "SHOW KEYS IN relay.t")] == [2, 2, 2]


def test_rows_move_when_their_null_shard_key_becomes_zero(client):
    run(client, "CREATE TABLE t (k INT, v INT) PARTITION BY KEY (k)", "INSERT INTO t VALUES (NULL, 1), (NULL, 2), (1, 3)")
    run(client, "SET STATEMENT sql_mode = '' FOR ALTER TABLE t MODIFY k INT NOT NULL")
    assert run(client, "SELECT v FROM t WHERE k = 0 ORDER BY v") == [(1,), (2,)]


def test_a_new_column_takes_its_defaults_from_one_series(client):
    run(client, "CREATE OR REPLACE SEQUENCE s", "CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t SELECT seq FROM seq_1_to_9")
    run(client, "SELECT NEXTVAL(s)", "ALTER TABLE t ADD n INT DEFAULT NEXTVAL(s), ADD r DOUBLE DEFAULT RAND(1)")
    run(client, "ALTER TABLE t MODIFY id SMALLINT", "INSERT INTO t (id, r) VALUES (10, 0)")
    assert run(client, "SELECT COUNT(DISTINCT n), COUNT(DISTINCT r), MIN(n) > 1 FROM t") == [(10, 10, 1)]


@pytest.mark.parametrize(
    "change",
    [
        "UPDATE child SET state = state - 1",
        "UPDATE child SET id = id - 1",
        "INSERT INTO child VALUES (7, NULL, 0) ON DUPLICATE KEY UPDATE state = state - 1",
    ],
)
def test_a_parent_is_kept_while_its_childs_index_entry_moves_at_read_committed(shards, client, other, threads, change):
    run(client, "CREATE TABLE parent (id INT PRIMARY KEY) SINGLE", "INSERT INTO parent VALUES (1)")
    run(
        client,
        "CREATE TABLE child (id INT PRIMARY KEY, p INT, state INT, KEY (p, state), FOREIGN KEY (p) REFERENCES parent (id)) SINGLE",
    )
    run(client, "INSERT INTO child VALUES (7, 1, 5)", "BEGIN", change)
    run(other, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
    deleting = threads.submit(errno, other, "DELETE FROM parent")
    waits_for_lock(shards.shards[0])
    run(client, change, "COMMIT")
    assert deleting.result(30) == 1451


def test_a_function_reads_all_shards_inside_a_query_at_read_committed(accounts, client):
    run(client, "CREATE FUNCTION total() RETURNS INT READS SQL DATA RETURN (SELECT SUM(n) FROM t)")
    run(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET innodb_lock_wait_timeout = 2", "BEGIN")
    assert run(client, "SELECT n, total() FROM t") == [(10, 30)] * 3
    run(client, "ROLLBACK")


@pytest.mark.parametrize("unique", ["", ", u INT UNIQUE"])
def test_replace_checks_the_policies_of_a_row_that_it_waited_for(shards, client, threads, unique):
    run(client, f"CREATE TABLE o (id INT PRIMARY KEY, owner VARCHAR(9){unique})", "CREATE POLICY p ON o USING (owner = 'ann')")
    run(client, "ALTER TABLE o ENABLE ROW LEVEL SECURITY", "CREATE OR REPLACE USER ann IDENTIFIED BY 'pw'")
    run(client, "GRANT SELECT, INSERT, DELETE ON o TO ann", "BEGIN", f"INSERT INTO o (id, owner) VALUES ({A}, 'bob')")
    with shards.node.connect(database="relay", user="ann", password="pw") as ann:
        run(ann, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "BEGIN")
        replacing = threads.submit(errno, ann, f"REPLACE INTO o (id, owner) VALUES ({A}, 'ann')")
        waits_for_lock(shards.shards[0])
        run(client, "COMMIT")
        assert replacing.result(30) == 1369
        run(ann, *[f"REPLACE INTO o (id, owner) VALUES ({B}, 'ann')"] * 2, "COMMIT")
    assert run(client, "SELECT id, owner FROM o ORDER BY owner") == [(B, "ann"), (A, "bob")]


def test_a_collation_that_only_mariadb_has_is_refused(accounts, client):
    assert errno(client, "ALTER TABLE t ADD c VARCHAR(5) COLLATE utf8mb4_myanmar_ci") == 1235
    assert errno(client, "CREATE TABLE u (id INT PRIMARY KEY, c VARCHAR(5) COLLATE utf8mb4_myanmar_ci)") == 1235


def test_a_cascade_changes_two_keys_of_one_row(client):
    refers = "REFERENCES node (id) ON UPDATE CASCADE"
    run(client, "CREATE TABLE node (id INT PRIMARY KEY)", "INSERT INTO node VALUES (1), (2)")
    run(
        client,
        f"CREATE TABLE edge (a INT, b INT, n INT UNIQUE, PRIMARY KEY (a, b), FOREIGN KEY (a) {refers}, FOREIGN KEY (b) {refers})",
    )
    run(client, "INSERT INTO edge VALUES (1, 1, 1), (1, 2, 2)", "UPDATE node SET id = 5 WHERE id = 1")
    assert run(client, "SELECT * FROM edge ORDER BY n") == [(5, 5, 1), (5, 2, 2)]


def test_changing_an_orphans_primary_key_checks_its_parent(client):
    run(client, "CREATE TABLE parent (id INT PRIMARY KEY)")
    run(client, "CREATE TABLE child (id INT PRIMARY KEY, n INT, p INT, FOREIGN KEY (p) REFERENCES parent (id))")
    run(client, "SET foreign_key_checks = 0", "INSERT INTO child VALUES (1, 1, 1)", "SET foreign_key_checks = 1")
    run(client, "UPDATE child SET n = 2")
    assert errno(client, "UPDATE child SET id = 2") == 1452


@pytest.mark.long
@pytest.mark.parametrize("attempt", ["DELETE FROM parent", "INSERT INTO child VALUES (0, 1, NULL)"])
def test_keys_hold_while_a_row_moves_between_shards_at_read_committed(shards, client, threads, attempt):
    run(client, "CREATE TABLE parent (id INT PRIMARY KEY)", "INSERT INTO parent VALUES (1)")
    run(client, "CREATE TABLE child (id INT PRIMARY KEY, u INT UNIQUE, p INT, FOREIGN KEY (p) REFERENCES parent (id))")
    run(client, "INSERT INTO child VALUES (1, 1, 1)", "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")

    def move(seed):
        with shards.node.connect(database="relay") as mover:
            run(mover, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
            for key in random.Random(seed).sample(range(1, 10**6), 60):
                with contextlib.suppress(pymysql.OperationalError):
                    run(mover, f"UPDATE child SET id = {key} WHERE u = 1")

    movers = [threads.submit(move, seed) for seed in range(2)]
    while not all(each.done() for each in movers):
        assert errno(client, attempt) in (1451, 1062, 1213)
    assert [each.result() for each in movers] == [None, None]
    assert run(client, "SELECT u, p, id > 1 FROM child") == [(1, 1, 1)]


def test_alter_finds_generated_keys_that_become_equal_across_shards(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v DECIMAL(4, 1), g INT AS (v * 10) STORED UNIQUE)")
    for other in range(2, 6):
        run(client, "DELETE FROM t", f"INSERT INTO t (id, v) VALUES (1, 1.1), ({other}, 1.2)")
        assert errno(client, "ALTER TABLE t MODIFY v INT") == 1062


def test_alter_keeps_the_empty_member_of_a_set(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v SET('', 'a', 'b'))", "INSERT INTO t SELECT seq, seq FROM seq_0_to_7")
    assert run(client, "ALTER TABLE t ADD z INT UNIQUE", "SELECT id FROM t WHERE v + 0 <> id") == []


def test_ids_continue_from_insert_id(client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT)", "SET insert_id = 50")
    assert run(client, "INSERT INTO t (n) VALUES (1), (2), (3)", "SELECT id FROM t ORDER BY n") == [(50,), (51,), (52,)]


def test_relevance_does_not_depend_on_the_shard_or_the_execution(client):
    """Full-text search on several shards."""
    run(client, "CREATE TABLE ft (id INT PRIMARY KEY, t TEXT, FULLTEXT (t))")
    run(client, "INSERT INTO ft VALUES " + ", ".join(f"({n}, '{'apple' if n % 4 else 'pear'}')" for n in range(12)))
    scores = [run(client, f"SELECT MATCH (t) AGAINST ('apple') FROM ft WHERE id = {n}") for n in (1, 2, 3, 5, 6, 7) * 2]
    assert scores == scores[:1] * 12


# Trigger DDL on several shards waits for the transactions that use the table.
def test_drop_trigger_waits_for_a_writer(shards, client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
    run(client, "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.v = 1", "BEGIN", "INSERT INTO t (v) VALUES (0)")
    with ThreadPoolExecutor() as pool:
        try:
            dropping = pool.submit(shards.node.query, "DROP TRIGGER relay.g")
            assert not wait([dropping], 0.3).done
            run(client, "INSERT INTO t (v) VALUES (0)")
        finally:
            run(client, "COMMIT")
        dropping.result()
    assert run(client, "INSERT INTO t (v) VALUES (0)", "SELECT v FROM t ORDER BY id") == [(1,), (1,), (0,)]


def test_a_write_that_was_planned_before_a_new_trigger_fires_it(shards, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "DO GET_LOCK('gate', 0)")
    with ThreadPoolExecutor() as pool:
        try:
            writing = pool.submit(shards.node.query, "INSERT INTO relay.t SELECT 1, GET_LOCK('gate', 60)")
            until(lambda: shards.node.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'INSERT%'"))
            run(client, "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.v = 7")
        finally:
            run(client, "DO RELEASE_LOCK('gate')")
        writing.result()
    assert run(client, "SELECT v FROM t") == [(7,)]
