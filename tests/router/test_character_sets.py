"""Character sets and collations that a cluster stores differently from a standalone server."""

import pytest

from fauna.catalog.charsets import CHARSETS
from tests.router.shards.support import run

SIMILAR = [
    "їх",
    "іх",
    "ўсе",
    "усе",
    "a\u00adb",
    "ab",
    "Ab",
    "\u0640x",
    "x",
    "😀",
    "😁",
    "^",
    "_",
    "ß",
    "ss",
    "l·",
    "l",
    "й",
]


def test_the_hidden_row_key_works_in_every_character_set(client):
    for charset in CHARSETS:
        run(client, f"CREATE OR REPLACE TABLE t (n INT) CHARSET {charset}", "INSERT IGNORE INTO t VALUES (1), (2)")
        run(client, "ALTER TABLE t ADD PRIMARY KEY (n)", "ALTER TABLE t DROP PRIMARY KEY", "REPLACE INTO t VALUES (3), (4)")
        assert run(client, "SELECT SUM(n) FROM t") == [(10,)], charset


def test_alter_table_repairs_a_row_key_with_plain_literals(group, client):
    run(client, "CREATE TABLE t (n INT)")
    group.server.query("ALTER TABLE relay.t ALTER fauna_row SET DEFAULT (UNHEX(REGEXP_REPLACE(UUID(), '-', '')))")
    run(client, "ALTER TABLE t DEFAULT CHARSET utf16", "INSERT IGNORE INTO t VALUES (1), (2)")
    assert run(client, "SELECT SUM(n) FROM t") == [(3,)]


@pytest.mark.parametrize("collation", ["utf8mb4_0900_ai_ci", "utf8mb4_0900_as_ci", "utf8mb4_0900_as_cs"])
@pytest.mark.parametrize("converted", [False, True])
def test_planned_statements_compare_as_the_substitute_collation_does(client, collation, converted):
    run(client, f"CREATE TABLE t (id INT PRIMARY KEY, k VARCHAR(8), KEY (k)) COLLATE {'utf8mb4_bin' if converted else collation}")
    run(client, f"ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4 COLLATE {collation}")
    run(client, "INSERT INTO t VALUES " + ", ".join([f"({id_}, '{text}')" for id_, text in enumerate(SIMILAR)]))
    queries = ["SELECT MIN(id) FROM t GROUP BY k ORDER BY k"]
    for a, b in zip(SIMILAR, SIMILAR[1:], strict=False):
        queries += [f"SELECT id FROM t WHERE {where} ORDER BY id" for where in (f"k IN ('{a}', '{b}')", f"k <> '{a}'")]
    passed = [run(client, query) for query in queries]
    assert [run(client, "SET plan_all_statements = ON", query) for query in queries] == passed
