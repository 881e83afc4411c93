"""The attempts of an online DDL statement, whose long work is done in shadow tables while clients write.

Each attempt locks the shards and plans the statement again.  If the shadows are ready and match that plan, the ordinary DDL
transaction is the cutover; otherwise the attempt releases the locks and fills the shadows.
"""

from __future__ import annotations

import logging
import secrets
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Final, Self

from fauna.catalog.schema import SHADOW_IDS
from fauna.ddl.planned import DdlPlan
from fauna.errors import SqlError
from fauna.plan.writing import InsertPlan
from fauna.result import Result
from fauna.session import table_access
from fauna.shard.shadow import AnyShadow, RowRejected, ShadowOutdated, ShadowPlan
from fauna.shard.shard import Isolation, Transaction, TransactionOptions
from fauna.sqltypes import MustWait

if TYPE_CHECKING:
    from fauna.session.state import State

_LOG: Final = logging.getLogger(__name__)
STARTS_MAX: Final = 3


class NotReady(Exception):
    """The shadows need more batches before the cutover."""


def shadow_id() -> int:
    return SHADOW_IDS + secrets.randbits(48)


class OnlineDdl[ShadowType: AnyShadow](ABC):
    """The state of one statement across its attempts.

    copy_id  the id that is reserved for the rebuilt or new table, or 0
    """

    def __init__(self, session: State, verb: str) -> None:
        self._session = session
        self._verb = verb
        self._plan: ShadowPlan | None = None
        self._shadows: list[ShadowType] = []
        self._starts = 0
        self.copy_id = 0

    @abstractmethod
    def prepare(self, plan: DdlPlan, transaction: Transaction) -> None:
        """Return if the plan's script should run now, with or without shadows."""

    def running_script(self) -> AbstractContextManager[None]:
        """Enclose the script that `prepare` has allowed."""
        return nullcontext()

    def filled(self, plan: DdlPlan, insert: InsertPlan, transaction: Transaction) -> int | None:
        """Return the number of rows that a shadow has brought into the new table, or None if `insert` must run."""
        return None

    @abstractmethod
    def _copy(self) -> None:
        """Fill the shadows, without holding a lock between batches."""

    @abstractmethod
    def _rehearse(self) -> None:
        """Handle a rejected row: raise the statement's error, or decide whether the copy starts again."""

    @abstractmethod
    def _check_table_access(self) -> None:
        """Apply LOCK TABLES and global read locks that were taken since the statement began."""

    def run(self, attempt: Callable[[Self], Result]) -> Result:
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

    def _attempts(self, attempt: Callable[[Self], Result]) -> Result:
        session = self._session
        while True:
            try:
                if self._starts:
                    self._check_cancelled()
                if self._starts and table_access.is_restricted(session):
                    self._check_table_access()
                return attempt(self)
            except NotReady:
                session.transactions.rollback()
                self._copy()
                for shard in session.storage.shards:
                    shard.sync()  # otherwise the cutover would wait for these pages
                self._show("Rename result table", 100.0)
            except MustWait as waiting:
                if not self._starts:
                    raise
                session.transactions.pause(retried=True)
                with suppress(SqlError):  # the next attempt raises it
                    waiting.ticket.wait()

    def _begin(self, shadow: ShadowPlan, plan: DdlPlan, transaction: Transaction) -> TransactionOptions:
        """Start a copy, and return the terms of its batches."""
        session = self._session
        if shadow.is_rebuild:  # the rows are hashed with the new table's name, so other DDL must not take its id
            self.copy_id = shadow.final_id
            session.storage.change_catalog(lambda catalog: replace(catalog, next_id=plan.catalog.next_id))
        self._plan = shadow
        self._starts += 1
        return TransactionOptions(
            Isolation.READ_COMMITTED, lock_wait_timeout_s=transaction.lock_wait_timeout_s, watch=session.watch, alone=True
        )

    def _is_large(self, table: str, shards: int, transaction: Transaction) -> bool:
        least = self._session.instance.settings.online_ddl_min_rows
        sql = f"SELECT count(*) FROM (SELECT 1 FROM {table} LIMIT {least})"
        rows = [row for shard in range(shards) for row in transaction.writer(shard).lookup(sql)]
        return sum([int(count or 0) for (count,) in rows]) >= least

    def _check_cancelled(self) -> None:
        reason = self._session.watch.stop_reason()
        if reason is not None:
            raise reason

    def _show(self, state: str, percent: float) -> None:
        self._session.watch.progress = state, round(percent, 3)

    def _give_up(self, reason: str) -> None:
        self._session.transactions.rollback()
        self._close()
        self._check_cancelled()
        action = "starts its copy again" if self._starts < STARTS_MAX else "continues with writers blocked"
        _LOG.info("%s of connection %d %s: %s", self._verb, self._session.client.connection_id, action, reason)

    def _close(self) -> None:
        shadows, self._shadows, self._plan, self.copy_id = self._shadows, [], None, 0
        self._session.watch.progress = None
        for shadow in shadows:
            shadow.close()
