"""The topology of a replica group, as stored in the coordinator.

The group is a single value that each change replaces by compare-and-set, so every reader sees a consistent state.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Any, Final

from fauna.errors import FaunaError

FORMAT: Final = 1
# The key of the group's value and of its leader lease. The lease's holder is a member's name.
GROUP: Final = "group/0"


def node_lease(name: str) -> str:
    """Return the name of the lease that a data node's agent holds while it is alive."""
    return f"node/{name}"


def query_lease(name: str) -> str:
    """Return the name of the lease that a query node holds while it is alive. The value of that name is its address."""
    return f"query/{name}"


def host_and_port(address: str) -> tuple[str, int]:
    """Split `host:port`. An IPv6 address is in brackets."""
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


class UnreadableTopology(FaunaError):
    """A value in the coordinator that this release cannot read as a group."""


class State(Enum):
    """The state of a replica group.

    deciding  the primary has every commit and serves other shards, but not clients
    open      clients can read and write
    closed    there is no primary
    """

    DECIDING = "deciding"
    OPEN = "open"
    CLOSED = "closed"


@dataclass(frozen=True, slots=True)
class Member:
    """A data node in a replica group.

    address      host:port of its proxy, for query nodes
    replication  host:port of its MariaDB server, for replicas
    reader       a non-voting replica: it serves reads, but neither acknowledges commits nor becomes primary
    """

    address: str
    replication: str
    reader: bool = False


@dataclass(frozen=True, slots=True)
class Group:
    """A replica group.

    cluster    the cluster's id; a server from another cluster is refused
    epoch      the epoch of the current or last primary's lease
    primary    the current or last primary, even while the group is closed; None before the first
    catalog    the catalog version with which statements must be planned
    candidate  the target of a pending switchover
    cut_off    the query nodes requested that switchover, because none of them can reach the primary
    failovers  the times of the automatic failovers in the last hour, in UTC seconds
    alone      no replica acknowledges the primary's commits, so writes are refused instead of waiting
    throttle   while the replicas lag, writers pause for this multiple of the time that they spend writing; otherwise 0
    paused     after too many failovers, only the last primary may be elected until `faunadb cluster resume`
    """

    cluster: str
    epoch: int = 0
    state: State = State.CLOSED
    primary: str | None = None
    catalog: int = 0
    members: Mapping[str, Member] = field(default_factory=dict)
    candidate: str | None = None
    failovers: tuple[int, ...] = ()
    paused: bool = False
    alone: bool = False
    throttle: int = 0
    cut_off: bool = False

    @property
    def why_candidate(self) -> str:
        """Return the reason for the pending switchover, as a clause for the log."""
        return (
            "the query nodes, which could not reach the primary, requested a switchover"
            if self.cut_off
            else "an operator requested a switchover"
        )

    @property
    def voters(self) -> frozenset[str]:
        """Return the members that acknowledge commits and can become primary."""
        return frozenset(name for name, member in self.members.items() if not member.reader)

    @property
    def leader(self) -> Member | None:
        """Return the member that accepts writes, if any."""
        return self.members.get(self.primary) if self.primary is not None and self.state is State.OPEN else None

    def with_member(self, name: str, member: Member) -> Group:
        return replace(self, members={**self.members, name: member})

    def without_member(self, name: str) -> Group:
        return replace(self, members={other: member for other, member in self.members.items() if other != name})

    def to_json(self) -> bytes:
        content = {
            "format": FORMAT, "cluster": self.cluster, "epoch": self.epoch, "state": self.state.value, "primary": self.primary,
            "catalog": self.catalog, "wanted": self.candidate, "failovers": list(self.failovers), "paused": self.paused,
            "alone": self.alone, "throttle": self.throttle, "cut_off": self.cut_off,
            "members": {name: {"door": member.address, "replication": member.replication, "reader": member.reader}
                        for name, member in self.members.items()},
        }  # fmt: skip
        return json.dumps(content).encode()

    @classmethod
    def from_json(cls, text: bytes) -> Group:
        try:
            return cls._of(json.loads(text))
        except (ValueError, TypeError, KeyError, AttributeError) as problem:
            raise UnreadableTopology(f"the value of '{GROUP}' in the coordinator is not a replica group: {problem!r}") from None

    @classmethod
    def _of(cls, content: dict[str, Any]) -> Group:
        if content["format"] != FORMAT:
            raise UnreadableTopology(
                f"the group has format {content['format']}, but this FaunaDB supports {FORMAT}: upgrade this node "
                "to match the others"
            )
        return cls(
            cluster=str(content["cluster"]),
            epoch=int(content["epoch"]),
            state=State(content["state"]),
            primary=content["primary"],
            catalog=int(content["catalog"]),
            members={name: Member(str(each["door"]), str(each["replication"]), bool(each["reader"]))
                     for name, each in content["members"].items()},
            candidate=content.get("wanted"),
            failovers=tuple(int(time_s) for time_s in content.get("failovers", ())),
            paused=bool(content.get("paused", False)),
            alone=bool(content.get("alone", False)),
            throttle=int(content.get("throttle", 0)),
            cut_off=bool(content.get("cut_off", False)),
        )  # fmt: skip
