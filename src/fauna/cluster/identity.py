"""A data node's identity: a file in its directory with the node's name, its shard and, once it is a member, the cluster's id.

Without it, an agent pointed at the wrong cluster could become its primary or clone it, and an agent that found an empty
coordinator would bootstrap a new group from a server that may be behind the others.
"""

from __future__ import annotations

import fcntl
import json
from pathlib import Path
from typing import Any, Final

from fauna.cluster.topology import Group
from fauna.directories import write_private
from fauna.directories.occupied import holds_database
from fauna.directories.roles import DATA_NODE_FILE, must_not_be_cache, standalone_refusal
from fauna.errors import StartError

_LOCK: Final = "LOCK"


class NodeIdentity:
    """The identity of the node in a directory.

    cluster, shards, origin, chain  those of its `Group`; `cluster` is empty until the node has been a member
    """

    def __init__(self, directory: Path, name: str, *, bootstraps: bool = False, shard: int = 0) -> None:
        """Read the identity; raise StartError if the directory belongs to another node, shard or kind of server.

        `bootstraps` means that the operator asked to recreate the group from this node's data.
        """
        directory.mkdir(parents=True, exist_ok=True)
        self._directory = directory
        self._name = name
        self._founds = bootstraps
        self.shard = shard
        file = directory / DATA_NODE_FILE
        if not file.exists() and holds_database(directory):
            must_not_be_cache(directory)
            raise standalone_refusal(directory, "data node")
        known: dict[str, Any] = json.loads(file.read_bytes()) if file.exists() else {"name": name, "shard": shard}
        if known["name"] != name:  # its acknowledgements would be counted as another node's
            raise StartError(
                f"{directory} is the directory of node '{known['name']}', not of '{name}'", "give each node its own directory"
            )
        self.cluster: str = known.get("cluster", "")
        self.shards: int = known.get("shards", 1)
        self.origin: str = known.get("origin", "")
        self.chain: str = known.get("chain", "")
        if (its := known.get("shard", 0)) != shard and (self.cluster or (directory / "mariadb").exists()):
            raise StartError(
                f"{directory} has the data of shard {its}, not of shard {shard}",
                f"give --shard {its}; a node of shard {shard} needs an empty directory and another name",
            )
        self._lock = open(directory / _LOCK, "ab")
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self._lock.close()
            raise StartError(f"another agent is running in {directory}", "stop that agent first") from None
        if not file.exists() or its != shard:
            self._save()

    def _save(self) -> None:
        content = {"name": self._name, "cluster": self.cluster, "shard": self.shard, "shards": self.shards, "origin": self.origin}
        write_private(self._directory / DATA_NODE_FILE, json.dumps(content | {"chain": self.chain}).encode())

    def close(self) -> None:
        """Unlock the directory."""
        self._lock.close()

    def must_be_of(self, group: Group) -> None:
        """Raise StartError if the group belongs to a different cluster than this node."""
        if self.cluster and group.cluster != self.cluster:
            raise StartError(
                f"{self._directory} belongs to cluster {self.cluster}, but the coordinator has cluster {group.cluster}",
                "check --cluster. If the coordinator lost its data, keep this directory: stop all nodes, empty the coordinator, "
                "and start the last primary with --found. Only an empty directory can join the other cluster",
            )
        if self.cluster and group.origin != self.origin:
            raise StartError(
                f"{self._directory} has data of shard {self.shard}, but another node has bootstrapped that shard without it",
                "if the shard was removed since, delete this data; otherwise stop all nodes, use an empty coordinator, and "
                "start each shard's last primary with --found before the others",
            )
        if self._name in group.members and (self.cluster, self.shards) != (group.cluster, group.shards):
            self.cluster, self.shards, self.origin, self.chain = group.cluster, group.shards, group.origin, group.chain
            self._save()

    def must_be_new(self) -> None:
        """Raise StartError if this node has belonged to a group. Called when the coordinator has none."""
        if self.cluster and not self._founds:
            part = f"shard {self.shard} of " if self.shard else ""
            raise StartError(
                f"{self._directory} belongs to {part}cluster {self.cluster}, which the coordinator does not know",
                "check --cluster; if the coordinator has lost its data, register the cluster again: "
                "start the last primary with --found, then the others",
            )
