"""A data node's identity: a file in its directory with the node's name and, once it is a member, the cluster's id.

Without it, an agent pointed at the wrong cluster could become its primary or clone it, and an agent that found an empty
coordinator would bootstrap a new group from a server that may be behind the others.
"""

from __future__ import annotations

import fcntl
import json
from pathlib import Path
from typing import Final

from fauna.cluster.topology import Group
from fauna.directories import write_private
from fauna.errors import StartError

_FILE: Final = "node.json"
_LOCK: Final = "LOCK"


class NodeIdentity:
    def __init__(self, directory: Path, name: str, *, bootstraps: bool = False) -> None:
        """Read the identity; raise StartError if the directory belongs to another node.

        `bootstraps` means that the operator asked to recreate the group from this node's data.
        """
        directory.mkdir(parents=True, exist_ok=True)
        self._directory = directory
        self._name = name
        self._founds = bootstraps
        file = directory / _FILE
        if not file.exists():
            write_private(file, json.dumps({"name": name}).encode())
        known = json.loads(file.read_bytes())
        if known["name"] != name:  # its acknowledgements would be counted as another node's
            raise StartError(
                f"{directory} is the directory of node '{known['name']}', not of '{name}'", "give each node its own directory"
            )
        self.cluster: str = known.get("cluster", "")
        self._lock = open(directory / _LOCK, "ab")
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self._lock.close()
            raise StartError(f"another agent is running in {directory}", "stop that agent first") from None

    def close(self) -> None:
        """Unlock the directory."""
        self._lock.close()

    def must_be_of(self, group: Group) -> None:
        """Raise StartError if the group belongs to a different cluster than this node."""
        if self.cluster and group.cluster != self.cluster:
            raise StartError(
                f"{self._directory} belongs to cluster {self.cluster}, but the coordinator has cluster {group.cluster}",
                "check --cluster; to make this node join the other cluster, give it an empty directory",
            )
        if not self.cluster and self._name in group.members:
            self.cluster = group.cluster
            write_private(self._directory / _FILE, json.dumps({"name": self._name, "cluster": self.cluster}).encode())

    def must_be_new(self) -> None:
        """Raise StartError if this node has belonged to a group. Called when the coordinator has none."""
        if self.cluster and not self._founds:
            raise StartError(
                f"{self._directory} belongs to cluster {self.cluster}, which the coordinator does not know",
                "check --cluster; if the coordinator has lost its data, start the last primary with --found, then the others",
            )
