"""A session's connections to the shards of a cluster, and its table locks on them."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Sequence
from functools import partial

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Table
from fauna.errors import SqlError, error
from fauna.rowstore.engines import Engines
from fauna.rowstore.server import (
    TABLE_LOCKS,
    Effect,
    RawRow,
    Server,
    ShardServer,
    ask,
    checked,
    together,
    without_new_transaction,
)
from fauna.rowstore.shards.barrier import LOCK_WAIT_TIMEOUT, SharedBarriers
from fauna.rowstore.shards.counters import Counters
from fauna.rowstore.shards.deadlocks import WaitGraph
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.recovery import Recovery
from fauna.rowstore.shards.schema import USED_BY_BRANCHES
from fauna.rowstore.store import RowStore, SessionView
from fauna.rowstore.xa.holder import XaHolder


class Coordination:
    """The state that the sharded row stores of a query node share.

    understood  the last catalog that was found to have no object that only MariaDB understands
    """

    def __init__(self, shards: Shards) -> None:
        self.shards = shards
        self.recovery = Recovery(shards)
        self.barriers = SharedBarriers(shards)
        self.counters = Counters(shards)
        self.waits = WaitGraph(shards)
        self.xa = self.recovery.xa = XaHolder(shards, self.recovery)
        self.understood: Catalog | None = None


class ShardConnections(RowStore):
    """A row store with a connection for each shard that the session uses. Sequences and named locks are on shard 0.

    own_aborts  the number of transactions that the query node has rolled back in the middle of a statement
    barred      the shards whose barrier the running query holds
    needs_all_shards  the next snapshot must cover all shards, because the last one had too few
    adapt       is given each further connection that outlasts a transaction
    """

    def __init__(self, connect: Callable[[int], ShardServer], engines: Engines, session: SessionView, node: Coordination) -> None:
        self.node = node
        self.own_aborts = 0
        self.barred: frozenset[int] = frozenset()
        self.needs_all_shards = False
        self.adapt: Callable[[ShardServer], None] = lambda server: None
        self._connect = connect
        self._servers = {0: connect(0)}
        self._ordinary: dict[int, ShardServer] = {}  # the session's connections, during an XA transaction
        super().__init__(self._servers[0], engines, session)

    def server_of(self, shard: int) -> ShardServer:
        if shard not in self._servers or self._servers[shard].is_retired:
            self._servers[shard] = self._connect(shard)
            if not self.is_in_xa:
                self.adapt(self._servers[shard])
        return self._servers[shard]

    @property
    def is_sharded(self) -> bool:
        return self.node.shards.count > 1

    @property
    def may_build_indexes(self) -> bool:
        return self._session.ddl.may_build_indexes

    @property
    def aborts(self) -> int:
        return self.own_aborts + sum([server.aborts for server in self._servers.values()])

    def connections(self) -> list[tuple[int, int]]:
        return [(shard, server.thread) for shard, server in list(self._servers.items())]

    def shards_of(self, table: Table) -> Sequence[int]:
        return range(self.node.shards.count if not table.temporary and placement_of(table).kind == "HASH" else 1)

    def maintain(self, action: str, table: str) -> Sequence[RawRow]:
        """Run the statement on all shards, and return the distinct lines of their reports.

        OPTIMIZE locks the table, because a snapshot from during a rebuild beside writers would miss their rows."""
        servers = [self.server_of(shard) for shard in range(self.node.shards.count)]
        locks = action == "OPTIMIZE" and not self.holds_table_locks
        if locks:
            self.lock_tables([f"{table} WRITE"], float(self.settings["lock_wait_timeout"]))
        try:
            replies = together([partial(server.start, [f"{action} TABLE {table}"], Effect.AUTOCOMMITS) for server in servers])
        finally:
            if locks:
                self.unlock_tables()
        return list(dict.fromkeys([tuple(row) for each in replies for row in checked(each)[0].rows]))

    # ── XA ──

    @property
    def is_in_xa(self) -> bool:
        return bool(self._ordinary)

    def enter_xa(self) -> None:
        """Run transactions on new connections, which may outlive the session and have none of its named locks."""
        self._ordinary, self._servers = self._servers, {}
        self.server = self.server_of(0)

    def leave_xa(self) -> None:
        if self._ordinary:
            self.close()
            self._servers, self._ordinary = self._ordinary, {}
            self.server = self._servers[0]

    # ── LOCK TABLES ──

    def all_servers(self) -> Iterable[Server]:
        return [*self._servers.values(), *self._ordinary.values()]

    def lock_tables(self, locks: Sequence[str], timeout_s: float) -> None:
        """Lock the tables on all shards. A shard that is busy releases the others, because its transaction may need them."""
        if not self.is_sharded:
            return super().lock_tables(locks, timeout_s)
        self.unlock_tables()
        deadline_s = time.monotonic() + timeout_s
        clauses = ", ".join([*locks, *[f"{table} WRITE CONCURRENT" for table in USED_BY_BRANCHES]])
        while locks:
            try:
                for server in map(self.server_of, range(self.node.shards.count)):
                    server.hold(TABLE_LOCKS, taken=True)
                    with without_new_transaction(server, autocommit=self.autocommit):
                        ask(
                            server, f"SET STATEMENT innodb_table_locks = 0 FOR LOCK TABLES {clauses} WAIT {int(timeout_s >= 0.5)}"
                        )
                return
            except BaseException as problem:
                self.unlock_tables()
                if not isinstance(problem, SqlError) or problem.errno != LOCK_WAIT_TIMEOUT:
                    raise
            reason = self.watch.stop_reason() or (error("LOCK_WAIT_TIMEOUT") if time.monotonic() >= deadline_s else None)
            if reason is not None:
                raise reason

    @property
    def holds_table_locks(self) -> bool:
        return any(server.holds(TABLE_LOCKS) for server in self._servers.values())

    def unlock_tables(self) -> None:
        for server in self._servers.values():
            if server.holds(TABLE_LOCKS):
                ask(server, "UNLOCK TABLES")
                server.hold(TABLE_LOCKS, taken=False)

    def reset(self) -> None:
        super().reset()
        for shard in [shard for shard in self._servers if shard]:
            self._servers.pop(shard).close()

    def close(self) -> None:
        for server in self._servers.values():
            server.close()
