"""Generated queries have MariaDB's answers."""

import itertools
import re

import pytest

from fauna.shard.sqlite.compile.arithmetic import ARITHMETIC
from fauna.shard.sqlite.compile.functions import NATIVE, OF_TIME
from tests.extent import extent
from tests.generators import function_arguments, inferred_types, lateral, nesting
from tests.generators.queries import differences
from tests.harness import faunadb, other_releases


def test_queries_agree(mariadb_server, faunadb_server):
    found = differences([mariadb_server.port, faunadb_server.port], 1, 600)
    assert [str(each) for each in itertools.islice(found, 3)] == []


@pytest.mark.parametrize("count", [extent(400, 1000), pytest.param(10_000, marks=pytest.mark.long)])
def test_nested_queries_agree(mariadb_server, faunadb_server, count):
    found = nesting.differences([mariadb_server.port, faunadb_server.port], 1, count)
    assert [str(each) for each in itertools.islice(found, 3)] == []


@pytest.mark.parametrize("count", [extent(80, 400), pytest.param(10_000, marks=pytest.mark.long)])
def test_computed_numbers_keep_their_values(mariadb_server, faunadb_server, count):
    found = inferred_types.differences([mariadb_server.port, faunadb_server.port], 1, count)
    assert [str(each) for each in itertools.islice(found, 3)] == []


@pytest.mark.parametrize("count", [6000, pytest.param(200_000, marks=pytest.mark.long)])
def test_functions_agree_on_every_spelling(mariadb_server, faunadb_server, count):
    found = function_arguments.differences([mariadb_server.port, faunadb_server.port], 1, count)
    assert list(itertools.islice(found, 3)) == []


def test_lateral_statements_agree_on_one_and_four_shards(faunadb_server):
    with faunadb.start("--shards", "4") as sharded:
        found = lateral.differences([faunadb_server.port, sharded.port], 1, extent(100, 300), has_mysql=False)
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
