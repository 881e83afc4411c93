"""Reading an instance's time, and moving it forward."""

from __future__ import annotations

import time

from fauna.clock import HybridClock
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.txn.retention import Retention
from tests.harness.clock import ManualClock
from tests.unit.session.running import ask

DAY_US = 86_400_000_000


def now(session: Session) -> str:
    [(text,)] = ask(session, "SELECT UTC_TIMESTAMP(6)")
    time.sleep(0.002)
    return str(text)


def later(node: Instance, days: float) -> None:
    """Advance the retention clock by a number of days."""
    clock = HybridClock(ManualClock(node.storage.clock.now_us() + round(days * DAY_US)))
    node.chain.retention = Retention(lambda: node.storage.shards, lambda: node.storage.catalog, clock)
