"""Online ALTER TABLE against the blocking path."""

from contextlib import ExitStack

import pytest

from tests.extent import extent
from tests.generators.online_ddl import Comparison, compare, outcome

pytestmark = pytest.mark.configurations("shards")

LONG = [pytest.param(seed, 40, marks=pytest.mark.long) for seed in (2, 3)]


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize(("seed", "tables"), [(1, extent(2, 6)), *LONG])
def test_both_paths_agree(tmp_path, seed, tables, shards):
    counts = compare(tmp_path, seed, tables, shards)
    assert counts["cutovers"] >= tables * shards and counts["writes between batches"] >= 10 * tables


@pytest.mark.parametrize(
    ("actions", "meanwhile", "cutovers"),
    [
        ("DROP a, FORCE", "UPDATE t SET b = REPEAT('x', 1500000) WHERE id < 3", 1),  # readers limit the size of a block's parts
        ("FORCE, ADD KEY (a)", "INSERT INTO t (id) VALUES (9223372036854775807), (-9223372036854775808), (0)", 1),
        ("ADD KEY (a)", "DELETE FROM t", 1),
        ("DROP a, FORCE", "TRUNCATE t", 1),
        ("DROP a, FORCE", "DROP TABLE t", 0),
        ("MODIFY a INT NOT NULL", "UPDATE t SET a = NULL WHERE id = 2", 0),
    ],
)
def test_a_statement_after_the_first_batch(tmp_path, actions, meanwhile, cutovers):
    with ExitStack() as stack:
        both, pending = Comparison(stack, tmp_path, 1, 1), [meanwhile]
        both.between_batches = lambda: pending and both.same(pending.pop(), writes=True)
        for sql in ("CREATE DATABASE d", "USE d", "CREATE TABLE t (id BIGINT PRIMARY KEY, a INT, b LONGBLOB)"):
            both.same(sql)
        both.same("USE d", writes=True)
        both.same("INSERT INTO t SELECT seq, seq, REPEAT('y', IF(seq = 1, 1500000, 1)) FROM seq_1_to_20")
        both.same(f"ALTER TABLE t {actions}")
        both.same("SELECT id, MD5(b) FROM t FOR SYSTEM_TIME ALL")
        both.check_chain()
        assert not pending and both.counts["cutovers"] == cutovers


def test_a_table_that_takes_the_name_is_not_altered(tmp_path):
    with ExitStack() as stack:
        both, pending = Comparison(stack, tmp_path, 1, 1), ["RENAME TABLE t TO former, twin TO t"]
        both.between_batches = lambda: pending and outcome(both.writer, pending.pop())
        for sql in ("CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, a INT)", "CREATE TABLE twin LIKE t"):
            both.same(sql)
        both.same("USE d", writes=True)
        both.same("INSERT INTO t SELECT seq, seq FROM seq_1_to_20")
        assert outcome(both.online, "ALTER TABLE t DROP a, FORCE")[1] == 1412
        assert outcome(both.online, "SELECT COUNT(t.a), COUNT(former.a) FROM former LEFT JOIN t USING (id)") == [(0, 20)]
