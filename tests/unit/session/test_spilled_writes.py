"""Transactions that are too large for row locks: others write between their statements, and nothing is lost."""

from __future__ import annotations

import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

import pytest

from fauna.shard.sqlite.transactions import payloads
from fauna.shard.sqlite.transactions.changes import ROWS_IN_MEMORY
from fauna.sqltypes import MustMove, MustWait
from tests.generators.interleavings import answer, database, spilling
from tests.unit.session.concurrent_tables import ELSEWHERE, assert_intact, create, script
from tests.unit.session.running import run_on

SCHEMA = (
    "CREATE TABLE p (id INT AUTO_INCREMENT PRIMARY KEY, u VARCHAR(9) UNIQUE, d DOUBLE, body TEXT, FULLTEXT (body))",
    "CREATE TABLE c (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, p INT, b BLOB, "
    "FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE ON UPDATE CASCADE)",
    "CREATE TABLE bag (n INT, wide DECIMAL(30,2))",
    "CREATE TRIGGER noted AFTER DELETE ON p FOR EACH ROW INSERT INTO bag VALUES (OLD.id, NULL)",
    "CREATE TABLE other (n INT)",
    "INSERT INTO other VALUES (0)",
    "INSERT INTO p SELECT seq, seq, 0, 'apple' FROM seq_1_to_100",
)
STATEMENTS = (
    "INSERT INTO p (u, d, body) SELECT CONCAT('{a}-', seq), seq / 3, 'berry' FROM seq_1_to_{n}",
    "INSERT IGNORE INTO p (u) VALUES ('{a}'), ('{b}x')", "REPLACE INTO p VALUES ({a}, '{b}', -0.0, 'cherry apple')",
    "INSERT INTO p (u) VALUES ('{a}') ON DUPLICATE KEY UPDATE d = d + 1", "UPDATE p SET d = d + 0.1, body = 'plum' WHERE id > {a}",
    "UPDATE p SET id = id + 1000 WHERE id BETWEEN {a} AND {a} + {n} ORDER BY id DESC", "UPDATE p SET u = NULL WHERE id = {a}",
    "UPDATE p SET u = '{b}' WHERE id >= {a}", "DELETE FROM p WHERE id BETWEEN {a} AND {a} + 9",
    "INSERT INTO c (p, b) SELECT id, REPEAT(x'00ff', {n}) FROM p WHERE id < {a} ORDER BY id", "INSERT INTO c (p) VALUES ({a})",
    "INSERT INTO c VALUES (NULL, NULL, REPEAT('x', 300000))", "DELETE FROM c WHERE id % 7 = {a} % 7",
    "INSERT INTO bag SELECT seq, seq * 1e20 FROM seq_1_to_{n}", "UPDATE bag SET n = n + 1", "DELETE FROM bag WHERE n > {b}",
    "SAVEPOINT s{n}", "SAVEPOINT s{n}", "ROLLBACK TO s{n}", "ROLLBACK TO s{n}", "RELEASE SAVEPOINT s{n}",
    "SELECT COUNT(*), SUM(id) FROM p WHERE MATCH (body) AGAINST ('apple' IN BOOLEAN MODE)", "SELECT COUNT(*), SUM(p) FROM c",
    "SELECT * FROM p WHERE id = {a}", "SELECT SUM(n) FROM bag",
)  # fmt: skip
CONTENTS = (
    "SELECT * FROM p", "SELECT id, p, MD5(b) FROM c", "SELECT GROUP_CONCAT(n, wide) FROM bag",
    "SELECT id FROM p WHERE MATCH (body) AGAINST ('plum' IN BOOLEAN MODE)",
)  # fmt: skip


