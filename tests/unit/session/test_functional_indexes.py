"""Functional key parts.  Error numbers and rows are those of MySQL 8.4."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

import fauna
from fauna.errors import SqlError
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on

pytestmark = pytest.mark.configurations("session")

TABLE = """CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, a INT, s VARCHAR(20), j JSON, d DATETIME, x TEXT,
    KEY ((a + 1)), UNIQUE KEY lowered ((LOWER(s)) DESC), KEY member ((CAST(j->>'$.n' AS CHAR(10)))), KEY day ((DATE(d)), a))"""
ROWS = """INSERT INTO t VALUES (1, 1, 'Ab', '{"n": "x", "m": "y"}', '2024-01-01 10:00:00', NULL), (2, 2, 'b', NULL, NULL, NULL)"""


@pytest.fixture(params=[1, 4])
def session(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Session]:
    node = Instance.open(tmp_path, Settings(data=tmp_path, shards=request.param))
    found = Session(node, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))
    for sql in ("CREATE DATABASE d", "USE d", TABLE, ROWS):
        run_on(found, sql)
    yield found
    node.close()


def errno_of(session: Session, sql: str) -> int:
    with pytest.raises(SqlError) as refused:
        run_on(session, sql)
    return refused.value.errno


@pytest.mark.parametrize(
    ("condition", "key", "ids"),
    [
        ("T.A + 1 = 3", "functional_index", [2]),
        ("a + 2 = 3 AND x IS NULL", None, [1]),
        ("lower(s) IN ('ab', 'zz')", "lowered", [1]),
        ("LOWER(s) LIKE 'a%'", "lowered", [1]),
        ("CAST(j->>'$.n' AS CHAR(10)) = 'x'", "member", [1]),
        ("CAST(j->>'$.m' AS CHAR(10)) = 'y'", None, [1]),
        ("DATE(d) = '2024-01-01' AND a = 1", "day", [1]),
    ],
)
def test_a_matching_predicate_uses_the_index(session: Session, condition: str, key: str | None, ids: list[int]) -> None:
    query = f"SELECT id FROM t AS T WHERE {condition}"
    assert [row[0] for row in rows(session, query)] == ids
    assert rows(session, f"EXPLAIN {query}")[0][5] == key


def test_a_cached_plan_serves_only_the_indexed_literal(session: Session) -> None:
    assert [rows(session, f"SELECT id FROM t WHERE a + {n} = 3") for n in (1, 2, 1)] == [[(2,)], [(1,)], [(2,)]]


def test_the_nulls_of_an_outer_join_are_computed(session: Session) -> None:
    run_on(session, "CREATE TABLE u (id INT PRIMARY KEY, n INT, KEY ((COALESCE(n, 0))))")
    assert rows(session, "SELECT t.id FROM t LEFT JOIN u USING (id) WHERE COALESCE(n, 0) = 0 ORDER BY 1") == [(1,), (2,)]


def test_a_unique_one_is_enforced(session: Session) -> None:
    assert errno_of(session, "INSERT INTO t (id, s) VALUES (3, 'aB')") == 1062
    assert errno_of(session, "UPDATE t SET s = 'AB' WHERE id = 2") == 1062
    assert errno_of(session, "ALTER TABLE t ADD UNIQUE ((a * 0))") == 1062


def test_replace_and_upsert_find_the_row_by_it(session: Session) -> None:
    run_on(session, "INSERT INTO t (id, s, a) VALUES (4, 'aB', 9) ON DUPLICATE KEY UPDATE a = VALUES(a)")
    run_on(session, "REPLACE INTO t (id, s, a) VALUES (5, 'B', 7)")
    assert rows(session, "SELECT id, a, s FROM t ORDER BY id") == [(1, 9, "Ab"), (5, 7, "B")]


def test_the_hidden_column_is_not_shown(session: Session) -> None:
    names = ["id", "a", "s", "j", "d", "x"]
    assert [row[0] for row in rows(session, "SHOW COLUMNS FROM t")] == names
    assert rows(session, "SELECT COUNT(*) FROM information_schema.columns WHERE table_schema = 'd'") == [(len(names),)]
    assert len(rows(session, "SELECT * FROM t")[0]) == len(names)
    assert [row[4] for row in rows(session, "SHOW INDEX FROM t") if row[2] == "day"] == [None, "a"]


def test_show_create_table_defines_the_same_table(session: Session) -> None:
    ((_, text),) = rows(session, "SHOW CREATE TABLE t")
    assert "KEY `day` ((cast(`d` as date)),`a`)" in text
    run_on(session, "DROP TABLE t")
    run_on(session, text)
    assert rows(session, "SHOW CREATE TABLE t") == [("t", text)]


def test_it_follows_its_columns(session: Session) -> None:
    run_on(session, "ALTER TABLE t CHANGE s name VARCHAR(40), ADD z INT")
    run_on(session, f"INSERT INTO t (id, name) VALUES (3, '{'A' * 30}')")
    assert rows(session, f"SELECT id FROM t WHERE LOWER(name) = '{'a' * 30}'") == [(3,)]
    assert errno_of(session, "ALTER TABLE t DROP name") == 3837
    run_on(session, "ALTER TABLE t DROP INDEX lowered, DROP name")
    run_on(session, "CREATE INDEX twice ON t ((a * 2))")
    assert rows(session, "SELECT id FROM t WHERE a * 2 = 4") == [(2,)]


@pytest.mark.parametrize(
    ("key", "errno"),
    [
        ("KEY ((a))", 3762),
        ("KEY ((id + 1))", 3754),
        ("KEY ((RAND()))", 3758),
        ("KEY ((LOWER(x)))", 3757),
        ("KEY ((j->>'$.a'))", 3757),
        ("KEY (((a, a)))", 3800),
        ("KEY ((nope + 1))", 1054),
        ("FULLTEXT KEY ((LOWER(s)))", 3759),
        ("SPATIAL KEY ((LOWER(s)))", 3760),
        ("PRIMARY KEY ((a + 1))", 3756),
    ],
)
def test_refusals(session: Session, key: str, errno: int) -> None:
    assert errno_of(session, f"ALTER TABLE t ADD {key}") == errno


def test_an_index_does_not_change_the_answer(session: Session) -> None:
    run_on(session, "CREATE TABLE u (id INT PRIMARY KEY, f DOUBLE(8,2), d DATE, KEY ((f * 3)), KEY ((MONTHNAME(d))))")
    run_on(session, "INSERT INTO u VALUES (1, 0.1, '2024-12-30')")
    assert rows(session, "SELECT id FROM u WHERE f * 3 = 0.3") == [(1,)]
    assert rows(session, "SELECT id FROM u WHERE MONTHNAME(d) = 'December'") == [(1,)]
    run_on(session, "SET lc_time_names = 'de_DE'")
    assert rows(session, "SELECT id FROM u WHERE MONTHNAME(d) = 'Dezember'") == [(1,)]
    assert rows(session, "SELECT id FROM u WHERE MONTHNAME(d) = 'December'") == []


def test_an_index_does_not_ignore_the_date_modes(session: Session) -> None:
    run_on(session, "CREATE TABLE u (id INT PRIMARY KEY, dt DATETIME(3), KEY ((CAST(dt AS DATETIME))))")
    run_on(session, "INSERT INTO u VALUES (1, '2024-01-01 23:59:59.7')")
    run_on(session, "SET sql_mode = 'TIME_ROUND_FRACTIONAL'")
    assert rows(session, "SELECT id FROM u WHERE CAST(dt AS DATETIME) = '2024-01-02 00:00:00'") == [(1,)]


def test_an_index_does_not_change_a_json_comparison(session: Session) -> None:
    run_on(session, "CREATE TABLE u (id INT PRIMARY KEY, j JSON, KEY ((j->'$.a' = 1)))")
    run_on(session, """INSERT INTO u VALUES (1, '{"a": 1}'), (2, '{"a": "1"}')""")
    assert rows(session, "SELECT id FROM u WHERE j->'$.a' = 1") == [(1,)]


def test_an_index_does_not_ignore_the_connection_collation_or_zero_dates(session: Session) -> None:
    named, day = "CASE CONCAT('v', id) WHEN 'V1' THEN 1 ELSE 0 END", "CAST(CONCAT(id, '024-00-01') AS DATE)"
    run_on(session, f"CREATE TABLE u (id INT PRIMARY KEY, KEY (({named})), KEY (({day})))")
    run_on(session, "INSERT INTO u VALUES (1)")
    assert rows(session, f"SELECT id FROM u WHERE {named} = 1 AND {day} IS NOT NULL") == [(1,)]
    run_on(session, "SET NAMES utf8mb4 COLLATE utf8mb4_bin, sql_mode = 'NO_ZERO_IN_DATE'")
    assert rows(session, f"SELECT id FROM u WHERE {named} = 0 AND {day} IS NULL") == [(1,)]


def test_an_index_keeps_the_fraction_of_a_time(session: Session) -> None:
    run_on(session, "CREATE TABLE u (id INT PRIMARY KEY, dt DATETIME(3), UNIQUE KEY ((TIME(dt))), KEY ((MICROSECOND(TIME(dt)))))")
    run_on(session, "INSERT INTO u VALUES (1, '2024-01-01 12:30:01.125'), (2, '2024-01-01 12:30:01.250')")
    assert rows(session, "SELECT id FROM u WHERE MICROSECOND(TIME(dt)) = 125000") == [(1,)]


def test_an_index_does_not_ignore_div_precision_increment(session: Session) -> None:
    run_on(session, "CREATE TABLE u (id INT PRIMARY KEY, KEY ((CONCAT(id / 3))))")
    run_on(session, "INSERT INTO u VALUES (1)")
    run_on(session, "SET div_precision_increment = 8")
    assert rows(session, "SELECT id FROM u WHERE CONCAT(id / 3) = '0.33333333'") == [(1,)]


def test_an_index_does_not_keep_the_settings_of_its_creator(session: Session) -> None:
    second, part = "CAST(dt AS DATETIME)", "CAST(REGEXP_SUBSTR(s, 'a+') AS CHAR(5))"
    run_on(session, "SET sql_mode = 'TIME_ROUND_FRACTIONAL', default_regex_flags = 'UNGREEDY'")
    run_on(session, f"CREATE TABLE u (id INT PRIMARY KEY, dt DATETIME(3), s VARCHAR(9), KEY (({second})), KEY (({part})))")
    run_on(session, "INSERT INTO u VALUES (1, '2020-01-01 10:00:00.7', 'aaa')")
    run_on(session, "SET sql_mode = DEFAULT, default_regex_flags = ''")
    assert rows(session, f"SELECT id FROM u WHERE {second} = '2020-01-01 10:00:00' AND {part} = 'aaa'") == [(1,)]


def test_an_index_does_not_ignore_the_collation_of_a_cast(session: Session) -> None:
    is_a = "(CAST(s AS CHAR(5)) = 'a')"
    run_on(session, f"CREATE TABLE u (id INT PRIMARY KEY, s VARCHAR(9), KEY ({is_a}))")
    run_on(session, "INSERT INTO u VALUES (1, 'a'), (2, 'A')")
    run_on(session, "SET NAMES utf8mb4 COLLATE utf8mb4_bin")
    assert rows(session, f"SELECT id FROM u WHERE {is_a} = 1") == [(1,)]


def test_an_index_on_a_text_does_not_ignore_the_rounding_mode(session: Session) -> None:
    run_on(session, "CREATE TABLE u (id INT PRIMARY KEY, z VARCHAR(30), KEY ((z + INTERVAL 1 DAY)))")
    run_on(session, "INSERT INTO u VALUES (1, '2020-01-01 23:59:59.9999999')")
    run_on(session, "SET sql_mode = 'TIME_ROUND_FRACTIONAL'")
    assert rows(session, "SELECT id FROM u WHERE z + INTERVAL 1 DAY >= '2020-01-03'") == [(1,)]


@pytest.mark.parametrize("expression", ["tm > due", "CAST(tm AS DATETIME)", "DATEDIFF(tm, due)"])
def test_an_index_cannot_depend_on_the_current_day(session: Session, expression: str) -> None:
    with pytest.raises(SqlError, match="1901"):
        run_on(session, f"CREATE TABLE u (tm TIME, due DATETIME, KEY (({expression})))")


def test_an_index_on_like_does_not_ignore_the_escape_mode(session: Session) -> None:
    run_on(session, r"CREATE TABLE u (id INT PRIMARY KEY, s VARCHAR(9), KEY ((s LIKE 'a\_')))")
    run_on(session, r"INSERT INTO u VALUES (1, 'a_'), (2, 'a\\x')")
    run_on(session, "SET sql_mode = 'NO_BACKSLASH_ESCAPES'")
    assert rows(session, r"SELECT id FROM u WHERE (s LIKE 'a\_') = 1") == [(2,)]


# A functional index changes no result of an expression whose type has its own comparison.
@pytest.mark.parametrize(
    ("sql_type", "value", "condition"),
    [
        ("INET4", "'9.0.0.1'", "BETWEEN '9.0.0.0' AND '10.0.0.0'"),
        ("YEAR", "2001", "> 24"),
        ("SET('read', 'write')", "'read,write'", "= 'read,write'"),
    ],
)
def test_the_row_is_found(tmp_path, sql_type, value, condition):
    with fauna.connect(path=str(tmp_path / "data")) as connection:
        cursor = connection.cursor()
        cursor.execute("CREATE DATABASE indexed")
        cursor.execute(f"CREATE TABLE indexed.t (a {sql_type}, b {sql_type}, INDEX ((COALESCE(a, b))))")
        cursor.execute(f"INSERT INTO indexed.t VALUES ({value}, NULL)")
        cursor.execute(f"SELECT COUNT(*) FROM indexed.t WHERE COALESCE(a, b) {condition}")
        assert cursor.fetchone() == (1,)


EXPRESSIONS = (
    """
