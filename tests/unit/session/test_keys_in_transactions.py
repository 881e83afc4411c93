"""Writes of single rows in a transaction: unique and foreign keys hold for own changes, and are locked for others."""

from __future__ import annotations

import pytest

from fauna.sqltypes import MustWait
from tests.generators.interleavings import answer, database
from tests.unit.session.concurrent_tables import assert_intact, script

pytestmark = pytest.mark.configurations("pair")

SCHEMA = (
    "CREATE TABLE shop (id INT PRIMARY KEY, n INT) SINGLE",
    "CREATE TABLE sale (shop INT, code VARCHAR(9), n INT NOT NULL, PRIMARY KEY (shop, code), "
    "FOREIGN KEY (shop) REFERENCES shop (id)) SINGLE",
    "CREATE TABLE line (id INT AUTO_INCREMENT PRIMARY KEY, shop INT, code VARCHAR(9), tag VARCHAR(9) UNIQUE, "
    "FOREIGN KEY (shop, code) REFERENCES sale (shop, code)) SINGLE",
    "CREATE TABLE log (n INT) SINGLE",
    "INSERT INTO shop VALUES (1, 0), (2, 0), (3, 0)",
    "INSERT INTO sale VALUES (1, 'old', 0), (1, 'spare', 0)",
    "INSERT INTO line VALUES (NULL, 1, 'old', 'old')",
)
ELSEWHERE = "UPDATE shop SET n = n + 1 WHERE id = 3"


@pytest.fixture(params=[1, 4])
def pair(request):
    with database(request.param, 2) as sessions:
        script(sessions[0], *SCHEMA)
        yield sessions
        for session in sessions:
            script(session, "ROLLBACK")
        assert_intact(sessions[0])


def test_a_parent_and_its_children_are_written_beside_other_commits(pair):
    first, second = pair
    script(first, "BEGIN", "UPDATE shop SET n = 1 WHERE id = 1", "INSERT INTO sale VALUES (1, 'a', 0)")
    for number in range(2, 12):
        for sql in (f"INSERT INTO log VALUES ({number})", f"INSERT INTO line (code, shop, tag) VALUES ('a', 1, {number})"):
            script(second, ELSEWHERE)
            assert script(first, sql) == 1
        assert script(first, "SELECT LAST_INSERT_ID()") == [(number,)]
    script(first, "COMMIT")
    assert script(second, "SELECT GROUP_CONCAT(n) FROM log") == [("2,3,4,5,6,7,8,9,10,11",)]
    assert script(second, "SELECT COUNT(*) FROM line WHERE id = tag AND code = 'a'") == [(10,)]
    assert list(second.storage.shards[0].autocommit_query("SELECT max(next) FROM auto_increment", (), inline=False)) == [(12,)]


@pytest.mark.parametrize(
    ("before", "insert", "expected"),
    [
        ((), "sale VALUES (1, 'OLD ', 0)", "ERROR 1062"),
        ((), "sale VALUES (9, 'a', 0)", "ERROR 1452"),
        ((), "sale VALUES (1, 'a', NULL)", "ERROR 1048"),
        ((), "sale VALUES (1, 'a\udc80', 0)", "ERROR 1366"),
        ((), "line VALUES (1, 1, 'old', NULL)", "ERROR 1062"),
        ((), "line VALUES (NULL, 9, NULL, NULL)", 1),
        (("SET foreign_key_checks = 0",), "sale VALUES (9, 'a', 0)", 1),
        (("INSERT INTO sale VALUES (1, 'a', 0)",), "sale VALUES (1, 'A', 0)", "ERROR 1062"),
        (("INSERT INTO sale VALUES (1, 'a', 0)",), "line VALUES (NULL, 1, 'A', NULL)", 1),
        (("INSERT INTO sale VALUES (1, 'a', 0)",), "line VALUES (NULL, 2, 'a', NULL)", "ERROR 1452"),
        (("INSERT INTO line VALUES (NULL, 1, 'old', 'a')",), "line VALUES (2, 1, 'old', 'b')", "ERROR 1062"),
        (("UPDATE line SET tag = 'new'",), "line VALUES (NULL, 1, 'old', 'new')", "ERROR 1062"),
        (("DELETE FROM sale WHERE code = 'spare'",), "sale VALUES (1, 'spare', 0)", 1),
        (("DELETE FROM sale WHERE code = 'spare'",), "line VALUES (NULL, 1, 'spare', NULL)", "ERROR 1452"),
        (("UPDATE sale SET code = 'a' WHERE code = 'spare'",), "line VALUES (NULL, 1, 'spare', NULL)", "ERROR 1452"),
        (("UPDATE shop SET id = 9 WHERE id = 2",), "sale VALUES (2, 'a', 0)", "ERROR 1452"),
        (("INSERT INTO shop VALUES (9, 0)", "DELETE FROM shop WHERE id = 9"), "sale VALUES (9, 'a', 0)", "ERROR 1452"),
        (("SAVEPOINT s", "INSERT INTO shop VALUES (9, 0)", "ROLLBACK TO s"), "sale VALUES (9, 'a', 0)", "ERROR 1452"),
        (("SAVEPOINT s", "INSERT INTO sale VALUES (1, 'a', 0)", "ROLLBACK TO s"), "sale VALUES (1, 'a', 0)", 1),
    ],
)
def test_keys_are_checked_against_own_changes(pair, before, insert, expected):
    first, second = pair
    script(first, "BEGIN", *before)
    script(second, ELSEWHERE)
    assert answer(first, f"INSERT INTO {insert}") == expected
    script(first, "COMMIT")


