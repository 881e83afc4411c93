"""A statement has one answer on a query node, whichever engine computes it; ordinary statements still pass through."""

from __future__ import annotations

import itertools
from collections import Counter
from contextlib import closing
from random import Random

import mysql.connector
import pytest

from tests.extent import extent
from tests.generators import one_answer
from tests.generators.one_answer_grammar import Grammar
from tests.harness.statements import errno
from tests.router.cluster import sharded_cluster
from tests.router.shards.support import answer, run

TABLE = (
    "CREATE TABLE item (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, n INT, price DECIMAL(10,2), name VARCHAR(20), "
    "mail VARCHAR(40) COLLATE utf8mb4_0900_ai_ci, old VARCHAR(9) CHARSET latin1, y YEAR, active BIT(1), doc JSON, "
    "at DATETIME(3), made TIMESTAMP DEFAULT CURRENT_TIMESTAMP, g GEOMETRY, KEY (n), KEY (at))",
    "INSERT INTO item (n, price, name, y, at) VALUES (1, 2.5, 'a_b', 2001, '2020-01-01 10:00:00.123'), (0, 1, 'x', NULL, NULL), "
    "(2, 1, 'x', NULL, NULL)",
)
ORDINARY = (
    "SELECT name FROM item WHERE id = 1", "SELECT * FROM item WHERE id = '1' LIMIT 1", "SELECT 1", "SELECT NOW(6), UUID()",
    "SELECT DISTINCT name FROM item WHERE id BETWEEN 1 AND 100 ORDER BY name", "SELECT SUM(n), AVG(price) FROM item",
    "SELECT COUNT(*) AS `count` FROM item WHERE at >= '2020-01-01' AND made < NOW() AND active = 1 AND price > 1.5",
    "SELECT id FROM item WHERE mail = 'a@b' OR name LIKE 'a%' OR LOWER(name) IN ('x', 'y') ORDER BY at DESC, 1 LIMIT 5 OFFSET 1",
    f"SELECT id FROM item WHERE id IN ({', '.join(map(str, range(200)))}) FOR UPDATE",
    "SELECT a.name, COALESCE(SUM(b.price * b.n), 0) AS total FROM item a LEFT JOIN item b ON b.n = a.id GROUP BY a.name "
    "HAVING total > 0 ORDER BY total",
    "SELECT COUNT(DISTINCT a.n) FROM item a JOIN item b USING (id) WHERE (a.id, a.n) IN ((1, 1), (2, 2))",
    "SELECT id FROM item a WHERE EXISTS (SELECT * FROM item WHERE n = a.id) AND n IN (SELECT n FROM item) AND doc->>'$.a' IS NULL",
    "SELECT id FROM item WHERE n = (SELECT MAX(n) FROM item) UNION SELECT id FROM item",
    "INSERT INTO item (n, price, name, active, doc, at) VALUES (5, 1.50, 'b', TRUE, '{}', '2024-01-01 00:00:00.123456'), "
    "(-1, NULL, NULL, 0, NULL, NOW())",
    "INSERT INTO item (id, n, at) VALUES (1, 1, NOW()) ON DUPLICATE KEY UPDATE n = n + VALUES(n), at = VALUES(at)",
    "INSERT INTO item (id, name) VALUES (DEFAULT, 'r') RETURNING id, made", "INSERT INTO item (n) SELECT n + 1 FROM item",
    "UPDATE item SET n = n + 1, price = price - 0.25, name = 'c' WHERE id = 1",
    "UPDATE item SET n = CASE WHEN id = 1 THEN 5 ELSE n END WHERE id IN (1, 2)", "DELETE FROM item WHERE id = 2 RETURNING *",
    "EXPLAIN SELECT * FROM item",
)  # fmt: skip
DIFFERING = (
    "SELECT SUM(n / 3) * 3 FROM item GROUP BY name ORDER BY name", "SELECT AVG(n) * 1e0 FROM item",
    r"SELECT COUNT(*) FROM item WHERE name LIKE 'a\_b' ESCAPE ''", "SELECT COUNT(*) FROM item WHERE y IN (SELECT n FROM item)",
    "SELECT JSON_ARRAY(MAX(JSON_OBJECT('n', n))) FROM item", "SELECT id FROM item WHERE n = 1.5",
    "SELECT id FROM item WHERE at = '2020-01-01 10:00:00.1234'", "SELECT id FROM item WHERE old = '中'",
    "SELECT GROUP_CONCAT(id ORDER BY y, id) FROM item", "SELECT * FROM thirds", "DELETE FROM item WHERE id = 'x'",
)  # fmt: skip


