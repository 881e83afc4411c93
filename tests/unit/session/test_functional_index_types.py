"""A functional index changes no result of an expression whose type has its own comparison."""

import pytest

import fauna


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
