"""The pauses of an agent between two observations of its server."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from fauna.cluster.agent import Agent


def _pauses_s(*, is_replica: bool, ends: str = "", idle: int = 0, epoch: int = 1, is_woken: bool = False) -> list[float]:
    """Return the pauses of one rest. `ends` has the binlog's end before and after each, and a space for a dead server."""
    pauses_s: list[float] = []
    agent: Any = SimpleNamespace(
        _is_quiet_replica=lambda _: is_replica,
        _pause=lambda wait_s: pauses_s.append(wait_s) or is_woken,
        leader_lease=SimpleNamespace(epoch=epoch),
        server=SimpleNamespace(end_of_binlog=lambda: ends[len(pauses_s)].strip(), is_idle_primary=lambda: len(pauses_s) <= idle),
    )
    view: Any = SimpleNamespace(lease=1)
    Agent._rest(agent, view)
    return pauses_s


@pytest.mark.parametrize(("ends", "count"), [("abcd", 2), ("aaaa", 1), ("a   ", 1)])
def test_a_replica_is_observed_less_often_only_while_it_logs_heartbeats(ends: str, count: int) -> None:
    assert _pauses_s(is_replica=True, ends=ends) == [1.0] * count


def test_a_primary_rests_only_while_it_is_idle_and_has_the_same_lease() -> None:
    assert _pauses_s(is_replica=False, idle=3) == [0.25] * 4
    assert _pauses_s(is_replica=False, idle=3, epoch=0) == [0.25]


@pytest.mark.parametrize("is_replica", [False, True])
def test_a_change_of_the_group_ends_the_rest(is_replica: bool) -> None:
    assert len(_pauses_s(is_replica=is_replica, ends="abcd", idle=3, is_woken=True)) == 1
