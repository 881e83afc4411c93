"""EXPLAIN speaks of the statement's own tables and keys, never of the engine's."""

from __future__ import annotations

import json
from typing import Any

import pytest

from fauna import database
from fauna.session.session import Session
from tests.unit.session.running import run_on

from .conftest import rows


@pytest.fixture
def shop(session: Session) -> Session:
    run_on(session, "CREATE TABLE c (id INT PRIMARY KEY, name VARCHAR(50), n INT, UNIQUE KEY u (n), KEY name_idx (name))")
    run_on(session, "CREATE TABLE o (id INT PRIMARY KEY, c_id INT, t INT, KEY fk (c_id))")
    run_on(session, "CREATE TABLE kid (id INT PRIMARY KEY, c_id INT, FOREIGN KEY (c_id) REFERENCES c (id))")
    return session


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("SELECT * FROM c WHERE id = 1", [(1, "SIMPLE", "c", "const", "PRIMARY", "")]),
        ("UPDATE c SET n = 5 WHERE name = 'x'", [(1, "SIMPLE", "c", "ref", "name_idx", "")]),
        ("UPDATE kid SET c_id = 5 WHERE id = 1", [(1, "SIMPLE", "kid", "const", "PRIMARY", "")]),
        ("SELECT * FROM c WHERE id > 1", [(1, "SIMPLE", "c", "range", "PRIMARY", "")]),
        ("SELECT * FROM c AS x WHERE x.name = 'x'", [(1, "SIMPLE", "x", "ref", "name_idx", "")]),
        ("SELECT * FROM c WHERE n = 2", [(1, "SIMPLE", "c", "const", "u", "")]),
        ("SELECT name FROM c WHERE name > 'a'", [(1, "SIMPLE", "c", "range", "name_idx", "Using index")]),
        ("SELECT * FROM c ORDER BY CONCAT(name, n)", [(1, "SIMPLE", "c", "ALL", None, "Using filesort")]),
        (
            "SELECT * FROM c JOIN o ON o.c_id = c.id WHERE c.name = 'x'",
            [(1, "SIMPLE", "c", "ref", "name_idx", ""), (1, "SIMPLE", "o", "ref", "fk", "")],
        ),
        (
            "SELECT * FROM c WHERE id IN (SELECT c_id FROM o)",
            [(1, "PRIMARY", "c", "const", "PRIMARY", ""), (2, "SUBQUERY", "o", "index", "fk", "Using index")],
        ),
        (
            "SELECT * FROM (SELECT c_id, SUM(t) s FROM o GROUP BY c_id) d JOIN c ON c.id = d.c_id",
            [
                (1, "PRIMARY", "<derived2>", "ALL", None, ""),
                (1, "PRIMARY", "c", "eq_ref", "PRIMARY", ""),
                (2, "DERIVED", "o", "index", "fk", ""),
            ],
        ),
        ("UPDATE c SET name = 'z' WHERE id = 1", [(1, "SIMPLE", "c", "const", "PRIMARY", "")]),
        ("DELETE FROM o WHERE c_id = 1", [(1, "SIMPLE", "o", "ref", "fk", "")]),
        ("INSERT INTO o SELECT id, n, 0 FROM c WHERE id > 1", [(1, "SIMPLE", "c", "range", "PRIMARY", "")]),
        ("SELECT 1", [(1, "SIMPLE", None, None, None, "No tables used")]),
    ],
)
def test_rows(shop: Session, statement: str, expected: list[tuple[object, ...]]) -> None:
    found = rows(shop, f"EXPLAIN {statement}")
    assert [(number, kind, table, access, key, extra) for number, kind, table, access, _, key, *_, extra in found] == expected


def test_a_key_that_is_searched_was_possible(shop: Session) -> None:
    assert rows(shop, "EXPLAIN SELECT * FROM c WHERE n = 2")[0][4] == "u"
    assert rows(shop, "EXPLAIN SELECT name FROM c ORDER BY name")[0][4] is None


