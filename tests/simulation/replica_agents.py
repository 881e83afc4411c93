"""The agents of a simulated replica group: `cluster.failover.decide` says what they do, the steps are those of `cluster.agent`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from fauna.cluster.failover.decide import Do, Server, View, after_resigning, decide, is_complete
from fauna.cluster.failover.gtid import first_of
from fauna.cluster.failover.leader_election import LEASE_S, MARGIN_S
from fauna.cluster.topology import Group, Member, State
from tests.simulation.replica_world import COORDINATOR, Host, Steps, World


class Agents:
    """The steps of `cluster.agent`, each with everything that can come between."""

    def __init__(self, world: World) -> None:
        self.world = world
        for host in world.hosts.values():
            self.begin(host)

    def begin(self, host: Host) -> None:
        """An agent starts, or starts again: it remembers nothing, and its server has ended with the former one."""
        world = self.world
        host.life = abs(host.life) + 1
        host.kill()
        host.frozen_until_s = 0.0
        host.lease, host.until_s, host.fenced, host.attached, host.began = 0, 0.0, (0, {}), 0, 0
        host.backoff_until_s, host.began_s = 0.0, world.now_s
        host.down_since_s, host.was_running = float("-inf"), False
        host.seen, host.promised, host.promised_until_s, host.standing = 0, "", 0.0, False
        host.group, host.holder, host.failed = (0, None), "", False
        world.go(host, self.loop(host))
        world.go(host, self.renewing(host))
        world.go(host, self.confirming(host))
        world.go(host, self.watching(host))

    def end(self, host: Host) -> None:
        host.life = -abs(host.life)
        host.kill()

    # ── the leader lease ──

    def renewing(self, host: Host) -> Steps:
        world = self.world
        while True:
            yield 1.0
            epoch, sent_s = host.lease, world.now_s
            if not epoch:
                continue
            answer = yield from world.call(host, COORDINATOR, lambda epoch=epoch: world.renew(host.name, epoch))
            if answer == (True,):
                self.extend(host, epoch, sent_s)
            elif answer == (False,) and host.lease and world.now_s < host.until_s:
                yield from self.take(host)

    def take(self, host: Host) -> Steps:
        sent_s = self.world.now_s
        answer = yield from self.world.call(host, COORDINATOR, lambda: self.world.acquire(host.name))
        if answer is not None and answer[0] and self.world.now_s < sent_s + LEASE_S - MARGIN_S:
            host.lease, host.until_s = answer[0], sent_s + LEASE_S - MARGIN_S

    def confirming(self, host: Host) -> Steps:
        world = self.world
        while True:
            yield 0.5
            epoch, sent_s, group = host.lease, world.now_s, host.group[1]
            if not epoch or group is None or not sent_s < host.until_s <= sent_s + LEASE_S - MARGIN_S - 1.5:
                continue
            others = group.voters - {host.name}
            answers = yield from self.ask_all(host, others, lambda other, epoch=epoch: self.confirm(other, host.name, epoch))
            if others and all(answers.get(other) for other in others):
                self.extend(host, epoch, sent_s)

    def extend(self, host: Host, epoch: int, sent_s: float) -> None:
        if host.lease == epoch and self.world.now_s < host.until_s:
            host.until_s = max(host.until_s, sent_s + LEASE_S - MARGIN_S)

    def watching(self, host: Host) -> Steps:
        while True:
            if host.lease and self.world.now_s >= host.until_s:
                host.lease = 0
                yield from self.shut(host)
            yield min(max(host.until_s - self.world.now_s, 0.01), 0.5) if host.lease else 0.5

    def shut(self, host: Host) -> Steps:
        if host.writable and host.waiting:
            yield 0.5
        if host.writable and host.waiting:
            host.kill()
        host.writable = False

    # ── what others ask ──

    def ask_all(self, host: Host, others: Any, do: Callable[[Host], Any]) -> Steps:
        """Query all nodes concurrently: their steps are interleaved, and the slowest determines the duration."""
        answers: dict[str, Any] = {}
        left = {other: self.world.call(host, other, lambda other=other: do(self.world.hosts[other])) for other in sorted(others)}
        due = dict.fromkeys(left, self.world.now_s)
        while left:
            name = min(left, key=lambda each: due[each])
            if due[name] > self.world.now_s:
                yield due[name] - self.world.now_s
            try:
                due[name] = self.world.now_s + next(left[name])
            except StopIteration as done:
                answers[name] = done.value[0] if done.value is not None else None
                del left[name]
        return answers

    def confirm(self, host: Host, node: str, epoch: int) -> bool:
        now_s = self.world.now_s
        if host.lease and now_s < host.until_s:
            return False
        if host.standing or epoch < host.seen or node != host.promised and now_s < host.promised_until_s:
            return False
        host.seen, host.promised, host.promised_until_s = epoch, node, now_s + LEASE_S
        return True

    def obeys(self, host: Host, node: str, epoch: int) -> bool:
        now_s = self.world.now_s
        if host.lease and now_s < host.until_s or epoch < host.seen or node != host.promised and now_s < host.promised_until_s:
            return False
        host.seen, host.promised = epoch, node
        return True

    def fence(self, host: Host, node: str, epoch: int) -> int | None:
        if not self.obeys(host, node, epoch):
            return None
        return self.fence_own(host)

    def fence_own(self, host: Host) -> int | None:
        if not host.running:
            return None
        if host.writable and host.waiting:
            host.kill()
            return None
        host.writable, host.source = False, None
        host.apply()
        return host.position

    def follow(self, host: Host, node: str, epoch: int) -> bool:
        return self.obeys(host, node, epoch) and self.follow_own(host, node)

    def follow_own(self, host: Host, node: str) -> bool:
        if not host.running:
            return False
        host.apply()
        host.source, host.loose, host.failed = node, 0, False
        return True

    # ── the loop ──

    def look(self, host: Host) -> Steps:
        world = self.world
        answer = yield from world.call(host, COORDINATOR, lambda: (world.value, world.holder()))
        if answer is not None:
            if answer[0][1] is None and host.holder is not None:
                host.free_since_s = world.now_s
            host.group, host.holder = answer[0]
        else:
            host.holder = host.holder or ""
        if host.was_running and not host.running:
            host.down_since_s = world.now_s
        host.was_running = host.running
        group, epoch = host.group[1], host.lease if world.now_s < host.until_s else 0
        rests = max(host.backoff_until_s, host.began_s + LEASE_S if group is not None and group.primary != host.name else 0.0)
        server = Server(
            host.installed, host.running, True, host.writable, host.position if host.running else 0, host.source, host.failed,
            sum(each.source == host.name and each.running and not each.failed and world.reaches(host.name, each.name)
                for each in world.hosts.values()),
        )  # fmt: skip
        host.alone_since_s = float("inf") if server.listeners else min(host.alone_since_s, world.now_s)
        return View(
            host.name, group, server, host.holder, epoch, host.fenced[1] if host.fenced[0] == epoch else {}, host.attached, host.began,
            max(rests, host.promised_until_s), host.down_since_s, host.free_since_s, host.alone_since_s,
            all(each.life > 0 and self.world.reaches(each.name, COORDINATOR) for each in world.hosts.values()),
        )  # fmt: skip

    def loop(self, host: Host) -> Steps:
        world = self.world
        while True:
            view = yield from self.look(host)
            action = decide(view, world.now_s)
            if action.do is Do.WAIT:
                yield 0.05 if view.group is None or view.group.state is not State.OPEN else 0.25
                continue
            world.note(f"{host.name}: {action.do.name.lower()} {action.of}")
            done = yield from getattr(self, f"_{action.do.name.lower()}")(host, action.of)
            if done is False:
                world.note(f"{host.name}: that failed")
                if host.lease and action.do is not Do.RESIGN:
                    yield from self.fail(host)
                yield 0.25

    def fail(self, host: Host) -> Steps:
        host.fenced = 0, {}
        group = host.group[1]
        if group is not None and group.primary != host.name:
            yield from self._resign(host)

    def publish(self, host: Host, group: Group) -> Steps:
        version = host.group[0]
        answer = yield from self.world.call(host, COORDINATOR, lambda: self.world.compare_and_set(version, group))
        if answer is None or not answer[0]:
            return False
        host.group = answer[0], group
        self.world.opened += group.state is State.OPEN
        return True

    # ── steps ──

    def _bootstrap(self, host: Host, _: str = "") -> Steps:
        host.installed = host.running = True
        host.log = [1]
        return (yield from self.publish(host, Group("c", primary=host.name, members={host.name: Member("", "")})))

    def _clone(self, host: Host, primary: str) -> Steps:
        source = self.world.hosts[primary]

        def copy() -> list[int] | None:
            group = source.group[1]
            is_primary = source.running and source.lease and self.world.now_s < source.until_s and group is not None
            complete = is_primary and (group.primary == source.name or source.attached == source.lease)
            return source.log[: len(source.log) - len(source.waiting)] if complete else None

        answer = yield from self.world.call(host, primary, copy)
        if answer is None or answer[0] is None:
            return False
        host.installed = False
        host.kill()
        yield self.world.random.uniform(0.5, 3)
        host.log, host.received, host.loose = list(answer[0]), [], 0
        host.installed = host.running = True
        host.failed = False
        host.source = primary
        return True

    def _register(self, host: Host, _: str = "") -> Steps:
        group = host.group[1]
        assert group is not None
        return (yield from self.publish(host, group.with_member(host.name, Member("", ""))))

    def _start(self, host: Host, _: str = "") -> Steps:
        yield self.world.random.uniform(0.2, 2)
        cut = self.world.random.randint(0, host.loose)
        host.log = host.log[: len(host.log) - cut]
        host.loose, host.running = 0, True
        host.apply()

    def _start_leading(self, host: Host, _: str = "") -> Steps:
        yield self.world.random.uniform(0.2, 2)
        host.loose, host.running = 0, True
        host.apply()

    def _follow(self, host: Host, primary: str) -> Steps:
        yield 0.01
        return self.follow_own(host, primary)

    def _shut(self, host: Host, _: str = "") -> Steps:
        yield from self.shut(host)

    def _acquire_lease(self, host: Host, _: str = "") -> Steps:
        host.standing = self.world.now_s >= host.promised_until_s
        if host.standing:
            yield from self.take(host)
        host.seen, host.standing = max(host.seen, host.lease), host.lease > 0
        if not host.lease:
            yield 0.05

    def _resign(self, host: Host, _: str = "") -> Steps:
        yield from self.shut(host)
        if host.lease:
            group, epoch = host.group[1], host.lease
            if group is not None and (left := after_resigning(group, host.name)) != group:
                yield from self.publish(host, left)
            host.lease, host.until_s = 0, 0.0
            yield from self.world.call(host, COORDINATOR, lambda: self.world.release(host.name, epoch))
            host.backoff_until_s = self.world.now_s + self.world.random.uniform(0.5, 1.5) * (4 if host.failed else 1)
        host.standing = False

    def _fence(self, host: Host, _: str = "") -> Steps:
        group, epoch = host.group[1], host.lease
        assert group is not None
        answers = yield from self.ask_all(host, group.voters - {host.name}, lambda other: self.fence(other, host.name, epoch))
        fenced = {name: position for name, position in answers.items() if position is not None}
        own = self.fence_own(host)
        if own is None:
            return False
        host.fenced = epoch, {**fenced, host.name: own}
        if not is_complete(group, host.fenced[1]):
            yield from self.fail(host)
            yield 0.25

    def _catch_up(self, host: Host, other: str) -> Steps:
        candidate = host.fenced[1][other]
        self.follow_own(host, other)
        for _ in range(100):
            if host.position >= candidate or host.failed:
                break
            yield 0.05
        if host.position < candidate:
            return False
        return self.fence_own(host) is not None

    def _attach(self, host: Host, _: str = "") -> Steps:
        world, epoch = self.world, host.lease
        host.source, host.attached = None, epoch
        group = host.group[1]
        assert group is not None
        for other in sorted(group.voters - {host.name}):
            world.go(host, world.call(host, other, lambda other=other: self.follow(world.hosts[other], host.name, epoch)))
        yield 0.3

    def _begin(self, host: Host, _: str = "") -> Steps:
        world, row = self.world, first_of(host.lease)
        epoch = host.lease
        if not epoch or not host.running or host.log and host.log[-1] >= row:
            return False
        host.log.append(row)
        host.loose += 1
        for _ in range(100):
            if any(
                each.source == host.name and each.running and row in each.log + each.received for each in world.hosts.values()
            ):
                host.began = epoch
                return True
            yield 0.05
        host.kill()
        return False

    def _deciding(self, host: Host, _: str = "") -> Steps:
        group = host.group[1]
        assert group is not None
        return (yield from self.publish(host, replace(group, epoch=host.lease, primary=host.name, state=State.DECIDING)))

    def _allow(self, host: Host, _: str = "") -> Steps:
        yield 0.01
        host.writable = host.running

    def _open(self, host: Host, _: str = "") -> Steps:
        group = host.group[1]
        assert group is not None
        return (yield from self.publish(host, replace(group, epoch=host.lease, state=State.OPEN, candidate=None, alone=False)))

    def _tell_alone(self, host: Host, _: str = "") -> Steps:
        group = host.group[1]
        assert group is not None
        return (yield from self.publish(host, replace(group, alone=not group.alone)))

    def _switchover(self, host: Host, _: str = "") -> Steps:
        yield from self._resign(host)
