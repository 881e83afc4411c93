"""Leader election: the decision function in simulated histories (`tests/simulation/replica_group.py`)."""

from __future__ import annotations

from dataclasses import replace

import pytest

from fauna.cluster.failover.decide import WAIT, Do, Server, View, decide, is_complete
from fauna.cluster.topology import Group, Member, State
from tests.extent import extent
from tests.simulation import replica_group

MEMBERS = {name: Member("h:1", "h:2") for name in "abc"}
OPEN = Group("id", 3, State.OPEN, "a", members=MEMBERS)


def test_the_furthest_of_enough_voters_has_everything() -> None:
    assert is_complete(OPEN, {"a": 5, "b": 4})  # the last primary and one that can acknowledge
    assert is_complete(OPEN, {"b": 5, "c": 4})  # all others: one of them has each acknowledged commit
    assert not is_complete(OPEN, {"b": 5})
    assert not is_complete(OPEN, {"a": 5})


def test_nobody_stands_while_somebody_leads_or_automation_is_paused() -> None:
    replica = Server(follows="a")
    assert decide(View("b", OPEN, replica, holder="a"), 0) == WAIT
    assert decide(View("b", OPEN, replica), 0).do is Do.ACQUIRE_LEASE
    assert decide(View("b", OPEN, replica, backoff_until_s=1), 0) == WAIT
    assert decide(View("b", Group("id", 3, State.OPEN, "a", members=MEMBERS, paused=True), replica), 0) == WAIT


def test_whoever_has_no_replica_tells_it_and_leaves_the_lead_to_others_that_live() -> None:
    leading = Server(writable=True, position=4_000_000_000_000)
    alone = View("a", OPEN, leading, holder="a", lease=3, began=3, alone_since_s=0)
    assert decide(alone, 0.1) == WAIT
    assert decide(alone, 2).do is Do.TELL_ALONE
    assert decide(replace(alone, others_live=True), 20).do is Do.RESIGN


def test_a_writable_server_without_a_lease_is_shut_before_anything_else() -> None:
    assert decide(View("a", OPEN, Server(writable=True), holder="b"), 0).do is Do.SHUT


def test_who_needs_a_copy_says_how_far_it_is_while_nobody_leads() -> None:
    """Else the third one would not know whether it has everything, when the last primary's disk is lost."""
    closed = replace(OPEN, state=State.CLOSED)
    assert decide(View("b", closed, Server(running=False, failed=True)), 0).do is Do.START
    assert decide(View("b", closed, Server(running=False, failed=True), holder="c"), 0).do is Do.CLONE
    replica_group.run(2179)


@pytest.mark.parametrize("first", range(0, 100, 20))
def test_nothing_acknowledged_is_lost_in_histories_of_trouble(first: int) -> None:
    for seed in range(first, first + extent(8, 20)):
        replica_group.run(seed)


@pytest.mark.long
def test_nothing_acknowledged_is_lost_in_ten_thousand_histories() -> None:
    for seed in range(100, 10_000):
        replica_group.run(seed)
