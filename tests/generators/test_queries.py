"""Generated queries have MariaDB's answers."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator
from contextlib import closing

import pytest

from fauna.shard.sqlite.compile.arithmetic import ARITHMETIC
from fauna.shard.sqlite.compile.functions import NATIVE, OF_TIME
from tests.extent import extent
from tests.generators import function_arguments, inferred_types, lateral, nesting
from tests.generators.distributed import Connection
from tests.generators.distributed import differences as differences_on_shards
from tests.generators.queries import differences
from tests.harness import faunadb, other_releases


def test_queries_agree(mariadb_server, faunadb_server):
    found = differences([mariadb_server.port, faunadb_server.port], 1, extent(300, 600))
    assert [str(each) for each in itertools.islice(found, 3)] == []


@pytest.mark.parametrize("count", [extent(200, 1000), pytest.param(10_000, marks=pytest.mark.long)])
def test_nested_queries_agree(mariadb_server, faunadb_server, count):
    found = nesting.differences([mariadb_server.port, faunadb_server.port], 1, count)
    assert [str(each) for each in itertools.islice(found, 3)] == []


@pytest.mark.parametrize("count", [extent(40, 400), pytest.param(10_000, marks=pytest.mark.long)])
def test_computed_numbers_keep_their_values(mariadb_server, faunadb_server, count):
    found = inferred_types.differences([mariadb_server.port, faunadb_server.port], 1, count)
    assert [str(each) for each in itertools.islice(found, 3)] == []


@pytest.mark.parametrize("count", [extent(2500, 6000), pytest.param(200_000, marks=pytest.mark.long)])
def test_functions_agree_on_every_spelling(mariadb_server, faunadb_server, count):
    found = function_arguments.differences([mariadb_server.port, faunadb_server.port], 1, count)
    assert list(itertools.islice(found, 3)) == []


def test_lateral_statements_agree_on_one_and_four_shards(faunadb_server):
    with faunadb.start("--shards", "4") as sharded:
        found = lateral.differences([faunadb_server.port, sharded.port], 1, extent(40, 300), has_mysql=False)
        assert [str(each) for each in itertools.islice(found, 3)] == []


@pytest.mark.long
def test_lateral_statements_agree_with_mysql(faunadb_server):
    with other_releases.start("mysql84") as mysql, faunadb.start("--shards", "4") as sharded:
        found = lateral.differences([mysql.port, faunadb_server.port, sharded.port], 1, 2000)
        assert [str(each) for each in itertools.islice(found, 3)] == []


def test_sqlite_templates_can_be_operands():
    for template in (*NATIVE.values(), *OF_TIME.values(), *ARITHMETIC.values()):
        outside, count = template, 1
        while count:
            outside, count = re.subn(r"\([^()]*\)", "", outside)
        assert re.fullmatch(r"[\w.]*|CASE .* END", outside), template


@pytest.fixture(scope="module")
def connections() -> Iterator[tuple[Connection, Connection]]:
    with faunadb.start("--shards", "1") as one, faunadb.start("--shards", "4") as four:
        with closing(one.connect(autocommit=True)) as first, closing(four.connect(autocommit=True)) as second:
            yield first, second


@pytest.mark.parametrize("seed", [1, *[pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 100)]])
def test_four_shards_answer_as_one(connections: tuple[Connection, Connection], seed: int) -> None:
    """Generated joins, groups and subqueries have the same answers on four shards as on one."""
    assert [str(each) for each in differences_on_shards(*connections, seed, extent(50, 100))] == []
