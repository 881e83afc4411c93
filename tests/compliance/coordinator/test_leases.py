"""Leases: one holder at a time, and an epoch that only goes up."""

from __future__ import annotations

import pytest

from fauna.coordinator.protocol import Coordinator, Lease
from tests.compliance.coordinator.conftest import LetPass, Open

LATE_S = 10


def acquired(coordinator: Coordinator, holder: str, duration_s: float = 10) -> Lease:
    lease = coordinator.acquire_lease("shard-1", holder, duration_s)
    assert lease is not None
    return lease


def let_run_out(coordinator: Coordinator, lease: Lease, duration_s: float, let_pass: LetPass) -> None:
    """Services end a lease a little after its time, never before."""
    let_pass(duration_s)
    for _ in range(LATE_S * 10):
        if coordinator.lease(lease.name) != lease:
            return
        let_pass(0.1)
    raise AssertionError(f"{lease} goes on for ever")


def test_one_holder(coordinator: Coordinator) -> None:
    assert coordinator.lease("shard-1") is None
    lease = acquired(coordinator, "a")
    assert (lease.name, lease.holder) == ("shard-1", "a") and lease.epoch >= 1
    assert coordinator.lease("shard-1") == lease
    assert coordinator.acquire_lease("shard-1", "b", 10) is None
    assert coordinator.lease("shard-1") == lease
    other = coordinator.acquire_lease("shard-2", "b", 10)
    assert coordinator.leases("shard-") == (lease, other)
    assert coordinator.leases("shard-2") == (other,)
    assert coordinator.leases("node/") == ()


def test_it_ends_with_its_time(coordinator: Coordinator, let_pass: LetPass) -> None:
    old = acquired(coordinator, "a", 1)
    let_run_out(coordinator, old, 1, let_pass)
    assert coordinator.lease("shard-1") is None
    new = acquired(coordinator, "b", 10)
    assert new.epoch > old.epoch
    assert not coordinator.renew_lease(old, 10)
    coordinator.release_lease(old)
    assert coordinator.lease("shard-1") == new


def test_renewed_it_goes_on(coordinator: Coordinator, let_pass: LetPass) -> None:
    lease = acquired(coordinator, "a", 2)
    for _ in range(3):
        let_pass(1)
        assert coordinator.renew_lease(lease, 2)
    assert coordinator.acquire_lease("shard-1", "b", 1) is None
    let_run_out(coordinator, lease, 2, let_pass)
    assert not coordinator.renew_lease(lease, 2), "it cannot be brought back"


def test_released_it_is_free_at_once(coordinator: Coordinator) -> None:
    first = acquired(coordinator, "a")
    coordinator.release_lease(first)
    assert coordinator.lease("shard-1") is None
    assert not coordinator.renew_lease(first, 10)
    assert acquired(coordinator, "b").epoch > first.epoch


def test_its_holder_again_gets_a_new_epoch(coordinator: Coordinator) -> None:
    first = acquired(coordinator, "a")
    second = acquired(coordinator, "a")
    assert second.epoch > first.epoch
    assert not coordinator.renew_lease(first, 10)
    assert coordinator.renew_lease(second, 10)


def test_epochs_go_up_over_restarts(open_coordinator: Open) -> None:
    epochs = []
    for _ in range(3):
        coordinator = open_coordinator()
        epochs.append(acquired(coordinator, "a").epoch)
    assert epochs == sorted(set(epochs))


def test_it_may_be_renewed_for_longer(coordinator: Coordinator, let_pass: LetPass) -> None:
    lease = acquired(coordinator, "a", 1)
    assert coordinator.renew_lease(lease, 30)
    let_pass(3)
    assert coordinator.lease("shard-1") == lease


@pytest.mark.parametrize("duration_s", [0, -1, 1e9])
def test_an_odd_duration_is_refused(coordinator: Coordinator, duration_s: float) -> None:
    with pytest.raises(ValueError, match="a lease must last"):
        coordinator.acquire_lease("shard-1", "a", duration_s)
    assert coordinator.lease("shard-1") is None
    lease = acquired(coordinator, "a")
    with pytest.raises(ValueError, match="a lease must last"):
        coordinator.renew_lease(lease, duration_s)


def test_kept_alive_it_goes_on_until_it_is_replaced_or_runs_out(coordinator: Coordinator, let_pass: LetPass) -> None:
    old = acquired(coordinator, "a", 2)
    assert coordinator.keep_alive(old, 2)
    lease = acquired(coordinator, "a", 2)
    assert not coordinator.keep_alive(old, 2)
    for _ in range(4):
        let_pass(1)
        assert coordinator.keep_alive(lease, 2)
    assert coordinator.lease("shard-1") == lease
    let_run_out(coordinator, lease, 2, let_pass)
    assert not coordinator.keep_alive(lease, 2)