@pytest.fixture
def item(client):
    run(client, *TABLE, "CREATE VIEW thirds AS SELECT AVG(n) * 1e0 AS third FROM item")


def passed(connection) -> int:
    with connection.cursor() as cursor:
        cursor.execute("SHOW STATUS LIKE 'Fauna_passed_through_statements'")
        return int(cursor.fetchall()[0][1])


@pytest.mark.parametrize("mode", ["DEFAULT", "'TRADITIONAL,ONLY_FULL_GROUP_BY'"])
def test_ordinary_statements_pass_through(group, client, item, mode):
    group.leave_xa_mode()
    run(client, f"SET sql_mode = {mode}")
    planned = []
    for text in ORDINARY:
        before = passed(client)
        run(client, text)
        planned += [text] * (passed(client) == before)
    assert planned == []


def test_the_route_does_not_change_an_answer(client, item):
    routed = [answer(client, text) for text in DIFFERING]
    run(client, "SET plan_all_statements = ON")
    assert routed == [answer(client, text) for text in DIFFERING]


def test_each_execution_is_judged_by_its_values_and_types(group, client, item):
    """Enough executions come first for a relay thread to take over."""
    for number in range(100):
        assert run(client, f"SELECT COUNT(*) FROM item WHERE n = '{number % 2 + 1}'") == [(1,)]
    assert run(client, "SELECT COUNT(*) FROM item WHERE n = '1.5'") == [(0,)]
    node = group.node
    address = {"host": node.host, "port": node.port, "user": node.user, "password": node.password, "database": "relay"}
    with mysql.connector.connect(**address, autocommit=True, use_pure=True, collation="utf8mb4_general_ci") as binary:
        with binary.cursor(prepared=True) as cursor:

            def count(query: str, value: object) -> int:
                cursor.execute(query, [value])
                return cursor.fetchall()[0][0]

            query = "SELECT COUNT(*) FROM item WHERE n = ?"
            assert [count(query, value) for value in [1] * 100 + [1.5, "1.5", "2", 2.0]] == [1] * 100 + [0, 0, 1, 1]
            assert count("SELECT COUNT(*) FROM item WHERE old = ?", "中") == 0


@pytest.mark.parametrize(
    "column",
    [
        "x VARCHAR(40) AS (LOWER(CONCAT(name, '@', n))) STORED UNIQUE", "x DECIMAL(10,2) AS (ROUND(price * (1 - n / 100), 2))",
        "x VARCHAR(20) AS (doc->>'$.name')", "x INT AS (JSON_VALUE(doc, '$.n')) STORED", "x DATE AS (DATE(at))",
        "x INT AS (IF(made IS NULL, 1, NULL))", "x TEXT CHECK (JSON_VALID(x))", "x INT UNSIGNED CHECK (x >= 0 AND x % 5 = 0)",
        "CHECK (TRIM(mail) <> '' AND mail LIKE '%@%' OR mail IS NULL)", "CHECK (name REGEXP '^[a-z_]+$' AND at > '2000-01-01')",
        "CHECK (name IN ('a_b', 'x') AND CHAR_LENGTH(name) BETWEEN 1 AND 9 AND price > 0.001)", "x POINT AS (POINT(n, price))",
    ],
)  # fmt: skip
def test_usual_generated_columns_and_checks_are_accepted(client, column):
    run(client, TABLE[0].replace("KEY (n)", column))


@pytest.mark.parametrize(
    "column",
    [
        "x DATE AS (DATE(made)) STORED", "x DATETIME AS (CONVERT_TZ(at, '+00:00', name))", "x GEOMETRY AS (UNHEX(name)) STORED",
        "x VARCHAR(9) COLLATE utf8mb4_0900_as_cs CHECK (x REGEXP '^[A-Z]+$')", "x TEXT AS (EXTRACTVALUE(name, '/a'))",
        "x TEXT AS (REGEXP_REPLACE(name, '(a)', '$1'))",
    ],
)  # fmt: skip
def test_other_generated_columns_and_checks_are_refused(client, item, column):
    assert errno(client, f"ALTER TABLE item ADD {column}") == 1235


