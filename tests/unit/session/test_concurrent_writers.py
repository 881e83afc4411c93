"""Concurrent writers: what they wait for, and what a transaction with uncommitted changes sees and commits."""

from __future__ import annotations

import pytest

from fauna.sqltypes import MustWait
from tests.generators.interleavings import answer, database
from tests.unit.session.concurrent_tables import ELSEWHERE, MARKS, assert_intact, create, script
from tests.unit.session.running import run_on

pytestmark = MARKS

SHARDS = pytest.mark.parametrize("shards", [1, 4])


def enter_view(first, second):
    script(first, "SET tx_isolation = 'READ-COMMITTED'", "BEGIN", "UPDATE t SET n = 1 WHERE id <= 500")
    script(second, ELSEWHERE)
    script(first, "UPDATE t SET n = 2 WHERE id <= 100")
    assert answer(first, "SELECT * FROM t ORDER BY id LIMIT 600")[0] == (1, 2, None)  # too many rows for the image
    assert first.transactions.current.has_views


@pytest.fixture
def pair():
    with database(1, 2, reader_cache_kib=16) as sessions:
        create(sessions[0])
        yield sessions


@SHARDS
@pytest.mark.parametrize("into", ["c", "checked"])
@pytest.mark.parametrize("write", ["INSERT {}", "INSERT IGNORE {}", "REPLACE {}", "INSERT {} ON DUPLICATE KEY UPDATE n = 0"])
def test_a_new_row_is_found_after_it_gave_way_to_an_uncommitted_rowid(shards, into, write):
    with database(shards, 2) as (first, second):
        script(first, "CREATE TABLE c (id VARCHAR(5) PRIMARY KEY, n INT)", "CREATE TABLE log (id VARCHAR(5))")
        script(first, "CREATE VIEW checked AS SELECT * FROM c WHERE n > 0 WITH CHECK OPTION")
        script(first, "BEGIN", "INSERT INTO c SELECT seq, 1 FROM seq_1_to_12")
        returning = " RETURNING id, (SELECT COUNT(*) FROM log)" if into == "c" else ""
        assert script(second, write.format(f"INTO {into} VALUES ('a', 2)") + returning) == ([("a", 0)] if returning else 1)
        script(first, "COMMIT", "CREATE TRIGGER x AFTER INSERT ON c FOR EACH ROW INSERT INTO log VALUES (NEW.id)")
        script(first, "BEGIN", "INSERT INTO c SELECT seq, 1 FROM seq_21_to_32")
        script(second, write.format(f"INTO {into} VALUES ('b', 2)"))
        script(first, "ROLLBACK")
        assert script(first, "SELECT id FROM log") == [("b",)]


@SHARDS
def test_a_large_transaction_locks_only_its_rows(shards):
    with database(shards, 2) as (first, second):
        create(first)
        script(first, "BEGIN", "UPDATE t SET n = 1 WHERE id > 1", "INSERT INTO t SELECT seq, 1, seq FROM seq_1001_to_1500")
        script(second, ELSEWHERE, "UPDATE t SET n = 1 WHERE id = 1", "INSERT INTO t VALUES (0, 1, '0')")
        with pytest.raises(MustWait):
            answer(second, "INSERT INTO t VALUES (-1, 1, '1400')")
        script(first, "DELETE FROM t WHERE id > 1450", "COMMIT")
        assert answer(second, "INSERT INTO t VALUES (-1, 1, '1400')") == "ERROR 1062"
        assert answer(second, "SELECT COUNT(*) FROM t WHERE n = 1") == [(1451,)]
        assert_intact(first)


@SHARDS
def test_joins_and_serializable_lock_only_their_tables(shards):
    with database(shards, 2) as (first, second):
        create(first, 20)
        for level, sql in (
            ("REPEATABLE READ", "UPDATE t JOIN u USING (id) SET t.n = u.n + 1"),
            ("REPEATABLE READ", "UPDATE t SET n = (SELECT COUNT(*) FROM u) WHERE id = 5"),
            ("SERIALIZABLE", "INSERT INTO t VALUES (0, (SELECT SUM(n) FROM u), NULL)"),
        ):
            script(first, f"SET TRANSACTION ISOLATION LEVEL {level}", "BEGIN", sql)
            script(second, ELSEWHERE)
            with pytest.raises(MustWait):
                answer(second, "UPDATE u SET n = n + 1")
            script(first, "COMMIT")
            assert answer(second, "UPDATE u SET n = n + 1") == 10


def test_results_and_failed_copies_do_not_block_other_writers(pair):
    first, second = pair
    enter_view(first, second)
    assert len(answer(first, "SELECT * FROM t")) == 1000
    assert answer(first, "INSERT INTO u SELECT seq, 0, NULL FROM seq_1_to_50000") == "ERROR 1062"
    script(second, ELSEWHERE)


def test_a_locking_read_waits_for_the_new_rows_of_a_locked_table(pair):
    first, second = pair
    script(first, "BEGIN", "INSERT INTO u SELECT MAX(id) + 1, 5, NULL FROM u")
    with pytest.raises(MustWait):
        answer(second, "SELECT id FROM u WHERE n = 5 FOR UPDATE")
    script(first, "COMMIT")
    assert answer(second, "SELECT id FROM u WHERE n = 5 FOR UPDATE") == [(11,)]


def test_a_transaction_with_a_view_sees_later_commits(pair):
    first, second = pair
    enter_view(first, second)
    for n in range(1, 21):
        script(second, f"UPDATE t SET n = 7, name = '{n}' WHERE id = {900 + n}")
        assert answer(first, "SELECT COUNT(*) FROM t WHERE n > 0") == [(500 + n,)]
        assert answer(first, f"UPDATE t SET name = '{n}' WHERE id = 1") == "ERROR 1062"


