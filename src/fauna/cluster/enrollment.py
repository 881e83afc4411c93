"""The checks of a starting data node against the coordinator: the number of shards, its own shard and its name.

The first node of a new cluster stores the number of shards, before any group exists. Later nodes cannot change it.
"""

from __future__ import annotations

import uuid
from dataclasses import dataclass
from typing import Final

from fauna.cluster.admin import groups_of, is_retired, read_group, wait_for_change
from fauna.cluster.identity import NodeIdentity
from fauna.cluster.topology import SHARDS, SHARDS_MAX, Group, count_to_json, node_holder, node_lease, server_id, shard_count
from fauna.coordinator.protocol import Coordinator
from fauna.errors import StartError

_DECLARED_S_MAX: Final = 10.0  # the node that has --shards may start a little later
_CLAIM_S: Final = 4.0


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


def must_be_count(shards: int, most: int = SHARDS_MAX) -> None:
    if not 1 <= shards <= most:
        raise StartError(f"--shards must be from 1 to {most}, not {shards}")


def enroll(coordinator: Coordinator, name: str, placement: Placement, identity: NodeIdentity, *, restored: bool) -> None:
    """Raise StartError unless the node may run in this place. `restored` means that its data comes from a backup."""
    shard, own = placement.shard, read_group(coordinator, placement.shard)
    if own is not None:
        identity.must_be_of(own)
    elif identity.cluster and is_retired(coordinator, shard):
        raise StartError(f"shard {shard} has been removed from the cluster", "disable this node's service, and delete its data")
    else:
        identity.must_be_new()
    wanted = max(placement.shards or 1, identity.shards)
    if restored and (shard or wanted > 1 or shard_count(coordinator) > 1):
        raise StartError("a backup of one shard cannot start a cluster of several", "omit --shard and --shards")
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
        return Group(identity.cluster or uuid.uuid4().hex, shards=shard_count(coordinator))
    first = read_group(coordinator, 0)
    if first is None:
        return None
    if identity.cluster not in ("", first.cluster):
        identity.must_be_of(first)
    return Group(
        first.cluster, shards=max(shard_count(coordinator), identity.shard + 1), origin=identity.origin or uuid.uuid4().hex
    )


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