def test_a_generated_column_has_the_query_nodes_value(client):
    columns = "(n INT, v VARCHAR(9) AS (COALESCE(n, 2.50)), j TEXT AS (JSON_OBJECT('paid', TRUE)))"
    run(client, f"CREATE TABLE kept {columns}", f"CREATE TEMPORARY TABLE computed {columns}")
    for table in ("kept", "computed"):
        run(client, f"INSERT INTO {table} (n) VALUES (10), (NULL)")
        assert run(client, f"SELECT v, j FROM {table} ORDER BY v") == [("10", '{"paid": true}'), ("2.50", '{"paid": true}')]


def test_a_nested_geometry_never_reaches_a_spatial_key(client):
    nested = f"x'00000000{'010700000001000000' * 50_000}0101000000{'00' * 16}'"
    run(client, "CREATE TABLE shape (id INT PRIMARY KEY, g GEOMETRY NOT NULL, SPATIAL KEY (g))")
    run(client, "CREATE TABLE bytes (id INT PRIMARY KEY, b LONGBLOB NOT NULL)", f"INSERT INTO bytes VALUES (1, {nested})")
    assert (
        errno(client, f"INSERT INTO shape VALUES (1, {nested})") == errno(client, "INSERT INTO shape SELECT * FROM bytes") == 1416
    )
    assert errno(client, "ALTER TABLE bytes MODIFY b GEOMETRY NOT NULL, ADD SPATIAL KEY (b)") == 1235
    assert errno(client, "ALTER TABLE bytes ADD g GEOMETRY NOT NULL DEFAULT (b), ADD SPATIAL KEY (g)") == 1235


@pytest.mark.parametrize(
    "column",
    ["CHAR(8) COLLATE utf8mb4_0900_ai_ci", "CHAR(8) COLLATE utf8mb4_0900_as_ci", "CHAR(8) COLLATE utf8mb4_nopad_bin",
     "VARCHAR(8) COLLATE utf8mb4_0900_as_cs", "VARCHAR(8) COLLATE utf8mb4_bin", "VARBINARY(8)"],
)  # fmt: skip
def test_an_index_finds_what_a_scan_does(client, column):
    texts = ["a", "A", "ä", "b", "ss", "ß", "Straße", "Strasse", "a\t", "é", "e\u0301", "", "a b", "abcdefgh", "ABCDEFGH", "中"]
    rows = ", ".join([f"({number}, '{text}', '{text}')" for number, text in enumerate(texts + [f"z{n}" for n in range(200)])])
    run(client, f"CREATE TABLE t (id INT PRIMARY KEY, keyed {column}, plain {column}, KEY (keyed))", f"INSERT t VALUES {rows}")
    tests = [f"= '{text}'" for text in texts] + ["IN ('ß', 'A')", "BETWEEN 'A' AND 'a'", "BETWEEN 'a' AND 'ä'", "< 'a\t'"]
    tests.append(f"IN ('ss', {', '.join([repr(f'y{n}') for n in range(300)])})")
    for is_planned, test in itertools.product((False, True), tests):
        run(client, f"SET plan_all_statements = {is_planned}")
        found = [sorted(run(client, f"SELECT id FROM t WHERE {name} {test}")) for name in ("keyed", "plain")]
        assert found[0] == found[1], (is_planned, test)


def test_a_foreign_key_that_innodb_would_misread_is_refused(client):
    run(client, "CREATE TABLE parent (code CHAR(4) PRIMARY KEY) COLLATE utf8mb4_0900_ai_ci")
    child = "CREATE TABLE child (code {}, FOREIGN KEY (code) REFERENCES parent (code)) COLLATE utf8mb4_0900_ai_ci"
    assert errno(client, child.format("VARCHAR(4)")) == 1235
    run(client, child.format("CHAR(6)"), "SET foreign_key_checks = 0", "DROP TABLE parent")
    assert errno(client, "CREATE TABLE parent (code VARCHAR(4) PRIMARY KEY) COLLATE utf8mb4_0900_ai_ci") == 1235


def test_a_utf8mb3_client_keeps_four_byte_characters(client, item):
    run(client, "SET NAMES utf8mb3")
    for is_planned in (False, True):
        run(client, f"SET plan_all_statements = {is_planned}", f"UPDATE item SET name = '😀{is_planned}' WHERE id = 1")
        assert run(client, "SELECT name FROM item WHERE id = 1") == [(f"😀{is_planned}",)]


