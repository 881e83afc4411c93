"""Row policies on a cluster: reads and writes behave as if only the visible rows existed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest

from fauna import database
from tests.generators import noninterference
from tests.generators.row_policies import Generator, filling
from tests.harness.statements import run
from tests.router.cluster import Cluster

QUERIES = 50


@pytest.fixture
def ann(group: Cluster, client: pymysql.Connection) -> Iterator[pymysql.Connection]:
    """Provide an account that may see some rows of a and b in `relay`; `relay_copy` has only those rows."""
    for name in ("relay_copy", "relay"):
        run(client, f"CREATE OR REPLACE DATABASE {name}", f"USE {name}", *filling(guarded=name == "relay"))
    run(client, "CREATE OR REPLACE USER ann IDENTIFIED BY 'pw'", "GRANT SELECT, INSERT, UPDATE, DELETE ON relay.* TO ann")
    with group.node.connect(user="ann", password="pw", database="relay", autocommit=True) as connection:
        yield connection
    run(client, "DROP TABLE relay.a, relay.b", "DROP USER ann", "DROP DATABASE relay_copy")


def answer(connection: pymysql.Connection, text: str) -> Any:
    with connection.cursor() as cursor:
        try:
            cursor.execute(text)
        except pymysql.MySQLError as problem:
            return problem.args
        return sorted(cursor.fetchall(), key=repr) if cursor.description else cursor.rowcount


@pytest.mark.parametrize("seed", range(2))
def test_it_is_as_if_there_were_no_others(group: Cluster, ann: pymysql.Connection, seed: int) -> None:
    generator = Generator(seed)
    with group.node.connect(database="relay_copy", autocommit=True) as root:
        for number in range(QUERIES):
            text = generator.change() if number % 5 == 4 else generator.query()
            assert answer(ann, text) == answer(root, text), text
        for table in "ab":
            assert answer(ann, f"SELECT * FROM {table}") == answer(root, f"SELECT * FROM {table}")


def test_prepared_statements_follow_the_policies(group: Cluster, client: pymysql.Connection, ann: pymysql.Connection) -> None:
    with database.connect(host="127.0.0.1", port=group.node.port, user="ann", password="pw", database="relay") as db:
        find = "SELECT COUNT(*) AS n FROM a WHERE owner = %s AND id > %s"

        def found(owner: str) -> int:
            return int(db.query(find, (owner, -1))[0].n)

        everything = run(client, "SELECT COUNT(*) FROM relay.a WHERE owner = 'bob'")[0][0]
        assert found("ann") and found("bob") < everything  # those with k = 3
        run(client, "ALTER TABLE relay.a DISABLE ROW LEVEL SECURITY")
        assert found("bob") == everything
        run(client, "ALTER TABLE relay.a ENABLE ROW LEVEL SECURITY")
        assert found("bob") < everything
        db.query("INSERT INTO a (id, owner) VALUES (%s, %s)", (100, "ann"))
        for refused in ("INSERT INTO a (id, owner) VALUES (%s, %s)", "UPDATE a SET id = %s, owner = %s WHERE id = 100"):
            with pytest.raises(database.Error, match="New row violates row-level security policy for table 'relay.a'"):
                db.query(refused, (101, "bob"))


def test_roles_views_and_files(client: pymysql.Connection, ann: pymysql.Connection, group: Cluster, tmp_path: Path) -> None:
    run(client, "USE relay", "CREATE TABLE t (id INT PRIMARY KEY, team INT)", "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
    run(client, "CREATE OR REPLACE ROLE leads", "GRANT leads TO ann", "CREATE POLICY lead ON t TO leads USING (team < 3)")
    run(client, "CREATE POLICY not_two ON t AS RESTRICTIVE USING (team <> 2)", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    run(client, "CREATE VIEW by_definer AS SELECT * FROM t", "CREATE SQL SECURITY INVOKER VIEW by_invoker AS SELECT id FROM t")
    assert run(ann, "SELECT id FROM t") == ()
    run(ann, "SET ROLE leads")
    assert run(ann, "SELECT id FROM t") == run(ann, "SELECT id FROM by_invoker") == ((1,),)
    assert len(run(ann, "SELECT * FROM by_definer")) == 3
    file = tmp_path / "t.txt"
    with group.node.connect(user="ann", password="pw", database="relay", local_infile=True, autocommit=True) as loading:
        run(loading, "SET ROLE leads")
        file.write_text("4\t1\n5\t2\n")
        load = f"LOAD DATA LOCAL INFILE '{file}' INTO TABLE t"
        assert answer(loading, load)[0] == 1369
        file.write_text("4\t1\n")
        run(loading, load)
    assert run(client, "SELECT id FROM t WHERE id > 3") == ((4,),)
    assert run(ann, "SELECT id FROM t ORDER BY id") == ((1,), (4,))
    run(client, "DROP POLICY lead ON t", "DROP ROLE leads")


def test_nothing_tells_of_hidden_rows(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "USE relay", "CREATE TABLE t (id INT PRIMARY KEY, owner VARCHAR(10), v VARCHAR(20))")
    run(client, "INSERT INTO t VALUES (1, 'ann', '1'), (2, 'bob', 'planted')")
    run(client, "CREATE POLICY own ON t USING (owner = 'ann')", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    for text in (
        "SELECT id FROM t WHERE v + 0 = 1", "SELECT id FROM t WHERE v = 1", "SELECT id FROM t HAVING (@seen := v) <> ''",
        "SELECT x.id FROM t x JOIN t y ON x.v = y.id", "SELECT id FROM t WHERE EXTRACTVALUE('<a/>', CONCAT('/', v)) = ''",
        "UPDATE t SET id = id WHERE v = 1", "DELETE FROM t WHERE v > 1", "SELECT id FROM t WHERE id IN (SELECT v FROM t)",
        "EXECUTE IMMEDIATE 'SELECT id FROM t WHERE v = 1'", "DO (SELECT MAX(v + 0) FROM t)",
    ):  # fmt: skip
        answer(ann, text)
        assert "planted" not in str(run(ann, "SHOW WARNINGS")), text
        assert run(ann, "SELECT @seen")[0][0] != "planted", text
    assert run(client, "SELECT id FROM t") == ((1,), (2,))
    assert answer(ann, "REPLACE INTO t VALUES (2, 'ann', 'mine')")[0] == 1369
    assert run(client, "SELECT v FROM t WHERE id = 2") == (("planted",),)


def test_definitions_keep_them(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "USE relay", "ALTER TABLE a ADD COLUMN more INT")
    visible = answer(ann, "SELECT * FROM a")
    assert len(visible) < len(run(client, "SELECT * FROM a"))
    run(client, "RENAME TABLE a TO c")
    assert answer(ann, "SELECT * FROM c") == visible
    run(client, "RENAME TABLE c TO a")
    for text, errno in {
        "ALTER TABLE a DROP COLUMN owner": 1828, "CREATE POLICY p ON a USING (owner = 'x')": 1826,
        "CREATE POLICY q ON a USING (nothing = 1)": 1054, "DROP POLICY nothing ON a": 1091,
    }.items():  # fmt: skip
        with pytest.raises(pymysql.MySQLError) as refused:
            run(client, text)
        assert refused.value.args[0] == errno, text
    with pytest.raises(pymysql.MySQLError, match="denied"):
        run(ann, "DROP POLICY p ON a")
    assert [row[2] for row in run(client, "SHOW POLICIES ON a")] == ["p"]


@pytest.mark.parametrize(
    "dropping", ["DROP TABLE t", "CREATE OR REPLACE TABLE t (a INT)", "DROP DATABASE relay", "CREATE OR REPLACE DATABASE relay"]
)
def test_policies_go_with_their_table(client: pymysql.Connection, dropping: str) -> None:
    run(client, "CREATE TABLE t (a INT)", "CREATE POLICY p ON t USING (a > 1)", dropping)
    run(client, "CREATE DATABASE IF NOT EXISTS relay", "USE relay", "CREATE TABLE IF NOT EXISTS t (a INT)")
    assert run(client, "SHOW POLICIES") == ()


@pytest.mark.parametrize(("seed", "count"), [(1, 60), pytest.param(3001, 100_000, marks=pytest.mark.long)])
def test_hidden_data_has_no_effect(_cluster: Cluster, seed: int, count: int) -> None:
    """The non-interference test through a query node."""
    _cluster.forget_other_nodes()
    report = noninterference.run(_cluster.node.port, seed, count, is_query_node=True)
    _cluster.leave_xa_mode()  # later tests of this cluster expect writes to pass through
    assert not report.failures, report.failures[0]
    assert report.answered > count // 4
