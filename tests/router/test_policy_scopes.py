"""Names, scopes and character sets in statements on tables with row policies."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest

from tests.harness.statements import run
from tests.router.cluster import Cluster
from tests.router.refusals import errno

POLICIES = {
    "o": "USING (EXISTS (SELECT 1 FROM mem WHERE mem.t = o.t AND login = CURRENT_USER()))",
    "city": "USING (name <> '秘密' AND CONCAT(id, 'X') LIKE '%x')",
    "called": "USING (id = one())",
    "stamped": "USING (at < '2020-01-01')",
    "typed": "USING (city <> 'no' AND uu IS NOT NULL)",
}
SETUP = (
    "CREATE DATABASE rw", "CREATE DATABASE rw2", "USE rw", "CREATE USER reader IDENTIFIED BY 'pw'",
    "CREATE TABLE mem AS SELECT 'reader@%' AS login, 1 AS t", "CREATE TABLE sec AS SELECT 'HIDDEN' AS s",
    "CREATE TABLE o (id INT PRIMARY KEY, t INT, s VARCHAR(9))", "INSERT INTO o VALUES (1, 1, 'a'), (2, 1, 'b'), (3, 2, 'HIDDEN')",
    "CREATE TABLE pub AS SELECT id, 'p' AS s FROM o", "CREATE TABLE rw2.o AS SELECT 1 AS id",
    "CREATE TABLE city (id INT, name VARCHAR(9)) PARTITION BY HASH (id) PARTITIONS 2", "INSERT INTO city VALUES (1, 'a'), (2, '秘密')",
    "CREATE TABLE stamped (n INT, at TIMESTAMP NULL ON UPDATE NOW())", "INSERT INTO stamped VALUES (1, '2010-01-01')",
    "CREATE TABLE typed (city VARCHAR(9), uu UUID)", "INSERT INTO typed VALUES ('a', UUID())",
    "CREATE TABLE called (id INT PRIMARY KEY) AS SELECT id FROM o", "CREATE FUNCTION one() RETURNS INT RETURN 1",
    "CREATE SQL SECURITY INVOKER VIEW ranked AS SELECT id, RANK() OVER (ORDER BY id) AS r FROM called WHERE id = 3",
    *[f"CREATE POLICY p ON {name} {condition}" for name, condition in POLICIES.items()],
    *[f"ALTER TABLE {name} ENABLE ROW LEVEL SECURITY" for name in POLICIES],
    "CREATE SQL SECURITY INVOKER VIEW down AS SELECT id FROM o ORDER BY id DESC",
    "CREATE SQL SECURITY INVOKER VIEW top AS SELECT id FROM o ORDER BY id DESC LIMIT 1",
    "CREATE SQL SECURITY INVOKER VIEW listed AS SELECT table_name FROM information_schema.tables",
    "CREATE SQL SECURITY INVOKER VIEW members AS SELECT * FROM mem", "CREATE TABLE acct (id INT, admin INT DEFAULT 0)",
    *[f"GRANT SELECT, INSERT, UPDATE, DELETE ON {name} TO reader" for name in (*POLICIES, "pub", "down", "top", "members", "listed", "ranked")],
    "GRANT EXECUTE ON FUNCTION one TO reader",
    "GRANT SELECT ON mem TO reader", "GRANT ALL ON rw2.* TO reader", "GRANT INSERT (id) ON acct TO reader",
)  # fmt: skip


@pytest.fixture(scope="module")
def root(_cluster: Cluster) -> Iterator[pymysql.Connection]:
    _cluster.forget_other_nodes()
    with _cluster.node.connect() as connection:
        run(connection, *SETUP)
        yield connection
        run(connection, "DROP DATABASE rw", "DROP DATABASE rw2", "DROP USER reader")


@pytest.fixture
def reader(_cluster: Cluster, root: pymysql.Connection) -> Iterator[pymysql.Connection]:
    """A tenant's connection, whose changes are rolled back."""
    with _cluster.node.connect(user="reader", password="pw", database="rw", autocommit=False, local_infile=True) as connection:
        yield connection
        connection.rollback()


