"""Whose a node's directory is: a file in it has the node's name and its cluster's id, from when it became a member.

Without this an agent that is pointed elsewhere would lead, or copy, what it has nothing to do with; and one that finds an empty
coordinator would make a new group of a server that may be behind the others.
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
        """StartError when the directory is another node's.  founds: a person says that its data make the group anew."""
        directory.mkdir(parents=True, exist_ok=True)
        self._directory = directory
        self._name = name
        self._founds = bootstraps
        file = directory / _FILE
        if not file.exists():
            write_private(file, json.dumps({"name": name}).encode())
        known = json.loads(file.read_bytes())
        if known["name"] != name:  # its server would acknowledge what is counted as another's
            raise StartError(f"{directory} is the directory of node '{known['name']}', not of '{name}'", "each node has its own")
        self.cluster: str = known.get("cluster", "")
        self._lock = open(directory / _LOCK, "ab")
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self._lock.close()
            raise StartError(f"another agent runs in {directory}", "end that one first") from None

    def close(self) -> None:
        """Another agent may have the directory."""
        self._lock.close()

    def must_be_of(self, group: Group) -> None:
        """StartError for another cluster's group than the one that this node is of."""
        if self.cluster and group.cluster != self.cluster:
            raise StartError(
                f"{self._directory} is of cluster {self.cluster}, and the coordinator has cluster {group.cluster} there",
                "see --cluster; to have this node join the other one, give it an empty directory",
            )
        if not self.cluster and self._name in group.members:
            self.cluster = group.cluster
            write_private(self._directory / _FILE, json.dumps({"name": self._name, "cluster": self.cluster}).encode())

    def must_be_new(self) -> None:
        """The coordinator has no group: StartError when there was one."""
        if self.cluster and not self._founds:
            raise StartError(
                f"{self._directory} is of cluster {self.cluster}, of which the coordinator knows nothing",
                "see --cluster; if the coordinator has lost its data, start who led last with --found, then the others",
            )
