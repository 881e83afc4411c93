"""Very long generated statements give the same results as on MariaDB."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pymysql
import pytest
from pymysql.cursors import Cursor

from fauna.parser.long_lists import LISTED_MIN
from tests.drivers.conftest import DATABASE
from tests.harness import Server


@pytest.fixture
def cursor(database: Server) -> Iterator[Cursor]:
    with contextlib.closing(database.connect(database=DATABASE)) as connection, connection.cursor() as cursor:
        cursor.execute(
            "CREATE TABLE item (id INT PRIMARY KEY, v INT, s VARCHAR(20), d DECIMAL(10,2), t DATE, b VARBINARY(20), KEY (v), KEY (s))"
        )
        rows = [(i, i % 10 if i % 7 else None, f"s{i}", i / 4, f"2024-01-{i % 28 + 1:02d}", b"\xff%d" % i) for i in range(1, 101)]
        cursor.executemany("INSERT INTO item VALUES (%s, %s, %s, %s, %s, %s)", rows)
        yield cursor


def count(cursor: Cursor, condition: str, *args: object) -> int:
    cursor.execute(f"SELECT COUNT(*) FROM item WHERE {condition}", args or None)
    row = cursor.fetchone()
    assert row is not None
    return int(row[0])


def listed(form: str, numbers: range) -> str:
    return ", ".join(form.format(i) for i in numbers)


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        (f"id IN ({listed('{}', range(50, 5000))})", 51),
        (f"id NOT IN ({listed('{}', range(50, 5000))})", 49),
        (f"id IN ({listed('{}', range(50, 5000))}, NULL)", 51),
        (f"id NOT IN ({listed('{}', range(50, 5000))}, NULL)", 0),
        (f"v IN ({listed('{}', range(5, 500))})", 43),
        (f"s IN ({listed(chr(39) + 'S{}' + chr(39), range(50, 2000))})", 51),
        (f"s COLLATE utf8mb4_bin IN ({listed(chr(39) + 'S{}' + chr(39), range(50, 2000))})", 0),
        (f"d IN ({listed('{}.5', range(0, 1000))})", 25),
        (f"d IN ({listed('{}', range(0, 1000))})", 25),
        (f"id IN ({listed(chr(39) + '{}' + chr(39), range(50, 500))})", 51),
        (f"t IN ({listed(chr(39) + '2024-01-{:02d}' + chr(39), range(1, 10))}, {listed(chr(39) + '2025-01-01' + chr(39), range(200))})", 35),
        (f"b IN ({listed('x' + chr(39) + 'ff3{}' + chr(39), range(1, 9))}, {listed('x' + chr(39) + '00{:02d}' + chr(39), range(99))})", 8),
        (f"(id, s) IN ({listed('({0}, ' + chr(39) + 's{0}' + chr(39) + ')', range(50, 1200))})", 51),
        (f"(id, v) NOT IN ({listed('({0}, {0})', range(1, 1200))})", 78),
        (f"(id, v) IN ({listed('({0}, NULL)', range(1, 1200))})", 0),
        (" OR ".join(f"id = {i}" for i in range(50, 2000)), 51),
        (" OR ".join(f"(id = {i} AND s = 's{i}')" for i in range(50, 1500)), 51),
        (" AND ".join(f"id <> {i}" for i in range(50, 1500)), 49),
        ("NOT (" + " OR ".join(f"id = {i}" for i in range(50, 1500)) + ")", 49),
        ("(" * 100 + "id = 5" + ")" * 100, 1),
        (f"id = {'ABS(' * 100}-5{')' * 100}", 1),
    ],
    ids=lambda value: str(value)[:24],
)  # fmt: skip
def test_conditions(cursor: Cursor, condition: str, expected: int) -> None:
    assert count(cursor, condition) == expected
    assert count(cursor, condition) == expected, "by the plan that was kept"


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("SELECT " + " + ".join(["1"] * 250), 250),
        ("SELECT " + " - ".join(["1"] * 400), -398),
        ("SELECT COUNT(*) FROM (" + " UNION ".join(f"SELECT {i % 200}" for i in range(600)) + ") x", 200),
        ("SELECT COUNT(*) FROM (" + " UNION ALL ".join(f"SELECT {i % 200}" for i in range(1200)) + ") x", 1200),
        ("SELECT SUM(`0`) FROM (VALUES " + listed("({}, 'x')", range(600)) + ") x", sum(range(600))),
        ("SELECT LENGTH(CONCAT(" + ", ".join(["'ab'"] * 1500) + "))", 3000),
        ("SELECT COALESCE(" + "NULL, " * 1500 + "7)", 7),
        ("SELECT GREATEST(" + listed("{}", range(1500)) + ")", 1499),
        ("SELECT SUM(CASE id " + " ".join(f"WHEN {i} THEN {i * 2}" for i in range(3000)) + " END) FROM item", 10100),
        ("SELECT COUNT(*) FROM item i0 " + " ".join(f"JOIN item i{i} ON i{i}.id = i0.id" for i in range(1, 61)), 100),
    ],
    ids=lambda value: str(value)[:24],
)
def test_queries(cursor: Cursor, query: str, expected: int) -> None:
    cursor.execute(query)
    assert [int(value) for (value,) in cursor.fetchall()] == [expected]


def test_the_name_of_a_column_with_a_list(cursor: Cursor) -> None:
    items = ",".join(map(str, range(100, 250)))
    for wanted in (0, 1):
        cursor.execute(f"SELECT id IN ({items}) FROM item WHERE id = 1 UNION SELECT 1 IN ({items},1)")
        assert cursor.description[0][0].startswith("id IN (100,101,102,")
        cursor.execute(f"SELECT {wanted} IN ({'0,' * 150}0) AS x, {wanted} IN ({'1,' * 120}1)")
        assert cursor.fetchone() == (1 - wanted, wanted)


def test_an_update_of_thousands_of_branches(cursor: Cursor) -> None:
    """Django's bulk_update."""
    branches = " ".join(f"WHEN id = {i} THEN 'n{i}'" for i in range(1, 3001))
    cursor.execute(f"UPDATE item SET s = CASE {branches} ELSE NULL END WHERE id IN ({listed('{}', range(1, 3001))})")
    assert cursor.rowcount == 100
    assert count(cursor, "s = CONCAT('n', id)") == 100


