"""Generated writes and alterations, all types and the golden scripts: the history equals what MariaDB showed at the time."""

from __future__ import annotations

from contextlib import closing, suppress
from random import Random

import pymysql
import pytest

from tests.cluster.chain.support import Timeline, problems
from tests.generators import alterations, writes
from tests.generators.writes_schema import random_schema
from tests.generators.writes_statements import Statements
from tests.golden import script
from tests.harness.local_cluster import until
from tests.ledger import samples
from tests.router.shards.support import run

pytestmark = pytest.mark.long


def _verify(client) -> None:
    def settled():
        found = [each for each in problems(client) if not each[2].endswith("has no history")]
        return not any("being altered or copied" in each[2] for each in found) and [found]

    assert until(settled, "a copy has not ended", 20) == [[]]


def test_every_type_is_logged_and_copied_exactly(client):
    timeline = Timeline(client)
    run(client, samples.MODE)
    for number, (declared, values) in enumerate(samples.types(True)):
        run(client, f"CREATE TABLE t{number} (v {declared})", *[f"INSERT INTO t{number} VALUES ({each})" for each in values])
        if _lacks_history(client, f"t{number}"):
            run(client, f"DROP TABLE t{number}")
    timeline.record("logged")
    for (name,) in run(client, "SHOW TABLES"):
        run(client, f"ALTER TABLE {name} ADD r DOUBLE DEFAULT (RAND())")
    _verify(client)
    timeline.record("copied")
    timeline.check()


def _is_readable(client) -> bool:
    try:
        run(client, "DO 0", *[f"SELECT 1 FROM `{name}` FOR SYSTEM_TIME AS OF NOW(6)" for (name,) in run(client, "SHOW TABLES")])
    except pymysql.MySQLError as problem:
        return problem.args[0] != 1525
    return True


def _lacks_history(client, name: str) -> bool:
    return any(row[-1].endswith("has no history") for row in run(client, f"CALL fauna.verify('{name}')"))


@pytest.mark.parametrize("seed", range(12))
def test_writes(cluster, client, seed):
    random = Random(seed)
    tables, definitions = random_schema(random)
    with closing(writes.Client(cluster.port, is_mariadb=False)) as writer:
        comparison, statements = writes.Comparison([writer]), Statements(random, tables)
        comparison.create(tables, definitions)
        for _ in range(200):
            writer.outcome(statements.next(writer.contents(comparison.columns)).sql)
        _verify(client)


@pytest.mark.parametrize("seed", range(20))
def test_alterations(client, seed):
    timeline = Timeline(client)
    for statement in alterations.script(seed):
        with suppress(pymysql.MySQLError):
            run(client, statement)
            until(lambda: _is_readable(client), "a copy has not ended")
            timeline.record(statement)
    _verify(client)
    timeline.check()


@pytest.mark.parametrize(
    "name",
    [name for name in script.names() if any(word in name for word in ("alter", "foreign", "partition", "generated", "rename"))],
)
def test_golden_script(cluster, client, name):
    with cluster.connect(database="shop") as writer:
        for statement in script.load(name).statements:
            if statement.sql.upper().startswith("DROP TABLE"):
                _verify(client)
            with suppress(pymysql.MySQLError):
                run(writer, statement.sql)
    _verify(client)
