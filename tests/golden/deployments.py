"""The statements of golden scripts that shards and clusters answer differently, each with the reason.

A statement is named by its beginning. If several in the script begin so, the name is (beginning, occurrence).
"""

from __future__ import annotations

from tests.golden import run, script
from tests.harness import Server

type Name = str | tuple[str, int]
type Differences = dict[str, dict[Name, str]]

_GLOBAL_READ_LOCK = "FLUSH TABLES WITH READ LOCK of all tables is error 1235 on a cluster"
_SNAPSHOT = "data nodes have innodb_snapshot_isolation on, with which there are no lost updates; the recorded answers are without"
_TABLE_LOCKS = "MariaDB holds the table locks, and the query node plans DDL before it asks MariaDB"
_REPLICATION = "a query node does not describe itself as a data node"
_NO_CHAIN = "this test's cluster has no chain"
_ROW_ORDER = "without ORDER BY the rows come in another order"
_ROWS_BY_SHARD = "each shard numbers, and meets, the rows that it copies by itself"
_GAPS = "refused rows leave other gaps in AUTO_INCREMENT"
_DDL_UNDER_LOCKS = "DDL under LOCK TABLES is error 1235"
_WRITE_ORDER = "without ORDER BY, a write visits the rows shard by shard"
_LOCKS_MORE = "FOR UPDATE with LIMIT locks that many rows on each shard"
_WARNING_ORDER = "warnings come in the order of the shards"

