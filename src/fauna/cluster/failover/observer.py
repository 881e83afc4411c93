"""The observer, which builds an agent's view from the coordinator, the server and the agent's own state."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from ipaddress import ip_address

from fauna.cluster.failover.decide import CUT_OFF_S, View
from fauna.cluster.failover.decide import Server as ServerView
from fauna.cluster.failover.leader_election import LEASE_S
from fauna.cluster.failover.topology_watcher import Seen, TopologyWatcher
from fauna.cluster.identity import NodeIdentity
from fauna.cluster.mariadb.server import Server
from fauna.cluster.peer_handlers import Promises
from fauna.cluster.topology import Group, Member, host_and_port
from fauna.coordinator.host_lookup import look_up
from fauna.errors import FaunaError
from fauna.operating_system import boottime_s


@dataclass(frozen=True, slots=True)
class Node:
    """The configuration of this data node.

    name, member   its name and addresses
    failovers_max  the failovers allowed per hour; beyond that, automatic failover pauses until an operator resumes it
    node_identity  its tie to a cluster, once it is a member
    """

    name: str
    member: Member
    failovers_max: int
    node_identity: NodeIdentity


class Observer:
    """The builder of an agent's `View`.

    fenced         this node's epoch, and the positions of the voters fenced under it
    attached       the epoch in which this node told the others to replicate from it
    began          the epoch in which a replica acknowledged this node's first commit
    backoff_until_s  no lease is requested before this time
    """

    def __init__(
        self, node: Node, server: Server, watcher: TopologyWatcher, promises: Promises, lives: Callable[[str], bool]
    ) -> None:
        """Set up the observer. `lives` returns whether the coordinator reports an agent as alive."""
        self.fenced: tuple[int, dict[str, int]] = (0, {})
        self.attached = 0
        self.began = 0
        self.backoff_until_s = 0.0
        self._node = node
        self._server = server
        self._watcher = watcher
        self._promises = promises
        self._is_alive = lives
        self._own_lookup = look_up(host_and_port(node.member.address)[0])
        self._seen: Seen = None, None
        self._began_s = boottime_s()
        self._down_since_s = float("-inf")
        self._alone_since_s = float("inf")
        self._was_running = False

    @property
    def group(self) -> Group | None:
        """Return the group as last observed. `publish` replaces only this version."""
        return self._seen[0]

    def others(self) -> list[tuple[str, str]]:
        """Return the names and proxy addresses of the other voters."""
        group = self.group
        return [(name, group.members[name].address) for name in group.voters - {self._node.name}] if group is not None else []

    def placed(self, group: Group) -> Group:
        """Return the group with this node's current addresses. A restart never changes whether the node votes."""
        known, own = group.members.get(self._node.name), self._node.member
        if known is None:
            return group
        ips = self._own_ips(known.ips if known.address == own.address else ())
        return group.with_member(self._node.name, replace(known, address=own.address, replication=own.replication, ips=ips))

    def _own_ips(self, unknown: tuple[str, ...]) -> tuple[str, ...]:
        """Return the addresses of this node's host name that others can use, or `unknown` until they have been found."""
        host = host_and_port(self._node.member.address)[0]
        if not self._own_lookup.found:
            self._own_lookup = look_up(host)
        found = self._own_lookup.found
        return tuple(sorted(ip for ip in found if ip != host and not ip_address(ip).is_loopback)) if found else unknown

    def publish(self, group: Group) -> None:
        """Replace the observed group; raise FaunaError if it has changed since."""
        if not self._watcher.publish(self._seen, group):
            raise FaunaError("another process changed the replica group's record in the coordinator")
        self._seen = self._watcher.seen

    def publish_left(self, group: Group) -> None:
        """Publish the group while resigning, and ignore a failure."""
        self._watcher.publish(self._seen, group)

    def observe(self) -> ServerView:
        asked = self._watcher.holder != ""  # read before the state that the coordinator reported
        self._seen = self._watcher.seen
        group = self.group
        if group is not None:
            self._node.node_identity.must_be_of(group)
        elif asked:
            self._node.node_identity.must_be_new()
        names = {member.replication: name for name, member in group.members.items()} if group is not None else {}
        server = self._server.observe(names)
        if self._was_running and not server.running:
            self._down_since_s = boottime_s()
        self._was_running = server.running
        self._alone_since_s = float("inf") if server.listeners else min(self._alone_since_s, boottime_s())
        return server

    def view(self, server: ServerView, epoch: int) -> View:
        """Build the view from the server's current state and the epoch of this node's lease."""
        group = self.group
        return View(
            self._node.name, group, server, self._watcher.holder, epoch,
            self.fenced[1] if self.fenced[0] == epoch else {}, self.attached, self.began, self._may_acquire_from_s(),
            self._down_since_s, self._watcher.free_since_s, self._alone_since_s, self._others_live(),
            group is not None and self.placed(group) != group, self._node.member.reader,
        )  # fmt: skip

    def _others_live(self) -> bool:
        """Return whether all other voters are alive. The coordinator is asked only while this primary has no replica."""
        if self.group is None or not self._server.writable or boottime_s() < self._alone_since_s + CUT_OFF_S:
            return False
        try:
            return all(self._is_alive(name) for name, _ in self.others())
        except FaunaError:
            return False

    def _may_acquire_from_s(self) -> float:
        """Return the earliest time at which this node may request the lease.

        A restarted agent may have confirmed a primary just before it ended, so only the last primary may request the lease at
        once.
        """
        unknown = self.group is not None and self.group.primary != self._node.name
        return max(self.backoff_until_s, self._promises.until_s, self._began_s + LEASE_S if unknown else 0.0)
