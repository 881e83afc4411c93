"""Pruning: removal of changes that are older than their table's retention from the blocks.

A change becomes a PRUNED entry with the table's name and the change's leaf hash. The block's Merkle root is thus unchanged,
and headers, links, checkpoints and proofs of other changes stay valid. Only row changes of user tables are pruned: INSERT,
UPDATE, DELETE, REWRITE. DDL, RESET and the server's own tables are kept forever.

    fauna_pruned(name, until_us, height, looked, changes)
        until_us, height   the last block pruned for the table, from which on its history is complete
        looked             the last block scanned for its changes
        changes            the number of pruned changes

This table is derived from the PRUNED entries and the times of their blocks. It is not sealed; verification checks it.

Pruning runs in small transactions under the file's lock. Each records the new start of the history together with the removal,
and row versions are deleted only afterwards.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

import apsw

from fauna.chain.encoding import Malformed
from fauna.errors import SqlError, error
from fauna.nodes import mutable
from fauna.shard.interrupt import Watch
from fauna.shard.sqlite.chain.rewriting import held
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.shard.sqlite.chain.pruning_batch import Batch
    from fauna.shard.sqlite.parts import ShardParts

LOCK_WAIT_S: Final = 5.0
"""The time that a batch waits for the file's lock. It then fails with error 1205 and is retried later."""
_FIRST_ROUND_MAX: Final = 128  # blocks
_ROUND_BYTES: Final = 16 << 20
READ: Final = "SELECT name, until_us, height, looked, changes FROM fauna_pruned"
_PUT: Final = "INSERT OR REPLACE INTO fauna_pruned VALUES (?1, ?2, ?3, ?4, ?5)"


@mutable
class Pruned:
    """The pruning state of a table.

    until_us, height   the last pruned block, from which on the history is complete; 0 if nothing is pruned
    looked             the last block scanned for changes
    """

    until_us: int = 0
    height: int = 0
    looked: int = 0
    changes: int = 0


