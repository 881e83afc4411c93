"""The detection and completion of orphans: prepared branches that have lost their connection, and with it their locks.

An orphan's transaction may be committed, and its shard then lacks rows that the other shards show. Nothing keeps clients away
from those rows. Instead, every transaction checks each shard that it has used before it commits (`Recovery.checking`).
"""

from __future__ import annotations

import logging
import secrets
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple, Protocol

from fauna.errors import SqlError, error
from fauna.rowstore.server import COMMIT, Effect, RawRow, ShardServer, ask, asking
from fauna.rowstore.shards import redo_rows
from fauna.rowstore.shards.deadlocks import waits_on
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.redo_log import batches_of
from fauna.rowstore.shards.schema import BARRIER, DECISIONS, LIVE_BRANCHES, REDO, SHARD_STATE, VERSION
from fauna.rowstore.steps import MAY_BLOCK, Steps, all_of, finish
from fauna.rowstore.xa.gtrids import PREFIX, is_xa

log = logging.getLogger("fauna")
_IS_ORPHAN: Final = f"NOT EXISTS (SELECT 1 FROM {LIVE_BRANCHES} l WHERE l.gtrid = r.gtrid)"
ORPHANS: Final = f"SELECT gtrid FROM {REDO} r WHERE part = 0 AND {_IS_ORPHAN}"
ORPHANS_AND_XA: Final = f"SELECT gtrid FROM {REDO} r WHERE part = 0 AND (gtrid LIKE '{PREFIX}%' OR {_IS_ORPHAN})"
_STATE: Final = f"SELECT generation, (SELECT version FROM {VERSION} WHERE id = 1) FROM {SHARD_STATE}"
_COMMITTED: Final = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
_SWEPT_AT_ONCE: Final = 10_000


class ShardStatus(NamedTuple):
    """A shard's orphans, its generation, and the catalog version that the last DDL statement has stored on it.

    A branch that has finished meanwhile may be listed as an orphan."""

    orphans: Sequence[str]
    generation: int
    version: int


class PreparedByClients(Protocol):
    """The recovery of XA transactions, whose decision may take any time; see `rowstore.xa.holder`."""

    def is_committed(self, gtrid: str) -> bool: ...
    def settle(self, shard: int, gtrid: str) -> None: ...


def _new_generation() -> str:
    return f"UPDATE {SHARD_STATE} SET generation = {secrets.randbits(62)}"


def intact_or_error(generation: int, version: int) -> str:
    """Return a query that fails unless the shard is plainly intact: it has no redo rows, this generation and no newer catalog.

    It must be its transaction's first consistent read, and follow all its locks. Redo rows that its snapshot lacks are those of
    branches that have kept their locks until then. After a failure, `Recovery.checking` decides."""
    is_plain = f"NOT EXISTS (SELECT 1 FROM {REDO}) AND NOT EXISTS (SELECT 1 FROM {VERSION} WHERE version > {version})"
    return (
        f"{redo_rows.CONTROL}SELECT ~0 + (COUNT(*) = 0) FROM {SHARD_STATE} WHERE generation = {generation} AND {is_plain} LIMIT 1"
    )


def new_gtrid(commit_shard: int) -> str:
    return f"{commit_shard}.{secrets.token_hex(16)}"


def gtrids_in(rows: Sequence[RawRow]) -> list[str]:
    return [(row[0] or b"").decode() for row in rows]