SHARDS: Differences = {
    "collation/default": {
        "ALTER TABLE uq CONVERT TO CHARACTER SET utf8mb4 COLLATE": "the duplicate that is named is the first of a shard"
    },
    "ddl/alter_table": {
        "ALTER TABLE t MODIFY a BIGINT NOT NULL": _ROWS_BY_SHARD,
        "ALTER TABLE t MODIFY b INT": _ROWS_BY_SHARD,
        "ALTER TABLE w MODIFY a TINYINT NOT NULL": _ROWS_BY_SHARD,
    },
    "functions/json": {
        "SELECT id, CASE JSON_EXTRACT(doc, '$') WHEN 'null' THEN": _WARNING_ORDER,
        "SELECT id, CAST(JSON_EXTRACT(doc, '$') AS SIGNED) AS s FROM": _WARNING_ORDER,
    },
    "query/select": {"SELECT id FROM emp WHERE name = 0 ORDER BY id": _WARNING_ORDER},
}
QUERY_NODE: Differences = {
    "ddl/combined_actions": {
        "ALTER TABLE loose ADD CONSTRAINT late FOREIGN KEY (q) REFERENCES": "renaming and copying a table with foreign keys at once is error 1235, not 1452"
    },
    "ddl/defaults_beside_other_columns": {"SELECT * FROM h FOR SYSTEM_TIME ALL ORDER BY b": _NO_CHAIN},
    "ddl/partition_by_key": {"ALTER TABLE old_dump REMOVE PARTITIONING": "a table of a cluster has no partitions to remove"},
    "ddl/sequences_as_tables": {"SELECT * FROM s FOR SYSTEM_TIME AS OF NOW()": _NO_CHAIN},
    "session/flush": {"FLUSH TABLES WITH READ LOCK AND DISABLE CHECKPOINT": _GLOBAL_READ_LOCK},
    "transactions/lock_tables": {
        "TRUNCATE shelf": _TABLE_LOCKS,
        "CREATE VIEW other AS SELECT 1": _TABLE_LOCKS,
        ("FLUSH TABLES WITH READ LOCK", 1): _GLOBAL_READ_LOCK,
        ("FLUSH TABLES WITH READ LOCK", 2): _GLOBAL_READ_LOCK,
        "INSERT INTO moves VALUES (5)": _GLOBAL_READ_LOCK,
        "INSERT INTO moves VALUES (6)": _GLOBAL_READ_LOCK,
        ("UNLOCK TABLES", 7): _GLOBAL_READ_LOCK,
    },
    "transactions/lock_tables_and_functions": {
        "FLUSH TABLES WITH READ LOCK": _GLOBAL_READ_LOCK,
        ("SELECT f()", 3): _GLOBAL_READ_LOCK,
        "SELECT * FROM k": _GLOBAL_READ_LOCK,
    },
    "transactions/one_row": {
        ("COMMIT", 3): _SNAPSHOT,
        ("SELECT id, n FROM t WHERE id IN (2, 7) ORDER BY id", 1): _SNAPSHOT,
        ("SELECT id, n FROM t WHERE id IN (2, 7) ORDER BY id", 2): _SNAPSHOT,
    },
    "transactions/queue_snapshot": {
        "SELECT id, tries FROM task ORDER BY id FOR UPDATE SKIP LOCKED": _SNAPSHOT,
        ("SELECT id, tries FROM task ORDER BY id", 2): _SNAPSHOT,
        ("SELECT id, tries FROM task ORDER BY id", 3): _SNAPSHOT,
    },
    "write/load_and_locks": {"SHOW MASTER STATUS": _REPLICATION, "SHOW BINARY LOGS": _REPLICATION},
}
# With plan_all_statements, besides those.
PLANNED: Differences = {
    "query/key_order": {"SELECT k FROM word": _ROW_ORDER},
    "query/set_operations_sorted": {
        "SELECT x, y FROM a WHERE x = 1 UNION SELECT * FROM b WHERE": _ROW_ORDER,
        "SELECT x FROM a WHERE (x, y) IN (SELECT x, y FROM b UNION": _ROW_ORDER,
    },
    "query/set_operations_within": {"SELECT x FROM a WHERE EXISTS (SELECT y FROM b WHERE b.x=a.x": _ROW_ORDER},
}
# Besides all those above.
CLUSTER_SHARDS: Differences = {
    "ddl/alter_table": {"SHOW INDEX FROM t": "cardinalities are estimates"},
    "ddl/defaults_beside_other_columns": {"SELECT * FROM h FOR SYSTEM_TIME ALL ORDER BY b": "the test cluster keeps no history"},
    "functions/large_quotients": {
        "INSERT INTO b (id, i) VALUES (1, 7), (2, 1700000000000)": "a planned write does not report the notes of generated columns"
    },
    "functions/signs_years_and_case_on_json": {
        "SELECT CASE JSON_EXTRACT(j, '$.a') WHEN 5 THEN 1 END, CASE": "warnings come shard by shard"
    },
    "programs/prices": {"SELECT id, sku, before_, after_ FROM history ORDER BY id": _WRITE_ORDER},
    "transactions/lock_tables": {
        "DROP TABLE note": _DDL_UNDER_LOCKS,
        "CREATE TABLE other (id INT)": _DDL_UNDER_LOCKS,
        "LOCK TABLES note WRITE": "a query takes its snapshot before it waits for a table lock",
    },
    "transactions/refused_ddl_commits": {"drop table u": _DDL_UNDER_LOCKS},
    "triggers/before_insert": {"INSERT INTO users (name, email) VALUES ('Cid', 'cid@example.org'),": _GAPS},
    "triggers/on_duplicate": {"SELECT what FROM log ORDER BY id": _WRITE_ORDER},
    "whole/together": {"SELECT @other": _LOCKS_MORE, "INSERT INTO article (title, body) VALUES ('never', 'was": _GAPS},
    "write/auto_increment": {"INSERT INTO t (v) VALUES ('t')": _GAPS, ("SELECT * FROM t ORDER BY id", 2): _GAPS},
    "write/ignored_rows": {"INSERT IGNORE INTO t (n) SELECT 3 UNION ALL SELECT 7": _GAPS},
    "write/negative_ids_keep_the_counter": {
        "insert into t values (-5, 0), (null, 3)": _GAPS,
        "select * from t order by id": _GAPS,
    },
    "write/strict_mode": {
        "INSERT IGNORE INTO t (ti, tu, d, v, dt, y, e) VALUES (1000,": _GAPS,
        "INSERT INTO t (ti, tu, d, v, dt, y, e, i) VALUES (1000,": _GAPS,
        "INSERT INTO t (ti, s, bt, tm, f) VALUES (-1000, 'x,bad',": _GAPS,
        ("INSERT INTO t (i) VALUES (1 / 0)", 2): _GAPS,
    },
    "write/unique_key_as_clustered_key": {
        ("SELECT k, id FROM t ORDER BY k", 1): "ALTER TABLE numbers rows by their hidden key",
        ("SELECT k, id FROM t ORDER BY k", 2): "ALTER TABLE numbers rows by their hidden key",
    },
}
# Scripts with a generated column or CHECK outside the allow-list. On a cluster they count up to its refusal.
UNLISTED_DEFINITIONS = frozenset({
    "character_sets/stored_cast_on_binary_connection",
    "ddl/expression_settings",
    "ddl/generated_date_parts",
    "ddl/nul_in_expressions",
    "literals/bytes_as_numbers",
    "partitions/moving",
    "query/enum_results_and_rollup_markers",
    "routines/addresses_into_binary_variables",
    "types/declared_types_in_definitions",
    "types/declared_types_passed_on",
    "types/displayed_text_in_variables",
    "types/timestamp_in_zone",
    "write/upsert_generated_values",
})  # fmt: skip
# Scripts that are not run.
NOT_ON_SHARDS = {
    "write/generated_child_keys": "a foreign key of generated columns is error 1235 on several shards",
    **{
        name: "a body's own statements run by themselves, like those of the other scripts"
        for name in script.names() if name.startswith("routines/") and "function" not in name
    },
}  # fmt: skip
NOT_ON_CLUSTER_SHARDS = {
    "write/generated_child_keys": "a foreign key of generated columns is error 1235 on several shards",
    "partitions/moving": "moving a partition to or from another table is error 1235",
    "session/alter_under_lock_tables": _DDL_UNDER_LOCKS,
    "transactions/dropping_locked_tables": _DDL_UNDER_LOCKS,
    "triggers/ignored_first_row": _GAPS,
    "transactions/xa_deadlock": "the victim of a deadlock that spans shards is its youngest transaction",
    "programs/who_waits": _LOCKS_MORE,
    **{f"transactions/{name}": _LOCKS_MORE for name in ("queue_batches", "queue_joins", "queue_parts", "skip_locked")},
}
# Of tests/oracle and tests/drivers, with FAUNA_QUERY_NODE=1.
PRIVILEGE_DIFFERENCES = {
    "test_a_view_and_a_procedure_have_the_rights_of_their_definer[faunadb]": "who may do everything reads a view whose definer may no longer",
    "test_load_data[faunadb]": "LOAD DATA without LOCAL is error 1235 for everybody: it would read the server's files",
}


