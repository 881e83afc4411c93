"""A replica group whose primary never changes."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from fauna.cluster.topology import Group
from tests.router.cluster import Cluster


class FixedPrimary:
    shard = 0

    def __init__(self, cluster: Cluster) -> None:
        self.group = Group.from_json((cluster.directory / "group").read_bytes())
        self.address = self.group.members["node1"].address
        self.refresh: Callable[[], None] = lambda: None
        self.changed = asyncio.sleep
