"""Values that no golden script can hold: MySQL's syntax, with the answers of MySQL 8.4, and results at max_allowed_packet."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from fauna import database
from fauna.errors import SqlError
from fauna.session.instance.instance import Instance
from tests.unit.sql.bound import Bench

PACKET = 64 << 20


@pytest.fixture(scope="module")
def bench(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bench]:
    node = Instance.open(tmp_path_factory.mktemp("values") / "data")
    made = Bench(node)
    made.run("CREATE TABLE doc (id INT PRIMARY KEY, j JSON)")
    made.run(
        """INSERT INTO doc VALUES (1, '{"n": 10, "tags": ["a", 1]}'), (2, '{"n": 9}'), (3, '{"n": -1.5}'), (4, '{"n": "x"}')"""
    )
    yield made
    made.session.close()
    node.close()


@pytest.mark.parametrize(
    ("expression", "text"),
    [
        ("1 MEMBER OF ('[1, 2]')", "1"),
        ("1.0 MEMBER ('[1]')", "1"),
        ("'1' MEMBER OF ('[1]')", "0"),
        ("'A' MEMBER OF ('[\"a\"]')", "0"),
        ("1 MEMBER OF ('[true]')", "0"),
        ("1 MEMBER OF ('1')", "1"),
        ("NULL MEMBER OF ('[null]')", None),
        ("'[1]' MEMBER OF ('[[1]]')", "0"),
        ("CAST('[1]' AS JSON) MEMBER OF ('[[1]]')", "1"),
        ("JSON_VALUE('{\"a\": \"12.5\"}', '$.a' RETURNING DECIMAL(4,2))", "12.50"),
        ("JSON_VALUE('{\"a\": 1000}', '$.a' RETURNING DECIMAL(4,2))", None),
        ("JSON_VALUE('{\"a\": 12.7}', '$.a' RETURNING SIGNED)", "13"),
        ("JSON_VALUE('{\"a\": \"x\"}', '$.a' RETURNING SIGNED DEFAULT 5 ON ERROR)", "5"),
        ("JSON_VALUE('{\"a\": -1}', '$.a' RETURNING UNSIGNED)", None),
        ("JSON_VALUE('{\"a\": \"abc\"}', '$.a' RETURNING CHAR(2))", None),
        ("JSON_VALUE('{\"a\": true}', '$.a' RETURNING CHAR)", "true"),
        ("JSON_VALUE('{\"a\": \"s\"}', '$.a' RETURNING JSON)", '"s"'),
        ("JSON_VALUE('{\"a\": \"2024-01-02\"}', '$.a' RETURNING DATE)", "2024-01-02"),
        ("COLLATION(JSON_VALUE('{}', '$.a' RETURNING CHAR(2)))", "utf8mb4_bin"),
        ("JSON_VALUE('{}', '$.a' DEFAULT 'z' ON EMPTY)", "z"),
        ("JSON_VALUE('{\"a\": null}', '$.a' DEFAULT 1 ON EMPTY DEFAULT 2 ON ERROR)", None),
        ("JSON_ARRAY(CAST('[1]' AS JSON), CAST(TRUE AS JSON), CAST(DATE'2024-01-01' AS JSON))", '[[1], true, "2024-01-01"]'),
        ("CAST('1.0' AS JSON) = CAST('1' AS JSON)", "1"),
        ("CAST('10' AS JSON) > CAST('9' AS JSON)", "1"),
        ("CAST('\"a\"' AS JSON) = 'a'", "1"),
        ("REGEXP_REPLACE('ab cd', '(\\\\w+) (\\\\w+)', '$2 \\\\$1 $1')", "cd $1 ab"),
        ("'a' = 'A' COLLATE utf8mb4_0900_as_cs", "0"),
        ("'a' < 'A' COLLATE utf8mb4_0900_as_cs AND 'A' < 'b' COLLATE utf8mb4_0900_as_cs", "1"),
        ("'a' = 'A' COLLATE utf8mb4_0900_as_ci AND 'a' <> 'á' COLLATE utf8mb4_0900_as_ci", "1"),
        ("'a' = 'a ' COLLATE utf8mb4_0900_bin", "0"),
        ("CAST(1000 AS DECIMAL(4,2))", "99.99"),
    ],
)
def test_values(bench: Bench, expression: str, text: str | None) -> None:
    assert bench.run(f"SELECT CAST(({expression}) AS CHAR)") == [(text,)]


@pytest.mark.parametrize(
    ("expression", "number"),
    [
        ("1 MEMBER OF ('x')", 3141),
        ("CAST('x' AS JSON)", 3141),
        ("JSON_VALUE('{}', '$.a' ERROR ON EMPTY)", 3966),
        ("JSON_VALUE('[1, 2]', '$[*]' ERROR ON ERROR)", 3967),
        ("JSON_VALUE('{\"a\": \"x\"}', '$.a' RETURNING SIGNED ERROR ON ERROR)", 1690),
        ("DEGREES(1e307)", 1690),
        ("COLUMN_CREATE('a', 1)", 1235),
        ("COLUMN_CREATE('a', 1 AS INT)", 1235),
        ("COLUMN_ADD('', 'a', 1 AS CHAR)", 1235),
        ("ExtractValue('<a/>', '/a/following::b')", 1235),
    ],
)
def test_errors(bench: Bench, expression: str, number: int) -> None:
    with pytest.raises(SqlError) as caught:
        bench.run(f"SELECT {expression}")
    assert caught.value.errno == number


def test_json_values_sort_and_compare_by_value(bench: Bench) -> None:
    assert bench.run("SELECT id FROM doc ORDER BY j->'$.n'") == [(3,), (2,), (1,), (4,)]
    assert bench.run("""SELECT id FROM doc WHERE j = CAST('{"tags":["a",1.0],"n":10}' AS JSON)""") == [(1,)]
    assert bench.run("SELECT id FROM doc WHERE 'a' MEMBER OF (j->'$.tags')") == [(1,)]


@pytest.fixture(scope="module")
def mixed(bench: Bench) -> Bench:
    bench.run("CREATE TABLE mixed (id INT PRIMARY KEY, j JSON)")
    for id_, value in enumerate(["9", '"9"', "9.0", '"text"', '"Text"', "true", "null", "10.5", "1", '"text "'], 1):
        bench.run(f"""INSERT INTO mixed VALUES ({id_}, '{{"n": {value}}}')""")
    return bench


@pytest.mark.parametrize(
    ("condition", "ids"),
    [
        ("j->'$.n' = 9", [1, 3]),
        ("j->'$.n' = '9'", [2]),
        ("'text' = j->'$.n'", [4]),
        ("j->'$.n' = TRUE", [6]),
        ("j->'$.n' = 1", [9]),
        ("j->'$.n' = 10.50", [8]),
        ("j->'$.n' = 10.5e0", [8]),
        ("j->'$.n' = id + 8", [1]),
        ("j->'$.n' > 9", [2, 4, 5, 6, 8, 10]),
        ("j->'$.n' IN (9, 1, NULL)", [1, 3, 9]),
        ("j->'$.n' IN ('9', 'text')", [2, 4]),
        ("j->'$.n' IN (9, 'text')", [1, 3, 4]),
        ("j->'$.n' IN (SELECT id FROM mixed)", [1, 3, 9]),
        ("j->'$.n' BETWEEN 2 AND 10", [1, 2, 3]),
        ("CASE j->'$.n' WHEN 9 THEN 1 END", [1, 2, 3]),
        ("j->>'$.n' = 9", [1, 2, 3]),
    ],
)
def test_a_json_value_is_compared_with_a_scalar_by_type(mixed: Bench, condition: str, ids: list[int]) -> None:
    assert mixed.run(f"SELECT id FROM mixed WHERE {condition} ORDER BY id") == [(id_,) for id_ in ids]


def test_json_values_are_grouped_by_value(mixed: Bench) -> None:
    assert mixed.run("SELECT COUNT(DISTINCT j->'$.n') FROM mixed") == [(9,)]
    assert mixed.run("SELECT DISTINCT j->'$.n' x FROM mixed WHERE id < 4 ORDER BY x") == [("9",), ('"9"',)]
    assert mixed.run("SELECT j->'$.n' x, COUNT(*) c FROM mixed WHERE id < 4 GROUP BY x ORDER BY c") == [('"9"', 1), ("9", 2)]


@pytest.fixture(scope="module")
def counts(bench: Bench) -> Bench:
    bench.run("CREATE TABLE counts (id INT PRIMARY KEY, j JSON)")
    bench.run("""INSERT INTO counts VALUES (1, '{"n": 9, "s": "Ann"}'), (2, '{"n": 10, "s": "ann"}'), (3, '{"n": 100}')""")
    bench.run("CREATE VIEW counted AS SELECT id, j->'$.n' n, j->'$.s' s FROM counts")
    return bench


@pytest.mark.parametrize(
    ("query", "values"),
    [
        ("SELECT MAX(j->'$.n') FROM counts", ["100"]),
        ("SELECT MIN(j->'$.n') FROM counts", ["9"]),
        ("SELECT MAX(j->'$.n') OVER (ORDER BY id ROWS 1 PRECEDING) FROM counts ORDER BY id", ["9", "10", "100"]),
        ("SELECT id FROM counts WHERE j->'$.n' = (SELECT MAX(j->'$.n') FROM counts)", [3]),
        ("SELECT id FROM counts c WHERE (SELECT j->'$.s' FROM counts WHERE id = c.id) = 'ann'", [2]),
        ("SELECT id FROM counts ORDER BY COALESCE(j->'$.n', j->'$.p')", [1, 2, 3]),
        ("SELECT id FROM counts ORDER BY COALESCE(j->'$.n', 0)", [2, 3, 1]),
        ("SELECT id FROM counts ORDER BY IF(id, j->'$.n', NULL)", [1, 2, 3]),
        ("SELECT id FROM counts ORDER BY CASE WHEN id THEN j->'$.n' END", [1, 2, 3]),
        ("SELECT id FROM counts ORDER BY IFNULL(j->'$.n', CAST(0 AS JSON))", [1, 2, 3]),
        ("SELECT id FROM counts GROUP BY id ORDER BY ANY_VALUE(j->'$.n')", [1, 2, 3]),
        ("SELECT j->'$.n' n FROM counts UNION ALL SELECT NULL ORDER BY n", [None, "9", "10", "100"]),
        ("SELECT id FROM (SELECT id, j->'$.n' n FROM counts) d ORDER BY n", [1, 2, 3]),
        ("SELECT n FROM counted GROUP BY n WITH ROLLUP ORDER BY n", [None, "9", "10", "100"]),
        ("SELECT id FROM counted WHERE s = 'ann'", [2]),
        ("SELECT id FROM counted ORDER BY CAST(n AS CHAR)", [2, 3, 1]),
    ],
)
def test_the_json_type_is_passed_on(counts: Bench, query: str, values: list[object]) -> None:
    assert counts.run(query) == [(value,) for value in values]


def test_json_values_are_partitioned_by_value(mixed: Bench) -> None:
    assert mixed.run("SELECT COUNT(*) OVER (PARTITION BY j->'$.n') FROM mixed WHERE id < 4 ORDER BY id") == [(2,), (1,), (2,)]


@pytest.mark.parametrize(
    ("expression", "text"),
    [
        ("DATE(j->'$.d')", "2024-01-02"),
        ("YEAR(j->'$.d')", "2024"),
        ("DATE_FORMAT(j->'$.d', '%Y %H')", "2024 10"),
        ("j->'$.d' + INTERVAL 1 DAY", "2024-01-03 10:00:00"),
        ("ADDTIME(j->'$.d', '1:0:0')", "2024-01-02 11:00:00"),
        ("j->'$.d' = TIMESTAMP '2024-01-02 10:00:00'", "0"),
    ],
)
def test_date_functions_read_a_json_string(bench: Bench, expression: str, text: str) -> None:
    source = """(SELECT CAST('{"d": "2024-01-02 10:00:00"}' AS JSON) j) d"""
    assert bench.run(f"SELECT CAST(({expression}) AS CHAR) FROM {source}") == [(text,)]


def test_a_functional_index_does_not_move_the_total_of_a_rollup(bench: Bench) -> None:
    bench.run("CREATE TABLE dated (id INT PRIMARY KEY, d DATETIME, KEY ((YEAR(d))))")
    bench.run("INSERT INTO dated VALUES (1, '2020-01-01'), (2, '2024-01-01'), (3, '2022-01-01')")
    rows = bench.run("SELECT YEAR(d), COUNT(*) FROM dated GROUP BY YEAR(d) WITH ROLLUP ORDER BY YEAR(d)")
    assert rows == [(None, 3), (2020, 1), (2022, 1), (2024, 1)]


def test_a_view_keeps_the_clauses(bench: Bench) -> None:
    bench.run(
        "CREATE VIEW typed AS SELECT id, JSON_VALUE(j, '$.n' RETURNING SIGNED DEFAULT 0 ON ERROR) n, 9 MEMBER OF (j->'$.n') m FROM doc"
    )
    assert bench.run("SELECT n, m FROM typed WHERE id IN (2, 4) ORDER BY id") == [(9, 1), (0, 0)]


@pytest.mark.parametrize(
    "expression",
    [
        "CONCAT({half}, {half})",
        "CONCAT_WS({half}, 'a', 'b', 'c')",
        "HEX({half})",
        "TO_BASE64(REPEAT('x', 60000000))",
        "INSERT({half}, 1, 0, {half})",
        "EXPORT_SET(1, 'a', {half})",
        "MAKE_SET(3, {half}, {half})",
        "JSON_ARRAY({half}, {half})",
        "REGEXP_REPLACE('aaa', 'a', {half})",
    ],
)
def test_a_result_beyond_max_allowed_packet_is_null(bench: Bench, expression: str) -> None:
    half = f"REPEAT('x', {PACKET // 2 + 1})"
    assert bench.run(f"SELECT {expression.format(half=half)} IS NULL") == [(1,)]
    assert [row[1] for row in bench.run("SHOW WARNINGS")] == [1301]


def test_rounding_of_times_sees_the_seventh_digit(bench: Bench) -> None:
    bench.run("SET sql_mode = 'TIME_ROUND_FRACTIONAL'")
    try:
        assert bench.run("SELECT CAST('2024-01-01 00:00:00.9999995' AS DATETIME(6))") == [("2024-01-01 00:00:01.000000",)]
    finally:
        bench.run("SET sql_mode = DEFAULT")


def test_many_replacements_take_linear_time(bench: Bench) -> None:
    assert bench.run("SELECT CHAR_LENGTH(REGEXP_REPLACE(REPEAT('é123456789', 100000), 'é', ''))") == [(900000,)]


@pytest.mark.parametrize(
    ("value", "year"),
    [
        ("0", 0), ("'0'", 2000), ("69", 2069), ("69.5", 1970), ("'1979aaa'", 1979), ("'abc'", None), ("1900", None), ("-1", None),
        ("TIMESTAMP '2024-02-29 10:00:00'", 2024), ("DATE '1800-01-01'", None), ("~0", None), ("BINARY '70'", 1970),
    ],
)  # fmt: skip
def test_cast_as_year_follows_mysql(bench: Bench, value: str, year: int | None) -> None:
    assert bench.run(f"SELECT CAST({value} AS YEAR)") == [(year,)]


def test_any_value_is_no_aggregate(counts: Bench) -> None:
    assert counts.run("SELECT ANY_VALUE(id) FROM counts WHERE ANY_VALUE(id) > 1 ORDER BY id") == [(2,), (3,)]


def test_a_json_scalar_is_stored_as_its_value(bench: Bench) -> None:
    bench.run("CREATE TABLE flags (j JSON, t BOOL, n INT, d DATE)")
    bench.run("""INSERT INTO flags (j) VALUES ('[true, "7", "2024-01-02"]')""")
    bench.run("UPDATE flags SET t = j->'$[0]', n = j->'$[1]', d = j->'$[2]'")
    assert bench.run("SELECT t, n, DAY(d) FROM flags") == [(1, 7, 2)]


def test_regular_expressions_with_options_follow_mysql(bench: Bench) -> None:
    query = "SELECT REGEXP_SUBSTR('a', 'b'), REGEXP_SUBSTR('a', 'a', 1, 2) IS NULL, REGEXP_REPLACE('ab', 'b', '$0$0', 1)"
    assert bench.run(query) == [("", 1, "abb")]


def test_json_value_keeps_its_collation_in_a_definition(tmp_path):
    with database.connect(path=tmp_path / "data") as db:
        db.execute("CREATE DATABASE d")
        db.execute("USE d")
        db.execute("CREATE TABLE t (j JSON, UNIQUE KEY ((JSON_VALUE(j, '$.a' RETURNING CHAR(5)))))")
        db.execute("""INSERT INTO t VALUES ('{"a": "a"}'), ('{"a": "A"}')""")
        db.execute("CREATE VIEW v AS SELECT JSON_VALUE(j, '$.a' RETURNING CHAR(5)) AS x FROM t")
        assert [tuple(row) for row in db.query("SELECT x FROM v WHERE x = 'a'")] == [("a",)]


def test_a_functional_index_does_not_change_the_collation_of_a_comparison(tmp_path):
    with database.connect(path=tmp_path / "data") as db:
        db.execute("CREATE DATABASE d")
        db.execute("CREATE TABLE d.a (s VARCHAR(9), h VARCHAR(9) CHARSET ascii COLLATE ascii_bin, KEY ((HEX(s))))")
        db.execute("INSERT INTO d.a VALUES ('é', 'c3a9'), ('è', 'C3A8')")
        assert [tuple(row) for row in db.query("SELECT s FROM d.a WHERE HEX(s) = h")] == [("è",)]


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT SQL_CALC_FOUND_ROWS id FROM parted WHERE counted(id) LIMIT 1",
        "UPDATE parted PARTITION (low) SET id = counted(id)",
        "WITH c AS (SELECT UUID() AS u) SELECT c.u = l.u FROM c, parted, LATERAL (SELECT u FROM c WHERE id > 0) l",
    ],
)
def test_a_side_effect_that_would_happen_twice_is_refused(bench: Bench, statement: str) -> None:
    bench.run(
        "CREATE TABLE IF NOT EXISTS parted (id INT PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (9))"
    )
    bench.run("CREATE FUNCTION IF NOT EXISTS counted(n INT) RETURNS INT RETURN (@calls := @calls + 1)")
    with pytest.raises(SqlError) as refusal:
        bench.run(statement)
    assert refusal.value.errno == 1235
