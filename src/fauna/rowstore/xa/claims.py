"""A session's use of an xid on a cluster.

The session holds the xid's named lock on shard 0, which keeps other sessions from starting or ending that transaction.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final

from fauna.ddl.mariadb.shards import must_understand_all
from fauna.errors import SqlError, error
from fauna.parser.ast import Xid
from fauna.rowstore.server import Effect, ask
from fauna.rowstore.shards import redo_rows
from fauna.rowstore.shards.commit_time import announce_commit
from fauna.rowstore.shards.connections import ShardConnections
from fauna.rowstore.shards.logged import LoggedTransaction
from fauna.rowstore.shards.one_shard import OneShardTransaction
from fauna.rowstore.shards.redo_log import CHARACTERS_MAX
from fauna.rowstore.shards.transaction import ShardedTransaction
from fauna.rowstore.steps import finish
from fauna.rowstore.xa.gtrids import new_gtrid, shards_of
from fauna.rowstore.xa.holder import takes_lock
from fauna.rowstore.xa.mode import await_end
from fauna.rowstore.xa.records import Phase, claim_of
from fauna.sqltypes import MustMove

log = logging.getLogger("fauna")
_CLAIM_WAIT_S: Final = 0.1  # for a session that is just closing
_ROLLED_BACK: Final = 1213
_STALLED_S: Final = 60  # longer than a holder may wait for the primary of shard 0
_FINISH_WAIT_S: Final = 90.0


class ClusterXids:
    """The `session.statements.xa_registry.Registry` of a session on a query node."""

    def __init__(self, store: ShardConnections) -> None:
        self._store = store
        self._records = store.node.xa.records

    def start(self, xid: Xid) -> Claim:
        store = self._store
        if store.holds_table_locks:
            raise error("XAER_OUTSIDE")
        _enter_mode(store)
        claim = Claim(store, xid, "XAER_DUPID")
        try:
            for each in self._records.undecided(xid):
                if not self._records.advance(each.gtrid, Phase.PREPARING, Phase.ROLLED_BACK):
                    raise error("XAER_DUPID")
        except BaseException:
            claim.forget()
            raise
        store.enter_xa()
        return claim

    def end(self, xid: Xid, *, commit: bool) -> None:
        claim = Claim(self._store, xid, "XAER_NOTA")
        try:
            claim.gtrid = next((each.gtrid for each in self._records.undecided(xid)), "")
            if not claim.gtrid:
                raise error("XAER_NOTA")
            claim.end(commit=commit)
        finally:
            claim.forget()
        if not shards_of(claim.gtrid):  # as in MariaDB, a transaction that has only read ends with its session
            raise error("XA_RBROLLBACK")

    def prepared(self) -> list[Xid]:
        return sorted([each.xid for each in self._records.where() if each.phase is Phase.PREPARED], key=lambda xid: xid.key)


@contextmanager
def _still_prepared() -> Iterator[None]:
    """Report the loss of an internal transaction as error 1180. After 1213, the client would take its own for rolled back."""
    try:
        yield
    except SqlError as problem:
        if problem.errno != _ROLLED_BACK:
            raise
        raise error("OUTCOME_UNKNOWN") from None


def _enter_mode(store: ShardConnections) -> None:
    if not store.is_sharded and store.node.understood is not (catalog := store.catalog):
        must_understand_all(catalog, "XA")
        store.node.understood = catalog
    store.node.xa.mode.enter(float(store.settings["innodb_lock_wait_timeout"]), store.watch.stop_reason)


class Claim:
    """The `session.statements.xa_registry.Claim` on a cluster. refusal: the error if another session has the xid."""

    def __init__(self, store: ShardConnections, xid: Xid, refusal: str) -> None:
        self.gtrid = ""
        self._store = store
        self._holder = store.node.xa
        self._xid = xid
        self._temporary_writes = store.temporary_writes
        self._reading: OneShardTransaction | ShardedTransaction | None = None  # has the branches without writes
        self._is_released = False
        self._server = store.node.shards.dedicated(0)
        try:
            if not takes_lock(self._server, claim_of(xid), _CLAIM_WAIT_S):
                raise error(refusal)
        except BaseException:
            self._server.close()
            raise

    @property
    def is_stored(self) -> bool:
        return bool(self.gtrid)

    def has_written_temporary(self, transaction: object, tables: Sequence[str]) -> bool:
        return self._store.temporary_writes != self._temporary_writes

    def prepare(self, transaction: object) -> None:
        assert transaction is None or isinstance(transaction, (OneShardTransaction, ShardedTransaction))
        records, writers = self._holder.records, transaction.writers() if transaction is not None else ()
        if not all(branch.redo.is_complete for branch in writers):
            raise error("TOO_LARGE_FOR_XA", CHARACTERS_MAX >> 20)
        gtrid = new_gtrid([branch.shard for branch in writers])
        try:
            # The record comes first: the end of XA mode and DDL either see it, or are seen by the checks below.
            records.insert(gtrid, self._xid, transaction.tables() if transaction is not None and writers else ())
            _enter_mode(self._store)
            if transaction is not None:
                transaction.validate()
            for branch in writers:
                self._prepare_branch(gtrid, branch)
            ask(self._server, "DO 0")  # without the claim, another session could prepare the same xid
            if not records.advance(gtrid, Phase.PREPARING, Phase.PREPARED):
                raise error("TRANSACTION_LOST")
        except SqlError:
            with suppress(SqlError):  # otherwise recovery rolls it back, or XA RECOVER lists it
                for phase in (Phase.PREPARING, Phase.PREPARED):
                    records.advance(gtrid, phase, Phase.ROLLED_BACK)
            raise
        self.gtrid, self._reading = gtrid, transaction

    def _prepare_branch(self, gtrid: str, branch: LoggedTransaction) -> None:
        parts = branch.redo.parts()
        branch.control(f"SET idle_transaction_timeout = {_STALLED_S}", redo_rows.marker(gtrid), effect=Effect.WRITES)
        if not takes_lock(branch.server, f"'{gtrid}'"):
            raise error("TRANSACTION_LOST")
        finish(redo_rows.storing(self._store.node.shards, branch.shard, gtrid, parts))
        branch.control("DO 0")  # proves that the branch has kept its locks until its redo rows were visible
        branch.begun = False
        self._holder.keep(branch.shard, gtrid, branch.server.detach(), len(parts))

    def end(self, *, commit: bool) -> None:
        """Store the decision, and wait until all branches that can be reached have followed it."""
        holder, gtrid, phase = self._holder, self.gtrid, Phase.COMMITTED if commit else Phase.ROLLED_BACK
        with _still_prepared():
            if commit and self._store.server_of(0).author is not None and holder.records.phase(gtrid) is Phase.PREPARED:
                stamps = {shard: self._store.server_of(shard).stamp() for shard in shards_of(gtrid)}
                announce_commit(self._store.node.shards, gtrid, stamps)
            if not holder.records.advance(gtrid, Phase.PREPARED, phase):
                raise error("XAER_NOTA")
        shards = shards_of(gtrid)
        if holder.finish(gtrid, phase, shards) or not [shard for shard in shards if not self._has_ended(shard)]:
            with suppress(SqlError):  # otherwise the next sweep deletes it
                holder.records.delete(gtrid)
        self.forget()

    def _has_ended(self, shard: int) -> bool:
        try:
            await_end(partial(self._remains, shard), _FINISH_WAIT_S, self._store.watch.stop_reason)
        except SqlError as problem:
            log.warning("The XA transaction %s is left to recovery on shard %d: %s", self.gtrid, shard, problem)
            return False
        return True

    def _remains(self, shard: int) -> bool:
        self._holder.settle(shard, self.gtrid)
        return self._holder.has_branch(shard, self.gtrid)

    def forget(self) -> None:
        if self._is_released:
            return
        self._is_released = True
        if self._reading is not None:
            self._reading.rollback()
        self._store.leave_xa()
        with suppress(MustMove, SqlError):  # closing releases it too, but later
            ask(self._server, "DO RELEASE_ALL_LOCKS()")
        self._server.close()

    leave = forget
