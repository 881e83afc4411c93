"""The golden scripts and the generators of writes and alterations, run on a followed MariaDB, leave the ledger equal to it."""

from __future__ import annotations

from contextlib import closing, suppress
from random import Random

import pymysql
import pytest

from tests.generators import alterations, writes
from tests.generators.writes_schema import random_schema
from tests.generators.writes_statements import Statements
from tests.golden import run as golden
from tests.golden import script
from tests.ledger.pair import Pair, ask, position_of, rows

pytestmark = pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)


def _sampled(cases: list[object], every: int) -> list[object]:
    return [pytest.param(case, marks=[pytest.mark.long] if place % every else []) for place, case in enumerate(cases)]


@pytest.mark.parametrize("seed", _sampled(list(range(60)), 20))
def test_writes(pair: Pair, seed: int) -> None:
    random = Random(seed)
    tables, definitions = random_schema(random)
    with closing(writes.Client(pair.source.port, is_mariadb=True)) as client:
        comparison, statements = writes.Comparison([client]), Statements(random, tables)
        comparison.create(tables, definitions)
        for _ in range(6):
            with pair.following():
                for _ in range(50):
                    client.outcome(statements.next(client.contents(comparison.columns)).sql)


@pytest.mark.parametrize("seed", _sampled(list(range(40)), 20))
def test_alterations(pair: Pair, seed: int) -> None:
    """Even seeds compare after every statement. With odd ones the source runs ahead, so that DDL meets running copies."""
    with closing(pair.source.connect(database="d")) as connection:
        for sql in alterations.script(seed):
            with suppress(pymysql.MySQLError):
                ask(connection, sql)
            if not seed % 2:
                pair.must_be_equal()
    pair.must_be_equal()


@pytest.mark.parametrize("name", _sampled(script.names(), 100))
def test_golden_script(pair: Pair, name: str) -> None:
    """Compare before each statement that removes rows wholesale, and at the end."""
    story, compared = script.load(name), None
    if any("WITH SYSTEM VERSIONING" in each.sql for each in story.statements):
        pytest.skip("a ledger refuses system-versioned tables")
    with closing(golden.execute(pair.source, story)) as steps:
        for _, following in zip(steps, [*story.statements[1:], None], strict=True):
            is_due = (
                following is None or len(story.sessions) == 1 and following.sql.upper().startswith(("DROP TABLE", "TRUNCATE"))
            )
            if is_due and compared != (compared := position_of(pair.source)):
                if not pair.source.query("SHOW OPEN TABLES WHERE In_use > 0"):  # under LOCK TABLES nobody else can read
                    pair.must_be_equal()


def test_a_table_of_only_generated_columns(pair: Pair) -> None:
    with closing(pair.source.connect(database="d")) as connection:
        for sql in ("CREATE TABLE w (a INT AS (1))", "INSERT INTO w VALUES " + ",".join(["()"] * 20), "DELETE FROM w LIMIT 3"):
            ask(connection, sql)
        pair.must_be_equal()
        ask(connection, "ALTER TABLE w ADD b INT AS (2), ALGORITHM=COPY")
    pair.must_be_equal()


# DDL whose logged text the source's server has generated.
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
    pair.follow(f"SET {setting}; CREATE TABLE t (c {column}) SELECT 1 id", may_copy=True)
    assert rows(pair, "SELECT HEX(c), HEX(DEFAULT(c)) FROM t") == ((default, default),)


def test_an_expression_has_backslash_escapes(pair: Pair) -> None:
    pair.follow(
        "SET sql_mode = NO_BACKSLASH_ESCAPES; CREATE TABLE t (g VARCHAR(9) AS (CONCAT(id, '\\')) STORED) SELECT 1 id",
        may_copy=True,
    )
    pair.follow("INSERT INTO t (id) VALUES (2)")
    assert rows(pair, "SELECT g FROM t ORDER BY id") == (("1\\",), ("2\\",))


def test_logged_rows_that_the_source_discarded(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (id INT PRIMARY KEY) IGNORE SELECT 1 id UNION ALL SELECT 1", may_copy=True)
    assert rows(pair, "SELECT id FROM t") == pair.source.query("SELECT id FROM d.t")


def test_exact_definitions_need_no_copy(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (\n  id INT PRIMARY KEY, c CHAR(1) DEFAULT 'x'\n)")
    pair.follow("CREATE TABLE é (c CHAR(2) DEFAULT 'é?')")
