"""The interface between sharded row stores and their query node."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any, Protocol

from fauna.rowstore.server import ShardServer
from fauna.rowstore.steps import Request, Steps


class Signal(Request, Protocol):
    """A request that other steps answer, on the event loop."""

    def end(self, outcome: Callable[[], Any]) -> None: ...
    def result(self) -> Any: ...


class Shards(Protocol):
    """A query node's access to all shards. Any worker thread may call its methods, most of which block."""

    @property
    def count(self) -> int: ...

    @property
    def version(self) -> int:
        """Return the catalog version that is loaded. This does not block."""
        ...

    def admin_connection(self, shard: int) -> AbstractContextManager[ShardServer]:
        """Provide a connection that belongs to no session. It is in autocommit mode, at READ UNCOMMITTED.

        Its locking reads therefore take no gap locks. A transaction that is left open on it is rolled back."""
        ...

    def dedicated(self, shard: int) -> ShardServer:
        """Return a connection like those of `admin_connection`, which the caller must close."""
        ...

    def signal(self) -> Signal: ...

    def in_background(self, steps: Steps[None]) -> None:
        """Run steps on the event loop. They must neither block nor raise. This does not block."""
        ...

    def create_xa_tables(self) -> None: ...

    def announce(self) -> None:
        """Load the latest catalog version, and have shard 0 refuse the commands that were routed without it."""
        ...

    def is_up(self, shard: int) -> bool:
        """Tell whether this node has a connection to the shard's primary. This does not block."""
        ...

    def catch_up(self, version: int) -> None:
        """Load the catalog unless this version or a later one is loaded."""
        ...
