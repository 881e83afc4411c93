"""The agent of a data node: a control loop that observes, calls `decide` and performs the chosen action."""

from __future__ import annotations

import logging
import random
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Final

from fauna import background
from fauna.cluster.enrollment import new_group
from fauna.cluster.failover import narration
from fauna.cluster.failover.decide import Action, Do, View, after_resigning, decide, is_complete
from fauna.cluster.failover.fence import FenceState
from fauna.cluster.failover.gtid import first_of, position_of
from fauna.cluster.failover.heartbeat import Heartbeat
from fauna.cluster.failover.leader_election import LEASE_S, LeaderLease
from fauna.cluster.failover.observer import Node, Observer
from fauna.cluster.failover.replica_monitor import ReplicaMonitor
from fauna.cluster.failover.topology_watcher import TopologyWatcher
from fauna.cluster.mariadb.clone import RESTORED, pieces, replace_with
from fauna.cluster.mariadb.lag import CAUGHT_UP_MS
from fauna.cluster.mariadb.server import Server
from fauna.cluster.mariadb.sql import InDoubt
from fauna.cluster.peer_client import Peers
from fauna.cluster.peer_handlers import PeerHandlers, Promises, replica_user
from fauna.cluster.role_changes import RoleChanges
from fauna.cluster.topology import Group, State
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError
from fauna.operating_system import boottime_s

log = logging.getLogger("fauna")
_IDLE_S: Final = 0.25
_QUIET_S: Final = 1.0
_QUIET_PAUSES_MAX: Final = 2  # well below LEASE_S, for which an observation opens the fence of a replica
_HEARTBEATS_MAX: Final = 3  # commits of an idle primary within those pauses
_BUSY_S: Final = 0.05
_ATTACHED_S_MAX: Final = 1.0
_ACKNOWLEDGED_S_MAX: Final = 5.0
_FENCED_S_MAX: Final = 30.0
_DRAINED_S_MAX: Final = 2.0
_STATUS_S_MAX: Final = 2.0
_COPY_IDLE_S_MAX: Final = 60.0
_HOUR_S: Final = 3600