@pytest.mark.parametrize(
    ("expected", "text"),
    [
        (1369, "UPDATE o SET t = 2, s = (SELECT COUNT(*) FROM o x)"),
        (1369, "UPDATE o SET t = 2 WHERE id IN (SELECT id FROM down)"),
        (1369, "UPDATE stamped SET n = 2"),
        (1235, "CREATE TABLE rw2.log (who TEXT DEFAULT (CURRENT_USER()))"),
        (1748, "INSERT INTO city PARTITION (p0) VALUES (9, NULL)"),
        (1369, "UPDATE o SET t = 1, t = 2"),
        (1369, "UPDATE o AS city SET city.t = 2"),
        (1369, "UPDATE typed SET city = 'no'"),
    ],
)
def test_refused(reader: pymysql.Connection, expected: int, text: str) -> None:
    assert errno(reader, text) == expected


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        (["WITH sec AS (SELECT 1) SELECT * FROM sec"], [(1,)]),
        (["WITH sec AS (SELECT 1 x) SELECT * FROM (WITH b AS (SELECT * FROM sec) SELECT * FROM b) d"], [(1,)]),
        (["WITH o AS (SELECT 1 x) SELECT * FROM o"], [(1,)]),
        (["WITH o AS (SELECT 1) SELECT COUNT(*) FROM rw.o"], [(2,)]),
        (["DELETE FROM pub WHERE id IN (WITH down AS (SELECT 7 id) SELECT id FROM down)", "SELECT ROW_COUNT()"], [(0,)]),
        (["UPDATE o mem SET s = 'z'", "SELECT ROW_COUNT()"], [(2,)]),
        (["DELETE mem FROM o mem JOIN pub USING (id)", "SELECT ROW_COUNT()"], [(2,)]),
        (["SELECT (SELECT COUNT(*) FROM rw2.o WHERE rw.o.id = rw2.o.id) FROM rw.o"], [(1,), (0,)]),
        (["SELECT * FROM listed WHERE table_name IN ('pub', 'sec')"], [("pub",)]),
        (["USE rw2", "WITH a AS (SELECT 1), b AS (WITH c AS (SELECT * FROM a) SELECT * FROM c) SELECT * FROM b"], [(1,)]),
        (["SELECT rw.o.id FROM rw.o WHERE id IN (SELECT x.id FROM rw2.o x)"], [(1,)]),
        (["SELECT id, RANK() OVER (ORDER BY id) FROM called WHERE id = 3"], []),
        (["SELECT * FROM ranked"], []),
        (["SELECT * FROM down"], [(2,), (1,)]),
        (["SELECT * FROM top WHERE 1 / id"], [(2,)]),
        (["UPDATE o JOIN pub ON o.id = pub.id SET o.s = pub.s", "SELECT ROW_COUNT()"], [(2,)]),
        (["DELETE o FROM o JOIN pub ON o.id = pub.id", "SELECT ROW_COUNT()"], [(2,)]),
        (["UPDATE o SET s = (SELECT COUNT(*) FROM o x)", "SELECT s FROM o"], [("2",), ("2",)]),
        (["UPDATE typed SET city = 'b', uu = '123e4567e89b12d3a456426614174000'", "SELECT city FROM typed"], [("b",)]),
        *[
            ([f"SET {setting}", "SELECT id FROM city"], [(1,)])
            for setting in ("NAMES latin1", "character_set_connection = ascii", "NAMES utf8mb4 COLLATE utf8mb4_bin")
        ],
    ],
    ids=lambda value: value[0][:50] if value and isinstance(value[0], str) else "",
)
def test_answered(reader: pymysql.Connection, statements: list[str], expected: list[Any]) -> None:
    assert list(run(reader, *statements)) == expected


def test_a_column_keeps_its_name(reader: pymysql.Connection) -> None:
    with reader.cursor() as cursor:
        cursor.execute("SELECT (SELECT MAX(id) FROM o), rw.o.id FROM o")
        assert [each[0] for each in cursor.description] == ["(SELECT MAX(id) FROM o)", "id"]


def test_load_data_needs_the_privileges_of_an_insert(reader: pymysql.Connection, tmp_path: Path) -> None:
    (tmp_path / "rows").write_text("1\t1\n")
    load = f"LOAD DATA LOCAL INFILE '{tmp_path}/rows' INTO TABLE"
    assert errno(reader, f"{load} acct (id, admin)") == errno(reader, f"{load} acct (id, @a) SET admin = 1") == 1143
    assert errno(reader, f"{load} members") == 1356
    assert reader.cursor().execute(f"{load} acct (id, @a)") == 1
