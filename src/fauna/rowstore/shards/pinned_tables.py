"""A transaction's side of DDL on several shards.

DDL first announces the tables that it changes. From then on only the transactions that already use one of them may go on, and
DDL waits for their metadata locks. It then freezes the tables, which refuses all commits on them, and waits once more for the
commits that are under way.
"""

from __future__ import annotations

from collections.abc import Callable

from fauna.catalog.schema import Catalog, Table
from fauna.errors import SqlError, error
from fauna.rowstore.server import Pending, Reply
from fauna.rowstore.shards.connections import ShardConnections
from fauna.rowstore.statements import has_new_rules, shape_of
from fauna.shard.engine_errors import NoSuchObject, PlanOutdated


class _DdlIsRunning(Exception):
    """The signal that a table is closed to this transaction until a DDL statement has ended."""


class PinnedTables:
    """The tables on which a transaction holds a metadata lock on some shard, each with the catalog of its first use."""

    def __init__(self, store: ShardConnections, abort: Callable[[SqlError], SqlError]) -> None:
        self._abort = abort
        self._store = store
        self._tables: dict[int, tuple[Table, Catalog]] = {}

    @property
    def ids(self) -> list[int]:
        return list(self._tables)

    def using(self, table: Table, request: Callable[[Callable[[], None]], list[Reply]]) -> list[Reply]:
        """Make a request on a table. It calls the function that it is given whenever it is about to send."""
        while True:
            try:
                reply = request(lambda: self._must_be_usable(table))
            except _DdlIsRunning:
                self.await_ddl(table)
            else:
                self._pin_unless_overtaken(table, reply)
                return reply

    def start_using(self, table: Table, start: Callable[[Callable[[], None]], Pending]) -> Callable[[], list[Reply] | None]:
        """Start a request on a table. Its result is None if it was not sent, because `using` would have to wait for DDL."""
        pending = start(lambda: self._must_be_usable(table))

        def result() -> list[Reply] | None:
            try:
                reply = pending()
            except _DdlIsRunning:
                return None
            self._pin_unless_overtaken(table, reply)
            return reply

        return result

    def pin(self, table: Table) -> None:
        """Note that a request has taken the table's metadata lock."""
        self._tables.setdefault(table.id, (table, self._store.planned_catalog))

    def _pin_unless_overtaken(self, table: Table, replies: list[Reply]) -> None:
        """Have the statement planned again if DDL may have changed the table while its request was on the way."""
        store = self._store
        if replies[-1].error is not None:  # it may have ended the transaction, and must be reported
            self.pin(table)
            return
        is_frozen = store.is_frozen and store.is_changing(table)  # first, because the catalog changes before that ends
        if not _is_unchanged(table, store.planned_catalog, store.catalog):
            raise NoSuchObject(f"the definition of {table.name} has changed")
        self.pin(table)
        if is_frozen:
            raise PlanOutdated

    def _must_be_usable(self, table: Table) -> None:
        if self._must_wait(table):
            raise _DdlIsRunning
        latest = self._store.catalog.table_by_id(table.id)
        is_outdated = table.id not in self._tables and latest is not None and has_new_rules(table, latest)
        if is_outdated or not _is_unchanged(table, self._store.planned_catalog, self._store.catalog):
            raise NoSuchObject(f"the definition of {table.name} has changed")

    def _must_wait(self, table: Table) -> bool:
        store = self._store
        if not store.is_changing(table):
            return False
        is_awaited = store.holds_table_locks or any(store.is_changing(each) for each, _ in self._tables.values())
        return not is_awaited or store.is_frozen

    def await_ddl(self, table: Table) -> None:
        """Wait until no DDL statement keeps this transaction from using the table."""

        def must_wait() -> bool:
            if self._must_wait(table) and not self.may_commit():  # the DDL statement is waiting for this transaction
                raise self._abort(error("ROLLED_BACK_ON_SHARDS", "a table that the transaction uses is being altered"))
            return self._must_wait(table)

        self._store.wait_while(must_wait)

    def may_commit(self) -> bool:
        """Tell whether the definitions under which the transaction has worked still hold."""
        store, latest = self._store, self._store.catalog
        return all(
            not (store.is_frozen and store.is_changing(table)) and _is_unchanged(table, planned, latest)
            for table, planned in self._tables.values()
        )


def _is_unchanged(table: Table, planned: Catalog, latest: Catalog) -> bool:
    now = latest.table_by_id(table.id)
    if planned.version == latest.version and now is table:
        return True
    return now is not None and constraints_of(now, latest) == constraints_of(table, planned)


def constraints_of(table: Table, catalog: Catalog) -> object:
    """Return all that a plan assumes about a table, including the keys that only the query node enforces."""
    children = {(child.id, key.number) for child, key in catalog.children_of(table)}
    return (
        shape_of(table),
        [index for index in table.indexes if index.unique],
        table.foreign_keys,
        children,
        catalog.slots.version,
    )
