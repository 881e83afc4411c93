"""The golden scripts on a cluster of 2 and of 3 shards. Results match MariaDB's, except as listed here and for the simpler
deployments."""

from __future__ import annotations

import pytest

from tests.golden import test_query_node, test_shards
from tests.harness import NotAvailable
from tests.router.cluster import sharded_cluster

_GAPS = "refused rows leave other gaps in AUTO_INCREMENT"
_DDL_UNDER_LOCKS = "DDL under LOCK TABLES is error 1235"
_ROW_ORDER = "without ORDER BY, a write visits the rows shard by shard"
_LOCKS_MORE = "FOR UPDATE with LIMIT locks that many rows on each shard"

# (script, line) -> why
DIFFERENT = {
    ("ddl/alter_table", 64): "cardinalities are estimates",
    ("ddl/defaults_beside_other_columns", 40): "the test cluster keeps no history",
    ("functions/large_quotients", 4): "a planned write does not report the notes of generated columns",
    ("functions/signs_years_and_case_on_json", 36): "warnings come shard by shard",
    ("programs/prices", 33): _ROW_ORDER,
    **{("transactions/lock_tables", line): _DDL_UNDER_LOCKS for line in (41, 43)},
    ("transactions/refused_ddl_commits", 12): _DDL_UNDER_LOCKS,
    ("transactions/lock_tables", 138): "a query takes its snapshot before it waits for a table lock",
    ("triggers/before_insert", 14): _GAPS,
    ("triggers/on_duplicate", 28): _ROW_ORDER,
    ("whole/together", 72): _LOCKS_MORE,
    ("whole/together", 128): _GAPS,
    **{("write/auto_increment", line): _GAPS for line in (99, 101)},
    ("write/ignored_rows", 24): _GAPS,
    **{("write/negative_ids_keep_the_counter", line): _GAPS for line in (14, 16)},
    **{("write/unique_key_as_clustered_key", line): "ALTER TABLE numbers rows by their hidden key" for line in (9, 31)},
    **{("write/strict_mode", line): _GAPS for line in (220, 234, 244, 286)},
}
NOT_COMPARED = {
    "write/generated_child_keys": "a foreign key of generated columns is error 1235 on several shards",
    "partitions/moving": "moving a partition to or from another table is error 1235",
    "session/alter_under_lock_tables": _DDL_UNDER_LOCKS,
    "transactions/dropping_locked_tables": _DDL_UNDER_LOCKS,
    "triggers/ignored_first_row": _GAPS,
    "transactions/xa_deadlock": "the victim of a deadlock that spans shards is its youngest transaction",
    "programs/who_waits": _LOCKS_MORE,
    **{f"transactions/{name}": _LOCKS_MORE for name in ("queue_batches", "queue_joins", "queue_parts", "skip_locked")},
}


@pytest.fixture(scope="module", params=[2, 3])
def cluster(request):
    try:
        with sharded_cluster(request.param) as found:
            yield found
    except NotAvailable as reason:
        pytest.skip(str(reason))


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in test_query_node.NAMES if name not in NOT_COMPARED])
def test_script(cluster, name):
    known = test_query_node.DIFFERENT | test_query_node.DIFFERENT_WHEN_PLANNED | test_shards.DIFFERENT | DIFFERENT
    test_query_node.check(cluster.node, name, known, len(cluster.shards))