def line_of(story: script.Script, name: Name) -> int:
    """Return the line of the named statement. Raise LookupError unless the name identifies exactly one."""
    beginning, occurrence = (name, None) if isinstance(name, str) else name
    lines = [each.line for each in story.statements if each.sql.startswith(beginning)]
    found = lines if occurrence is None else lines[occurrence - 1 : occurrence]
    if len(found) != 1:
        raise LookupError(f"{name!r} names {len(found)} statements of {story.name}")
    return found[0]


def different_lines(name: str, *known: Differences) -> set[int]:
    story = script.load(name)
    return {line_of(story, statement) for each in known for statement in each.get(name, ())}


def check_query_node(node: Server, name: str, *known: Differences, shards: int = 1) -> None:
    """Assert that each answer is MariaDB's, standalone FaunaDB's or a known difference."""
    different = different_lines(name, *known)
    recorded = {statement.line: statement.expected for statement in script.load(name).statements}
    found = run.differences(node, script.load(name), shards=shards)
    unexpected = [each for each in found if not run.same(recorded[each.line], each.actual) and each.line not in different]
    if name in UNLISTED_DEFINITIONS:
        refused = next(each.line for each in unexpected if "1235" in str(each.actual))
        unexpected = [each for each in unexpected if each.line < refused]
    assert not unexpected, "\n\n".join(map(str, unexpected[:8]))