class Pruning:
    """The pruner of one shard. Thread-safe; one thread prunes at a time."""

    def __init__(self, shard: ShardParts, connection: apsw.Connection) -> None:
        """Load the pruning state through `connection`, which is used only here."""
        self._shard = shard
        self._running = threading.Lock()
        self._writing = threading.Lock()
        self._round_blocks = _FIRST_ROUND_MAX
        self._known: dict[str, Pruned] = {}
        for name, until_us, height, looked, changes in connection.execute(READ):
            self._known[str(name)] = Pruned(int(until_us), int(height), int(looked), int(changes))

    def kept_from(self, name: str) -> int:
        """Return the commit time after which a table's history is complete, or 0 if all of it is kept."""
        known = self._known.get(name)
        return max(known.until_us if known is not None else 0, self._shard.past.versions.lost_until(name))

    def looked(self, name: str) -> int:
        known = self._known.get(name)
        return known.looked if known is not None else 0

    def prune(
        self,
        limits: Mapping[str, int],
        *,
        stop: Callable[[], bool] = lambda: False,
        rest: Callable[[], None] = lambda: None,
        watch: Watch | None = None,
    ) -> dict[str, int]:
        """Prune each named table's changes committed at or before its limit, and return their number per table.

        `stop` is polled and `rest` is called between transactions. `watch` cancels the wait for the file's lock; a timeout of
        that wait is error 1205.
        """
        pruned: dict[str, int] = {}
        with held(self._running, stop) as alone:
            if not alone:
                return pruned
            heights = self._heights(limits)
            end, last = min(map(self.looked, heights), default=0), max(heights.values(), default=0)
            while end < last and not stop():
                end += self._round_blocks
                some = {name: min(height, end) for name, height in heights.items() if self.looked(name) < min(height, end)}
                self._index(some, limits, stop)
                self._remove(some, pruned, stop, rest, watch)
                for name in some:
                    if not stop():
                        self._shard.past.versions.forget(name, self._known[name].until_us, stop=stop)
            self._round_blocks = min(self._round_blocks, _FIRST_ROUND_MAX)
            if heights:
                self._pack(last, stop, rest, watch)
            for name, limit in limits.items():
                if not stop() and self._known.get(name, Pruned()).changes:
                    # A restored file, or one that was pruned on a full disk, has no index yet.
                    self._shard.past.versions.prepare_pruning(name, self._known[name].height, limit, stop)
                    self._shard.past.versions.forget_if_dropped(name, limit, stop)
        return pruned

    def _index(self, heights: Mapping[str, int], limits: Mapping[str, int], stop: Callable[[], bool]) -> None:
        """Index a round's blocks while they are still complete, and adapt the next round's length.

        The index holds the round's expired versions uncompressed, so a round should add no more than it had before."""
        versions = self._shard.past.versions
        before = versions.file.used_bytes()
        for name, height in heights.items():
            versions.prepare_pruning(name, height, limits[name], stop)
        added, allowed = versions.file.used_bytes() - before, max(before, _ROUND_BYTES)
        self._round_blocks = max(min(4 * self._round_blocks, self._round_blocks * allowed // max(added, 1)), 1)

    def _remove(
        self, heights: Mapping[str, int], pruned: dict[str, int], stop: Callable[[], bool], rest: Callable[[], None],
        watch: Watch | None,
    ) -> None:  # fmt: skip
        """Prune each table up to its block, and add the number of its changes to `pruned`."""
        from fauna.shard.sqlite.chain.pruning_batch import next_batch

        at, last = min(map(self.looked, heights), default=0) + 1, max(heights.values(), default=0)
        part, wanted = 0, {name: range(self.looked(name) + 1, height + 1) for name, height in heights.items()}
        while at <= last and not stop():
            with self.paused(stop) as may_write, self._shard.rewriting.alone(stop) as is_alone:
                if not (may_write and is_alone):
                    return
                with self._shard.reading() as connection:
                    batch = next_batch(connection, at, part, wanted)
                at, part = batch.last + 1, batch.next_part
                self._write(batch, heights, watch, finished=at > last)
            for name, (changes, _, _) in batch.found.items():
                pruned[name] = pruned.get(name, 0) + changes
            rest()

    def idle(self, stop: Callable[[], bool]) -> contextlib.AbstractContextManager[bool]:
        return held(self._running, stop)

    def paused(self, stop: Callable[[], bool]) -> contextlib.AbstractContextManager[bool]:
        """Keep other threads from pruning any block. The context's value is False if `stop` returned true first."""
        return held(self._writing, stop)

    def _heights(self, limits: Mapping[str, int]) -> dict[str, int]:
        """Return the block up to which each table must be pruned, for tables with unscanned blocks."""
        from fauna.shard.sqlite.chain.blocks import BlockReader

        found: dict[str, int] = {}
        at_time: dict[int, int] = {}
        with self._shard.reading() as connection:
            reader = BlockReader(connection)
            for name, limit in limits.items():
                if limit not in at_time:
                    at_time[limit] = reader.height_at(limit)
                if at_time[limit] > self.looked(name):
                    found[name] = at_time[limit]
        return found

    def _pack(self, last: int, stop: Callable[[], bool], rest: Callable[[], None], watch: Watch | None) -> None:
        """Pack the blocks that were pruned in place, which turns the gaps in their pages into free pages."""
        from fauna.shard.sqlite.chain.packer import pack_blocks

        try:
            pack_blocks(self._shard, last, whole=False, stop=stop, rest=rest, watch=watch)
        except Malformed:
            pass  # the background packer reports it
        except SqlError as failed:
            if failed.errno != error("DISK_FULL", "").errno:
                raise

    def _write(self, batch: Batch, heights: Mapping[str, int], watch: Watch | None, *, finished: bool) -> None:
        """Write the blocks and the pruning state in one transaction. A scan that found nothing is recorded only at the end."""
        states: dict[str, Pruned] = {}
        for name, height in heights.items():
            known = self._known.get(name, Pruned())
            count, at, time_us = batch.found.get(name, (0, known.height, known.until_us))
            looked = max(known.looked, min(batch.last, height))
            if count or finished:
                states[name] = Pruned(max(known.until_us, time_us), max(known.height, at), looked, known.changes + count)
            else:
                known.looked = looked
                self._known[name] = known
        if not batch.script and not finished:
            return
        puts: list[tuple[str, Sequence[Stored]]] = [
            (_PUT, (name, known.until_us, known.height, known.looked, known.changes)) for name, known in states.items()
        ]
        with self._shard.file.upkeep(watch):
            self._shard.file.run_own([*batch.script, *puts])
        # Readers must not rely on pruned data, even if a crash could still undo this commit.
        self._known |= states
        self._shard.file.sync()
        self._shard.check_writable()
