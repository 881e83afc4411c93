"""The topology of a cluster, as stored in the coordinator: the number of shards, and one replica group for each.

A group is a single value that each change replaces by compare-and-set, so every reader sees a consistent state.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Any, Final

from fauna.coordinator.host_lookup import suggest
from fauna.coordinator.protocol import Coordinator, Versioned
from fauna.errors import FaunaError

FORMAT: Final = 1
# The format of every group in a cluster of several shards. A release that knows only one shard cannot read it, and so
# refuses the cluster instead of serving a part of it.
SHARDED_FORMAT: Final = 2
# The key of the number of shards. They are numbered from 0.
SHARDS: Final = "shards"
SHARDS_MAX: Final = 256


def group_key(shard: int) -> str:
    """Return the key of a shard's group and of its leader lease. The lease's holder is a member's name."""
    return f"group/{shard}"


GROUP: Final = group_key(0)


def shard_count(coordinator: Coordinator) -> int:
    """Read the number of shards. It is final for a new cluster once the group of shard 0 exists."""
    return count_in(coordinator.read(SHARDS))


def count_in(stored: Versioned | None) -> int:
    """Return the number in a value of `SHARDS`. A cluster without that value has one shard."""
    if stored is None:
        return 1
    try:
        content = json.loads(stored.value)
        if content["format"] != FORMAT:
            raise UnreadableTopology(
                f"the number of shards has format {content['format']}, but this FaunaDB supports {FORMAT}: upgrade this node "
                "to match the others"
            )
        count = content["count"]
        if type(count) is not int or not 1 <= count <= SHARDS_MAX:
            raise ValueError(count)
        return count
    except (ValueError, TypeError, KeyError) as problem:
        raise UnreadableTopology(f"the value of '{SHARDS}' in the coordinator is not a number of shards: {problem!r}") from None


def count_to_json(count: int) -> bytes:
    return json.dumps({"format": FORMAT, "count": count}).encode()


def node_lease(name: str) -> str:
    """Return the name of the lease that a data node's agent holds while it is alive."""
    return f"node/{name}"


def node_holder(name: str, shard: int) -> str:
    """Return the holder of a data node's lease. Nodes of different shards with the same name exclude each other."""
    return f"{name} of shard {shard}" if shard else name


def server_id(name: str) -> int:
    """Derive MariaDB's server_id, which must be unique in the cluster, from the node name."""
    return int.from_bytes(hashlib.blake2s(name.encode(), digest_size=4).digest(), "big") % (2**32 - 2) + 1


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
    ips          if its host is a name, the IP addresses that the node itself has found for it
    """

    address: str
    replication: str
    reader: bool = False
    ips: tuple[str, ...] = ()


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
    shards     a copy of the cluster's number of shards. It selects the format, and the members keep it on their disks
    origin     on shards other than 0, the id of the group's data. All groups have the same `cluster`, so only this tells the
               group from an empty one that was bootstrapped after the coordinator lost its data
    retired    the shard has been removed. The coordinator cannot delete a value, so this one stands for "no group"
    chain      in a cluster that continues the history of a backup, the id of the cluster in which that history began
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
    shards: int = 1
    origin: str = ""
    retired: bool = False
    chain: str = ""

    @property
    def chain_id(self) -> str:
        """Return the database id in the cluster's blocks, checkpoints and change events."""
        return self.chain or self.cluster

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
                        | ({"ips": list(member.ips)} if member.ips else {})
                        for name, member in self.members.items()},
        }  # fmt: skip
        if self.shards > 1 or self.origin:
            content |= {"format": SHARDED_FORMAT, "shards": self.shards, "origin": self.origin, "retired": self.retired}
        return json.dumps(content | ({"chain": self.chain} if self.chain else {})).encode()

    @classmethod
    def stored_in(cls, stored: Versioned | None) -> Group | None:
        """Return the group in a value of the coordinator, or None if the shard has none.

        The members' IP addresses are passed to `host_lookup`, so that a failover does not depend on the resolver.
        """
        group = cls.from_json(stored.value) if stored is not None else None
        for member in group.members.values() if group is not None else ():
            if member.ips:
                suggest(host_and_port(member.address)[0], member.ips)
        return None if group is None or group.retired else group

    @classmethod
    def from_json(cls, text: bytes) -> Group:
        try:
            return cls._of(json.loads(text))
        except (ValueError, TypeError, KeyError, AttributeError) as problem:
            raise UnreadableTopology(f"a replica group's record in the coordinator is invalid: {problem!r}") from None

    @classmethod
    def _of(cls, content: dict[str, Any]) -> Group:
        if content["format"] not in (FORMAT, SHARDED_FORMAT):
            raise UnreadableTopology(
                f"the group has format {content['format']}, but this FaunaDB supports up to {SHARDED_FORMAT}: upgrade this node "
                "to match the others"
            )
        return cls(
            cluster=str(content["cluster"]),
            epoch=int(content["epoch"]),
            state=State(content["state"]),
            primary=content["primary"],
            catalog=int(content["catalog"]),
            members={name: Member(str(each["door"]), str(each["replication"]), bool(each["reader"]),
                                  tuple(map(str, each.get("ips", ()))))
                     for name, each in content["members"].items()},
            candidate=content.get("wanted"),
            failovers=tuple(int(time_s) for time_s in content.get("failovers", ())),
            paused=bool(content.get("paused", False)),
            alone=bool(content.get("alone", False)),
            throttle=int(content.get("throttle", 0)),
            cut_off=bool(content.get("cut_off", False)),
            shards=int(content.get("shards", 1)),
            origin=str(content.get("origin", "")),
            retired=bool(content.get("retired", False)),
            chain=str(content.get("chain", "")),
        )  # fmt: skip
