"""Online ALTER TABLE: the copy runs in shadow tables while clients write, and the ordinary DDL transaction is the cutover.

Each attempt at the cutover locks the shards and plans the statement again.  It goes ahead if the shadows match that plan and
are nearly up to date; otherwise it releases the locks and copies.  If a row gives an error or a warning, the script is
rehearsed without locks, so that it fails with the same error as for a small table.  If it only warns, it runs in full under
the locks, because a row that is copied twice would warn twice.
"""

from __future__ import annotations

import logging
import math
import secrets
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

from fauna.catalog.schema import SHADOW_IDS
from fauna.ddl.planned import DdlPlan, OnlineCopy
from fauna.errors import SqlError
from fauna.parser import ast
from fauna.plan.context import current
from fauna.result import Result
from fauna.session import table_access
from fauna.session.ddl.on_shards import as_ddl_errors
from fauna.session.ddl.transaction_pause import RowWaits
from fauna.session.privileges import required
from fauna.session.table_readers import estimated_rows
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.row_locks import RowTicket
from fauna.shard.shadow import RowRejected, Shadow, ShadowOutdated, ShadowPlan
from fauna.shard.shard import Isolation, Transaction, TransactionOptions
from fauna.sql.distribute.place import spread_of
from fauna.sqltypes import MustWait

if TYPE_CHECKING:
    from fauna.session.state import State

_LOG: Final = logging.getLogger(__name__)
_DEADLOCK: Final = 1213
_DEADLOCKS_MAX: Final = 100
_STARTS_MAX: Final = 3
# After this many rounds of catching up, the cutover copies whatever is left.
_ROUNDS_MAX: Final = 200


class _NotReady(Exception):
    """The shadows need more batches before the cutover."""


