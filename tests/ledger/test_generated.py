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
from tests.ledger.pair import Pair, ask, position_of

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
