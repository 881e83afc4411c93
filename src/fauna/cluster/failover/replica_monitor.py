"""The primary's monitor of its voting replicas: whether they are still receiving, and flow control when they lag.

A failover waits until the replicas have applied what they have received, so apply lag adds to the outage. The monitor publishes
a throttle in the group, by which the query nodes slow down writers (`router.backend.throttle`).
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

from fauna.cluster.admin import change_group
from fauna.cluster.mariadb.progress import STALLED_S, CommitProgress
from fauna.cluster.peer_client import Peers, Reply
from fauna.cluster.topology import Group
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError

log = logging.getLogger("fauna")
ALL_LAG_S: Final = 5.0  # writers are throttled when every replica is this far behind,
ONE_LAG_S: Final = 20.0  # or when one that was in step has fallen this far behind
THROTTLE_MAX: Final = 64
_DOUBLING_S: Final = 2.5
_TICK_S: Final = 0.5
_IN_STEP_POLL_S: Final = 4.0
_LAGGING_POLL_S: Final = 1.0
_ANSWER_S_MAX: Final = 2.0


class FlowControl:
    """The throttle as a function of the replicas' lags. It does no I/O."""

    def __init__(self) -> None:
        self._in_step: set[str] = set()

    def throttle(self, lags_s: Mapping[str, float]) -> int:
        """Return the throttle for the lags of those replicas that are replicating.

        A replica that is catching up after an outage slows nobody down while another is in step.
        """
        self._in_step = {name for name, lag_s in lags_s.items() if lag_s < ALL_LAG_S or name in self._in_step}
        excess_s = max([min(lags_s.values(), default=0.0) - ALL_LAG_S, *(lags_s[name] - ONE_LAG_S for name in self._in_step)])
        return 0 if excess_s < 0 else 1 << min(int(excess_s / _DOUBLING_S), THROTTLE_MAX.bit_length() - 1)


class ReplicaMonitor:
    """The monitor's threads: one for each task, so that an unreachable coordinator cannot delay the liveness probes.

    led  returns the group while this node is its open primary, else None
    """

    def __init__(
        self, coordinator: Coordinator, peers: Peers, progress: CommitProgress, led: Callable[[], Group | None], shard: int = 0
    ) -> None:
        self._shard = shard
        self._coordinator = coordinator
        self._peers = peers
        self._progress = progress
        self._led = led
        self._closed = threading.Event()

    def start(self) -> None:
        threading.Thread(target=self._probe_liveness, name="replica liveness", daemon=True).start()
        threading.Thread(target=self._control_flow, name="flow control", daemon=True).start()

    def close(self) -> None:
        self._closed.set()

    def _ask(self, group: Group, question: Reply) -> dict[str, Reply]:
        others = [(name, group.members[name].address) for name in group.voters if name != group.primary]
        try:
            replies = self._peers.ask_all(others, question, _ANSWER_S_MAX)
        except RuntimeError:
            if not self._closed.is_set():
                raise
            return {}  # the agent has stopped the peer client's threads
        return {name: reply for name, reply in replies.items() if isinstance(reply, dict)}

    def _probe_liveness(self) -> None:
        """While commits wait, ask the replicas whether their relay logs are growing."""
        ends: dict[str, tuple[str, float]] = {}  # the end of each relay log, and when it was first seen
        while not self._closed.wait(_TICK_S):
            group = self._led()
            if group is None or self._progress.waited_s(time.monotonic()) < _TICK_S / 2:
                ends.clear()
                continue
            for name, reply in self._ask(group, {"ask": "received"}).items():
                now_s = time.monotonic()
                if name not in ends or ends[name][0] != reply["end"]:
                    ends[name] = reply["end"], now_s
                if reply["end"] and now_s < ends[name][1] + STALLED_S:
                    self._progress.note_receiving(now_s)

    def _control_flow(self) -> None:
        flow, wait_s = FlowControl(), _LAGGING_POLL_S
        while not self._closed.wait(wait_s):
            group, wait_s = self._led(), _LAGGING_POLL_S
            if group is None:
                flow = FlowControl()
                continue
            replies = self._ask(group, {"status": True, "keep": True})
            lags_s = {name: reply["lag_ms"] / 1000 for name, reply in replies.items() if reply["lag_ms"] is not None}
            throttle = flow.throttle(lags_s)
            if throttle != group.throttle:
                self._publish(group, throttle, lags_s)
            if max(lags_s.values(), default=0.0) < _LAGGING_POLL_S:
                wait_s = _IN_STEP_POLL_S

    def _publish(self, group: Group, throttle: int, lags_s: Mapping[str, float]) -> None:
        try:
            change_group(
                self._coordinator, lambda now: replace(now, throttle=throttle) if now.epoch == group.epoch else now, self._shard
            )
        except FaunaError as problem:
            log.warning("cannot publish the write throttle: %s", problem)
            return
        if not throttle:
            log.info("writes are no longer throttled")
        elif not group.throttle:
            lags = ", ".join(f"{name} is {lag_s:.0f} s behind" for name, lag_s in sorted(lags_s.items()))
            log.warning("writes are throttled until the replicas catch up: %s", lags)
