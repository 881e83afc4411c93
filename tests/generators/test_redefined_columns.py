"""After ALTER TABLE has redefined a column, the expressions that read it behave as in a table that was created so."""

from __future__ import annotations

from contextlib import closing

import pytest

from tests.generators.writes import Client
from tests.harness import faunadb

pytestmark = pytest.mark.configurations("client")

# The old and the new definition, which keep the stored values, and a value that shows the difference.
CHANGES = [
    ("ENUM('1','2')", "ENUM('1','2','77')", "'77'"),
    ("SET('1','2')", "SET('1','2','77')", "'1,77'"),
    ("INT(3) ZEROFILL", "INT(6) ZEROFILL", "77"),
    ("INT UNSIGNED", "INT(4) ZEROFILL", "77"),
    ("TINYINT", "BIGINT", "9223372036854775807"),
    ("INT UNSIGNED", "BIGINT", "-77"),
    ("VARCHAR(3)", "VARCHAR(30)", "'777777777777777'"),
    ("VARCHAR(3)", "TEXT", "'777777777777777'"),
    ("VARBINARY(3)", "VARBINARY(30)", "'777777777777777'"),
    ("DECIMAL(3,1)", "DECIMAL(18,1)", "77777777777777777.7"),
    ("BIT(3)", "BIT(16)", "777"),
    ("INT DEFAULT 2", "INT DEFAULT 77", "77"),
]
USES = [
    "g VARCHAR(9) AS (a) STORED",
    "g VARCHAR(40) AS (CONCAT('n', a)) VIRTUAL",
    "g SMALLINT AS (a) STORED",
    "g DOUBLE AS (a * 100) STORED",
    "g INT AS (IF(a IN ('2', '77'), 1, NULL)) VIRTUAL UNIQUE",
    "g INT AS (DEFAULT(a) <=> a) STORED",
    "g INT, CHECK (a <> '77')",
    "g INT CHECK (LENGTH(a) < 4)",
    "g INT, KEY ((LEFT(a, 9)))",
]


@pytest.fixture(scope="module", params=["1", "4"])
def client(request):
    with faunadb.start("--shards", request.param) as server, closing(Client(server.port, is_mariadb=False)) as client:
        yield client


@pytest.mark.parametrize(("old", "new", "value"), CHANGES)
def test_expressions_follow_the_new_definition(client, old, new, value):
    def outcomes(table):
        statements = (
            f"INSERT INTO {table} (id, a) VALUES (1, '2')", f"INSERT INTO {table} (id, a) VALUES (2, {value})",
            f"SELECT id, a, g FROM {table}", f"SELECT id FROM {table} WHERE LEFT(a, 9) = LEFT({value}, 9)",
        )  # fmt: skip
        return [client.outcome(sql) for sql in statements]

    client.reset()
    for use in USES:
        for sql in (
            f"CREATE OR REPLACE TABLE altered (id INT PRIMARY KEY, a {old}, {use})",
            f"ALTER TABLE altered MODIFY a {new}",
            f"CREATE OR REPLACE TABLE created (id INT PRIMARY KEY, a {new}, {use})",
        ):
            assert client.outcome(sql) == "0 affected", sql
        assert outcomes("altered") == outcomes("created"), use


@pytest.mark.parametrize(
    ("old", "new", "value"),
    [
        ("DECIMAL(6,2)", "DECIMAL(8,3)", "1.5"),
        ("DECIMAL(10,0)", "DECIMAL(20,0)", "1"),
        ("INT", "DECIMAL(10,1)", "1"),
        ("DATE", "DATETIME", "'2024-01-01'"),
        ("DATETIME", "DATETIME(6)", "'2024-01-01'"),
        ("ENUM('a','b')", "ENUM('new','a','b')", "'a'"),
    ],
)
def test_a_foreign_key_fails_until_both_columns_are_redefined(client, old, new, value):
    client.reset()
    for sql in (
        f"CREATE TABLE p (k {old} PRIMARY KEY)",
        f"CREATE TABLE c (id INT PRIMARY KEY, k {old}, FOREIGN KEY (k) REFERENCES p (k) ON DELETE CASCADE)",
        f"INSERT INTO p VALUES ({value})",
        f"INSERT INTO c VALUES (1, {value})",
    ):
        assert client.outcome(sql).endswith("affected")
    assert client.outcome(f"ALTER TABLE c MODIFY k {new}") == "error 1832"
    unchecked = "SET STATEMENT foreign_key_checks = 0 FOR ALTER TABLE"
    assert client.outcome(f"{unchecked} p MODIFY k {new}").endswith("affected")
    assert client.outcome("DELETE FROM p") == client.outcome(f"INSERT INTO c VALUES (2, {value})") == "error 3780"
    assert client.outcome(f"{unchecked} c MODIFY k {new}").endswith("affected")
    assert client.outcome(f"INSERT INTO c VALUES (2, {value})") == client.outcome("DELETE FROM p") == "1 affected"
    assert client.outcome("SELECT COUNT(*) FROM c") == "rows [('0',)]"


@pytest.mark.parametrize(
    ("columns", "values", "change"),
    [
        ("a INT UNIQUE", ("NULL", "NULL"), "a INT NOT NULL"),
        ("a INT, g INT AS (a * 2) STORED UNIQUE", ("300", "400"), "a TINYINT"),
        ("a CHAR(36) CHARACTER SET ascii UNIQUE", ("MD5(1)", "INSERT(MD5(1), 9, 0, '-')"), "a UUID"),
    ],
)
def test_a_change_that_makes_unique_values_equal_is_refused(client, columns, values, change):
    client.reset()
    for other in range(2, 6):  # at least one is on another shard than row 1
        client.outcome(f"CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, {columns})")
        assert client.outcome(f"INSERT INTO t (id, a) VALUES (1, {values[0]}), ({other}, {values[1]})") == "2 affected"
        assert client.outcome(f"SET STATEMENT sql_mode = '' FOR ALTER TABLE t MODIFY {change}") == "refused"
