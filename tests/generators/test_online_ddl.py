"""Online ALTER TABLE against the blocking path."""

import pytest

from tests.generators.online_ddl import compare

LONG = [pytest.param(seed, 40, marks=pytest.mark.long) for seed in (2, 3)]


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize(("seed", "tables"), [(1, 6), *LONG])
def test_both_paths_agree(tmp_path, seed, tables, shards):
    counts = compare(tmp_path, seed, tables, shards)
    assert counts["cutovers"] >= tables * shards and counts["writes between batches"] >= 10 * tables
