"""Generated queries have MariaDB's answers."""

import itertools
import re

import pytest

from fauna.shard.sqlite.compile.arithmetic import ARITHMETIC
from fauna.shard.sqlite.compile.functions import NATIVE, OF_TIME
from tests.generators import nesting
from tests.generators.queries import differences


def test_queries_agree(mariadb_server, faunadb_server):
    found = differences([mariadb_server.port, faunadb_server.port], 1, 600)
    assert [str(each) for each in itertools.islice(found, 3)] == []


@pytest.mark.parametrize("count", [1000, pytest.param(10_000, marks=pytest.mark.long)])
def test_nested_queries_agree(mariadb_server, faunadb_server, count):
    found = nesting.differences([mariadb_server.port, faunadb_server.port], 1, count)
    assert [str(each) for each in itertools.islice(found, 3)] == []


def test_sqlite_templates_can_be_operands():
    for template in (*NATIVE.values(), *OF_TIME.values(), *ARITHMETIC.values()):
        outside, count = template, 1
        while count:
            outside, count = re.subn(r"\([^()]*\)", "", outside)
        assert re.fullmatch(r"[\w.]*|CASE .* END", outside), template
