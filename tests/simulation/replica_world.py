"""MariaDB servers, their network and a coordinator in virtual time, as far as a replica group depends on them."""

from __future__ import annotations

import heapq
import random
from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from typing import Any, Final

from fauna.cluster.failover.leader_election import LEASE_S
from fauna.cluster.topology import Group, State

COORDINATOR: Final = "coordinator"
Steps = Generator[float, None, Any]


class Wrong(AssertionError):
    """A promise is broken."""


@dataclass(slots=True)
class Host:
    """A data node.  log: the commits that its server has logged; received: further commits not applied yet.

    loose      length of the log's tail that a restart as replica may truncate after a crash
    waiting    commits that no replica has acknowledged yet
    """

    name: str
    life: int = 0  # of the agent: what an earlier one had begun ends with it
    frozen_until_s: float = 0.0
    installed: bool = False
    running: bool = False
    writable: bool = False
    failed: bool = False
    log: list[int] = field(default_factory=list)
    loose: int = 0
    received: list[int] = field(default_factory=list)
    source: str | None = None
    waiting: list[int] = field(default_factory=list)
    # what the agent remembers
    lease: int = 0
    until_s: float = 0.0
    fenced: tuple[int, dict[str, int]] = (0, {})
    attached: int = 0
    began: int = 0
    backoff_until_s: float = 0.0
    began_s: float = 0.0
    down_since_s: float = float("-inf")
    free_since_s: float = float("-inf")
    alone_since_s: float = float("inf")
    was_running: bool = False
    seen: int = 0
    promised: str = ""
    promised_until_s: float = 0.0
    standing: bool = False
    group: tuple[int, Group | None] = (0, None)
    holder: str | None = ""

    @property
    def position(self) -> int:
        return self.received[-1] if self.received else self.log[-1] if self.log else 0

    def kill(self) -> None:
        self.running = self.writable = False
        self.source = None
        self.waiting = []

    def apply(self) -> None:
        self.log += self.received
        self.received = []


class World:
    def __init__(self, seed: int, names: str = "abc") -> None:
        self.random = random.Random(seed)
        self.now_s = 0.0
        self.hosts = {name: Host(name) for name in names}
        self.cut: set[frozenset[str]] = set()
        self.value: tuple[int, Group | None] = (0, None)
        self.leased: tuple[str, int, float] = ("", 0, 0.0)  # holder, epoch, until
        self.acknowledged: list[int] = []
        self.opened = 0
        self.lost = ""  # whose disk; one is, and what only two had would be gone with another
        self.story: list[str] = []
        self._events: list[tuple[float, int, Callable[[], None]]] = []
        self._number = 0

    # ── time ──

    def at(self, wait_s: float, do: Callable[[], None]) -> None:
        self._number += 1
        heapq.heappush(self._events, (self.now_s + wait_s, self._number, do))

    def run_until(self, end_s: float) -> None:
        while self._events and self._events[0][0] <= end_s:
            self.now_s, _, do = heapq.heappop(self._events)
            do()
        self.now_s = end_s

    def go(self, host: Host, steps: Steps) -> None:
        """Run steps that the agent of this life takes; each yields how long it waits."""
        life = host.life

        def step() -> None:
            if host.life != life:
                return
            if host.frozen_until_s > self.now_s:
                self.at(host.frozen_until_s - self.now_s, step)
                return
            try:
                self.at(next(steps), step)
            except StopIteration:
                return

        self.at(self.random.uniform(0, 0.01), step)

    def note(self, text: str) -> None:
        self.story.append(f"{self.now_s:7.2f} {text}")

    # ── messages: done or not, an answer may be missing ──

    def reaches(self, one: str, other: str) -> bool:
        return frozenset((one, other)) not in self.cut

    def call(self, host: Host, other: str, do: Callable[[], Any]) -> Steps:
        """Return (reply,), or None if no reply came."""
        yield self._delay()
        target = self.hosts.get(other)
        if not self.reaches(host.name, other) or target is not None and (target.life < 0 or target.frozen_until_s > self.now_s):
            yield 1.0
            return None
        answer = do()
        yield self._delay()
        if not self.reaches(host.name, other):
            yield 1.0
            return None
        return (answer,)

    def _delay(self) -> float:
        return self.random.choice((0.001, 0.002, 0.01, 0.3)) * self.random.random()

    # ── the coordinator ──

    def acquire(self, name: str) -> int:
        holder, epoch, until_s = self.leased
        if holder not in ("", name) and until_s > self.now_s:
            return 0
        self.leased = name, epoch + 1, self.now_s + LEASE_S
        return epoch + 1

    def renew(self, name: str, epoch: int) -> bool:
        if self.leased[:2] != (name, epoch) or self.leased[2] <= self.now_s:
            return False
        self.leased = name, epoch, self.now_s + LEASE_S
        return True

    def release(self, name: str, epoch: int) -> None:
        if self.leased[:2] == (name, epoch):
            self.leased = "", epoch, 0.0

    def compare_and_set(self, version: int, group: Group) -> int:
        if self.value[0] != version:
            return 0
        self.value = version + 1, group
        return version + 1

    def holder(self) -> str | None:
        return self.leased[0] or None if self.leased[2] > self.now_s else None

    # ── MariaDB's replication, and clients ──

    def replicate(self) -> None:
        for host in self.hosts.values():
            source = self.hosts.get(host.source or "")
            if source is None or not host.running or not source.running or not self.reaches(host.name, source.name):
                continue
            if source.log and host.position == source.log[-1]:
                host.apply()
                self.acknowledge(source, host.position)
                continue
            if host.position and host.position not in source.log:
                host.failed, host.source = True, None  # error 1236
                self.note(f"{host.name} has gone another way than {source.name}")
                continue
            more = source.log[source.log.index(host.position) + 1 :] if host.position else source.log[:]
            host.received += more[: self.random.randint(0, 4)]
            if self.random.random() < 0.7:
                host.apply()
            if host.position:
                self.acknowledge(source, host.position)
        self.at(self.random.uniform(0.02, 0.2), self.replicate)

    def acknowledge(self, primary: Host, position: int) -> None:
        for waiting in [each for each in primary.waiting if each <= position]:
            primary.waiting.remove(waiting)
            if self.proxy_is_open(primary):
                self.check(primary, "acknowledges")
                self.acknowledged.append(waiting)

    def proxy_is_open(self, host: Host) -> bool:
        group = host.group[1]
        return (
            host.life >= 0 and host.writable and host.frozen_until_s <= self.now_s < host.until_s and host.lease > 0 and host.running
            and group is not None and group.primary == host.name and group.state is State.OPEN
        )  # fmt: skip

    def client(self) -> None:
        for host in self.hosts.values():
            if self.proxy_is_open(host):
                self.check(host, "is read")
                if host.writable and len(host.waiting) < 5:
                    host.log.append(host.log[-1] + 1)
                    host.loose += 1
                    host.waiting.append(host.log[-1])
        self.at(self.random.uniform(0.05, 0.5), self.client)

    def check(self, host: Host, what: str) -> None:
        if self.acknowledged and self.acknowledged[-1] not in host.log:
            raise Wrong(f"{host.name} {what} without {self.acknowledged[-1]}, which was acknowledged")
