"""Online CREATE TABLE … SELECT against the blocking path."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from unittest.mock import patch

import pytest

from fauna.session.ddl import online_create
from fauna.shard.sqlite.shadow_table import FilledTable
from tests.generators.online_ddl import Comparison, outcome


@pytest.fixture
def both(tmp_path):
    """The two databases with a table `t`.  `meanwhile` has functions that another thread calls, one after each batch."""
    with ExitStack() as stack:
        both = Comparison(stack, tmp_path, 1, 1)
        both.meanwhile = []
        thread, fill, cut_over = stack.enter_context(ThreadPoolExecutor(1)), FilledTable.fill, FilledTable._cut_over

        def filled(shadow, rows):
            fill(shadow, rows)
            if both.meanwhile:
                thread.submit(both.meanwhile.pop(0)).result()

        stack.enter_context(patch.object(online_create, "_BATCH_ROWS", 10))
        stack.enter_context(patch.object(FilledTable, "fill", filled))
        stack.enter_context(
            patch.object(FilledTable, "_cut_over", lambda shadow: (cut_over(shadow), both.counts.update(["created"])))
        )
        for sql in (
            "CREATE DATABASE d", "USE d", "CREATE TABLE other (id INT PRIMARY KEY)", "CREATE SEQUENCE s",
            "CREATE TABLE t (id INT PRIMARY KEY, a INT, s VARCHAR(20), r DOUBLE, d DECIMAL(18,2), j JSON)",
            "INSERT INTO t SELECT seq, NULLIF(seq % 7, 0), CONCAT('row ', seq), seq, seq * 1e14, JSON_ARRAY(seq) FROM seq_1_to_45",
            "CREATE FUNCTION f(n INT) RETURNS INT RETURN n + 1", "CREATE VIEW v AS SELECT id, s FROM t",
        ):  # fmt: skip
            both.same(sql)
        both.same("USE d", writes=True)
        yield both


ONLINE = (
    "c SELECT * FROM t", "c SELECT * FROM t WHERE id < 0", "c SELECT a, COUNT(*) n, SUM(d) FROM t GROUP BY a", "c SELECT * FROM v",
    "c (id INT PRIMARY KEY, UNIQUE (s), KEY (a)) SELECT * FROM t ORDER BY id DESC", "c SELECT d * d * 3 AS wide FROM t",
    "c (u UUID DEFAULT '123e4567-e89b-12d3-a456-426655440000', KEY (u), CHECK (id > 0)) SELECT id FROM t",
    "c (g INT AS (id * 2) STORED, h INT AS (id + 1) VIRTUAL, KEY (h)) SELECT id FROM t",
    "c (r DECIMAL(5,0)) SELECT r / 4 AS r FROM t", "c SELECT id, RAND() < 2 AS yes FROM t",
    "c SELECT id, REPEAT('x', IF(id < 3, 1500000, 1)) AS big FROM t",
)  # fmt: skip
BLOCKING = (
    "c (UNIQUE (a)) SELECT * FROM t", "c (a INT NOT NULL) SELECT a FROM t", "c (CHECK (id < 40)) SELECT id FROM t",
    "c (s CHAR(5)) SELECT s FROM t", "c (UNIQUE (a)) IGNORE SELECT * FROM t", "c (UNIQUE (a)) REPLACE SELECT * FROM t",
    "c (n INT AUTO_INCREMENT PRIMARY KEY) SELECT s FROM t", "c (FULLTEXT (s)) SELECT s FROM t", "c SELECT f(id) AS n FROM t",
    "c (FOREIGN KEY (id) REFERENCES t (id)) SELECT id FROM t", "c SELECT @n := id AS n FROM t", "c SELECT * FROM t FOR UPDATE",
    "c SELECT NEXTVAL(s) AS n FROM t", "c SELECT (SELECT id FROM t WHERE id > o.id * 100 OR o.id = 30) AS n FROM t AS o",
)  # fmt: skip


@pytest.mark.parametrize(("statements", "is_online"), [(ONLINE, True), (BLOCKING, False)])
def test_both_paths_agree(both, statements, is_online):
    for number, rest in enumerate(statements):
        before = both.counts["created"]
        both.meanwhile[:] = [lambda: both.same(f"INSERT INTO other VALUES ({number})", writes=True)]  # noqa: B023
        both.same(f"CREATE TABLE {rest}")
        assert both.counts["created"] - before == is_online, rest
        for sql in ("SELECT * FROM c", "SHOW CREATE TABLE c", "SELECT * FROM c FOR SYSTEM_TIME ALL", "SELECT @n"):
            both.same(sql)
        both.same("DELETE FROM c LIMIT 3", writes=True)
        both.same("DROP TABLE c")
    both.check_chain()


def test_the_warnings_of_the_query_are_reported_once(both):
    both.same("SET sql_mode = ''")
    count, warnings = both.same("CREATE TABLE c (s CHAR(5)) SELECT s, id DIV (a - 1) AS q FROM t")
    assert (count, len(warnings), both.counts["created"]) == (45, 36, 1)


def test_the_copy_is_a_snapshot_and_is_invisible_until_it_is_complete(both):
    seen = []
    both.meanwhile[:] = [
        lambda: seen.append(outcome(both.writer, "UPDATE t SET a = 100")[0]),
        lambda: seen.append(outcome(both.writer, "SELECT * FROM c")[1]),
        lambda: seen.append(outcome(both.writer, "CREATE TABLE sooner (a INT)")[0]),
    ]
    assert outcome(both.online, "CREATE TABLE c SELECT * FROM t") == (45, [])
    assert seen == [45, 1146, 0] and both.counts["created"] == 1
    assert outcome(both.writer, "SELECT COUNT(*), MAX(a) FROM c") == [(45, 6)]
    assert {row[0] for row in outcome(both.online, "CALL fauna.verify()")} == {"ok"}


@pytest.mark.parametrize(
    ("create", "meanwhile"),
    [
        ("TABLE", "DROP TABLE t"), ("TABLE", "ALTER TABLE t ADD z INT DEFAULT 3"),
        ("TABLE", "CREATE TABLE c (z INT)"), ("TABLE IF NOT EXISTS", "CREATE TABLE c (z INT)"),
        ("OR REPLACE TABLE", "CREATE TABLE c (z INT)"),
    ],
)  # fmt: skip
def test_ddl_during_the_copy_comes_first(both, create, meanwhile):
    both.meanwhile[:] = [lambda: both.same(meanwhile, writes=True)]
    both.same(f"CREATE {create} c SELECT * FROM t")
    both.same("SELECT * FROM c")
    both.check_chain()
    assert not both.meanwhile


@pytest.mark.parametrize(
    ("meanwhile", "is_copied"),
    [("TRUNCATE t", True), ("RENAME TABLE t TO former, twin TO t", True), ("RENAME TABLE t TO former, other TO t", False)],
)
def test_a_replaced_source_never_gives_an_empty_copy(both, meanwhile, is_copied):
    both.same("CREATE TABLE twin LIKE t")
    both.meanwhile[:] = [lambda: outcome(both.writer, meanwhile)]
    created = outcome(both.online, "CREATE TABLE c SELECT * FROM t")
    copied = outcome(both.online, "SELECT COUNT(*) FROM c")
    assert (created, copied) == ((45, []), [(45,)]) if is_copied else (created[1], copied[1]) == (1412, 1146)


@pytest.mark.parametrize("setting", ["innodb_snapshot_isolation = OFF", "tx_isolation = 'SERIALIZABLE'"])
def test_a_query_that_must_read_the_latest_rows_keeps_the_lock(both, setting):
    both.same(f"SET {setting}")
    assert both.same("CREATE TABLE c SELECT * FROM t") == (45, [])
    assert not both.counts["created"]


def test_kill_leaves_no_table(both):
    ((number,),) = outcome(both.online, "SELECT CONNECTION_ID()")
    both.meanwhile[:] = [lambda: outcome(both.writer, f"KILL QUERY {number}")]
    assert outcome(both.online, "CREATE TABLE c SELECT * FROM t")[1] == 1317
    assert outcome(both.online, "SELECT * FROM c")[1] == 1146
    both.check_chain()
