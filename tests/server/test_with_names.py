"""Stored queries in which a WITH query has the name of a table."""

from __future__ import annotations

import pytest

from fauna.parser import parse
from fauna.parser.cte_scope import table_references, with_database
from tests.router.shards.support import run

QUERIES = [
    "WITH t AS (SELECT id FROM t WHERE id > 0) SELECT * FROM t",
    "WITH a AS (SELECT id FROM t), t AS (SELECT 7 AS id) SELECT id FROM a",
    "WITH T AS (SELECT id FROM t) SELECT id FROM T",
    "SELECT id FROM t WHERE id NOT IN (WITH t AS (SELECT 7 AS id) SELECT id FROM t)",
]


@pytest.fixture
def root(server):
    """Provide a connection to the database `one`.  The table `t` holds 1 there, and 2 in the database `two`."""
    with server.connect() as connection:
        for number, name in ((2, "two"), (1, "one")):
            run(connection, f"CREATE OR REPLACE DATABASE {name}", f"USE {name}", f"CREATE TABLE t SELECT {number} AS id")
        yield connection
        run(connection, "DROP DATABASE one", "DROP DATABASE two", "DROP USER IF EXISTS with_reader")


@pytest.mark.parametrize("query", QUERIES)
def test_a_dumped_view_reads_the_database_that_it_is_loaded_into(root, query):
    dumped = run(root, f"CREATE VIEW v AS {query}", "SHOW CREATE VIEW v")[0][1]
    assert run(root, "USE two", dumped, "SELECT * FROM v") == [(2,)]
    qualified = run(root, "SHOW CREATE VIEW one.v")[0][1]
    assert run(root, "DROP VIEW one.v", qualified, "SELECT * FROM one.v") == [(1,)]


@pytest.mark.parametrize("server", ["faunadb"], indirect=True)  # MariaDB's dump reads the WITH query
def test_a_hidden_table_keeps_its_database(root):
    dumped = run(root, "CREATE VIEW v AS WITH t AS (SELECT 7 AS id) SELECT id FROM one.t", "SHOW CREATE VIEW v")[0][1]
    assert run(root, "DROP VIEW v", dumped, "SELECT * FROM v") == [(1,)]


@pytest.mark.parametrize("server", ["faunadb"], indirect=True)
@pytest.mark.parametrize("query", QUERIES)
def test_a_policy_reads_the_database_in_which_it_was_defined(server, root, query):
    run(root, "CREATE TABLE two.guarded SELECT 1 AS id UNION SELECT 2", "ALTER TABLE two.guarded ENABLE ROW LEVEL SECURITY")
    run(root, f"CREATE POLICY p ON two.guarded USING (id IN ({query}))")
    run(root, "CREATE USER with_reader IDENTIFIED BY 'pw'", "GRANT SELECT ON *.* TO with_reader")
    with server.connect(user="with_reader", password="pw") as reader:
        assert run(reader, "SELECT id FROM two.guarded") == [(1,)]


def test_the_tables_of_a_system_time_subquery_are_references_too():
    query = parse("WITH c AS (SELECT 1) SELECT * FROM t FOR SYSTEM_TIME AS OF (SELECT MAX(at) FROM marks, c)")
    found = {(table.schema, table.name) for table, _ in table_references(with_database(query, "one"))}
    assert found == {("one", "t"), ("one", "marks")}
