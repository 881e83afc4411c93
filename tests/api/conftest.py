from __future__ import annotations

import itertools
from collections.abc import Iterator

import pytest

from tests.api.client import Client, Console
from tests.harness import Server, faunadb

_numbers = itertools.count()


@pytest.fixture(scope="package")
def server() -> Iterator[Server]:
    with faunadb.start("--shards", "2", "--api-requests-per-s", "0") as started:
        yield started


@pytest.fixture
def root(server: Server) -> Client:
    return Client(faunadb.http_port(server)).logged_in()


@pytest.fixture(scope="module", params=["server", "uri", pytest.param("data", marks=pytest.mark.long)])
def api(request: pytest.FixtureRequest, server: Server, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Client]:
    """A client that is logged in as root, for each way of reaching a database."""
    if request.param == "server":
        yield Client(faunadb.http_port(server)).logged_in()
        return
    where = (
        f"mysql://root:{server.password}@127.0.0.1:{server.port}"
        if request.param == "uri"
        else str(tmp_path_factory.mktemp("data"))
    )
    with Console("console", f"--{request.param}", where) as console:
        yield console.client.logged_in(token=console.token)


@pytest.fixture
def name() -> str:
    """A name for a database or an account that no other test uses."""
    return f"n{next(_numbers)}"