@pytest.mark.parametrize(
    ("held", "waiting", "expected"),
    [
        ("INSERT INTO sale VALUES (2, 'a', 0)", "INSERT INTO sale VALUES (2, 'A', 0)", "ERROR 1062"),
        ("INSERT INTO sale VALUES (2, 'a', 0)", "DELETE FROM shop WHERE id = 2", "ERROR 1451"),
        ("DELETE FROM shop WHERE id = 2", "INSERT INTO sale VALUES (2, 'a', 0)", "ERROR 1452"),
        ("DELETE FROM sale WHERE code = 'spare'", "INSERT INTO sale VALUES (1, 'spare', 0)", 1),
    ],
)
def test_keys_and_parents_are_locked(pair, held, waiting, expected):
    first, second = pair
    script(first, "BEGIN", held)
    script(second, "BEGIN")
    with pytest.raises(MustWait):
        answer(second, waiting)
    script(first, "COMMIT")
    assert answer(second, waiting) == expected


def test_a_key_that_was_deleted_since_the_snapshot_is_free(pair):
    first, second = pair
    script(first, "BEGIN", "SELECT * FROM sale")
    script(second, "DELETE FROM sale WHERE code = 'spare'")
    assert script(first, "INSERT INTO sale VALUES (1, 'a', 0)") == 1
    assert answer(first, "INSERT INTO sale VALUES (1, 'spare', 5)") == 1
    assert answer(first, "SELECT n FROM sale WHERE code = 'spare'") == [(5,)]


def test_a_refused_row_warns_once_and_uses_one_id(pair):
    first, _ = pair
    script(first, "SET sql_mode = ''", "BEGIN")
    assert answer(first, "INSERT INTO line VALUES (NULL, 1, 'much too long', NULL)") == "ERROR 1452"
    assert [row[1] for row in script(first, "SHOW WARNINGS")] == [1452, 1265]
    assert script(first, "INSERT INTO line VALUES ()", "SELECT LAST_INSERT_ID()") == [(3,)]


def test_a_new_unique_key_is_checked(pair):
    first, _ = pair
    script(first, "BEGIN", "INSERT INTO log VALUES (1)", "COMMIT", "ALTER TABLE log ADD UNIQUE (n)", "BEGIN")
    assert answer(first, "INSERT INTO log VALUES (1)") == "ERROR 1062"


def test_returning_repeats_the_values_of_a_row(pair):
    first, _ = pair
    assert script(first, "BEGIN", "INSERT INTO line (tag) VALUES ('a') RETURNING shop, id") == [(None, 2)]


@pytest.mark.parametrize(
    ("sql", "expected", "after"),
    [
        ("UPDATE post SET shop = 1, slug = 'a', n = 5, id = 1 WHERE id = 1", 1, [(1, "a", 5)]),
        ("UPDATE post SET shop = 1, slug = 'a', n = 0 WHERE id = 1", 0, [(1, "a", 0)]),
        ("UPDATE post SET shop = 1, slug = 'A', n = 5 WHERE id = 1", 1, [(1, "A", 5)]),
        ("UPDATE post SET shop = NULL, n = 0 WHERE slug = 'a'", 1, [(None, "a", 0)]),
        ("UPDATE post SET n = 2, shop = n WHERE id = 1", 1, [(2, "a", 2)]),
        ("UPDATE post SET shop = 9, n = 5 WHERE id = 1", "ERROR 1452", [(1, "a", 0)]),
        ("UPDATE post SET slug = 'b', n = 5 WHERE id = 1", "ERROR 1062", [(1, "a", 0)]),
        ("UPDATE post SET doc = '{' WHERE id = 1", "ERROR 4025", [(1, "a", 0)]),
        ("UPDATE post SET HIGH = -1, n = 5 WHERE id = 1", "ERROR 4025", [(1, "a", 0)]),
        ("DELETE FROM post WHERE slug = 'A'", 1, []),
        ("DELETE FROM post WHERE id = 1 AND n = 1", 0, [(1, "a", 0)]),
        ("DELETE FROM sale WHERE shop = 1 AND code = 'old'", "ERROR 1451", [(1, "a", 0)]),
    ],
)
def test_a_change_of_one_row_obeys_keys_and_checks(pair, sql, expected, after):
    first, second = pair
    script(
        first,
        "CREATE TABLE post (id INT PRIMARY KEY, shop INT, slug VARCHAR(9) UNIQUE, n INT, doc JSON, low INT, high INT, "
        "CHECK (low <= high), FOREIGN KEY (shop) REFERENCES shop (id)) SINGLE",
        "INSERT INTO post VALUES (1, 1, 'a', 0, '{}', 0, 0), (2, 1, 'b', 0, '{}', 0, 0)",
        "BEGIN",
    )
    assert answer(first, sql) == expected
    script(first, "COMMIT")
    assert script(second, "SELECT shop, slug, n FROM post WHERE id = 1") == after


