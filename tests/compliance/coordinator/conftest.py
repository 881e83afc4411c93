"""The coordinator implementations under test.  To add one, add a `Kind` to KINDS."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from fauna.coordinator.local import LocalCoordinator
from fauna.coordinator.protocol import Coordinator
from tests.harness.clock import ManualClock
from tests.harness.coordinators import CoordinatorServers
from tests.harness.server import NotAvailable

Open = Callable[[], Coordinator]
LetPass = Callable[[float], None]


@dataclass(frozen=True)
class Kind:
    """A coordinator of this test's own, on servers of the service that all tests share (none for `local`)."""

    name: str
    service: str = ""

    def open(self, servers: CoordinatorServers | None, directory: Path, clock: ManualClock) -> Coordinator:
        return servers.open(directory.name.replace("[", "-").strip("]")) if servers else LocalCoordinator(directory, clock=clock)


KINDS = [Kind("local"), Kind("etcd", "etcd"), Kind("zookeeper", "zookeeper")]


@pytest.fixture(scope="session", params=KINDS, ids=lambda kind: kind.name)
def kind(request: pytest.FixtureRequest) -> Kind:
    return request.param


@pytest.fixture(scope="session")
def servers(kind: Kind) -> Iterator[CoordinatorServers | None]:
    if not kind.service:
        yield None
        return
    try:
        started = CoordinatorServers(kind.service, 1)
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with started:
        yield started


@pytest.fixture
def clock() -> ManualClock:
    return ManualClock()


@pytest.fixture
def open_coordinator(kind: Kind, servers: CoordinatorServers | None, clock: ManualClock, tmp_path: Path) -> Iterator[Open]:
    """Open the test's coordinator; again after a close."""
    opened: list[Coordinator] = []

    def open_again() -> Coordinator:
        while opened:
            opened.pop().close()
        opened.append(kind.open(servers, tmp_path, clock))
        return opened[-1]

    yield open_again
    while opened:
        opened.pop().close()


@pytest.fixture
def coordinator(open_coordinator: Open) -> Coordinator:
    return open_coordinator()


@pytest.fixture
def let_pass(servers: CoordinatorServers | None, clock: ManualClock) -> LetPass:
    """Make time pass for leases: a manual clock's, or real time."""
    return time.sleep if servers else clock.advance