def story(seed, *, is_disturbed):
    """Run random transactions, optionally with another client's commit after most statements. Also count the spills."""
    dice, told, spills = random.Random(seed), [], 0
    with spilling() if is_disturbed else nullcontext(), database(1, 2) as (first, second):
        script(first, *SCHEMA, f"SET tx_isolation = '{dice.choice(['READ-COMMITTED', 'REPEATABLE-READ'])}'")
        for number in range(6):
            is_xa = number % 3 == 2
            script(first, "XA START 'x'" if is_xa else "BEGIN")
            for _ in range(30):
                sql = dice.choice(STATEMENTS).format(a=dice.randrange(120), b=dice.randrange(120), n=dice.choice((1, 9, 80)))
                told.append((sql, answer(first, sql)))
                if dice.random() < 0.7 and is_disturbed:
                    script(second, ELSEWHERE)
                    spills += first.transactions.current is not None and first.transactions.current.changes.is_large
            for sql in ("XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'") if is_xa else ("COMMIT" if number else "ROLLBACK",):
                run_on(first, sql)
            told += [answer(second, sql) for sql in CONTENTS]
        told.append(sorted(first.storage.shards[0].autocommit_query("SELECT * FROM auto_increment", (), inline=False)))
        assert_intact(first)
    return told, spills


@pytest.mark.parametrize("seed", range(3))
def test_spilling_changes_no_answer(seed):
    (disturbed, spills), (alone, _) = story(seed, is_disturbed=True), story(seed, is_disturbed=False)
    assert spills > 50
    for ours, theirs in zip(disturbed, alone, strict=True):
        assert ours == theirs


@pytest.fixture
def pair():
    with database(1, 2) as sessions:
        create(sessions[0], 12_000)
        script(sessions[0], "BEGIN", "UPDATE t SET n = 1")
        yield sessions


def test_a_large_transaction_locks_only_its_tables(pair):
    first, second = pair
    assert script(second, ELSEWHERE, "SELECT SUM(n) FROM t") == [(0,)]
    with pytest.raises(MustWait) as waiting:
        answer(second, "UPDATE t SET n = n + 1 WHERE id = 7")
    with pytest.raises(MustMove):  # too long for the event loop
        first.execute("SELECT SUM(n) FROM t", inline=True)
    assert script(first, "SELECT SUM(n) FROM t") == [(12_000,)]
    script(first, "COMMIT")
    assert waiting.value.ticket.done()
    assert script(second, "UPDATE t SET n = n + 1 WHERE id = 7", "SELECT SUM(n) FROM t") == [(12_001,)]
    assert_intact(first)


@pytest.mark.parametrize("rows", [10, 11_000])
def test_a_large_transaction_waits_for_a_row(pair, rows):
    first, second = pair
    script(second, f"INSERT IGNORE INTO u SELECT seq, 0, NULL FROM seq_1_to_{rows}", "BEGIN", "UPDATE u SET n = 5 WHERE id = 3")
    script(first, "SET innodb_snapshot_isolation = OFF")
    with pytest.raises(MustWait):
        answer(first, "UPDATE u SET n = n + 1")
    script(second, "COMMIT")
    script(first, "UPDATE u SET n = n + 1", "COMMIT")
    assert script(second, "SELECT (SELECT SUM(n) FROM t), (SELECT SUM(n) FROM u)") == [(12_000, rows + 5)]
    assert_intact(first)


def test_rows_of_earlier_statements_keep_their_row_locks(pair):
    first, second = pair
    script(first, "ROLLBACK", "CREATE SEQUENCE s", "BEGIN", "UPDATE u SET n = 1, name = 'mine' WHERE id = 1")
    script(second, "BEGIN", "UPDATE u SET n = 2 WHERE id = 2")
    script(first, "UPDATE t SET n = NEXTVAL(s)")
    script(second, "COMMIT", "UPDATE u SET n = 4 WHERE id = 3")
    with pytest.raises(MustWait):
        answer(second, "UPDATE u SET name = 'mine' WHERE id = 4")
    script(first, "COMMIT")
    assert answer(second, "UPDATE u SET name = 'mine' WHERE id = 4") == "ERROR 1062"
    assert script(second, "SELECT SUM(n), (SELECT COUNT(DISTINCT n) FROM t), NEXTVAL(s) > 12000 FROM u") == [(7, 12_000, 1)]
    assert_intact(first)


def test_a_parent_of_spilled_rows_cannot_be_deleted(pair):
    first, second = pair
    script(first, "COMMIT", "CREATE TABLE child (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES t (id))")
    script(first, "BEGIN", "INSERT INTO child SELECT seq, seq FROM seq_1_to_12000")
    script(second, ELSEWHERE)
    with pytest.raises(MustWait):
        answer(second, "DELETE FROM t WHERE id = 11999")
    script(first, "COMMIT")
    assert answer(second, "DELETE FROM t WHERE id = 11999") == "ERROR 1451"


