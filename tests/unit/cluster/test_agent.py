"""A data node's agent."""

from __future__ import annotations

import inspect
import re
import socket
import ssl
import threading
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from fauna.cluster.agent import Agent
from fauna.cluster.chain.requests import LedgerConnection
from fauna.cluster.chain.supervisor import LedgerSupervisor
from fauna.cluster.failover import decide
from fauna.cluster.failover.fence import FenceState
from fauna.cluster_ledger import service
from fauna.cluster_ledger.node import Node


# The pauses of an agent between two observations of its server.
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


def test_every_action_that_can_be_decided_has_a_method() -> None:
    """The agent finds the method for an action by the action's name."""
    names = set(re.findall(r"Action\(Do\.(\w+)", inspect.getsource(decide))) - {"WAIT"}
    assert "TELL_ALONE" in names
    for name in names:
        inspect.signature(getattr(Agent, f"_{name.lower()}")).bind("agent", "other node")


# Requests to a data node's ledger.
def test_it_needs_one_connection_and_no_worker_thread(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    node, fence = Node("a", "cluster", 0, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)), FenceState()
    serving: list[threading.Thread] = []

    def connected(_: str) -> LedgerConnection:
        ours, theirs = socket.socketpair()
        serving.append(threading.Thread(target=service._Connection(node).serve, args=(theirs,), daemon=True))
        serving[-1].start()
        return LedgerConnection(ours)

    monkeypatch.setattr(LedgerConnection, "local", connected)
    monkeypatch.setattr(service, "wait", None)  # only a request on a worker thread is waited for
    server: Any = SimpleNamespace(process=SimpleNamespace(place=SimpleNamespace(directory=tmp_path)))
    group: Any = SimpleNamespace(alone=False, members={})
    supervisor = LedgerSupervisor("a", server, fence, lambda: None)
    supervisor.start()
    for is_primary in (False, True, False):
        fence.open_for(1, 0, is_primary=is_primary, until_s=float("inf"))
        supervisor._ask(group)
        assert node.promoted.is_set() is is_primary
    supervisor.close()
    (thread,) = serving
    thread.join(30)
    assert not thread.is_alive()


def test_a_request_waits_for_a_ledger_that_is_starting(monkeypatch: pytest.MonkeyPatch) -> None:
    node = Node("a", "cluster", 0, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    store = SimpleNamespace(committed=(SimpleNamespace(closed_us=1), SimpleNamespace(version=1)), prune_rebuilt=lambda: None)

    def seal(_: float) -> bool:
        monkeypatch.setattr(node, "store", store)
        return True

    monkeypatch.setattr(node.sealed, "wait", seal)
    connection = service._Connection(node)
    connection._await_sealed(30)
    assert connection._store is store