@pytest.mark.parametrize(
    ("sql", "query", "count"),
    [
        ("INSERT INTO t SELECT seq, 9, NULL FROM seq_2001_to_14000", "SELECT COUNT(*) FROM t WHERE n = 9", 12_000),
        ("UPDATE large SET n = n + 1", "SELECT COUNT(*) FROM large WHERE n = 1", 15_000),
        ("INSERT INTO derived (n) VALUES (1), (2)", "SELECT COUNT(*) FROM derived WHERE twice > n", 2),
        ("SELECT fill(n) FROM t WHERE id = 1", "SELECT COUNT(*) FROM large WHERE n = 2", 15_000),
        ("CREATE TEMPORARY TABLE mine SELECT * FROM t WHERE n = 2", "SELECT COUNT(*) FROM mine", 100),
    ],
)
def test_a_large_statement_in_a_transaction_runs_once(pair, sql, query, count):
    first, second = pair
    script(
        first,
        "CREATE TABLE large SELECT 0 AS n FROM seq_1_to_15000",
        "CREATE TABLE derived (twice INT AS (2 * n) VIRTUAL, n INT)",
        "CREATE FUNCTION fill(x INT) RETURNS INT BEGIN UPDATE large SET n = n + x; RETURN x; END",
    )
    enter_view(first, second)
    script(first, sql, "COMMIT")
    assert answer(first, query) == [(count,)]
    assert answer(second, "SELECT n, COUNT(*) FROM t WHERE n IN (1, 2) GROUP BY n") == [(1, 400), (2, 100)]
    assert_intact(first)


def test_a_view_follows_ddl_and_full_text_indexes(pair):
    first, second = pair
    enter_view(first, second)
    script(first, "SAVEPOINT s")
    script(second, "ALTER TABLE u ADD extra INT DEFAULT 4")
    script(first, "UPDATE u SET extra = extra + 1 WHERE id = 1", "COMMIT")
    assert answer(second, "SELECT extra FROM u WHERE id < 3") == [(4,), (5,)]
    script(second, "UPDATE t SET n = 0", "ALTER TABLE t ADD FULLTEXT words (name)")
    enter_view(first, second)
    script(first, "UPDATE t SET name = 'green lamp' WHERE id = 1")
    script(second, "UPDATE t SET name = 'brown lamp' WHERE id = 999")
    for session in pair:
        assert answer(session, "SELECT id FROM t WHERE MATCH (name) AGAINST ('lamp' IN BOOLEAN MODE)") == [(1,), (999,)]
        script(session, "COMMIT")
    assert_intact(first)


def test_a_view_survives_a_growing_log_and_checkpoints(pair):
    first, second = pair
    script(second, "CREATE TABLE padding (data LONGBLOB)")
    enter_view(first, second)
    for n in range(1, 5):  # the WAL index has a region for every 16 MB
        run_on(second, "INSERT INTO padding VALUES (REPEAT('x', 9000000))")
        run_on(second, f"UPDATE t SET n = 1 WHERE id = {900 + n}")
        first.storage.engine.maintain()
        assert run_on(first, "UPDATE t SET n = n + 1 WHERE n > 0").affected_rows == 500 + n
    run_on(first, "COMMIT")
    assert_intact(first)


def test_load_data_restarts_with_its_whole_file(pair):
    first, second = pair
    enter_view(first, second)
    request = first.execute("LOAD DATA LOCAL INFILE 'rows' INTO TABLE t (id, n)", inline=False)
    assert request.load(f"{n}\t9\n".encode() for n in range(2000, 14_000)).affected_rows == 12_000
    assert script(first, "COMMIT", "SELECT COUNT(*) FROM t WHERE n > 0") == [(12_500,)]


def test_serializable_refuses_write_skew_across_shards():
    with database(4, 2) as (first, second):
        create(first, 8)
        for key in range(2, 9):
            for session in (first, second):
                script(session, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "BEGIN", "SELECT SUM(n) FROM t")
            with pytest.raises(MustWait):
                answer(first, "UPDATE t SET n = n + 1 WHERE id = 1")
            assert answer(second, f"UPDATE t SET n = n + 1 WHERE id = {key}") == "ERROR 1213"
            script(first, "UPDATE t SET n = n + 1 WHERE id = 1", "COMMIT")


def test_a_snapshot_shows_own_changes_and_no_later_commits():
    with database(1, 2) as (first, second):
        create(first, 20)
        script(first, "BEGIN", "SELECT SUM(n) FROM t", "UPDATE t SET n = 1 WHERE id = 1")
        script(second, "UPDATE t SET n = 2 WHERE id = 3")
        assert script(first, "SELECT n FROM t WHERE id <= 3 ORDER BY n") == [(0,), (0,), (1,)]
        script(second, "UPDATE t SET n = 2 WHERE id > 3")
        assert script(first, "SELECT n FROM t WHERE id = 1") == [(1,)]
        assert script(first, "SELECT n FROM t WHERE id <= 2 ORDER BY n") == [(0,), (1,)]


def test_a_cursor_that_waits_evaluates_its_arguments_once(pair):
    first, second = pair
    script(second, "BEGIN", "UPDATE u SET n = 1 WHERE id = 1")
    script(first, "SET @n = 0")
    block = "BEGIN NOT ATOMIC DECLARE c CURSOR (x INT) FOR SELECT n FROM u WHERE id = x FOR UPDATE; OPEN c(@n := @n + 1); END"
    with pytest.raises(MustWait):
        first.execute(block, inline=False)
    script(second, "ROLLBACK")
    assert script(first, block, "SELECT @n") == [(1,)]
