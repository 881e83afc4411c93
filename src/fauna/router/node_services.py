"""The services that a running query node provides to its sessions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from fauna.access.acl import Name
from fauna.router.chain.last_commit import LastCommits
from fauna.router.chain.services import ClusterChain
from fauna.router.chain.version_tables import VersionTables
from fauna.router.metadata.global_variables import GroupSettings
from fauna.router.row_link import RowLink
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.mover import ClusterMover
from fauna.router.shards.table_statistics import facts_of
from fauna.rowstore.engines import Engines
from fauna.rowstore.server import RawRow, ask
from fauna.rowstore.shards.store import ShardedStore
from fauna.rowstore.store import RowStore, SessionView
from fauna.session.instance.instance import Instance
from fauna.session.remote.stamped_commits import StampedCommits
from fauna.session.state import State
from fauna.sql.fauna_schema import ShardFacts


class NodeServices:
    """The `session.remote.node.QueryNode` of a query node."""

    def __init__(self, instance: Instance, shards: ShardGroups, settings: GroupSettings, mover: ClusterMover) -> None:
        self.mover = mover
        self.chain = ClusterChain(instance, shards, shards.tls)
        self.chain.install()
        self._last_commits = LastCommits(self.chain.past.shards)
        self._instance = instance
        self._first = shards.groups[0].target
        self._shards = shards
        self._settings = settings
        self._engines = Engines(instance.configure, lambda: shards.count > 1, VersionTables(self.chain.past).declare)

    def cluster_id(self) -> str:
        return self._shards.cluster_id()

    def open_store(self, session: State) -> RowStore:
        assert session.instance.cluster is not None
        view = SessionView(
            session.watch,
            lambda: session.variables.values,
            lambda: (session.scope.catalog, session.storage.catalog),
            session.instance.cluster,
            session.zone,
            session.instance.secrets.settle_shared,
        )
        shards = self._shards
        return ShardedStore(
            lambda shard: RowLink(shards.groups[shard].target, session, shard), self._engines, view, shards.coordination
        )

    def ask_shard(self, shard: int, query: str) -> Sequence[RawRow]:
        if not self._shards.is_up(shard):
            return ()
        with self._shards.admin_connection(shard) as server:
            return ask(server, query)[0].rows

    def shard_facts(self, shard: int) -> ShardFacts:
        return facts_of(self._shards, shard, self._instance.storage.catalog)

    def last_commit(self, commits: StampedCommits) -> str | None:
        return self._last_commits.name(commits) if commits.unresolved else commits.name

    def is_local(self, connection: int) -> bool:
        return connection in self._first.kills.ids or connection <= 0

    def kill(self, connection: int, account: tuple[str, str] | None, *, query_only: bool) -> None:
        kills = self._first.kills
        self._first.bridge.wait_for(lambda: kills.elsewhere(connection, account and Name(*account), query_only=query_only))

    def share_globals(self, changes: Mapping[str, Any]) -> None:
        self._first.bridge.wait_for(lambda: self._settings.share(changes))
