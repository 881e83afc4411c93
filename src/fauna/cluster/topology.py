"""What the coordinator has of a replica group, as values.

The group is one value that every change replaces by compare-and-set, so all that read it see one moment of it.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Any, Final

from fauna.errors import FaunaError

FORMAT: Final = 1
# The group's value, and the lease of who leads it; the holder of the lease is a member's name.
GROUP: Final = "group/0"


def node_lease(name: str) -> str:
    """Held while that data node's agent lives."""
    return f"node/{name}"


def query_lease(name: str) -> str:
    """Held while that query node lives; the value of the same name is its address."""
    return f"query/{name}"


def host_and_port(address: str) -> tuple[str, int]:
    """Of `host:port`, where IPv6 has brackets."""
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


class UnreadableTopology(FaunaError):
    """The coordinator has something else there than a group that this release knows."""


class State(Enum):
    """deciding  the primary has everything and may be asked by other shards, not by clients
    open      clients read and write
    closed    nobody leads
    """

    DECIDING = "deciding"
    OPEN = "open"
    CLOSED = "closed"


@dataclass(frozen=True, slots=True)
class Member:
    """One data node.

    address         host:port where its agent lets query nodes in
    replication  host:port of its server, for replicas
    reader       follows and answers reads, and neither acknowledges nor leads
    """

    address: str
    replication: str
    reader: bool = False


@dataclass(frozen=True, slots=True)
class Group:
    """cluster     the cluster's id: a server of another one is refused
    epoch       of the lease under which `primary` leads, or led last
    primary     who has led last, also while the group is closed; None before the first
    catalog     the number of the definitions that statements must be planned by
    candidate      the member that a person wants to lead: a planned switchover that has not happened yet
    failovers   when servers were replaced without a person's doing, UTC seconds, of the last hour
    alone       no replica acknowledges the primary's commits: a write would wait for one, and is refused
    paused      too many of them: no other than the last primary leads until a person has said `faunadb cluster resume`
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

    @property
    def voters(self) -> frozenset[str]:
        """Who acknowledges commits and may lead."""
        return frozenset(name for name, member in self.members.items() if not member.reader)

    @property
    def leader(self) -> Member | None:
        """Where to write, if anywhere."""
        return self.members.get(self.primary) if self.primary is not None and self.state is State.OPEN else None

    def with_member(self, name: str, member: Member) -> Group:
        return replace(self, members={**self.members, name: member})

    def without_member(self, name: str) -> Group:
        return replace(self, members={other: member for other, member in self.members.items() if other != name})

    def to_json(self) -> bytes:
        content = {
            "format": FORMAT, "cluster": self.cluster, "epoch": self.epoch, "state": self.state.value, "primary": self.primary,
            "catalog": self.catalog, "wanted": self.candidate, "failovers": list(self.failovers), "paused": self.paused,
            "alone": self.alone,
            "members": {name: {"door": member.address, "replication": member.replication, "reader": member.reader}
                        for name, member in self.members.items()},
        }  # fmt: skip
        return json.dumps(content).encode()

    @classmethod
    def from_json(cls, text: bytes) -> Group:
        try:
            return cls._of(json.loads(text))
        except (ValueError, TypeError, KeyError, AttributeError) as problem:
            raise UnreadableTopology(f"what the coordinator has under '{GROUP}' is no group: {problem!r}") from None

    @classmethod
    def _of(cls, content: dict[str, Any]) -> Group:
        if content["format"] != FORMAT:
            raise UnreadableTopology(
                f"the group has format {content['format']}, this FaunaDB knows {FORMAT}: upgrade this node as the others were"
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
        )  # fmt: skip