class Agent:
    def __init__(self, node: Node, server: Server, coordinator: Coordinator, fence_state: FenceState, peers: Peers) -> None:
        shard = node.node_identity.shard
        self.node = node
        self.server = server
        self.fence_state = fence_state
        self.promises = Promises()
        self.role_changes = RoleChanges(coordinator, node.name, shard)
        self.end_sessions: Callable[[], None] = lambda: None
        self.dismiss_sessions: Callable[[], None] = lambda: None
        self.is_quiet: Callable[[], bool] = lambda: True
        self._coordinator = coordinator
        self._peers = peers
        self._wake = threading.Event()
        self._watcher = TopologyWatcher(coordinator, self._wake.set, shard)
        self._heartbeat = Heartbeat(coordinator, node.name, shard)
        self._observer = Observer(node, server, self._watcher, self.promises, self._heartbeat.lives)
        self.leader_lease = LeaderLease(
            coordinator,
            node.name,
            fence_state.extend,
            lambda epoch: _all_confirm(peers, self._observer.others(), epoch),
            self._lease_expired,
            shard,
        )
        self.handlers = PeerHandlers(
            server, fence_state, self.promises, lambda: self.leader_lease.epoch > 0, self._is_complete, self.stop, self._changed
        )
        self._monitor = ReplicaMonitor(coordinator, peers, server.progress, self._led_group, shard)
        self._stopping = False
        self._position = 0  # at the last look
        self._failed: tuple[Action | None, str] = None, ""  # the last action and its error
        self._logged = ""

    # ── control loop ──

    def run(self) -> None:
        """Run until `stop` is called. The server process ends when the calling thread does."""
        self._heartbeat.begin()
        self._monitor.start()
        try:
            while not self._stopping:
                view = self.observe()
                action = decide(view, boottime_s())
                if action.do is not Do.WAIT:
                    self._do(action)
                    continue
                self._rest(view)
        finally:
            self._leave()

    def stop(self) -> None:
        self._stopping = True
        self._wake.set()

    def _rest(self, view: View) -> None:
        """Wait until the server must be observed again. An idle one is watched through its binlog's size, without SQL."""
        if self._is_quiet_replica(view):
            for _ in range(_QUIET_PAUSES_MAX):
                end = self.server.end_of_binlog()
                if self._pause(_QUIET_S) or self.server.end_of_binlog() in (end, ""):
                    return  # a working replica logs the primary's heartbeats
        else:
            while not self._pause(_IDLE_S) and view.lease == self.leader_lease.epoch and self.server.is_idle_primary():
                pass

    def _is_quiet_replica(self, view: View) -> bool:
        """Return whether this node follows a live primary that commits only heartbeats. A change of the group wakes the loop."""
        group, server = view.group, view.server
        before, self._position = self._position, server.position
        if group is None or group.state is not State.OPEN or view.lease:
            return False
        return server.follows == view.holder == group.primary and server.position - before <= _HEARTBEATS_MAX

    def _pause(self, wait_s: float) -> bool:
        """Wait for a change, for at most `wait_s` seconds, and return whether there was one."""
        is_woken = self._wake.wait(wait_s)
        if is_woken:
            self._wake.clear()
        return is_woken

    def _leave(self) -> None:
        background.begin_shutdown()
        self._monitor.close()
        if self.leader_lease.epoch:
            self._report(Action(Do.RESIGN, why="its agent was told to stop" if self._stopping else "its agent has failed"))
        self.shut()
        self._resign()
        self.leader_lease.close()
        self.server.close_gate()
        self.server.process.stop()
        self.role_changes.close()
        self._heartbeat.end()
        self._watcher.close()
        self._peers.close()

    def _do(self, action: Action) -> None:
        """Perform an action. Repeated failures with the same cause are logged once."""
        known, self._failed = self._failed, (action, "")
        if action.do in narration.REPORTED_BEFORE:
            self._report(action)
        else:
            self._log_once(narration.step(self.node.name, action))
        try:
            getattr(self, f"_{action.do.name.lower()}")(action.of)
        except FaunaError as problem:
            self._failed = action, str(problem)
            if self._failed != known:
                log.warning("%s: %s failed: %s", self.node.name, action.do.name.lower(), problem)
            if self.leader_lease.epoch and action.do is not Do.RESIGN:
                self._fail(f"the step '{action.do.name.lower()}' failed: {problem}")
            self._pause(_IDLE_S)
        else:
            if action.do not in narration.REPORTED_BEFORE:
                self._report(action)

    def _fail(self, why: str) -> None:
        """Abandon the takeover after a failed step. The last primary has the most data, so it keeps trying."""
        self._observer.fenced = 0, {}
        if self._observer.group is not None and self._observer.group.primary != self.node.name:
            self._report(Action(Do.RESIGN, why=why))
            self._resign()

    # ── reporting ──

    def _log_once(self, sentence: str) -> None:
        """Log a step unless it repeats the previous one."""
        if sentence != self._logged:
            log.info("%s", sentence)
        self._logged = sentence

    def _report(self, action: Action) -> None:
        """Record the action if it changes this node's role."""
        change = narration.role_change(self.node.name, self._observer.group, action)
        if change is not None:
            self._changed(*change, action.why)

    def _changed(self, kind: str, happened: str, why: str) -> None:
        group = self._observer.group
        self._logged = ""
        self.role_changes.record(kind, max(self.promises.seen, group.epoch if group is not None else 0), happened, why)

    # ── observation ──

    def observe(self) -> View:
        server = self._observer.observe()
        self._update_fence(self._observer.group, self.leader_lease.epoch, server.follows)
        return self._observer.view(server, self.leader_lease.epoch)

    def _update_fence(self, group: Group | None, epoch: int, follows: str | None) -> None:
        fence_state = self.fence_state
        is_primary = bool(epoch) and group is not None and group.primary == self.node.name and group.state is State.OPEN
        is_primary = is_primary and self.server.writable  # false while it takes over again
        reads = not epoch and group is not None and follows is not None and follows == group.primary and group.state is State.OPEN
        if group is None or not (is_primary or reads):
            fence_state.shut()
        else:
            until_s = self.leader_lease.until_s if is_primary else boottime_s() + LEASE_S
            fence_state.open_for(group.epoch, group.catalog, is_primary=is_primary, until_s=until_s)

    # ── actions: one for each `Do` ──

    def _bootstrap(self, _: str) -> None:
        me = self.node.name
        if not self.server.process.running:
            if not self.server.process.is_installed:
                self.server.process.install()
            self.server.start(is_primary=True)
        position = position_of(*self.server.sql.positions())
        while first_of(self.leader_lease.epoch) <= position:  # after losing its data, a coordinator counts epochs from 1
            self.leader_lease.give_up()
            if not self.leader_lease.take():
                return
        while (group := new_group(self._coordinator, self.node.node_identity)) is None:
            self._log_once(f"{me} waits for the first node of shard 0, which creates the cluster.")
            self._pause(_BUSY_S * 2)
            if self._stopping or not self.leader_lease.epoch:
                raise FaunaError("shard 0 has no replica group yet")
        self._observer.publish(self._observer.placed(replace(group, primary=me, members={me: self.node.member})))
        (self.server.process.place.directory / RESTORED).unlink(missing_ok=True)
        self.handlers.admit(me)

    def _clone(self, primary: str) -> None:
        assert self._observer.group is not None
        if self.node.name not in self._observer.group.members and (self.server.process.place.directory / RESTORED).exists():
            raise FaunaError(
                "this node was restored from a backup, but another node has already bootstrapped the group: start the "
                "restored node first"
            )
        source = self._observer.group.members[primary]
        with self.server.control_lock, self._peers.asked(source.address, {"copy": True}, _COPY_IDLE_S_MAX) as (_, line):
            self.server.close_gate()
            replace_with(self.server.process, pieces(line), can_repeat=True)
        self.server.failed = False
        self.server.start(is_primary=False)
        self.server.follow(source.replication, replica_user(self.node.name))

    def _register(self, _: str) -> None:
        assert self._observer.group is not None
        lag_ms = self.server.lag_ms()
        if lag_ms is not None and lag_ms < CAUGHT_UP_MS:
            self._observer.publish(self._observer.placed(self._observer.group.with_member(self.node.name, self.node.member)))
        else:
            self._pause(_IDLE_S)

    def _move(self, _: str) -> None:
        assert self._observer.group is not None
        self._observer.publish(self._observer.placed(self._observer.group))

    def _start(self, _: str) -> None:
        self.server.start(is_primary=False)

    def _start_leading(self, _: str) -> None:
        self.server.start(is_primary=True)

    def _follow(self, primary: str) -> None:
        assert self._observer.group is not None
        self.server.follow(self._observer.group.members[primary].replication, replica_user(self.node.name))

    def shut(self, _: str = "") -> None:
        self.fence_state.shut()
        self.end_sessions()
        self.server.shut()

    _shut = shut

    def _lease_expired(self) -> None:
        self.shut()
        why = "its leader lease expired: the agent was suspended, or neither the coordinator nor all voters answered"
        self._report(Action(Do.SHUT, why=why))

    def _acquire_lease(self, _: str) -> None:
        if self.promises.may_acquire_lease():
            self.leader_lease.take()
        self.promises.note_lease(self.leader_lease.epoch)
        if not self.leader_lease.epoch:
            self._pause(_BUSY_S)

    def _resign(self, _: str = "") -> None:
        """Stop accepting writes and release the lease, so that another node can take over at once."""
        self.shut()
        if self.leader_lease.epoch:
            group = self._observer.group
            if group is not None and (left := after_resigning(group, self.node.name)) != group:
                self._observer.publish_left(left)
            self.leader_lease.give_up()
            self._observer.backoff_until_s = boottime_s() + random.uniform(0.5, 1.5) * (4 if self.server.failed else 1)
        self.promises.note_lease(0)

    def _fence(self, _: str) -> None:
        assert self._observer.group is not None
        epoch, me, group = self.leader_lease.epoch, self.node.name, self._observer.group

        def enough(names: Iterable[str]) -> bool:
            """Return whether enough voters have replied; a frozen node must not delay the takeover."""
            return is_complete(group, dict.fromkeys([*names, me], 0))

        own = self._peers.start(self.handlers.fence)  # in parallel: each may wait for an unresponsive server
        answers = self._peers.ask_all(self._observer.others(), {"ask": "fence", "epoch": epoch}, _FENCED_S_MAX, enough)
        fenced = {name: int(answer["position"]) for name, answer in answers.items() if isinstance(answer, dict)}
        self._observer.fenced = epoch, {**fenced, me: own.result()}
        missing = "; ".join(f"{name}: {answer}" for name, answer in answers.items() if not isinstance(answer, dict))
        if not is_complete(self._observer.group, self._observer.fenced[1]):
            log.warning("%s cannot take over, because too few voters could be fenced: %s", me, missing)
            self._fail(f"too few voters could be fenced: {missing}")
            self._pause(_IDLE_S)

    def _catch_up(self, other: str) -> None:
        assert self._observer.group is not None
        self._follow(other)
        if not self.server.sql.wait_for(self._observer.fenced[1][other], _FENCED_S_MAX):
            self.server.failed = True
            self.server.failure = f"its server could not catch up with {other}"
            raise FaunaError(
                f"this server cannot catch up with '{other}', which has newer transactions; this server will be cloned again"
            )
        self.server.stop_receiving()

    def _attach(self, _: str) -> None:
        assert self._observer.group is not None
        epoch, members = self.leader_lease.epoch, self._observer.group.members
        if self._observer.attached != epoch:
            self.server.detach()
        self._observer.attached = epoch
        for name, address in self._observer.others():
            question = {
                "ask": "follow",
                "to": name,
                "epoch": epoch,
                "address": members[self.node.name].replication,
                "user": replica_user(name),
            }
            self._peers.send_without_reply(address, question, _FENCED_S_MAX)
        until_s = boottime_s() + _ATTACHED_S_MAX
        while not self.server.sql.acknowledgements().listeners and boottime_s() < until_s:
            self._pause(_BUSY_S / 5)

    def _begin(self, _: str) -> None:
        epoch = self.leader_lease.epoch
        try:
            self.server.sql.begin_epoch(epoch, self.node.name, _ACKNOWLEDGED_S_MAX)
        except InDoubt:
            self.server.process.kill()
            raise
        self._observer.began = epoch

    def _deciding(self, _: str) -> None:
        assert self._observer.group is not None
        group, now_s = self._observer.group, int(time.time())
        failovers = tuple(at_s for at_s in group.failovers if at_s > now_s - _HOUR_S)
        if group.primary != self.node.name and group.candidate != self.node.name:
            failovers = (*failovers, now_s)
        self._observer.publish(replace(
            group, epoch=self.leader_lease.epoch, primary=self.node.name, state=State.DECIDING, failovers=failovers,
            paused=group.paused or len(failovers) >= self.node.failovers_max,
        ))  # fmt: skip

    def _allow(self, _: str) -> None:
        self.server.allow_writes()

    def _open(self, _: str) -> None:
        assert self._observer.group is not None
        epoch = self.leader_lease.epoch
        group = replace(self._observer.group, epoch=epoch, state=State.OPEN, candidate=None, alone=False, throttle=0)
        # Open the proxy first: query nodes connect as soon as they read that the group is open.
        self.fence_state.open_for(group.epoch, group.catalog, is_primary=True, until_s=self.leader_lease.until_s)
        self._observer.publish(group)

    def _tell_alone(self, _: str) -> None:
        assert self._observer.group is not None
        self._observer.publish(replace(self._observer.group, alone=not self._observer.group.alone))

    def _switchover(self, to: str) -> None:
        """Hand over to a replica that is alive and not lagging. Running commands get time to finish; new ones are refused."""
        assert self._observer.group is not None
        behind_ms = self._peers.ask(self._observer.group.members[to].address, {"status": True}, _STATUS_S_MAX)["lag_ms"]
        if behind_ms is None or behind_ms > CAUGHT_UP_MS:
            log.info(
                "The switchover waits for %s, which %s.", to, f"is {behind_ms} ms behind" if behind_ms else "is not replicating"
            )
            self._pause(_IDLE_S)
            return
        self.fence_state.draining = True
        until_s = boottime_s() + _DRAINED_S_MAX
        while not self.is_quiet() and boottime_s() < until_s:
            time.sleep(_BUSY_S / 10)
        time.sleep(_BUSY_S)  # let results that have started to arrive finish
        self.dismiss_sessions()
        self._changed("switchover", f"handed the leader lease to {to}", self._observer.group.why_candidate)
        self._resign()

    # ── coordinator and peers ──

    def seen_group(self) -> Group | None:
        """Return the group as last read. Any thread may call this."""
        return self._watcher.seen[0]

    def _led_group(self) -> Group | None:
        """Return the group if this node is its open primary."""
        group = self._watcher.seen[0]
        is_primary = group is not None and group.state is State.OPEN and group.epoch == self.leader_lease.epoch
        return group if is_primary else None

    def _is_complete(self) -> bool:
        epoch = self.leader_lease.epoch
        group = self._observer.group
        return epoch > 0 and (self._observer.attached == epoch or group is not None and group.primary == self.node.name)


def _all_confirm(peers: Peers, others: list[tuple[str, str]], epoch: int) -> bool:
    answers = peers.ask_all(others, {"ask": "confirm", "epoch": epoch}, 1.0)
    return bool(others) and all(isinstance(answer, dict) for answer in answers.values())