def test_a_delete_keeps_its_unique_values_until_commit(pair):
    first, second = pair
    script(first, "BEGIN", "DELETE FROM line WHERE tag = 'old'")
    script(second, "BEGIN")
    with pytest.raises(MustWait):
        answer(second, "INSERT INTO line (tag) VALUES ('old')")
    script(first, "COMMIT")
    assert answer(second, "INSERT INTO line (tag) VALUES ('old')") == 1


def test_large_rows_are_not_committed_on_the_event_loop(pair):
    first, _ = pair
    script(first, "CREATE TABLE page (body MEDIUMTEXT) SINGLE", "BEGIN")
    for _ in range(12):
        answer(first, f"INSERT INTO page VALUES ('{'x' * 100_000}')", inline=False)
    assert first.transactions.current.is_large


def test_a_refused_change_of_a_key_keeps_its_row_locked(pair):
    first, second = pair
    script(first, "BEGIN")
    assert answer(first, "UPDATE sale SET code = 'a', n = 1 WHERE shop = 1 AND code = 'old'") == "ERROR 1451"
    with pytest.raises(MustWait):
        answer(second, "DELETE FROM sale WHERE shop = 1 AND code = 'old'")


@pytest.mark.parametrize("is_own", [True, False])
@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ("UPDATE big SET n = n + 1 WHERE tag = 'a'", 1),
        ("UPDATE big SET n = 10 DIV d WHERE tag = 'a'", 1),
        ("SELECT n + 1 FROM big WHERE tag = 'a' FOR UPDATE", [(2,)]),
        ("SELECT 10 DIV d FROM big WHERE tag = 'a' FOR UPDATE", [(10,)]),
    ],
)
def test_a_version_that_is_being_replaced_causes_no_error_or_warning(pair, is_own, sql, expected):
    first, second = pair
    script(first, "CREATE TABLE big (tag CHAR(1) PRIMARY KEY, n BIGINT, d INT) SINGLE")
    script(first, f"INSERT INTO big VALUES ('a', {2**63 - 1}, 0)", "BEGIN", "UPDATE big SET n = 1, d = 1 WHERE tag = 'a'")
    session = first if is_own else second
    if not is_own:
        script(second, "BEGIN")
        with pytest.raises(MustWait):
            answer(second, sql)
        script(first, "COMMIT")
    assert answer(session, sql) == expected
    assert script(session, "SHOW WARNINGS") == []


def test_a_statement_has_its_effects_only_for_the_locked_version(pair):
    first, _ = pair
    read = "SELECT LAST_INSERT_ID(n + 7) FROM sale WHERE shop = 1 AND code = 'old' AND n = 0 FOR UPDATE"
    script(first, "BEGIN", "UPDATE sale SET n = 5 WHERE shop = 1 AND code = 'old'")
    before = script(first, "SELECT LAST_INSERT_ID()")
    assert script(first, read) == []
    assert script(first, "SELECT LAST_INSERT_ID()") == before
    assert script(first, "UPDATE sale SET n = LAST_INSERT_ID(n + 7) WHERE shop = 1 AND code = 'old' AND n = 0") == 0
    assert script(first, "SELECT LAST_INSERT_ID()") == before
    script(first, "SET @n = 0")
    assert script(first, "SELECT @n := @n + 1 FROM sale WHERE shop = 1 AND code = 'old' FOR UPDATE") == [(1,)]


@pytest.mark.parametrize(
    ("read", "expected"),
    [
        ("COUNT(*) FROM sale WHERE shop = 1 AND code = 'old'", [(1,)]),
        ("COUNT(*) FROM sale WHERE shop = 1 AND code = 'none'", [(0,)]),
        ("n FROM sale WHERE shop = 1 AND code = 'old' LIMIT 1, 1", []),
        ("n FROM sale WHERE shop = 1 AND code = 'old' HAVING n = 1", []),
        ("n, COUNT(*) OVER () FROM sale WHERE shop = 1 AND code = 'old'", [(0, 1)]),
    ],
)
def test_a_locking_read_by_key_keeps_its_other_clauses(pair, read, expected):
    assert script(pair[0], "BEGIN", f"SELECT {read} FOR UPDATE") == expected
