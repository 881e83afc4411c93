"""The detection and completion of orphans: prepared branches that have lost their connection, and with it their locks.

An orphan's transaction may be committed, and its shard then lacks rows that the other shards show. Nothing keeps clients away
from those rows. Instead, every transaction checks each shard that it has used before it commits (`Recovery.is_intact`).
"""

from __future__ import annotations

import logging
import secrets
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from fauna.errors import SqlError, error
from fauna.rowstore.server import COMMIT, Effect, RawRow, ask
from fauna.rowstore.shards.deadlocks import waits_on
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.redo_log import batches_of
from fauna.rowstore.shards.schema import BARRIER, DECISIONS, LIVE_BRANCHES, REDO, SHARD_STATE, VERSION

log = logging.getLogger("fauna")
ORPHANS: Final = (
    f"SELECT gtrid FROM {REDO} r WHERE part = 0 AND NOT EXISTS (SELECT 1 FROM {LIVE_BRANCHES} l WHERE l.gtrid = r.gtrid)"
)
_STATE: Final = f"SELECT generation, (SELECT version FROM {VERSION} WHERE id = 1) FROM {SHARD_STATE}"
_COMMITTED: Final = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
_SWEPT_AT_ONCE: Final = 10_000


class ShardStatus(NamedTuple):
    """A shard's orphans, its generation, and the catalog version that the last DDL statement has stored on it.

    A branch that has finished meanwhile may be listed as an orphan."""

    orphans: Sequence[str]
    generation: int
    version: int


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
        self._shards = shards

    def status(self, shard: int) -> ShardStatus:
        with self._shards.aside(shard) as server:
            orphans, state = ask(server, ORPHANS, _STATE)  # in this order: recovery changes the generation first
        generation, version = [int(number or 0) for number in state.rows[0]]
        self.generations[shard] = generation
        return ShardStatus(gtrids_in(orphans.rows), generation, version)

    def generation(self, shard: int) -> int:
        """Return the shard's generation as of some time before this call."""
        known = self.generations.get(shard)
        return known if known is not None else self.status(shard).generation

    def is_intact(self, shard: int, generation: int) -> bool:
        """Tell whether the shard has had all committed transactions ever since it had this generation.

        This also loads the catalog that the shard's tables have."""
        status = self.status(shard)
        if status.orphans:
            committed = {gtrid for gtrid in status.orphans if self.is_committed(gtrid)}
            status = self.status(shard)
            if not committed.isdisjoint(status.orphans):
                return False
        self._shards.catch_up(status.version)
        return status.generation == generation

    def is_committed(self, gtrid: str) -> bool:
        """Return the decision of a transaction that has a redo row, waiting for it if it is not made yet."""
        with self._shards.aside(int(gtrid.partition(".")[0])) as server:
            return bool(ask(server, f"SELECT 1 FROM {DECISIONS} WHERE gtrid = '{gtrid}' LOCK IN SHARE MODE")[0].rows)

    def complete_all(self, shard: int) -> None:
        for gtrid in self.status(shard).orphans:
            self.complete(shard, gtrid)

    def complete(self, shard: int, gtrid: str) -> None:
        """Repeat or discard an orphan, as its decision says. Do nothing if its redo rows are gone."""
        is_committed, its_rows = self.is_committed(gtrid), f"FROM {REDO} WHERE gtrid = '{gtrid}'"
        with self._shards.aside(shard) as server:
            parts = ask(server, "START TRANSACTION", f"SELECT writes {its_rows} ORDER BY part FOR UPDATE")[1].rows
            if parts and is_committed:
                server.on_wait = partial(self._end_blockers, shard, server.thread)
                for prefix, statements, affected in batches_of([row[0] or b"" for row in parts]):
                    replies = ask(server, *[prefix + each for each in statements], effect=Effect.WRITES)
                    if sum([reply.affected for reply in replies]) != affected:
                        raise error("UNKNOWN_ERROR", f"The rows on shard {shard} do not match the redo log of {gtrid}")
                server.on_wait = None
                # Until this commits, the barrier keeps readers from taking the shard for complete.
                renew = f"UPDATE {SHARD_STATE} SET generation = {secrets.randbits(62)}"
                ask(server, f"SELECT id FROM {BARRIER} LOCK IN SHARE MODE", renew, effect=Effect.WRITES)
            ask(server, f"DELETE {its_rows}", effect=Effect.WRITES)
            ask(server, COMMIT, effect=Effect.COMMITS)
        if parts and is_committed:
            log.warning("Recovery has applied the committed transaction %s on shard %d.", gtrid, shard)
            self.status(shard)

    def _end_blockers(self, shard: int, thread: int) -> None:
        """Close the connections that have locked an orphan's rows. Their transactions could not commit anyway."""
        with suppress(SqlError), self._shards.aside(shard) as server:
            for blocker in {wait.holder for wait in waits_on(server) if wait.waiter == thread}:
                ask(server, f"KILL CONNECTION {blocker}")

    def sweep(self, shard: int) -> None:
        """Delete the shard's decisions whose redo rows are gone from all shards."""
        decided = set(self._committed_gtrids(shard, f"{DECISIONS} LIMIT {_SWEPT_AT_ONCE}"))
        for other in range(self._shards.count):
            if decided and other != shard:
                decided.difference_update(self._committed_gtrids(other, f"{REDO} WHERE part = 0"))
        if decided:
            listed = ", ".join([f"'{gtrid}'" for gtrid in sorted(decided)])
            with self._shards.aside(shard) as server:
                ask(server, f"DELETE FROM {DECISIONS} WHERE gtrid IN ({listed})", effect=Effect.WRITES)

    def _committed_gtrids(self, shard: int, source: str) -> list[str]:
        with self._shards.aside(shard) as server:
            return gtrids_in(ask(server, _COMMITTED, f"SELECT gtrid FROM {source}")[1].rows)
