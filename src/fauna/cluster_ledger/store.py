"""The file of a data node's ledger: an embedded shard, with the ledger's state in tables that are not sealed."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from fauna.catalog.schema import Catalog
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.clock import HybridClock
from fauna.cluster.chain.stamp import CommitStamp
from fauna.execute.engine import Engine, open_directory, shard_opener
from fauna.plan.context import StatementContext, this_thread
from fauna.settings import Settings
from fauna.shard.identity import identify
from fauna.shard.shard import ExclusiveTransaction, Params, locked
from fauna.shard.stamp import Stamp
from fauna.txn.retention import Retention

ALL_TABLES: Final = 0
FORMAT: Final = 1
FROM_PRIMARY: Final = "*"
"""The node of a row in fauna_overwritten that a copy has brought from the primary."""
_CREATE: Final = (
    "CREATE TABLE IF NOT EXISTS fauna_gaps (table_id INTEGER, start_us INTEGER, end_us INTEGER, reason TEXT)",
    "CREATE INDEX IF NOT EXISTS fauna_gaps_by_end ON fauna_gaps (table_id, end_us)",
    "CREATE TABLE IF NOT EXISTS fauna_unconfirmed (table_id INTEGER, row INTEGER, UNIQUE (table_id, row))",
    "CREATE TABLE IF NOT EXISTS fauna_expected (table_id INTEGER, key BLOB, names TEXT, digest BLOB, UNIQUE (table_id, key))",
    "CREATE TABLE IF NOT EXISTS fauna_overwritten (node TEXT, name TEXT, key TEXT, time_us INTEGER)",
    "CREATE TABLE IF NOT EXISTS fauna_commit_tags (number INTEGER PRIMARY KEY, time_us INTEGER, tag TEXT, has_rows INTEGER)",
)


@dataclass
class State:
    """The state that is stored with each commit. Tables are named by their physical names, or by `tables.key_of`.

    start, position  the GTID positions of the chain's start and of the last sealed window's end
    closed_us        every commit up to this time is sealed; `floor_us` is also above all blocks up to `position`
    done             the number of the next window's transactions that are sealed
    begins_us        the time before which the cluster's history is incomplete
    phase            see `cluster.chain.schema`
    effects          what DDL has done to each name since the last catalog; `written` has the names written since then
    copying          the tables that need a copy, each with the time that identifies the valid attempt
    rules            the highest `schema.RULES` that a query node has announced
    """

    start: str
    position: str
    format: int = FORMAT
    closed_us: int = 0
    floor_us: int = 0
    done: int = 0
    begins_us: int = 0
    phase: str = ""
    effects: dict[str, str] = field(default_factory=dict)
    written: dict[str, bool] = field(default_factory=dict)
    copying: dict[str, int] = field(default_factory=dict)
    rules: int = 0

    def to_json(self) -> str:
        return json.dumps(vars(self))


class Store:
    """The open file. One thread writes it, and after an exception it can only be closed.

    committed  the state and the catalog as of the last window's end, for other threads
    """

    def __init__(self, path: Path, cluster: str, number: int, start: str) -> None:
        """Open the file, or create one for the chain that begins at `start`."""
        self._branch: ExclusiveTransaction | None = None
        with ExitStack() as opened:
            directory, clock = open_directory(path), HybridClock()
            opened.callback(directory.close)
            engine = Engine(directory.path, clock)
            opened.callback(engine.close)
            self.shard = shard = shard_opener(directory, Settings(data=path), engine)(number)
            identify(shard, cluster, number)
            self.state = State(**json.loads(shard.meta_or_default("ledger", State(start, start).to_json())))
            self.catalog = Catalog()
            self._unpruned_us, self._pruning = 0 if shard.height else clock.now_us(), threading.Lock()
            if shard.height:
                self.catalog = store.load(self.query(store.LOAD_META)[0], self.query(store.LOAD_ENTRIES))
            self.define([(each, ()) for each in _CREATE])
            self.commit()
            self.publish()
            self.retention = Retention(lambda: [shard], lambda: self.committed[1], clock)
            self._opened = opened.pop_all()

    def close(self) -> None:
        if self._branch is not None:
            self._branch.rollback()
        self._opened.close()

    def query(self, sql: str, *params: Any) -> list[Any]:
        """Read the committed rows. Any thread may call this."""
        return list(self.shard.autocommit_query(sql, params, inline=False))

    def prune_rebuilt(self) -> None:
        """Prune a new file until it has caught up: the binlog from which it is built still has the expired history."""
        with self._pruning:
            if self._unpruned_us:
                closed_us = self.committed[0].closed_us
                self.retention.prune()
                if closed_us >= self._unpruned_us:
                    self._unpruned_us = 0

    def publish(self) -> None:
        self.committed = State(**json.loads(self.state.to_json())), self.catalog

    # ── the open transaction, which begins on first use ──

    def _begin(self) -> ExclusiveTransaction:
        if self._branch is None:
            this_thread.context = StatementContext(strict=False, foreign_key_checks=False)
            self._branch = locked(self.shard, is_durable=False)
        return self._branch

    def read(self, sql: str, *params: Any) -> list[Any]:
        if self._branch is None:
            self._begin()
        return self.shard.file.run_unguarded(sql, params)

    write = read

    def define(self, script: Iterable[tuple[str, Params]]) -> None:
        """Run DDL. `commit` must follow the next `seal`: the sealer reads definitions from the committed file."""
        self._begin().statements.execute_ddl(list(script), ())

    def seal(self, stamp: CommitStamp) -> None:
        """Make the changes since the last call a block."""
        self._begin()
        self.shard.file.seal(Stamp(stamp.time_us, stamp.user, stamp.gtrid, stamp.shards))

    def commit(self) -> None:
        """Commit the sealed blocks with the state, without waiting for the disk."""
        self.write("UPDATE fauna_meta SET value = ?1 WHERE key = 'ledger'", self.state.to_json())
        branch, self._branch = self._begin(), None
        branch.commit(Stamp(0, ""))

    # ── gaps ──

    def add_gap(self, table_id: int, start_us: int, reason: str, end_us: int = CURRENT) -> None:
        if end_us != CURRENT or not self.read("SELECT 1 FROM fauna_gaps WHERE table_id = ?1 AND end_us = ?2", table_id, CURRENT):
            self.write("INSERT INTO fauna_gaps VALUES (?1, ?2, ?3, ?4)", table_id, start_us, end_us, reason)

    def end_gap(self, table_id: int, end_us: int) -> None:
        self.write("UPDATE fauna_gaps SET end_us = ?1 WHERE table_id = ?2 AND end_us = ?3", end_us, table_id, CURRENT)

    def cancel_gap(self, table_id: int) -> None:
        self.write("DELETE FROM fauna_gaps WHERE table_id = ?1 AND end_us = ?2", table_id, CURRENT)