def test_a_plan_in_json(shop: Session) -> None:
    [(told,)] = rows(shop, "EXPLAIN FORMAT=JSON SELECT * FROM c WHERE id = 1 AND n IN (SELECT c_id FROM o ORDER BY id LIMIT 2)")
    block = json.loads(str(told))["query_block"]
    table = block["nested_loop"][0]["table"]
    assert block["select_id"] == 1
    assert table == {
        "table_name": "c", "access_type": "const", "possible_keys": ["PRIMARY"], "key": "PRIMARY", "key_length": "4",
        "used_key_parts": ["id"], "ref": ["const"], "rows": 1, "filtered": 100,
    }  # fmt: skip
    assert block["subqueries"][0]["query_block"]["nested_loop"][0]["table"]["table_name"]


@pytest.fixture
def filled(shop: Session) -> Session:
    run_on(shop, "INSERT INTO c VALUES (1, 'a', 1), (2, 'a', 2), (3, 'b', 3)")
    run_on(shop, "INSERT INTO o VALUES (1, 1, 5), (2, 1, 6), (3, 1, 7), (4, 2, 5), (5, 3, 5)")
    return shop


def analyzed(session: Session, statement: str) -> dict[str, Any]:
    [(told,)] = rows(session, f"ANALYZE FORMAT=JSON {statement}")
    block: dict[str, Any] = json.loads(str(told))["query_block"]
    assert block["r_total_time_ms"] > 0
    return block


def test_rows_that_were_read_are_counted(filled: Session) -> None:
    found = analyzed(filled, "SELECT * FROM c JOIN o ON o.c_id = c.id WHERE c.name = 'a' AND o.t = 5")["nested_loop"]
    told = [[each["table"][name] for name in ("table_name", "r_loops", "r_rows", "r_filtered")] for each in found]
    assert told == [["c", 1, 2.0, 100.0], ["o", 2, 2.0, 50.0]]


def test_rows_of_a_derived_table_are_counted(filled: Session) -> None:
    block = analyzed(filled, "SELECT * FROM (SELECT c_id, SUM(t) FROM o GROUP BY c_id) AS d")
    inner = block["nested_loop"][0]["table"]["materialized"]["query_block"]["nested_loop"][0]["table"]
    assert (inner["table_name"], inner["r_rows"]) == ("o", 5.0)


def test_a_change_is_made(filled: Session) -> None:
    table = analyzed(filled, "UPDATE o SET t = 9 WHERE c_id = 1")["table"]
    assert (table["update"], table["table_name"], table["r_rows"]) == (1, "o", 3.0)
    assert analyzed(filled, "DELETE FROM o WHERE id = 5")["table"]["delete"] == 1
    assert rows(filled, "SELECT COUNT(*), SUM(t = 9) FROM o")[0][0] == 4


def test_analyze_as_rows(filled: Session) -> None:
    [found] = rows(filled, "ANALYZE SELECT * FROM o WHERE t = 5")
    assert (found[2], found[3], found[8], found[9], found[11]) == ("o", "ALL", "5", "5.00", 60.0)


def test_set_operations_in_json(shop: Session) -> None:
    [(told,)] = rows(shop, "EXPLAIN FORMAT=JSON SELECT id FROM c UNION SELECT id FROM o")
    assert len(json.loads(str(told))["query_block"]["union_result"]["query_specifications"]) == 2


