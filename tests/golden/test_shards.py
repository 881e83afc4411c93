"""The golden scripts with 4 shards (2 and 7 in long tests): results match one shard's, except those in deployments.py."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.golden import run, script
from tests.golden.deployments import NOT_ON_SHARDS, SHARDS, different_lines
from tests.golden.sampling import sampled
from tests.harness import Server, faunadb


@pytest.fixture(scope="module", params=[pytest.param(2, marks=pytest.mark.long), 4, pytest.param(7, marks=pytest.mark.long)])
def spread_server(request: pytest.FixtureRequest) -> Iterator[tuple[Server, int]]:
    with faunadb.start("--shards", str(request.param)) as server:
        yield server, request.param


@pytest.mark.parametrize("name", sampled("shards", [name for name in script.names() if name not in NOT_ON_SHARDS]))
def test_script(spread_server: tuple[Server, int], name: str) -> None:
    server, shards = spread_server
    found = run.differences(server, script.load(name), shards=shards)
    different = different_lines(name, SHARDS)
    unexpected = [each for each in found if each.line not in different]
    assert not unexpected, "\n\n".join(map(str, unexpected[:8]))
