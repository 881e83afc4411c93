"""The table `fauna.audit` on a cluster: a sharded table of the stored catalog, which only the query nodes write."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from typing import Final, cast

from fauna.catalog.retention import limit_us
from fauna.rowstore.store import StoreTransaction
from fauna.session.audit import table
from fauna.session.audit.record import Record
from fauna.session.client_info import ClientInfo
from fauna.session.cluster_ddl import run_on_cluster
from fauna.session.instance.instance import Instance
from fauna.session.server_ddl import LOCK_WAIT_S
from fauna.session.session import Session
from fauna.shard.engine_errors import UniqueViolation

_IDS_PER_US: Final = 1000


class ClusterAuditTable:
    """The `table.AuditTable` of a query node.  An id is a time in microseconds, followed by three digits of the node's number."""

    def __init__(self, instance: Instance, node: int) -> None:
        self._instance = instance
        self._storage = instance.storage
        self._node = node % _IDS_PER_US

    def define(self, wait_s: float = LOCK_WAIT_S) -> None:
        text = table.missing_ddl(self._storage.catalog, self._instance.settings.audit_retention)
        if text is not None:
            with self._session() as session:
                session.variables.values["lock_wait_timeout"] = int(wait_s)
                run_on_cluster(session, text)

    def placed(self, row: table.Row, shards: Collection[int]) -> tuple[int, table.Row] | None:
        stored = (self._id(cast(int, row[0])), *row[1:])
        return table.placed(self._storage.catalog, stored, shards, lambda: self._id(self._storage.clock.next_us()))

    def _id(self, time_us: int) -> int:
        return time_us * _IDS_PER_US + self._node

    def write(self, records: Sequence[Record]) -> None:
        """Write the records.  Their ids are the same in every attempt, so a retry creates no duplicates."""
        if table.find(self._storage.catalog) is None:
            self.define()
        with self._session() as session:
            by_shard: dict[int, list[table.Row]] = {}
            for record in records:
                placed = self.placed(record.row(), range(self._storage.catalog.slots.shards))
                assert placed is not None
                by_shard.setdefault(placed[0], []).append(placed[1])
            found = table.find(session.scope.catalog)
            assert found is not None
            for shard, rows in by_shard.items():
                try:
                    _change(session, shard, table.insertion(found), rows)
                except UniqueViolation:
                    for row in rows:
                        with suppress(UniqueViolation):
                            _change(session, shard, table.insertion(found), [row])

    def remove_old(self) -> None:
        with self._session() as session:
            found, store = table.find(session.scope.catalog), session.remote
            if found is None or store is None:
                return
            limit = limit_us(found.retention, self._storage.clock.now_us()) * _IDS_PER_US
            for shard in store.shards_of(found) if limit else ():
                while True:
                    with store.reading(None, (shard,)) as reading:
                        ids = list(reading.reader(shard).lookup(table.expired(found), (limit,)))
                    if not ids:
                        break
                    _change(session, shard, table.deletion(found), ids)

    @contextmanager
    def _session(self) -> Iterator[Session]:
        """Provide a session whose catalog is fixed, so that its writes fail if rows move to other shards meanwhile."""
        with closing(Session(self._instance, ClientInfo(0, "root", "localhost", None))) as session:
            session.current_scope()
            session.new_context(storing=True)
            yield session


def _change(session: Session, shard: int, sql: str, rows: Sequence[table.Row]) -> None:
    transaction = session.transactions.for_statement()
    try:
        cast(StoreTransaction, transaction).batches_inserts = True
        transaction.writer(shard).write_many(sql, rows)
        session.transactions.commit()
    finally:
        session.transactions.rollback()