a > 0; NOT a; a IS NULL; IF(a, a > 0, FALSE); JSON_OBJECT('a', a); JSON_ARRAY(a); NULLIF(z, 3); COALESCE(z, z); u - 1; u + a; a | 1
s + INTERVAL 1 DAY; ADDTIME(s, '1:00'); DATE(s); DATE_FORMAT(d, '%Y-%m-%d'); YEAR(d); d + INTERVAL 1 HOUR; SEC_TO_TIME(f); TIME(d)
NULLIF(e, 'z'); COALESCE(e, e); e + 0; NULLIF(b, 0); COALESCE(f, f); -f; ROUND(f, 1); ROUND(n); n * 2; n / 3; HEX(a); CONCAT(a, ' ')
IF(a, 0x31, 0x32); CAST(a AS BINARY(2)); CAST(a AS CHAR(3)); NULLIF(c, 'z'); CAST(j->>'$.n' AS SIGNED); GREATEST(s, d); +e; +z
""".strip()
    .replace("\n", "; ")
    .split("; ")
)
USES = [
    "@", "@ + 0", "@ * -1", "@ / 3", "@ + 0e0", "CAST(@ AS SIGNED)", "JSON_ARRAY(@)", "j->'$.b' = @", "@ MEMBER OF ('[true, [1]]')",
    "@ = 1", "@ = '1'", "@ = 1.1", "@ > 20230303", "@ = '2024-01-02 00:00:00'", "@ = 24", "@ IS NULL", "TIME(@)", "COALESCE(@, 1.50)",
]  # fmt: skip


@pytest.mark.parametrize("mode", ["NO_UNSIGNED_SUBTRACTION", pytest.param("", marks=pytest.mark.long)])
def test_where_sees_the_value_of_the_select_list(tmp_path, mode):
    """Only WHERE replaces an expression with its index's column."""
    wrong, compared = [], 0
    with fauna.database.connect(path=tmp_path, database="d") as db:
        for expression in EXPRESSIONS:
            db.execute("SET sql_mode = ''")
            try:
                db.execute(
                    "CREATE OR REPLACE TABLE t (a INT, u INT UNSIGNED, z INT(4) ZEROFILL, s VARCHAR(30), d DATE, e ENUM('x', 'y'), "
                    f"b BIT(8), f FLOAT, n DECIMAL(5,2), c CHAR(3), j JSON, INDEX (({expression})))"
                )
            except fauna.Error:
                continue
            db.execute("""INSERT INTO t VALUES (1, 5, 1, '2024-01-01', s, 'x', 1, 1.1, 1.1, '1', '{"b": true, "n": 1}')""")
            db.execute(f"SET sql_mode = '{mode}'")
            for use in USES:
                text = f"IFNULL(HEX(CONCAT({use.replace('@', f'({expression})')})), '-')"
                try:
                    value = db.query(f"SELECT {text} FROM t").scalar()
                except fauna.Error:
                    continue
                compared += 1
                if not db.query(f"SELECT COUNT(*) FROM t WHERE {text} = '{value}'").scalar():
                    wrong.append((expression, use))
    assert wrong == []
    assert compared > 500