def test_a_transaction_grows_large_over_several_statements(pair):
    first, second = pair
    script(first, "ROLLBACK", "BEGIN", "UPDATE t SET n = 1 WHERE id <= 500")
    for low in (0, 4000):
        script(second, ELSEWHERE)
        script(first, f"UPDATE t SET name = id WHERE id > {low} AND id <= {low + 4000}")
    script(first, "UPDATE t SET n = 2 WHERE id = 12000")
    script(second, ELSEWHERE)
    script(first, "COMMIT")
    assert script(second, "SELECT SUM(n), COUNT(name) FROM t") == [(502, 8000)]
    assert_intact(first)


@pytest.mark.parametrize(
    "sql", ["INSERT INTO derived (n) VALUES (1)", "INSERT INTO mine VALUES (1)", "CREATE OR REPLACE TEMPORARY TABLE mine (n INT)"]
)
def test_no_kind_of_change_makes_other_writers_wait(pair, sql):
    first, second = pair
    script(first, "COMMIT", "CREATE TABLE derived (n INT, twice INT AS (2 * n))", "CREATE TEMPORARY TABLE mine (n INT)")
    script(first, "BEGIN", "UPDATE t SET n = 2")
    script(second, ELSEWHERE)
    script(first, sql)
    script(second, ELSEWHERE)
    script(first, "COMMIT")
    assert script(second, ELSEWHERE, "SELECT SUM(n) FROM t") == [(24_000,)]
    assert_intact(first)


def test_others_go_on_while_the_file_applies_a_large_commit(monkeypatch):
    with database(1, 2) as (large, other), ThreadPoolExecutor(2) as threads:
        script(large, "CREATE TABLE big (id INT PRIMARY KEY)", "CREATE TABLE small (id INT PRIMARY KEY, n INT)")
        script(other, "INSERT INTO small VALUES (1, 0)")
        script(large, "BEGIN", f"INSERT INTO big SELECT seq FROM seq_0_to_{ROWS_IN_MEMORY}")
        shard, applying, may_end = large.storage.shards[0], threading.Event(), threading.Event()
        shard.file.catch_up()
        commit_file = shard.file._commit

        def held_up():
            applying.set()
            may_end.wait()
            commit_file()

        def others():
            shard.renew_image()  # as new statistics do
            script(other, "UPDATE small SET n = n + 1 WHERE n >= 0", "INSERT INTO small VALUES (2, 5)")
            return answer(other, "SELECT SUM(n) FROM small")

        monkeypatch.setattr(shard.file, "_commit", held_up)
        committed = threads.submit(script, large, "COMMIT")
        try:
            assert applying.wait(60)
            found = threads.submit(others).result(60)
            assert not committed.done()
        finally:
            may_end.set()
        committed.result()
        assert found == answer(other, "SELECT CAST(6 AS DECIMAL)")


@pytest.mark.parametrize("seed", range(6))
def test_changes_that_were_hashed_ahead_and_then_undone_are_not_sealed(seed, monkeypatch):
    monkeypatch.setattr(payloads, "PART_BYTES", 2000)
    dice, kept = random.Random(seed), 0
    with spilling(), database(1 + seed % 2, 1) as (session,):
        script(
            session, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT)", "CREATE TEMPORARY TABLE own (n INT)", "BEGIN"
        )
        for _ in range(8):
            rows = dice.choice((3, 300))
            script(session, "SAVEPOINT s", f"INSERT INTO t (v) SELECT MD5(seq) FROM seq_1_to_{rows}")
            if dice.random() < 0.15:
                script(session, "INSERT INTO own SELECT seq FROM seq_1_to_50")
            if dice.random() < 0.3:
                script(session, "ROLLBACK TO s")
            else:
                kept += rows
        script(session, "COMMIT")
        assert answer(session, "SELECT COUNT(*) FROM fauna.changes WHERE `table` = 't' AND op = 'c'") == answer(
            session, f"SELECT {kept}"
        )
        assert_intact(session)
