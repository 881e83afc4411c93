from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from tests.harness import mariadb
from tests.harness.server import Server
from tests.ledger.pair import Pair, followed, reset, start_source


@pytest.fixture(
    scope="module", params=["mariadb", *[pytest.param(name, marks=pytest.mark.long) for name in ("mariadb118", "mysql84")]]
)
def running_source(request: pytest.FixtureRequest) -> Iterator[Server]:
    if not mariadb.available():
        pytest.skip("MariaDB is not installed")
    with start_source(request.param) as server:
        yield server


@pytest.fixture
def source(running_source: Server) -> Server:
    """A source whose only database, `d`, is empty."""
    reset(running_source)
    return running_source


@pytest.fixture(scope="module")
def ledgers(running_source: Server) -> Iterator[tuple[ExitStack, list[Pair]]]:
    with ExitStack() as stack:
        yield stack, []


@pytest.fixture
def pair(source: Server, ledgers: tuple[ExitStack, list[Pair]]) -> Pair:
    """The source with a ledger that the module's tests share for as long as it follows."""
    stack, started = ledgers
    if not started or not started[-1].ledger.alive() or started[-1].status()["state"] == "stopped":
        stack.close()
        started.append(stack.enter_context(followed(source)))
    started[-1].catch_up()
    started[-1].ledger.output.clear()
    return started[-1]
