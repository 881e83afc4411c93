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