def test_a_view_needs_its_definers_privileges_on_both_routes(client, item):
    run(client, "CREATE OR REPLACE USER author", "GRANT SELECT ON item TO author")
    assert run(client, "CREATE DEFINER = author VIEW v AS SELECT id FROM item", "SELECT COUNT(*) FROM v") == [(3,)]
    run(client, "REVOKE SELECT ON item FROM author")
    assert errno(client, "SELECT COUNT(*) FROM v") == 1356
    run(client, "DROP USER author")


PAGED = (
    "CREATE TABLE post (id INT PRIMARY KEY, topic INT, day INT, votes INT, slug INT UNIQUE, KEY (topic, day), KEY (day))",
    "INSERT INTO post SELECT seq, seq % 3, seq * 7 % 5, seq * 11 % 4, IF(seq % 2, NULL, seq) FROM seq_1_to_90",
    "CREATE TABLE tag (post INT, name INT, KEY (post)) SELECT seq % 40 + 1 AS post, seq AS name FROM seq_1_to_90",
    "CREATE VIEW posts AS SELECT * FROM post",
    "CREATE VIEW tagged AS SELECT id, votes, name FROM post JOIN tag ON tag.post = post.id",
)


@pytest.mark.parametrize(
    ("query", "passes"),
    [
        ("SELECT id FROM post ORDER BY votes", True), ("SELECT * FROM post ORDER BY day DESC", True),
        ("SELECT id, votes v FROM post p WHERE topic = 1 ORDER BY v DESC, -day", True), ("SELECT id, votes FROM post ORDER BY 2", True),
        ("SELECT id FROM post ORDER BY slug", True), ("SELECT name FROM tag ORDER BY post DIV 9", True),
        ("SELECT id, name FROM post LEFT JOIN tag ON tag.post = post.id ORDER BY votes", True),
        ("SELECT post FROM tag GROUP BY post ORDER BY COUNT(*)", True), ("SELECT DISTINCT votes, id DIV 2 FROM post ORDER BY votes", True),
        ("SELECT votes, id FROM post UNION SELECT day, id FROM post ORDER BY votes", True), ("SELECT id FROM posts ORDER BY votes", False),
        ("SELECT id, name FROM tagged ORDER BY votes", True),
    ],
)  # fmt: skip
def test_pages_of_equal_values_neither_repeat_nor_skip_rows(group, client, query, passes):
    group.leave_xa_mode()
    whole, before = run(client, *PAGED, query), passed(client)
    pages = [run(client, f"{query} LIMIT 7{f' OFFSET {offset}' * bool(offset)}") for offset in range(0, len(whole), 7)]
    assert Counter(itertools.chain(*pages)) == Counter(whole)
    assert passed(client) - before == len(pages) * passes


def test_a_page_still_follows_an_index(group, client):
    group.leave_xa_mode()
    run(
        client,
        *PAGED,
        "INSERT INTO post (id, topic, day) SELECT seq, seq % 3, seq % 50 FROM seq_100_to_3000",
        "ANALYZE TABLE post",
    )
    for query in (
        "SELECT * FROM post ORDER BY day DESC LIMIT 5", "SELECT * FROM post ORDER BY topic LIMIT 2, 3",
        "SELECT * FROM post WHERE topic = 1 ORDER BY day DESC LIMIT 5 FOR UPDATE", "SELECT * FROM post ORDER BY slug DESC LIMIT 5",
        "SELECT p.*, (SELECT COUNT(*) FROM tag WHERE post = p.id) FROM post p ORDER BY p.day LIMIT 5",
        "SELECT * FROM post p LEFT JOIN post q ON q.id = p.votes ORDER BY p.day LIMIT 5 OFFSET 5",
    ):  # fmt: skip
        before = passed(client)
        assert "filesort" not in str(run(client, f"EXPLAIN {query}")) and passed(client) > before, query


def test_a_prepared_page_outlasts_a_change_of_the_key(group, client):
    node = group.node
    run(client, PAGED[0], PAGED[1])
    address = {"host": node.host, "port": node.port, "user": node.user, "password": node.password, "database": "relay"}
    with mysql.connector.connect(**address, autocommit=True, use_pure=True) as binary, binary.cursor(prepared=True) as cursor:
        query = "SELECT slug FROM post ORDER BY votes LIMIT ? OFFSET ?"
        for change in ("DO 0", "ALTER TABLE post RENAME COLUMN id TO number"):
            run(client, change)
            cursor.execute(query, [2, 1])
            assert cursor.fetchall() == [(8,), (12,)]


