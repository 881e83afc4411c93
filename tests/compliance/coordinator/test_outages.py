"""Coordinator outages: leases, watches and values survive servers that are stopped, killed and restarted."""

from __future__ import annotations

import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator

import pytest

from fauna.coordinator.protocol import Coordinator, CoordinatorUnreachable, Lease, OutcomeUnknown, Versioned
from tests.harness.coordinators import MEMBERS, CoordinatorServers
from tests.harness.server import NotAvailable

MEMBERS_COUNT = 3
SOON_S = 30


@pytest.fixture(scope="module", params=list(MEMBERS))
def members(request: pytest.FixtureRequest) -> Iterator[CoordinatorServers]:
    try:
        started = CoordinatorServers(request.param, MEMBERS_COUNT)
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with started:
        yield started


@pytest.fixture
def shared(members: CoordinatorServers, request: pytest.FixtureRequest) -> Iterator[Coordinator]:
    members.wait_ready()
    coordinator = members.open(request.function.__name__)
    yield coordinator
    coordinator.close()


def written(coordinator: Coordinator, value: bytes) -> Versioned:
    """Retry a write until it succeeds; its outcome is unknown while the members elect a leader."""
    ends = time.monotonic() + SOON_S
    while True:
        try:
            stored = coordinator.compare_and_set("topology", coordinator.read("topology"), value)
            if stored is not None:
                return stored
        except OutcomeUnknown, CoordinatorUnreachable:
            assert time.monotonic() < ends


def renewed(coordinator: Coordinator, lease: Lease) -> bool:
    try:
        return coordinator.renew_lease(lease, 2)
    except CoordinatorUnreachable, OutcomeUnknown:
        return False


def becomes(is_so: Callable[[], bool]) -> bool:
    ends = time.monotonic() + SOON_S
    while not is_so():
        if time.monotonic() > ends:
            return False
        time.sleep(0.05)
    return True


def test_any_one_member_may_die(members: CoordinatorServers, shared: Coordinator) -> None:
    """Every member is killed in turn, including the leader: values survive, watches fire, and a lease is renewed in time."""
    told = threading.Event()
    shared.watch("topology", told.set)
    held = shared.acquire_lease("group/0", "node1", 15)
    assert held is not None
    for number in range(MEMBERS_COUNT):
        members.kill(number)
        try:
            told.clear()
            stored = written(shared, b"without %d" % number)
            assert told.wait(SOON_S)
            assert shared.read("topology") == stored
            assert shared.renew_lease(held, 15)
        finally:
            members.start(number)  # the module's later tests share the members
        members.wait_ready()
        assert shared.renew_lease(held, 15)  # a restart and an election together can outlast the lease


def test_a_watch_at_a_silent_member_tells(members: CoordinatorServers, shared: Coordinator) -> None:
    """Whichever the watch is connected to stands still while another client writes."""
    told = threading.Event()
    shared.watch("topology", told.set)
    for number in range(MEMBERS_COUNT):
        other = members.open("test_a_watch_at_a_silent_member_tells")
        members.pause(number)
        try:
            told.clear()
            written(other, b"%d" % number)
            assert told.wait(SOON_S)
        finally:
            members.resume(number)
            other.close()


def test_all_of_it_may_be_away(members: CoordinatorServers, shared: Coordinator) -> None:
    """The lease cannot be acquired during the outage, and its epochs continue afterwards."""
    first = shared.acquire_lease("group/0", "node1", 2)
    assert first is not None
    stored = written(shared, b"before")
    told = threading.Event()
    shared.watch("topology", told.set)
    for number in range(MEMBERS_COUNT):
        members.kill(number)
    with pytest.raises(CoordinatorUnreachable):
        shared.read("topology")
    assert not renewed(shared, first)
    for number in range(MEMBERS_COUNT):
        members.start(number)
    members.wait_ready()
    assert shared.read("topology") == stored
    told.clear()
    written(shared, b"after")
    assert told.wait(SOON_S)
    assert becomes(lambda: shared.acquire_lease("group/0", "node2", 2) is not None)
    second = shared.lease("group/0")
    assert second is None or second.epoch > first.epoch
    assert not shared.renew_lease(first, 2)


def test_who_stood_still_has_lost_it(members: CoordinatorServers, shared: Coordinator) -> None:
    """The holder's session expires while it is paused.  On resuming, it learns that another node has the lease."""
    address = members.address("test_who_stood_still_has_lost_it")
    script = (
        "from fauna.coordinator.addresses import coordinator_address\n"
        f"coordinator = coordinator_address('{address}').open(); lease = coordinator.acquire_lease('group/0', 'node1', 2)\n"
        "print(lease.epoch, flush=True); input(); print(coordinator.renew_lease(lease, 2), coordinator.lease('group/0').holder)"
    )
    holder = subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert holder.stdout is not None
    epoch = int(holder.stdout.readline())
    holder.send_signal(signal.SIGSTOP)
    assert becomes(lambda: shared.acquire_lease("group/0", "node2", 60) is not None)
    lease = shared.lease("group/0")
    assert lease is not None and lease.epoch > epoch
    holder.send_signal(signal.SIGCONT)
    assert holder.communicate("\n", SOON_S)[0] == "False node2\n"


def test_a_process_that_dies_holds_nothing(members: CoordinatorServers, shared: Coordinator) -> None:
    """The lease expires by itself, but not before its holder's deadline, which counts from before the request."""
    address = members.address("test_a_process_that_dies_holds_nothing")
    script = (
        "import time; from fauna.coordinator.addresses import coordinator_address\n"
        f"coordinator = coordinator_address('{address}').open(); sent_s = time.monotonic()\n"
        "assert coordinator.acquire_lease('group/0', 'node1', 3); print(sent_s + 3, flush=True); time.sleep(600)"
    )
    holder = subprocess.Popen([sys.executable, "-c", script], stdout=subprocess.PIPE, text=True)
    assert holder.stdout is not None
    until_s = float(holder.stdout.readline())
    gone = threading.Event()
    shared.watch("group/0", gone.set)
    holder.kill()
    holder.wait()
    holder.stdout.close()
    assert shared.lease("group/0") is not None
    assert gone.wait(SOON_S)
    assert time.monotonic() >= until_s
    assert becomes(lambda: shared.lease("group/0") is None)