def test_what_is_known_of_keys_and_rows_is_told(filled: Session) -> None:
    assert rows(filled, "EXPLAIN SELECT * FROM o WHERE t = 5")[0][6:9] == (None, None, "5")
    assert rows(filled, "EXPLAIN SELECT * FROM o WHERE id = 5")[0][6:9] == ("4", "const", "1")
    assert rows(filled, "ANALYZE SELECT * FROM o WHERE c_id = 1")[0][6:10] == ("5", "const", None, "3.00")


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("SELECT * FROM c AS x JOIN o ON o.c_id = x.id WHERE x.name = 'a'", ["const", "{}.x.id"]),
        ("SELECT * FROM o LEFT JOIN c ON c.id = o.c_id + 1", [None, "func"]),
        ("SELECT * FROM o LEFT JOIN pair ON a = o.t AND 3 = b", [None, "{}.o.t,const"]),
        ("SELECT * FROM (SELECT c_id, SUM(t) FROM o GROUP BY c_id) d JOIN c ON c.id = d.c_id", [None, "d.c_id", None]),
        ("SELECT (SELECT MAX(t) FROM o WHERE c_id = c.n) FROM c WHERE id > 1", [None, "{}.c.n"]),
        ("SELECT * FROM o WHERE c_id IN (1, 2)", [None]),
        ("UPDATE c SET n = 5 WHERE name = 'x'", ["const"]),
        ("DELETE FROM o WHERE id = 1", ["const"]),
    ],
)
def test_what_a_key_is_compared_with(shop: Session, statement: str, expected: list[str | None]) -> None:
    run_on(shop, "CREATE TABLE pair (a INT, b INT, v INT, PRIMARY KEY (a, b))")
    assert [row[7] for row in rows(shop, f"EXPLAIN {statement}")] == [each and each.format(shop.database) for each in expected]


def test_no_share_of_rows_is_guessed(filled: Session) -> None:
    assert rows(filled, "EXPLAIN EXTENDED SELECT * FROM o WHERE t = 5")[0][9] == 100.0
    table = analyzed(filled, "SELECT * FROM o WHERE c_id = 1 AND t > 5")["nested_loop"][0]["table"]
    assert (table["ref"], table["filtered"], round(table["r_filtered"])) == (["const"], 100, 67)


def test_the_engine_s_own_queries_are_not_told(shop: Session) -> None:
    run_on(shop, "CREATE FULLTEXT INDEX words ON c (name)")
    found = rows(shop, "EXPLAIN SELECT * FROM c WHERE MATCH (name) AGAINST ('lamp')")
    assert [row[:4] for row in found] == [(1, "SIMPLE", "c", "fulltext")]
    found = rows(shop, "EXPLAIN SELECT id FROM c WHERE id = 1 UNION SELECT id FROM o")
    assert [row[:3] for row in found] == [(1, "PRIMARY", "c"), (2, "UNION", "o")]


def test_joins_that_are_changed_and_sorted_in_json(shop: Session) -> None:
    def block(statement: str) -> Any:
        return json.loads(str(rows(shop, f"EXPLAIN FORMAT=JSON {statement}")[0][0]))["query_block"]

    joined = block("UPDATE c JOIN o ON o.c_id = c.id SET n = 1 WHERE o.id = 4")["nested_loop"]
    assert [each["table"]["table_name"] for each in joined] == ["o", "c"]
    assert block("SELECT * FROM o ORDER BY t")["nested_loop"][0]["read_sorted_file"]["filesort"]["table"]["table_name"] == "o"


def test_a_right_join_has_the_plan_of_the_mirrored_left_join():
    """A RIGHT JOIN is run as the LEFT JOIN that it equals, so that it can use the left table's indexes."""
    with database.connect(path=":memory:", database="d") as db:
        db.execute("CREATE TABLE u (id INT PRIMARY KEY, mail VARCHAR(40), g INT, KEY by_mail (mail))")
        db.execute("CREATE TABLE o (id INT PRIMARY KEY, mail VARCHAR(40))")
        right, left = [
            [(row.table, row.key) for row in db.query(f"EXPLAIN SELECT SUM(g) FROM {join} ON o.mail = u.mail")]
            for join in ("u RIGHT JOIN o", "o LEFT JOIN u")
        ]
        assert right == left == [("o", None), ("u", "by_mail")]
