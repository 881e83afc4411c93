"""Online ALTER TABLE: the copy runs in shadow tables while clients write, and the ordinary DDL transaction is the cutover.

The cutover goes ahead once the shadows are nearly up to date.  If a row gives an error or a warning, the script is
rehearsed without locks, so that it fails with the same error as for a small table.  If it only warns, it runs in full under
the locks, because a row that is copied twice would warn twice.

An index costs several times as much in batches.  The only session of a server therefore runs the ordinary script, and abandons
it for the batches as soon as another session opens.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from fauna.catalog.lineage import lineage
from fauna.catalog.schema import Table
from fauna.ddl.planned import DdlPlan, OnlineCopy
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.plan.context import current
from fauna.session import table_access
from fauna.session.ddl.on_shards import as_ddl_errors
from fauna.session.ddl.online_ddl import STARTS_MAX, NotReady, OnlineDdl, shadow_id
from fauna.session.privileges import required
from fauna.session.table_readers import estimated_rows
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.shadow import Shadow, ShadowOutdated
from fauna.shard.shard import Transaction
from fauna.sql.distribute.place import spread_of

if TYPE_CHECKING:
    from fauna.session.state import State

# After this many rounds of catching up, the cutover copies whatever is left.
_ROUNDS_MAX: Final = 200
_INTERRUPTED: Final = 1317


class OnlineAlter(OnlineDdl[Shadow]):
    """The state of one ALTER TABLE across its attempts."""

    def __init__(self, session: State, statement: ast.AlterTable) -> None:
        super().__init__(session, "ALTER TABLE")
        self._statement = statement
        self._source: Table | None = None  # the table that the copy reads
        self._rounds = 0
        self._rows = 0
        self._saw_other_session = False
        self._may_yield = False  # this attempt builds indexes of a large table under the locks
        self._warnings = 0  # those of planning
        self._catalogs = (session.storage.catalog, session.storage.catalog)  # before and after, as planned at the start

    def _check_table_access(self) -> None:
        table_access.check_statement(self._session, self._statement, required.alter_table(self._session, self._statement))

    def prepare(self, plan: DdlPlan, transaction: Transaction) -> None:
        online, source = plan.online, self._source
        if source is not None:
            named = self._session.storage.catalog.relation(source.schema, source.name)
            if not isinstance(named, Table) or lineage(named) != lineage(source):
                raise error("TABLE_DEF_CHANGED")  # another start would alter the table that has taken the name
        self._warnings, self._may_yield = current().warnings_count, False
        if self._plan is None:
            if online is not None and self._starts < STARTS_MAX:
                self._start(plan, online, transaction)
            return
        if online is None or online.shadow(self._plan.id) != self._plan or len(self._shadows) != plan.catalog.slots.shards:
            raise ShadowOutdated
        if not all(shadow.is_close() for shadow in self._shadows) and self._rounds < _ROUNDS_MAX:
            raise NotReady
        for shadow in self._shadows:
            shadow.offer()

    def _start(self, plan: DdlPlan, online: OnlineCopy, transaction: Transaction) -> None:
        session, storage = self._session, self._session.storage
        shards = len(storage.shards) if spread_of(storage.catalog, online.source) == "HASH" else 1
        if not self._is_large(online.source.physical, shards, transaction):
            return
        shadow = online.shadow(shadow_id())
        if not set(shadow.built) <= {sql for sql, _ in plan.script}:
            return
        self._source, self._catalogs = online.source, (storage.catalog, plan.catalog)
        if not shadow.is_rebuild and not self._has_seen_other_session():
            self._may_yield = True
            return
        terms, self._rounds = self._begin(shadow, plan, transaction), 0
        copies = len(storage.shards) if spread_of(storage.catalog, online.source) == "BROADCAST" else 1
        self._rows = estimated_rows(session, online.source) * copies * (1 + len(shadow.indexes))
        for shard in storage.shards:
            self._shadows.append(shard.shadow(shadow, terms, lambda: current().warnings_count > self._warnings))
        raise NotReady

    def _has_seen_other_session(self) -> bool:
        self._saw_other_session |= len(self._session.instance.sessions) > 1
        return self._saw_other_session

    @contextmanager
    def running_script(self) -> Iterator[None]:
        watch = self._session.watch
        watch.must_yield = self._has_seen_other_session if self._may_yield else None
        try:
            yield
        except SqlError as problem:
            if self._may_yield and problem.errno == _INTERRUPTED and not watch.interrupted:
                raise NotReady from None
            raise
        finally:
            watch.must_yield = None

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
                self._check_cancelled()
                shadow.step()

    def _rehearse(self) -> None:
        """Raise the error that the script has on the latest state.  If it has warnings instead, rule out another start."""
        self._session.transactions.rollback()
        self._check_cancelled()
        context = current()
        context.warnings_count = self._warnings
        del context.warnings[self._warnings :]
        self._show("Checking table", 0.0)
        for shard, shadow in zip(self._session.storage.shards, self._shadows, strict=False):
            read = partial(shard.autocommit_query, params=(), inline=False, watch=self._session.watch)
            with as_ddl_errors(read, *self._catalogs), suppress(NoSuchObject):  # other DDL has dropped the source
                shadow.rehearse()
        if context.warnings_count > self._warnings:
            self._starts = STARTS_MAX
