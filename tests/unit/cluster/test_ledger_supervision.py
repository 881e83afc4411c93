"""Requests to a data node's ledger."""

from __future__ import annotations

import socket
import ssl
import threading
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from fauna.cluster.chain.requests import LedgerConnection
from fauna.cluster.chain.supervisor import LedgerSupervisor
from fauna.cluster.failover.fence import FenceState
from fauna.cluster_ledger import service
from fauna.cluster_ledger.node import Node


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