@pytest.mark.parametrize("collation", ["utf8mb4_general_ci", "utf8mb4_0900_ai_ci", "utf8mb4_0900_as_cs", "latin1_german2_ci"])
def test_the_candidates_of_a_search_include_all_that_it_finds(client, standalone, collation):
    dice, words = (
        Random(1),
        "straße Strasse STRASSE müller mueller muller Æon aeon café cafe the database databases x_1 l'été".split(),
    )
    words += ["cafe\u0301", "ﬁne", "fine", "中文字", "𝐟𝐢𝐧𝐞", "😀"] * collation.startswith("utf8")
    texts = [" ".join(dice.sample(words, 2)).replace("'", "''") for _ in range(120)]
    script = [
        f"CREATE TABLE doc (id INT PRIMARY KEY, a TEXT, b TEXT, FULLTEXT (a, b)) COLLATE {collation}",
        "INSERT INTO doc VALUES (0, NULL, 'cafe'), " + ", ".join([f"({n}, '{texts[n]}', '{texts[-n]}')" for n in range(1, 60)]),
    ]
    searches = [f'"{word}"' for word in words] + [
        f"'{each}' IN BOOLEAN MODE" for each in ("stras*", "+cafe -muller", '"the database"', ">aeon <fine ~cafe", "-cafe")
    ]
    with standalone.connect() as local:
        run(local, "CREATE OR REPLACE DATABASE relay", "USE relay", *script)
        run(client, script[0], "BEGIN", script[1])  # an index of MariaDB would not have the rows yet
        for search, test in zip(searches * 2, itertools.cycle(["", " > 0", " > -1"]), strict=False):
            match = f"MATCH (a, b) AGAINST ({search})"
            query = f"SELECT id, {match} FROM doc WHERE {match}{test} ORDER BY id"
            assert run(client, query) == run(local, query), query


def test_a_search_fetches_only_its_candidates(group, client):
    run(client, "CREATE TABLE place (id INT PRIMARY KEY, name TEXT, at GEOMETRY NOT NULL, FULLTEXT (name), SPATIAL KEY (at))")
    run(client, "INSERT INTO place SELECT seq, CONCAT('name', seq, 'x ', REPEAT('filler ', 99)), POINT(seq, 1) FROM seq_1_to_500")
    for condition, expected in (
        ("MATCH (name) AGAINST ('name77x')", [77]),
        ("ST_Intersects(at, ST_GeomFromText('LINESTRING(7 1, 8 1)'))", [7, 8]),
        ("MBRContains(ST_GeomFromText('POLYGON((0 0, 0 2, 1.5 2, 1.5 0, 0 0))'), at)", [1]),
    ):
        [(_, before)] = group.server.query("SHOW GLOBAL STATUS LIKE 'Bytes_sent'")
        assert run(client, f"SELECT id FROM place WHERE {condition} AND name <> ''") == [(each,) for each in expected]
        [(_, after)] = group.server.query("SHOW GLOBAL STATUS LIKE 'Bytes_sent'")
        assert int(after) - int(before) < 150_000  # all rows have 350 kB


def test_generated_statements_have_one_answer(group):
    group.leave_xa_mode()
    with closing(one_answer.Comparison(group.node, rounds=extent(2, 30))) as comparison:
        found = one_answer.differences(comparison, 1, extent(150, 200_000), extent(0, 2000))
        assert [*itertools.islice(found, 3)] == []


@pytest.mark.long
def test_every_entry_is_equal_on_both_engines(group):
    group.leave_xa_mode()
    made = Grammar(Random())
    with closing(one_answer.Comparison(group.node, rounds=1)) as comparison:
        for compare, makers in (
            (comparison.statements, one_answer.makers_of),
            (comparison.definitions, one_answer.definition_makers_of),
        ):
            for seed in range(60):
                if missing := sorted(set(makers(made)) - set(comparison.covered)):
                    assert [*compare(seed, missing)] == []
            assert set(makers(made)) <= set(comparison.covered)


@pytest.mark.long
def test_a_repeated_query_on_shards_has_one_answer():
    with sharded_cluster(2) as cluster, closing(one_answer.Comparison(cluster.node, 2)) as comparison:
        assert [*itertools.islice(one_answer.differences(comparison, 1, 2000, 0), 3)] == []