def test_quotients_that_compare_as_equal_are_duplicates(tmp_path):
    with fauna.database.connect(path=tmp_path, database="d") as db:
        db.execute("CREATE TABLE t (a INT, b INT, UNIQUE ((a / b)))")
        db.execute("INSERT INTO t VALUES (1, 3), (2, 3)")
        with pytest.raises(fauna.IntegrityError):
            db.execute("INSERT INTO t VALUES (3333, 10000)")


def test_a_binary_connection_casts_to_bytes(tmp_path):
    with fauna.database.connect(path=tmp_path, database="d") as db:
        db.execute("CREATE TABLE t (s VARCHAR(9), INDEX ((CAST(s AS CHAR))))")
        db.execute("INSERT INTO t VALUES ('a')")
        db.execute("SET collation_connection = 'binary'")
        assert db.query("SELECT COUNT(*) FROM t WHERE CAST(s AS CHAR) = 'A'").scalar() == 0


@pytest.mark.parametrize("expression", ["CRC32(s)", "COALESCE(u, u)", "u % 10", "u + 1", "d * d", "u > 1"])
def test_an_unsigned_or_truth_value_uses_its_index(tmp_path, expression):
    with fauna.database.connect(path=tmp_path, database="d") as db:
        db.execute(f"CREATE TABLE t (s CHAR(9), u INT UNSIGNED, d DECIMAL(5,2) UNSIGNED, INDEX i (({expression})))")
        assert [row["key"] for row in db.query(f"EXPLAIN SELECT * FROM t WHERE ({expression}) = 1")] == ["i"]