class OnlineAlter:
    """The state of one ALTER TABLE across its attempts.

    copy_id  the id that is reserved for the rebuilt table, or 0
    """

    def __init__(self, session: State, statement: ast.AlterTable) -> None:
        self._session = session
        self._statement = statement
        self._plan: ShadowPlan | None = None
        self._shadows: list[Shadow] = []
        self._starts = 0
        self._rounds = 0
        self._deadlocks = 0
        self._row_waits = RowWaits(session.storage.starts, session.statement.text)
        self._rows = 0
        self._warnings = 0  # those of planning
        self._catalogs = (session.storage.catalog, session.storage.catalog)  # before and after, as planned at the start
        self.copy_id = 0

    def run(self, attempt: Callable[[OnlineAlter], Result]) -> Result:
        """Repeat `attempt`, which calls `prepare` under the shards' locks, until it has a result."""
        try:
            while True:
                try:
                    return self._attempts(attempt)
                except ShadowOutdated:
                    self._give_up("the table was redefined, or one transaction changed too many of its rows")
                except RowRejected:
                    self._rehearse()
                    self._give_up("a row gave an error or a warning")
        except BaseException:
            if self._shadows:
                self._session.transactions.rollback()
            raise
        finally:
            self._close()

    def _attempts(self, attempt: Callable[[OnlineAlter], Result]) -> Result:
        session = self._session
        while True:
            try:
                if self._starts:
                    self._must_go_on()
                if self._starts and table_access.is_restricted(session):
                    table_access.check_statement(session, self._statement, required.alter_table(session, self._statement))
                return attempt(self)
            except _NotReady:
                session.transactions.rollback()
                self._copy()
            except MustWait as waiting:
                if not self._starts:
                    raise
                session.transactions.pause(retried=True)
                if isinstance(waiting.ticket, RowTicket):
                    self._row_waits.add(math.inf)  # giving up would discard the copy
                with suppress(SqlError):  # the next attempt raises it
                    waiting.ticket.wait()
            except SqlError as problem:
                self._deadlocks += 1
                if problem.errno != _DEADLOCK or not self._shadows or self._deadlocks > _DEADLOCKS_MAX:
                    raise
                session.transactions.rollback()  # the shadows are still good

    def prepare(self, plan: DdlPlan, transaction: Transaction) -> None:
        """Return if the plan's script should run now, with or without shadows."""
        online = plan.online
        self._warnings = current().warnings_count
        if self._plan is None:
            if online is not None and self._starts < _STARTS_MAX and self._is_large(online, transaction):
                self._start(plan, online, transaction)
            return
        if online is None or online.shadow(self._plan.id) != self._plan or len(self._shadows) != plan.catalog.slots.shards:
            raise ShadowOutdated
        if not all(shadow.is_close() for shadow in self._shadows) and self._rounds < _ROUNDS_MAX:
            raise _NotReady
        for shadow in self._shadows:
            shadow.offer()

    def _is_large(self, online: OnlineCopy, transaction: Transaction) -> bool:
        storage, least = self._session.storage, self._session.instance.settings.online_ddl_min_rows
        shards = len(storage.shards) if spread_of(storage.catalog, online.source) == "HASH" else 1
        sql = f"SELECT count(*) FROM (SELECT 1 FROM {online.source.physical} LIMIT {least})"
        rows = [row for shard in range(shards) for row in transaction.writer(shard).query(sql, (), (), inline=False)]
        return sum([int(count or 0) for (count,) in rows]) >= least

    def _start(self, plan: DdlPlan, online: OnlineCopy, transaction: Transaction) -> None:
        session, storage = self._session, self._session.storage
        shadow = online.shadow(SHADOW_IDS + secrets.randbits(48))
        if not set(shadow.built) <= {sql for sql, _ in plan.script}:
            return
        if shadow.is_rebuild:  # the rows are hashed with the new table's name, so other DDL must not take its id
            self.copy_id = shadow.final_id
            storage.change_catalog(lambda catalog: replace(catalog, next_id=plan.catalog.next_id))
        self._plan, self._rounds = shadow, 0
        self._catalogs = (storage.catalog, plan.catalog)
        self._starts += 1
        copies = len(storage.shards) if spread_of(storage.catalog, online.source) == "BROADCAST" else 1
        self._rows = estimated_rows(session, online.source) * copies * (1 + len(shadow.indexes))
        terms = TransactionOptions(
            Isolation.READ_COMMITTED, lock_wait_timeout_s=transaction.lock_wait_timeout_s, watch=session.watch, alone=True
        )
        for shard in storage.shards:
            self._shadows.append(shard.shadow(shadow, terms, lambda: current().warnings_count > self._warnings))
        raise _NotReady

    def _copy(self) -> None:
        """Run batches on the shards in turn until all shadows are nearly up to date."""
        shadows = self._shadows
        while self._rounds < _ROUNDS_MAX:
            is_built = all(shadow.is_built for shadow in shadows)
            self._rounds += is_built
            percent = min(100 * sum([shadow.copied for shadow in shadows]) / self._rows, 99.0) if self._rows else 0.0
            self._show("Apply log event" if is_built else "copy to tmp table", percent)
            behind = [shadow for shadow in shadows if not shadow.is_close()]
            if not behind:
                break
            for shadow in behind:
                self._must_go_on()
                shadow.step()
        for shard in self._session.storage.shards:
            shard.sync_pending()  # otherwise the cutover would wait for these pages
        self._show("Rename result table", 100.0)

    def _rehearse(self) -> None:
        """Raise the error that the script has on the latest state.  If it has warnings instead, rule out another start."""
        self._session.transactions.rollback()
        self._must_go_on()
        context = current()
        context.warnings_count = self._warnings
        del context.warnings[self._warnings :]
        self._show("Checking table", 0.0)
        for shard, shadow in zip(self._session.storage.shards, self._shadows, strict=False):
            read = partial(shard.autocommit_query, params=(), inline=False, watch=self._session.watch)
            with as_ddl_errors(read, *self._catalogs), suppress(NoSuchObject):  # other DDL has dropped the source
                shadow.rehearse()
        if context.warnings_count > self._warnings:
            self._starts = _STARTS_MAX

    def _must_go_on(self) -> None:
        reason = self._session.watch.stop_reason()
        if reason is not None:
            raise reason

    def _show(self, state: str, percent: float) -> None:
        self._session.instance.sessions.progress[self._session.client.connection_id] = state, round(percent, 3)

    def _give_up(self, reason: str) -> None:
        self._session.transactions.rollback()
        self._close()
        self._must_go_on()
        action = "starts its copy again" if self._starts < _STARTS_MAX else "continues with writers blocked"
        _LOG.info("ALTER TABLE of connection %d %s: %s", self._session.client.connection_id, action, reason)

    def _close(self) -> None:
        self._row_waits.end()
        shadows, self._shadows, self._plan, self.copy_id = self._shadows, [], None, 0
        self._session.instance.sessions.progress.pop(self._session.client.connection_id, None)
        for shadow in shadows:
            shadow.close()
