"""Generated statements of an ordinary account neither reveal nor change what is hidden from it."""

from __future__ import annotations

import pytest

from tests.generators import noninterference
from tests.harness import faunadb

LONG = pytest.mark.long


@pytest.mark.parametrize(
    ("shards", "seed", "count"),
    [(1, 1, 250), pytest.param(1, 1001, 100_000, marks=LONG), pytest.param(4, 2001, 25_000, marks=LONG)],
)
def test_hidden_data_has_no_effect(shards: int, seed: int, count: int) -> None:
    with noninterference.own_server(shards) as server:
        report = noninterference.run(server.port, seed, count)
    assert not report.failures, report.failures[0]
    assert report.answered > count // 2


@pytest.mark.parametrize(("shards", "seed", "count"), [(1, 3001, 100), pytest.param(4, 4001, 10_000, marks=LONG)])
def test_hidden_data_has_no_effect_through_the_api(shards: int, seed: int, count: int) -> None:
    with noninterference.own_server(shards) as server:
        report = noninterference.run(server.port, seed, count, http_port=faunadb.http_port(server))
    assert not report.failures, report.failures[0]
    assert report.answered > count // 2
