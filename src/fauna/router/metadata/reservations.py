"""Reservations, which keep the clients of all query nodes off a table that CREATE TABLE … SELECT is still filling.

A reservation is committed with the table's definition, so a node that knows the table knows that it is reserved. The statement
holds a named lock on the primary meanwhile. If the lock is free, any node revokes the reservation and drops the table unless it
has rows: the fill is one transaction. A statement whose reservation was revoked does not report success.
"""

from __future__ import annotations

import contextlib
import logging
import secrets
from collections.abc import Callable, Iterator
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import SHARED
from fauna.catalog.schema import Table
from fauna.catalog.sqlite import store
from fauna.ddl.mariadb.plan import Change, server_plan
from fauna.errors import FaunaError, error
from fauna.parser import ast
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata.catalog_cache import CatalogCache
from fauna.router.metadata.catalog_store import CatalogStore, Conflict, Reservation
from fauna.router.metadata.connection import ControlConnection
from fauna.router.metadata.ddl_connection import DdlConnection, Runner
from fauna.router.metadata.intents import DEFAULTS, Intent, Intents
from fauna.session.ddl.cluster_catalog import Claim

log = logging.getLogger("fauna")
_OWNER_BITS: Final = 62


class Reservations:
    """A query node's part in reservations.  `connect` returns a new connection for a named lock.  The methods block."""

    def __init__(
        self, stored: CatalogStore, cache: CatalogCache, intents: Intents, control: ControlConnection,
        connect: Callable[[str], DdlConnection],
    ) -> None:  # fmt: skip
        self._stored = stored
        self._cache = cache
        self._intents = intents
        self._control = control
        self._connect = connect

    @contextlib.contextmanager
    def holding(self) -> Iterator[Claim]:
        """Yield the claim under which a statement may reserve a table, and end that reservation afterwards."""
        owner = secrets.randbits(_OWNER_BITS) + 1
        claim, connection = Claim(owner), self._connect(_lock_of(owner))
        with contextlib.ExitStack() as held:
            held.callback(connection.disconnect)
            held.enter_context(self._cache.owning(owner))
            held.enter_context(connection.locked(0))
            try:
                yield claim
            except BaseException:
                if claim.table_id and self._table_of(claim.table_id) is None:  # otherwise `recover` drops the table
                    with contextlib.suppress(FaunaError):
                        self._release(owner)
                raise
            if claim.table_id:
                self._release(owner)

    def _table_of(self, table_id: int) -> Table | None:
        return self._cache.loaded.catalog.table_by_id(table_id)

    def _release(self, owner: int) -> None:
        try:
            self._stored.release(owner)
            self._cache.refresh()
        except BackendClosed, Conflict, FaunaError:
            raise error("OUTCOME_UNKNOWN") from None

    def orphans(self) -> list[Reservation]:
        """Return the reservations whose statements have ended or have lost their connection to the primary."""
        ask, foreign = self._control.ask_from_thread, self._cache.foreign_reservations()
        return [each for each in foreign if ask(f"SELECT IS_FREE_LOCK({_lock_of(each.owner)})")[0][0] == "1"]

    def recover(self, runner: Runner) -> None:
        """End the orphaned reservations.  The caller holds the DDL lock on `runner`, and has settled any intent."""
        for orphan in self.orphans():
            try:
                self._stored.revoke(orphan.owner)
            except Conflict:  # its statement has released it meanwhile
                self._cache.refresh()
                continue
            self._cache.refresh()
            table = self._table_of(orphan.table_id)
            if table is not None and not self._intents.has_rows(table.schema, table.name):
                self._drop(runner, table)
                log.warning("An interrupted CREATE TABLE … SELECT of %s was undone.", quote_name(table.schema, table.name))
            self._stored.delete_revoked(orphan.owner)
            self._cache.refresh()

    def _drop(self, runner: Runner, table: Table) -> None:
        seen = self._cache.loaded
        change = Change(seen.draft, seen.draft.without_relation(table.schema, table.name), None, {}, "+00:00")
        script = server_plan(ast.DropTable((ast.TableName(schema=table.schema, name=table.name),)), change)
        intent = Intent(script, store.changed_entries(change.before, change.after), change.after.next_id)
        with self._intents.publisher.defining(None):
            self._intents.apply(runner, seen, intent, dict(DEFAULTS), lambda: None, None)


def _lock_of(owner: int) -> str:
    return f"'{SHARED}.reservation.{owner}'"