def test_an_insert_of_a_hundred_thousand_rows(cursor: Cursor) -> None:
    cursor.execute("CREATE TABLE many (id INT PRIMARY KEY, s VARCHAR(10))")
    cursor.execute("INSERT INTO many VALUES " + listed("({0}, 'x{0}')", range(100_000)))
    assert cursor.rowcount == 100_000
    cursor.execute(f"SELECT COUNT(*) FROM many WHERE id IN ({listed('{}', range(50_000, 150_000))})")
    assert cursor.fetchone() == (50_000,)


def test_too_many_tables_in_a_join(cursor: Cursor) -> None:
    joins = " ".join(f"JOIN item i{i} ON i{i}.id = i0.id" for i in range(1, 70))
    with pytest.raises(pymysql.OperationalError) as caught:
        cursor.execute(f"SELECT COUNT(*) FROM item i0 {joins}")
    assert caught.value.args[0] == 1116


# IN lists in a table's definition work at and above the length from which queries pass them as one parameter.
VALUES = {"INT": "{}", "VARCHAR(9)": "'c{}'", "DECIMAL(9,2)": "{}.5", "DATE": "'{}-01-31'"}


@pytest.mark.parametrize(("sql_type", "count"), [*[(each, LISTED_MIN) for each in VALUES], ("INT", 1100)])
def test_checks_generated_columns_and_defaults(server, sql_type, count):
    *values, other = [VALUES[sql_type].format(1000 + number) for number in range(count + 1)]
    listed, pairs = ", ".join(values), ", ".join(f"({each}, 1)" for each in values[:LISTED_MIN])
    with server.database("lists"):
        server.query(
            f"CREATE TABLE lists.t (id INT, a {sql_type} CHECK (a IN ({listed})), b {sql_type}, "
            f"g INT AS (b NOT IN ({listed})) STORED, r INT AS ((b, id) IN ({pairs})), d INT DEFAULT (b IN ({listed})), KEY (r))"
        )
        server.query(f"INSERT INTO lists.t (id, a, b) VALUES (1, {values[-1]}, {values[7].upper()}), (2, NULL, {other})")
        server.query(f"ALTER TABLE lists.t ADD v INT AS (b IN ({listed}, NULL)), FORCE")
        assert server.query("SELECT g, r, d, v FROM lists.t ORDER BY id") == ((0, 1, 1, 1), (1, 0, 0, None))
        with pytest.raises(pymysql.OperationalError, match="4025"):
            server.query(f"UPDATE lists.t SET a = {other}")


def test_a_list_partition(server):
    listed = ", ".join(map(str, range(250)))
    with server.database("lists"):
        server.query(f"CREATE TABLE lists.t (a INT) PARTITION BY LIST (a) (PARTITION p VALUES IN ({listed}))")
        server.query("INSERT IGNORE INTO lists.t VALUES (249), (250)")
        assert server.query("SELECT a FROM lists.t PARTITION (p)") == ((249,),)
