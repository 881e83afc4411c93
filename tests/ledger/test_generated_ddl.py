"""DDL whose logged text the source's server has generated."""

from __future__ import annotations

from contextlib import closing

import pymysql
import pytest

from tests.ledger.pair import Pair, ask, rows

pytestmark = pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)
# A script of a latin1 client, and the tables with their rows afterwards.
LATIN1 = {
    "replace": ("CREATE OR REPLACE TABLE é SELECT 2 a", {"é": ((2,),)}),
    "no rows": ("CREATE TABLE café SELECT 2 a FROM dual WHERE 0", {"é": ((1,),), "café": ()}),
    "like": ("CREATE TEMPORARY TABLE x (a INT); CREATE OR REPLACE TABLE é LIKE x", {"é": ()}),
    "drop": ("DROP TABLE é", {}),
    "unquoted drop": ("SET sql_quote_show_create = 0; DROP TABLE é", {}),
    "failed replace": ("CREATE OR REPLACE TABLE é (a INT PRIMARY KEY) SELECT 1 a UNION ALL SELECT 1", {}),
}


@pytest.mark.parametrize("name", LATIN1)
def test_names_of_a_latin1_client(pair: Pair, name: str) -> None:
    script, expected = LATIN1[name]
    with closing(pair.source.connect(database="d", charset="latin1")) as connection:
        for sql in f"CREATE TABLE é (a INT); INSERT INTO é VALUES (1); {script}".split(";"):
            pair.catch_up()
            try:
                ask(connection, sql)
            except pymysql.IntegrityError:
                assert name == "failed replace"
    pair.must_be_equal()
    assert {table: rows(pair, f"SELECT * FROM `{table}`") for (table,) in rows(pair, "SHOW TABLES")} == expected


@pytest.mark.parametrize(
    ("setting", "column", "default"),
    [
        ("NAMES latin1", "VARCHAR(9) DEFAULT _latin1 x'E9'", "C3A9"),
        ("sql_mode = NO_BACKSLASH_ESCAPES", "VARCHAR(9) DEFAULT 'a\\b'", "615C62"),
        ("NAMES utf8mb4", "VARBINARY(2) DEFAULT x'FF80'", "FF80"),
        ("NAMES utf8mb4", "VARCHAR(3) DEFAULT '😀'", "F09F9880"),
        ("NAMES utf8mb4", "FLOAT DEFAULT 1234567", "12D687"),
    ],
)
def test_defaults(pair: Pair, setting: str, column: str, default: str) -> None:
    pair.follow(f"SET {setting}; CREATE TABLE t (c {column}) SELECT 1 id", copies=True)
    assert rows(pair, "SELECT HEX(c), HEX(DEFAULT(c)) FROM t") == ((default, default),)


def test_an_expression_has_backslash_escapes(pair: Pair) -> None:
    pair.follow(
        "SET sql_mode = NO_BACKSLASH_ESCAPES; CREATE TABLE t (g VARCHAR(9) AS (CONCAT(id, '\\')) STORED) SELECT 1 id", copies=True
    )
    pair.follow("INSERT INTO t (id) VALUES (2)")
    assert rows(pair, "SELECT g FROM t ORDER BY id") == (("1\\",), ("2\\",))


def test_logged_rows_that_the_source_discarded(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (id INT PRIMARY KEY) IGNORE SELECT 1 id UNION ALL SELECT 1", copies=True)
    assert rows(pair, "SELECT id FROM t") == pair.source.query("SELECT id FROM d.t")


def test_exact_definitions_need_no_copy(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (\n  id INT PRIMARY KEY, c CHAR(1) DEFAULT 'x'\n); CREATE TABLE u SELECT 1 id")
    pair.follow("CREATE TABLE é (c CHAR(2) DEFAULT 'é?')")
