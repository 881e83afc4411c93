"""The services that a query node provides to its sessions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from fauna.resharding.mover import Resharding
from fauna.rowstore.server import RawRow
from fauna.rowstore.store import RowStore
from fauna.session.remote.stamped_commits import StampedCommits
from fauna.sql.fauna_schema import ShardFacts


class QueryNode(Protocol):
    """A query node, as `Instance.node`. Methods that reach other nodes block, so they are called in worker threads."""

    @property
    def mover(self) -> Resharding: ...

    def cluster_id(self) -> str: ...

    def ask_shard(self, shard: int, query: str) -> Sequence[RawRow]:
        """Run a query on a shard's primary, outside any session.  A shard that is down returns no rows, without a wait."""
        ...

    def shard_facts(self, shard: int) -> ShardFacts:
        """Return a shard's figures for `fauna.shards`."""
        ...

    def open_store(self, session: Any) -> RowStore:
        """Return the row store of a new `State`, whose module imports this one."""
        ...

    def last_commit(self, commits: StampedCommits) -> str | None:
        """Return a session's @@last_commit. Raise MustMove if the event loop would have to wait for a ledger."""
        ...

    def is_local(self, connection: int) -> bool:
        """Tell whether a connection id can only belong to a client of this node."""
        ...

    def kill(self, connection: int, account: tuple[str, str] | None, *, query_only: bool) -> None:
        """Run KILL for a client of another node. `account` is the only one whose connections may be killed, if not None."""
        ...

    def share_globals(self, changes: Mapping[str, Any]) -> None:
        """Assign global variables on all nodes. This node has the values on return."""
        ...
