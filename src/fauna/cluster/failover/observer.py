"""What an agent decides by: the group as the coordinator has it, its server as it is, and what nobody else knows of it."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from fauna.cluster.failover.decide import CUT_OFF_S, View
from fauna.cluster.failover.decide import Server as ServerView
from fauna.cluster.failover.leader_election import LEASE_S
from fauna.cluster.failover.topology_watcher import Seen, TopologyWatcher
from fauna.cluster.identity import NodeIdentity
from fauna.cluster.mariadb.server import Server
from fauna.cluster.peer_handlers import Promises
from fauna.cluster.topology import Group, Member, host_and_port
from fauna.errors import FaunaError
from fauna.operating_system import boottime_s


@dataclass(frozen=True, slots=True)
class Node:
    """name           and how the others reach it
    failovers_max  in an hour; then nobody takes over by himself until a person has looked for the reason
    node_identity      to a cluster, once it is a member
    """

    name: str
    member: Member
    failovers_max: int
    node_identity: NodeIdentity


class Observer:
    """fenced         under which epoch of mine, and how far those are who acknowledge nobody else
    attached       the epoch in which I have told the others to follow me
    began          the epoch whose first commit of mine a replica has acknowledged
    rests_until_s  I do not stand before
    """

    def __init__(
        self, node: Node, server: Server, watcher: TopologyWatcher, promises: Promises, lives: Callable[[str], bool]
    ) -> None:
        """lives: whether the coordinator says so of an agent."""
        self.fenced: tuple[int, dict[str, int]] = (0, {})
        self.attached = 0
        self.began = 0
        self.rests_until_s = 0.0
        self._node = node
        self._server = server
        self._watcher = watcher
        self._promises = promises
        self._lives = lives
        self._seen: Seen = None, None
        self._began_s = boottime_s()
        self._down_since_s = float("-inf")
        self._alone_since_s = float("inf")
        self._was_running = False

    @property
    def group(self) -> Group | None:
        """As it was when the agent looked last: what it publishes replaces this one or nothing."""
        return self._seen[0]

    def others(self) -> list[tuple[str, str]]:
        """The other voters, and their doors."""
        group = self.group
        return [(name, group.members[name].address) for name in group.voters - {self._node.name}] if group is not None else []

    def placed(self, group: Group) -> Group:
        """With the addresses that I have.  Whether I am a reader is not for a restart to change."""
        known, own = group.members.get(self._node.name), self._node.member
        if known is None:
            return group
        return group.with_member(self._node.name, replace(known, address=own.address, replication=own.replication))

    def publish(self, group: Group) -> None:
        """In the place of the one that was seen; an error when that has changed."""
        if not self._watcher.publish(self._seen, group):
            raise FaunaError("the group has changed meanwhile")
        self._seen = self._watcher.seen

    def publish_left(self, group: Group) -> None:
        """The same of who leaves, for whom nothing depends on it."""
        self._watcher.publish(self._seen, group)

    def look(self) -> ServerView:
        asked = self._watcher.holder != ""  # before what it has said
        self._seen = self._watcher.seen
        group = self.group
        if group is not None:
            self._node.node_identity.must_be_of(group)
        elif asked:
            self._node.node_identity.must_be_new()
        names = {host_and_port(member.replication): name for name, member in group.members.items()} if group is not None else {}
        server = self._server.look(names)
        if self._was_running and not server.running:
            self._down_since_s = boottime_s()
        self._was_running = server.running
        self._alone_since_s = float("inf") if server.listeners else min(self._alone_since_s, boottime_s())
        return server

    def view(self, server: ServerView, epoch: int) -> View:
        """server: as it was seen just now; epoch: of my own lease."""
        group = self.group
        return View(
            self._node.name, group, server, self._watcher.holder, epoch,
            self.fenced[1] if self.fenced[0] == epoch else {}, self.attached, self.began, self._stands_from_s(),
            self._down_since_s, self._watcher.free_since_s, self._alone_since_s, self._others_live(),
            group is not None and self.placed(group) != group, self._node.member.reader,
        )  # fmt: skip

    def _others_live(self) -> bool:
        """Asked when it matters: while my server leads and nobody listens to it."""
        if self.group is None or not self._server.writable or boottime_s() < self._alone_since_s + CUT_OFF_S:
            return False
        try:
            return all(self._lives(name) for name, _ in self.others())
        except FaunaError:
            return False

    def _stands_from_s(self) -> float:
        """Whom this agent has confirmed just before it ended it does not know: nobody but the last primary stands at once."""
        unknown = self.group is not None and self.group.primary != self._node.name
        return max(self.rests_until_s, self._promises.until_s, self._began_s + LEASE_S if unknown else 0.0)
