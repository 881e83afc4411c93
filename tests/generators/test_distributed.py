"""Generated joins, groups and subqueries have the same answers on four shards as on one."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest

from tests.extent import extent
from tests.generators.distributed import Connection, differences
from tests.harness import faunadb


@pytest.fixture(scope="module")
def connections() -> Iterator[tuple[Connection, Connection]]:
    with faunadb.start("--shards", "1") as one, faunadb.start("--shards", "4") as four:
        with closing(one.connect(autocommit=True)) as first, closing(four.connect(autocommit=True)) as second:
            yield first, second


@pytest.mark.parametrize("seed", [1, 2, *[pytest.param(seed, marks=pytest.mark.long) for seed in range(3, 100)]])
def test_four_shards_answer_as_one(connections: tuple[Connection, Connection], seed: int) -> None:
    assert [str(each) for each in differences(*connections, seed, extent(50, 100))] == []