class Recovery:
    """The recovery work of a query node. Any number of nodes and threads may do it at the same time.

    generations  the generation that each shard had when this node last read it
    """

    def __init__(self, shards: Shards) -> None:
        self.generations: dict[int, int] = {}
        self.xa: PreparedByClients
        self._shards = shards

    def status(self, shard: int) -> ShardStatus:
        return finish(self._reading_status(shard))

    def _reading_status(self, shard: int) -> Steps[ShardStatus]:
        with self._shards.admin_connection(shard) as server:
            orphans, state = yield from asking(server, ORPHANS, _STATE)  # in this order: recovery changes the generation first
        generation, version = [int(number or 0) for number in state.rows[0]]
        self.generations[shard] = generation
        return ShardStatus(gtrids_in(orphans.rows), generation, version)

    def generation(self, shard: int) -> int:
        """Return the shard's generation as of some time before this call."""
        known = self.generations.get(shard)
        return known if known is not None else self.status(shard).generation

    def checking(self, generations: Mapping[int, int], rollback: Callable[[], None]) -> Steps[None]:
        """Roll a transaction back with error 1213 unless all shards that it has used since these generations are intact."""
        statuses = yield from all_of([self._reading_status(shard) for shard in generations])
        for (shard, generation), status in zip(generations.items(), statuses, strict=True):
            if not status.orphans and status.generation == generation and status.version <= self._shards.version:
                continue
            yield MAY_BLOCK
            if not self._is_intact(shard, generation, status):
                rollback()
                with suppress(SqlError):  # so that the next attempt succeeds
                    self.complete_all(shard)
                raise error("ROLLED_BACK_ON_SHARDS", f"shard {shard} has failed over, or was recovering another transaction")

    def _is_intact(self, shard: int, generation: int, status: ShardStatus) -> bool:
        """Tell whether the shard has had all committed and XA-prepared transactions ever since it had this generation.

        This also loads the catalog that the shard's tables have."""
        if status.orphans:
            committed = {gtrid for gtrid in status.orphans if is_xa(gtrid) or self.is_committed(gtrid)}
            status = self.status(shard)
            if not committed.isdisjoint(status.orphans):
                return False
        self._shards.catch_up(status.version)
        return status.generation == generation

    def is_committed(self, gtrid: str) -> bool:
        """Return the decision of a transaction that has a redo row, waiting for it if it is not made yet."""
        with self._shards.admin_connection(int(gtrid.partition(".")[0])) as server:
            return bool(ask(server, f"SELECT 1 FROM {DECISIONS} WHERE gtrid = '{gtrid}' LOCK IN SHARE MODE")[0].rows)

    def complete_all(self, shard: int) -> None:
        for gtrid in self.status(shard).orphans:
            self.complete(shard, gtrid)

    def complete(self, shard: int, gtrid: str) -> None:
        """Repeat or discard an orphan, as its decision says. Do nothing if its redo rows are gone."""
        if is_xa(gtrid):
            self.xa.settle(shard, gtrid)
            return
        is_committed = self.is_committed(gtrid)
        with self._shards.admin_connection(shard) as server:
            parts = ask(server, "START TRANSACTION", redo_rows.select(gtrid))[1].rows
            if parts and is_committed:
                self.repeat(shard, gtrid, server, parts)
                # Until this commits, the barrier keeps readers from taking the shard for complete.
                ask(server, f"SELECT id FROM {BARRIER} LOCK IN SHARE MODE", _new_generation(), effect=Effect.WRITES)
            ask(server, f"DELETE FROM {REDO} WHERE gtrid = '{gtrid}'", effect=Effect.WRITES)
            ask(server, COMMIT, effect=Effect.COMMITS)
        if parts and is_committed:
            log.warning("Recovery has applied the committed transaction %s on shard %d.", gtrid, shard)
            self.status(shard)

    def repeat(self, shard: int, gtrid: str, server: ShardServer, parts: Sequence[RawRow]) -> None:
        """Run the writes of redo rows in the connection's open transaction."""
        server.on_wait = partial(self._end_blockers, shard, server.thread)
        for prefix, statements, affected in batches_of([row[0] or b"" for row in parts]):
            replies = ask(server, *[prefix + each for each in statements], effect=Effect.WRITES)
            if sum([reply.affected for reply in replies]) != affected:
                raise error("UNKNOWN_ERROR", f"The rows on shard {shard} do not match the redo log of {gtrid}")
        server.on_wait = None

    def renew_generation(self, shard: int) -> None:
        with self._shards.admin_connection(shard) as server:
            ask(server, _new_generation(), effect=Effect.AUTOCOMMITS)
        self.status(shard)

    def _end_blockers(self, shard: int, thread: int) -> None:
        """Close the connections that have locked an orphan's rows. Their transactions could not commit anyway."""
        with suppress(SqlError), self._shards.admin_connection(shard) as server:
            for blocker in {wait.holder for wait in waits_on(server) if wait.waiter == thread}:
                ask(server, f"KILL CONNECTION {blocker}")

    def sweep(self) -> None:
        """Delete the decisions whose redo rows are gone from all shards. Redo rows precede a decision, so they are read last."""
        shards = range(self._shards.count)
        decided = [set(self.committed_gtrids(shard, f"{DECISIONS} LIMIT {_SWEPT_AT_ONCE}")) for shard in shards]
        needed = {gtrid for shard in shards if any(decided) for gtrid in self.committed_gtrids(shard, f"{REDO} WHERE part = 0")}
        for shard, gtrids in enumerate(decided):
            if listed := ", ".join([f"'{gtrid}'" for gtrid in sorted(gtrids - needed)]):
                with self._shards.admin_connection(shard) as server:
                    ask(server, f"DELETE FROM {DECISIONS} WHERE gtrid IN ({listed})", effect=Effect.WRITES)

    def committed_gtrids(self, shard: int, source: str) -> list[str]:
        with self._shards.admin_connection(shard) as server:
            return gtrids_in(ask(server, _COMMITTED, f"SELECT gtrid FROM {source}")[1].rows)
