"""The rows that a write's subqueries see at REPEATABLE READ, with concurrent writers."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from fauna.errors import SqlError
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask

NEXT = "(SELECT COALESCE(MAX(n), 0) + 1 FROM t x)"


@pytest.fixture(params=[1, 4])
def sessions(request, tmp_path):
    node = opened(tmp_path / "data", request.param)
    made = [connect(node) for _ in range(3)]
    ask(made[0], "CREATE DATABASE shop")
    for session in made:
        ask(session, "USE shop")
    ask(made[0], "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT, KEY (n))")
    yield made
    for each in (*made, node):
        each.close()


@pytest.mark.parametrize(
    ("definition", "insert"),
    [
        ("DO 0", f"INSERT INTO t (n) VALUES ({NEXT})"),
        ("DO 0", "INSERT INTO t (n) SELECT COALESCE(MAX(n), 0) + 1 FROM t"),
        (f"CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = {NEXT}", "INSERT INTO t (n) VALUES (0)"),
        (f"CREATE FUNCTION f() RETURNS INT RETURN {NEXT}", "INSERT INTO t (n) VALUES (f())"),
    ],
)
def test_numbers_are_not_given_twice(sessions, definition, insert):
    def work(session):
        first = "SELECT COUNT(*) FROM t" if "VALUES" in insert else "DO 0"  # INSERT … SELECT would read that snapshot
        for text in ("BEGIN", first, insert, "COMMIT") * 10:
            ask(session, text)

    ask(sessions[0], definition)
    with ThreadPoolExecutor(len(sessions)) as threads:
        list(threads.map(work, sessions))
    assert ask(sessions[0], "SELECT n FROM t ORDER BY n") == [(n,) for n in range(1, 31)]


@pytest.mark.parametrize("event", ["BEFORE INSERT", "AFTER UPDATE"])
def test_a_subquery_in_set_locks_its_table_beside_a_trigger(sessions, event):
    first, second, _ = sessions
    ask(first, "INSERT INTO t VALUES (1, 100), (2, NULL), (3, NULL)")
    ask(first, f"CREATE TRIGGER g {event} ON t FOR EACH ROW SET @x = 1")
    for text in ("BEGIN", f"UPDATE t SET n = {NEXT} WHERE id = 2"):
        ask(first, text)
    ask(second, "SET innodb_lock_wait_timeout = 0")
    with pytest.raises(SqlError, match="1205"):
        ask(second, f"UPDATE t SET n = {NEXT} WHERE id = 3")
    ask(first, "COMMIT")
    ask(second, f"UPDATE t SET n = {NEXT} WHERE id = 3")
    assert ask(second, "SELECT n FROM t ORDER BY id") == [(100,), (101,), (102,)]


def test_insert_select_reads_the_latest_number(sessions):
    first, second, _ = sessions
    insert = "INSERT INTO t (n) SELECT COALESCE(MAX(n), 0) + 1 FROM t"
    for text in ("BEGIN", "SELECT * FROM t"):
        ask(first, text)
    ask(second, insert)
    for text in (insert, "COMMIT"):
        ask(first, text)
    assert ask(second, "SELECT n FROM t ORDER BY n") == [(1,), (2,)]


def test_insert_select_ignores_changes_that_do_not_affect_it(sessions):
    first, second, _ = sessions
    for text in ("BEGIN", "SELECT * FROM t"):
        ask(first, text)
    ask(second, "INSERT INTO t (n) VALUES (7)")
    ask(first, "INSERT INTO t (n) SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM t WHERE n = 1)")
    assert ask(first, "SELECT n FROM t") == [(1,)]
    ask(first, "COMMIT")
    assert ask(second, "SELECT n FROM t ORDER BY n") == [(1,), (7,)]


@pytest.mark.parametrize("switch", ["ON", "OFF"])
def test_a_consistent_snapshot_outlasts_a_write(sessions, switch):
    first, second, _ = sessions
    ask(first, "INSERT INTO t SELECT seq, 0 FROM seq_1_to_8")
    for text in (f"SET innodb_snapshot_isolation = {switch}", "START TRANSACTION WITH CONSISTENT SNAPSHOT"):
        ask(first, text)
    ask(second, "UPDATE t SET n = 100 WHERE id > 1")
    ask(first, "UPDATE t SET n = 5 WHERE id = 1")
    ask(first, "INSERT INTO t VALUES (9, 1)")
    assert ask(first, "SELECT SUM(n) = 6 FROM t") == [(1,)]
    ask(first, "COMMIT")
    assert ask(first, "SELECT SUM(n) = 706 FROM t") == [(1,)]


def test_a_function_in_a_write_sees_the_latest_rows(sessions):
    first, second, _ = sessions
    ask(first, "CREATE TABLE total (id INT PRIMARY KEY, n INT)")
    ask(first, "INSERT INTO total VALUES (1, 0)")
    ask(first, "CREATE FUNCTION f() RETURNS INT RETURN (SELECT COALESCE(SUM(n), 0) FROM t)")
    ask(first, "BEGIN")
    assert ask(first, "SELECT f()") == [(0,)]
    ask(second, "INSERT INTO t (n) VALUES (10)")
    ask(first, "UPDATE total SET n = f()")
    assert ask(first, "SELECT n, f() FROM total") == [(10, 0)]


@pytest.mark.parametrize(
    "query",
    [
        "SELECT (SELECT n FROM t WHERE id = 1 FOR UPDATE)",
        "SELECT * FROM (SELECT n FROM t WHERE id = 1 FOR UPDATE) z",
        "WITH c AS (SELECT n FROM t WHERE id = 1 LOCK IN SHARE MODE) SELECT * FROM c",
        "SELECT 1 FROM DUAL WHERE FALSE UNION ALL SELECT n FROM t WHERE id = 1 FOR UPDATE",
    ],
)
def test_a_locking_part_reads_the_latest_row(sessions, query):
    first, second, _ = sessions
    ask(first, "INSERT INTO t VALUES (1, 0)")
    for text in ("SET innodb_snapshot_isolation = OFF", "BEGIN", "SELECT * FROM t"):
        ask(first, text)
    ask(second, "UPDATE t SET n = 5")
    assert ask(first, query) == [(5,)]
    ask(first, "SET @x = (SELECT n FROM t WHERE id = 1 FOR UPDATE)")
    assert ask(first, "SELECT @x, n FROM t") == [(5, 0)]
