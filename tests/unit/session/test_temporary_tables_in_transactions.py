"""Temporary tables that a transaction creates and drops: other writers do not wait, and the transaction keeps its state."""

import pytest

from tests.generators.interleavings import answer, database
from tests.unit.session.concurrent_tables import ELSEWHERE, MARKS, assert_intact, create, script

pytestmark = MARKS

LEVELS = pytest.mark.parametrize("level", ["READ-COMMITTED", "REPEATABLE-READ", "SERIALIZABLE"])
MINE = "CREATE TEMPORARY TABLE mine (id INT AUTO_INCREMENT PRIMARY KEY, n INT)"


@pytest.fixture
def pair():
    with database(1, 2) as sessions:
        create(sessions[0], rows=20)
        yield sessions
        assert_intact(sessions[0])


def engine_tables(session):
    sql = "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name GLOB 't[0-9]*' AND length(name) > 12"
    return list(session.storage.shards[0].autocommit_query(sql, (), inline=False))[0][0]


@LEVELS
@pytest.mark.parametrize("ending", ["COMMIT", "ROLLBACK"])
def test_others_write_between_all_statements(pair, level, ending):
    first, second = pair
    script(first, f"SET tx_isolation = '{level}'", "BEGIN")
    for sql in (
        "UPDATE t SET n = 1 WHERE id <= 10", MINE, "INSERT INTO mine (n) SELECT n FROM t", "SAVEPOINT s",
        "CREATE TEMPORARY TABLE gone SELECT * FROM mine", "UPDATE t SET n = 2", "DROP TEMPORARY TABLE gone",
        "CREATE TEMPORARY TABLE late SELECT * FROM u", "ROLLBACK TO s",
    ):  # fmt: skip
        script(first, sql)
        script(second, ELSEWHERE)
    script(first, ending)
    kept = ending == "COMMIT"
    assert answer(first, "SELECT COUNT(*) FROM mine") == [(20 * kept,)]
    assert answer(first, "SELECT COUNT(*) FROM late") == [(0,)]
    assert answer(second, "SELECT MAX(n), COUNT(NULLIF(n, 0)) FROM t") == [(int(kept), 10 * kept)]


def test_the_snapshot_stays_and_can_be_joined_with_the_new_table(pair):
    first, second = pair
    script(first, "BEGIN", "SELECT * FROM t")
    script(second, "UPDATE t SET n = 5")
    script(first, MINE)
    for sql, count in (("DO 0", 0), ("INSERT INTO mine VALUES (3, 3)", 1), ("DELETE FROM mine WHERE id = 3", 0)):
        script(first, sql)
        script(second, ELSEWHERE)
        assert answer(first, "SELECT COUNT(*) FROM mine") == [(count,)]
        assert answer(first, "SELECT COUNT(mine.id), MAX(t.n) FROM t LEFT JOIN mine USING (id)") == [(count, 0)]
    script(first, "COMMIT")


def test_dropped_tables_are_removed_once_no_transaction_has_their_rows(pair):
    first, second = pair
    script(first, "BEGIN", MINE, "INSERT INTO mine VALUES (1, 1)", "DROP TEMPORARY TABLE mine")
    script(second, "BEGIN", MINE, "COMMIT")
    assert engine_tables(first) == 2
    script(first, "UPDATE t SET n = 7 WHERE id = 1", "COMMIT")
    for _ in range(3):
        script(first, "BEGIN", MINE, "INSERT INTO mine VALUES (1, 1)", "DROP TEMPORARY TABLE mine", "COMMIT")
    script(first, "BEGIN")
    assert isinstance(answer(first, "CREATE TEMPORARY TABLE refused (UNIQUE (n)) SELECT n FROM t"), str)
    script(first, "COMMIT", "BEGIN", MINE, "COMMIT")
    assert engine_tables(first) == 2
    assert answer(second, "SELECT n FROM t WHERE id = 1") == [(7,)]


def test_a_cross_shard_transaction_commits_with_a_new_temporary_table():
    with database(4, 2) as (first, second):
        create(first, rows=20)
        script(first, "BEGIN", MINE)
        script(second, ELSEWHERE)
        script(first, "UPDATE t SET n = 1", "INSERT INTO mine (n) SELECT n FROM t", "COMMIT")
        assert answer(first, "SELECT COUNT(*), MIN(n) FROM mine") == [(20, 1)]
        assert_intact(first)
