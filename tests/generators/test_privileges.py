"""Generated statements about privileges."""

from __future__ import annotations

import pytest

from tests.extent import extent
from tests.generators import grants, noninterference
from tests.harness import Server, faunadb

# Generated statements of an ordinary account neither reveal nor change what is hidden from it.
LONG = pytest.mark.long


@pytest.mark.parametrize(
    ("shards", "seed", "count"),
    [(1, 1, extent(150, 250)), pytest.param(1, 1001, 100_000, marks=LONG), pytest.param(4, 2001, 25_000, marks=LONG)],
)
def test_hidden_data_has_no_effect(shards: int, seed: int, count: int) -> None:
    with noninterference.own_server(shards) as server:
        report = noninterference.run(server.port, seed, count)
    assert not report.failures, report.failures[0]
    assert report.answered > count // 2


@pytest.mark.parametrize(("shards", "seed", "count"), [(1, 3001, extent(50, 100)), pytest.param(4, 4001, 10_000, marks=LONG)])
def test_hidden_data_has_no_effect_through_the_api(shards: int, seed: int, count: int) -> None:
    with noninterference.own_server(shards) as server:
        report = noninterference.run(server.port, seed, count, http_port=faunadb.http_port(server))
    assert not report.failures, report.failures[0]
    assert report.answered > count // 2


@pytest.mark.parametrize(("seed", "count"), [(1, extent(200, 400)), pytest.param(1001, 30_000, marks=pytest.mark.long)])
def test_privileges_agree(mariadb_server: Server, seed: int, count: int) -> None:
    """Generated GRANT and REVOKE statements leave the same privileges on MariaDB and FaunaDB."""
    with faunadb.start() as server:
        report = grants.run([mariadb_server.port, server.port], seed, count)
    assert not report.differences, report.differences[0]
    assert report.granted > count // 20
