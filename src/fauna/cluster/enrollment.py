"""The checks of a starting data node against the coordinator: the number of shards, its own shard and its name.

The first node of a new cluster stores the number of shards, before any group exists. Later nodes cannot change it.
"""

from __future__ import annotations

import uuid
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from fauna.cluster.admin import groups_of, is_retired, read_group, wait_for_change
from fauna.cluster.identity import NodeIdentity
from fauna.cluster.mariadb.clone import RESTORED
from fauna.cluster.topology import SHARDS, SHARDS_MAX, Group, count_to_json, node_holder, node_lease, server_id, shard_count
from fauna.coordinator.protocol import Coordinator
from fauna.errors import StartError

_DECLARED_S_MAX: Final = 10.0  # the node that has --shards may start a little later
_CLAIM_S: Final = 4.0
_RESTORE_POINT: Final = "restore-point"


@dataclass(frozen=True, slots=True)
class Placement:
    """The place that the operator has given a node.

    shards  the number of shards if the cluster is new; None if not given
    spare   the shard is the next one, and is not counted yet
    """

    shard: int = 0
    shards: int | None = None
    spare: bool = False

    def check(self) -> None:
        """Raise StartError if no cluster can have this place."""
        if self.shards is not None:
            must_be_count(self.shards)
        count = self.shards if self.shards is not None and not self.spare else SHARDS_MAX
        if not 0 <= self.shard < count:
            raise StartError(f"--shard must be from 0 to {count - 1}, not {self.shard}", "shards are numbered from 0")


class Restored(NamedTuple):
    """The origin of a data directory that was restored from a backup and has not bootstrapped its group yet."""

    cluster: str
    gtid: str
    shard: int = 0
    shards: int = 1
    at_us: int = 0
    chain: str = ""

    @classmethod
    def read(cls, directory: Path) -> Restored | None:
        if not (directory / RESTORED).exists():
            return None
        cluster, gtid, *rest = (directory / RESTORED).read_text().rstrip("\n").split(" ")
        shard, shards, at_us = [*map(int, rest[:3]), *(0, 1, 0)[len(rest) :]]  # earlier releases wrote fewer fields
        return cls(cluster, gtid, shard, shards, at_us, "".join(rest[3:]))

    def write(self, directory: Path) -> None:
        (directory / RESTORED).write_text(" ".join(map(str, self)).rstrip() + "\n")


def _must_fit_backup(coordinator: Coordinator, restored: Restored, shard: int, shards: int) -> None:
    """Require the backup's placement, and the same restore point for all shards."""
    if (shard, shards) != (restored.shard, restored.shards):
        if restored.shards == 1:
            raise StartError("a backup of one shard cannot start a cluster of several", "omit --shard and --shards")
        raise StartError(
            f"this directory has shard {restored.shard} of {restored.shards} from a backup",
            f"use --shard {restored.shard} --shards {restored.shards}",
        )
    if shards > 1:
        point = f"{restored.cluster} {restored.at_us}".encode()
        if groups_of(coordinator) and coordinator.read(_RESTORE_POINT) is None:
            raise StartError("another shard has started without the backup", "restore every shard, into a new cluster")
        coordinator.compare_and_set(_RESTORE_POINT, None, point)
        stored = coordinator.read(_RESTORE_POINT)
        if stored is None or stored.value != point:
            raise StartError("another shard was restored to a different point", "restore all shards with the same --to-time")


def must_be_count(shards: int, most: int = SHARDS_MAX) -> None:
    if not 1 <= shards <= most:
        raise StartError(f"--shards must be from 1 to {most}, not {shards}")


def enroll(
    coordinator: Coordinator, name: str, placement: Placement, identity: NodeIdentity, *, restored: Restored | None
) -> None:
    """Raise StartError unless the node may run in this place."""
    shard, own = placement.shard, read_group(coordinator, placement.shard)
    if restored is not None and not identity.cluster and own is not None and name in own.members:
        raise StartError(  # under the name of the last primary, it would lead with older data than the other shards have
            f"this node was restored from a backup, but shard {shard} already exists with '{name}' as a member",
            "to rejoin, empty this directory; to go back to the backup, restore every shard into a new cluster",
        )
    if own is not None:
        identity.must_be_of(own)
    elif identity.cluster and is_retired(coordinator, shard):
        raise StartError(f"shard {shard} has been removed from the cluster", "disable this node's service, and delete its data")
    else:
        identity.must_be_new()
    wanted = max(placement.shards or 1, identity.shards)
    if restored is not None:
        _must_fit_backup(coordinator, restored, shard, max(wanted, shard_count(coordinator)))
        identity.chain = restored.chain
    elif own is None and not identity.cluster and not placement.spare and coordinator.read(_RESTORE_POINT) is not None:
        raise StartError(f"the cluster comes from a backup, but shard {shard} is empty", "start that shard's restored node first")
    count = _declared(coordinator, wanted if placement.shards or identity.cluster or not shard else None)
    if wanted > count and not (identity.cluster and own is not None):  # a member's options may predate a removal
        raise StartError(
            f"the cluster has {_shards(count)}, not {wanted}",
            "--shards applies only to a new cluster: check --cluster, and give every first node the same number",
        )
    if shard >= count + placement.spare:
        raise StartError(f"the cluster has {_shards(count)}, so there is no shard {shard}", "shards are numbered from 0")
    for other, group in groups_of(coordinator).items():
        if identity.cluster not in ("", group.cluster):
            identity.must_be_of(group)
        _must_be_distinct(name, group, other, shard)
    if coordinator.acquire_lease(node_lease(name), node_holder(name, shard), _CLAIM_S) is None:
        raise StartError(f"a node of another shard is running as '{name}'", "give each node of the cluster its own --name")


def new_group(coordinator: Coordinator, identity: NodeIdentity) -> Group | None:
    """Return the group, without members, that this node would bootstrap. Return None while it must wait for shard 0."""
    if not identity.shard:
        return Group(identity.cluster or uuid.uuid4().hex, shards=shard_count(coordinator), chain=identity.chain)
    first = read_group(coordinator, 0)
    if first is None:
        return None
    if identity.cluster not in ("", first.cluster):
        identity.must_be_of(first)
    shards = max(shard_count(coordinator), identity.shard + 1)
    return Group(first.cluster, shards=shards, origin=identity.origin or uuid.uuid4().hex, chain=first.chain)


def _declared(coordinator: Coordinator, wanted: int | None) -> int:
    """Return the number of shards. In a new cluster, store `wanted`, or wait until another node has stored its number."""

    def exists() -> bool:
        return coordinator.read(SHARDS) is not None or read_group(coordinator, 0) is not None

    if wanted is not None and not exists():
        coordinator.compare_and_set(SHARDS, None, count_to_json(wanted))
    elif wanted is None and not wait_for_change(coordinator, SHARDS, exists, _DECLARED_S_MAX):
        raise StartError("the cluster does not exist yet, so its number of shards is unknown", "give that number with --shards")
    return shard_count(coordinator)


def _must_be_distinct(name: str, group: Group, its_shard: int, shard: int) -> None:
    for member in group.members:
        if member == name and its_shard != shard:
            raise StartError(f"'{name}' is a member of shard {its_shard}", "give each node of the cluster its own --name")
        if member != name and server_id(member) == server_id(name):
            raise StartError(f"the names '{name}' and '{member}' yield the same server_id", "choose another --name")


def _shards(count: int) -> str:
    return f"{count} shards" if count > 1 else "one shard"
