"""The prepared XA branches that a query node keeps open, so that they keep their locks.

A branch whose connection is lost is an orphan. Any query node adopts it: it repeats the redo rows in a new transaction, and
leaves that open. Each holder learns the decision from the transaction's record.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Collection, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from typing import Final

from fauna.errors import SqlError
from fauna.rowstore.server import COMMIT, ROLLBACK, Effect, ShardServer, ask
from fauna.rowstore.shards import redo_rows
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.recovery import Recovery
from fauna.rowstore.shards.schema import REDO
from fauna.rowstore.xa.gtrids import shards_of
from fauna.rowstore.xa.mode import Stop, XaMode, await_end
from fauna.rowstore.xa.records import Phase, Records

log = logging.getLogger("fauna")
_LOCK_ATTEMPTS: Final = 10
_SESSION_LOST: Final = 1927
_NAMED_LOCK: Final = "the lock of an XA transaction"


@dataclass(slots=True)
class _Held:
    """An open branch. parts: the number of its redo rows. turn: held by the thread that uses the connection."""

    shard: int
    gtrid: str
    server: ShardServer
    parts: int
    turn: threading.Lock = field(default_factory=threading.Lock)
    is_open: bool = True


def takes_lock(server: ShardServer, name: str, wait_s: float = 0) -> bool:
    """Take a named lock, given as a literal, for as long as the connection lasts."""
    query, attempts = f"{redo_rows.CONTROL}SELECT GET_LOCK({name}, {wait_s}) LIMIT 1", _LOCK_ATTEMPTS
    while True:
        server.hold(_NAMED_LOCK, taken=True)
        try:
            return ask(server, query)[0].rows[0][0] == b"1"
        except SqlError as problem:
            attempts -= 1
            if problem.errno != _SESSION_LOST or not attempts:  # a failover has taken nothing but the lock that was asked for
                raise


class XaHolder:
    """The `recovery.PreparedByClients` of a query node. Each branch needs a connection, which bounds their number."""

    def __init__(self, shards: Shards, recovery: Recovery) -> None:
        self.records = Records(shards)
        self.mode = XaMode(shards)
        self._shards = shards
        self._recovery = recovery
        self._held: dict[tuple[int, str], _Held] = {}
        self._changing = threading.Lock()

    def keep(self, shard: int, gtrid: str, server: ShardServer, parts: int) -> None:
        """Take over the connection of a branch that has its named lock, its marker and its redo rows."""
        with self._changing:
            self._held[shard, gtrid] = _Held(shard, gtrid, server, parts)

    def holds_any(self, shard: int) -> bool:
        return any(its_shard == shard for its_shard, _ in list(self._held))

    def _drop(self, held: _Held) -> None:
        with self._changing:
            if self._held.get((held.shard, held.gtrid)) is held:
                del self._held[held.shard, held.gtrid]
        held.is_open = False
        held.server.close()

    # ── the end of branches ──

    def finish(self, gtrid: str, phase: Phase, shards: Sequence[int]) -> bool:
        """End the branches that this node holds on these shards, as decided. Return whether each shard has had one."""
        with ExitStack() as stack:
            branches = []
            for held in filter(None, [self._held.get((shard, gtrid)) for shard in shards]):
                stack.enter_context(held.turn)
                if held.is_open:
                    stack.callback(self._drop, held)
                    branches.append(held)
            # All barriers are locked before the first commit, so that readers need not retry.
            ready = [held for held in branches if self._deletes_redo(held, phase)]
            return sum([self._ends(held, phase) for held in ready]) == len(shards)

    def _deletes_redo(self, held: _Held, phase: Phase) -> bool:
        with suppress(SqlError):
            if phase is Phase.COMMITTED:  # the barrier first, because readers under it see uncommitted deletions
                statements = redo_rows.LOCK_BARRIER, *redo_rows.deletes(held.gtrid, held.parts)
                ask(held.server, *[redo_rows.CONTROL + each for each in statements], effect=Effect.WRITES)
            else:
                self._discard(held.shard, held.gtrid)
            return True
        return False

    def _ends(self, held: _Held, phase: Phase) -> bool:
        with suppress(SqlError):
            ask(held.server, COMMIT if phase is Phase.COMMITTED else ROLLBACK, effect=Effect.COMMITS)
            return True
        return False

    def _discard(self, shard: int, gtrid: str) -> None:
        with self._shards.admin_connection(shard) as server:
            ask(server, f"DELETE FROM {REDO} WHERE gtrid = '{gtrid}'", effect=Effect.AUTOCOMMITS)

    def has_branch(self, shard: int, gtrid: str) -> bool:
        return bool(self._recovery.committed_gtrids(shard, f"{REDO} WHERE gtrid = '{gtrid}' AND part = 0"))

    # ── recovery ──

    def is_committed(self, gtrid: str) -> bool:
        return self.records.phase(gtrid) is Phase.COMMITTED

    def settle(self, shard: int, gtrid: str) -> None:
        """Adopt a branch if it is an orphan, and end it if it is decided and this node holds it."""
        with ExitStack() as stack:
            server = self._shards.dedicated(shard)
            stack.callback(server.close)
            if takes_lock(server, f"'{gtrid}'") and self._adopts(shard, gtrid, server):
                stack.pop_all()
        if (shard, gtrid) in self._held and (phase := self.records.phase(gtrid)).is_decided:
            self.finish(gtrid, phase, [shard])

    def _adopts(self, shard: int, gtrid: str, server: ShardServer) -> bool:
        parts = ask(server, redo_rows.select(gtrid))[0].rows
        if not parts:
            return False
        # Before XA PREPARE has succeeded, the branch may have lost its locks while nobody could see its redo rows.
        self.records.advance(gtrid, Phase.PREPARING, Phase.ROLLED_BACK)
        if self.records.phase(gtrid) is Phase.ROLLED_BACK:
            self._discard(shard, gtrid)
            return False
        ask(server, "START TRANSACTION")
        self._recovery.repeat(shard, gtrid, server, parts)
        self._recovery.renew_generation(shard)
        ask(server, redo_rows.marker(gtrid), effect=Effect.WRITES)
        self.keep(shard, gtrid, server, len(parts))
        log.warning("Recovery has restored the prepared XA transaction %s on shard %d.", gtrid, shard)
        return True

    def end_decided(self, shard: int) -> None:
        """End this node's branches on a shard whose transactions were decided elsewhere."""
        gtrids = [gtrid for its_shard, gtrid in list(self._held) if its_shard == shard]
        if gtrids and self._shards.is_up(0):
            phases = {each.gtrid: each.phase for each in self.records.where()}
            for gtrid in gtrids:
                if (phase := phases.get(gtrid, Phase.ROLLED_BACK)).is_decided:
                    self.finish(gtrid, phase, [shard])

    def keep_alive(self, shard: int) -> None:
        """Use each connection to a shard. The server closes those of a query node that has stalled."""
        for held in list(self._held.values()):
            if held.shard == shard and held.turn.acquire(blocking=False):
                try:
                    ask(held.server, "DO 0")
                except SqlError:
                    self._drop(held)
                finally:
                    held.turn.release()

    def sweep(self) -> None:
        """Roll back what a lost session was preparing, and delete the records of the transactions that have ended."""
        for gtrid, _, phase, _ in self.records.unclaimed():
            if phase is Phase.PREPARING:
                self.records.advance(gtrid, phase, Phase.ROLLED_BACK)
            elif phase.is_decided and all(self._shards.is_up(at) and not self.has_branch(at, gtrid) for at in shards_of(gtrid)):
                self.records.delete(gtrid)
        self.mode.leave_if_idle()

    def await_tables(self, tables: Collection[int], wait_s: float, stop: Stop) -> None:
        """Wait until no redo row depends on these tables. DDL needs this, because an orphan holds no metadata locks."""
        if tables and self.mode.is_on:
            await_end(lambda: {table for each in self.records.where() for table in each.tables} & {*tables}, wait_s, stop)
