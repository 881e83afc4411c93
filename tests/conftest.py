"""Shared fixtures: one MariaDB and one FaunaDB server for the whole session, started on first use.

Several processes may run tests at the same time (pytest-xdist), each with those servers of its own.

`server` runs a test twice, once on each.  On MariaDB it shows that the test is right, on FaunaDB that the product is.
With a third-party client, the MariaDB half involves no FaunaDB code, so it is a long test.
Without MariaDB, the tests that need it are skipped, and the summary says so.
"""

from __future__ import annotations

import contextlib
import functools
import gc
import itertools
import os
import signal
import socket
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import hypothesis
import pytest

from fauna.access import server_keys
from fauna.txn.statistics import StatisticsGatherer
from tests.alone import machine
from tests.extent import FULL, extent
from tests.harness import NotAvailable, Server, faunadb, mariadb
from tests.harness.forking import ForkServer, forked_starts
from tests.router.cluster import cluster
from tests.startup.cheap_keys import use_cheap_keys

pytest_plugins = ["tests.configurations", "tests.durations", "tests.watchdog"]

LONG_MAX_S = 7200
YOUNG_OBJECTS_MAX = 10_000  # with the default of 700, collections take a tenth of the time
RSA_KEYS = 8
STARTUP = str(Path(__file__).with_name("startup"))
FORK_SERVER = pytest.StashKey[ForkServer]()

# Fixed examples, so that a failure is caused by the change under test.  HYPOTHESIS_PROFILE=default looks for new ones.
# Time limits would fail tests on a busy machine.
hypothesis.settings.register_profile(
    "repeatable", max_examples=extent(30, 100), derandomize=True, deadline=None, suppress_health_check=["too_slow"]
)
hypothesis.settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "repeatable"))


def running_mariadb() -> Iterator[Server]:
    try:
        server = mariadb.start()
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with server:
        yield server


@pytest.fixture(scope="session")
def mariadb_server() -> Iterator[Server]:
    yield from running_mariadb()


@pytest.fixture(scope="session")
def _faunadb_session() -> Iterator[list[Server]]:
    """Holds the current server, so that a test which brought it down does not fail all those after it.

    With FAUNA_QUERY_NODE=1 it is a query node before a MariaDB of its own.
    """
    if os.environ.get("FAUNA_QUERY_NODE"):
        with mariadb.start("--innodb-snapshot-isolation=ON") as behind, cluster(behind) as group:
            yield [group.node]
        return
    holder = [faunadb.start()]
    yield holder
    holder[0].close()


@pytest.fixture
def faunadb_server(_faunadb_session: list[Server]) -> Server:
    if not _faunadb_session[0].alive():
        _faunadb_session[0] = faunadb.start()
    return _faunadb_session[0]


@pytest.fixture(params=["mariadb", "faunadb"])
def server(request: pytest.FixtureRequest) -> Server:
    found: Server = request.getfixturevalue(f"{request.param}_server")
    return found


@pytest.fixture(scope="session", autouse=True)
def start_statistics_thread() -> Iterator[Callable[[StatisticsGatherer], None]]:
    """Keep the statistics thread of in-process nodes from starting, and provide the function that starts it.

    That thread takes the write lock and changes plans at unpredictable moments, while these tests count lock waits and work
    exactly.  Servers in processes of their own run it as usual.
    """
    start = StatisticsGatherer.start
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(StatisticsGatherer, "start", lambda self: None)
        yield start


@pytest.fixture(scope="session", autouse=True)
def _reused_rsa_keys() -> Iterator[None]:
    """Give in-process instances a few RSA keys in turn, because generating one takes longer than opening a database."""
    generate = server_keys.new_rsa_key
    key = functools.cache(lambda number: generate())
    numbers = itertools.cycle(range(RSA_KEYS))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(server_keys, "new_rsa_key", lambda: key(next(numbers)))
        yield


@pytest.fixture
def silent_port() -> Iterator[int]:
    """A reserved loopback port on which nothing listens."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


def pytest_configure(config: pytest.Config) -> None:
    """Give child processes the start-up cache."""
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:  # as in a script's background job; children would ignore Ctrl-C too
        signal.signal(signal.SIGINT, signal.default_int_handler)
    gc.set_threshold(YOUNG_OBJECTS_MAX)
    if not FULL:
        use_cheap_keys()
    os.environ.setdefault("FAUNADB_CLUSTER_CHAIN", "off")  # a test that needs ledgers gives --chain on
    paths = os.environ.get("PYTHONPATH", "").split(os.pathsep)
    if STARTUP not in paths:
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [*paths, STARTUP]))
    config.stash[FORK_SERVER] = ForkServer()
    config.add_cleanup(config.stash[FORK_SERVER].close)


@pytest.hookimpl(wrapper=True, tryfirst=True)  # outside the test's time limit
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    forks = sys.platform == "linux" and os.environ.get("FAUNA_TEST_FORK") != "0" and not item.get_closest_marker("real_start")
    starts = forked_starts(item.config.stash[FORK_SERVER]) if forks else contextlib.nullcontext()
    with machine(alone=item.get_closest_marker("alone") is not None), starts:
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Exempt the collected tests from garbage collection, which would otherwise scan them again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.enable()


def _checks_only_its_expectations(item: pytest.Item) -> bool:
    is_third_party = item.nodeid.startswith(("tests/drivers/", "tests/apps/"))
    on_mariadb = hasattr(item, "callspec") and item.callspec.params.get("server") == "mariadb"
    return is_third_party and on_mariadb and "faunadb_server" not in item.fixturenames


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark the tests that use the real MariaDB as `oracle`, and give long tests a generous time limit."""
    for item in items:
        if _checks_only_its_expectations(item):
            item.add_marker(pytest.mark.long)
        if item.get_closest_marker("long"):
            item.add_marker(pytest.mark.timeout(LONG_MAX_S), append=False)
        if "mariadb_server" in getattr(item, "fixturenames", ()) or "[mariadb" in item.name:
            item.add_marker(pytest.mark.oracle)
    if os.environ.get("FAUNA_QUERY_NODE"):
        from tests.golden.deployments import PRIVILEGE_DIFFERENCES

        for item in items:
            if item.name in PRIVILEGE_DIFFERENCES:
                item.add_marker(pytest.mark.xfail(reason=PRIVILEGE_DIFFERENCES[item.name]))
