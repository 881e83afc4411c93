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
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import field
from hashlib import sha256
from typing import TYPE_CHECKING, Final

import apsw

from fauna.chain.encoding import DELETE, INSERT, REWRITE, UPDATE, encode_pruned, read_bytes, split_payload, text, varint
from fauna.chain.packing import IN_PARTS, Packer
from fauna.nodes import mutable
from fauna.shard.interrupt import Watch
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

LOCK_WAIT_S: Final = 5.0
"""The time that a batch waits for the file's lock. It then fails with error 1205 and is retried later."""
_POLL_INTERVAL_S: Final = 0.1  # interval for polling `stop` while another thread prunes
_BLOCKS_AT_ONCE: Final = 2_000
_REWRITTEN_AT_ONCE: Final = 256
_BYTES_AT_ONCE: Final = 1 << 20
_ROW_KINDS: Final = frozenset({INSERT, UPDATE, DELETE, REWRITE})
READ: Final = "SELECT name, until_us, height, looked, changes FROM fauna_pruned"
_PUT: Final = "INSERT OR REPLACE INTO fauna_pruned VALUES (?1, ?2, ?3, ?4, ?5)"
_SET_BLOCK: Final = "UPDATE fauna_blocks SET payload = ?1 WHERE height = ?2"
_SET_PART: Final = "UPDATE fauna_block_parts SET payload = ?1 WHERE height = ?2 AND part = ?3"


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


@mutable
class _Batch:
    """A batch of blocks scanned up to `last`. `found` has, by table, the count of changes and their last block's height and
    time.
    """

    last: int
    script: list[tuple[str, Sequence[Stored]]] = field(default_factory=list)
    found: dict[str, tuple[int, int, int]] = field(default_factory=dict)
    size: int = 0


class Pruning:
    """The pruner of one shard. Thread-safe; one thread prunes at a time."""

    def __init__(self, shard: ShardParts, connection: apsw.Connection) -> None:
        """Load the pruning state through `connection`, which is used only here."""
        self._shard = shard
        self._running = threading.Lock()
        self._writing = threading.Lock()
        self._packer = Packer()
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
        with _held(self._running, stop) as alone:
            if not alone:
                return pruned
            heights = self._heights(limits)
            if heights:
                last = max(heights.values())
                # Row versions are built from blocks, so index these while they are still complete.
                self._shard.past.versions.catch_up(last, stop=stop)
                at = min(self.looked(name) for name in heights) + 1
                part = 0
                while at <= last and not stop():
                    batch, at, part = self._next(at, part, last, heights)
                    with self.paused(stop) as may_write:
                        if not may_write:
                            return pruned
                        self._write(batch, heights, watch, finished=at > last)
                    for name, (changes, _, _) in batch.found.items():
                        pruned[name] = pruned.get(name, 0) + changes
                    if at <= last:
                        rest()
                for name in heights:
                    if not stop():
                        self._shard.past.versions.forget(name, self._known[name].until_us, stop=stop)
            for name, limit in limits.items():
                if not stop() and self._known.get(name, Pruned()).changes:
                    self._shard.past.versions.forget_if_dropped(name, limit, stop)
        return pruned

    def paused(self, stop: Callable[[], bool]) -> contextlib.AbstractContextManager[bool]:
        """Keep other threads from pruning any block. The context's value is False if `stop` returned true first."""
        return _held(self._writing, stop)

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

    def _next(self, first: int, part: int, last: int, heights: Mapping[str, int]) -> tuple[_Batch, int, int]:
        """Return the next transaction's batch, and the block and part at which the one after it starts."""
        from fauna.shard.sqlite.chain.blocks import BlockReader

        wanted = {text(name): (name, self.looked(name), height) for name, height in heights.items()}
        batch = _Batch(first - 1)
        end = min(last, first + _BLOCKS_AT_ONCE - 1)
        with self._shard.reading() as connection:
            reader = BlockReader(connection)
            with contextlib.closing(reader.blocks(first, end)) as blocks:
                for block in blocks:
                    height, time_us = block.height, block.decoded().time_us
                    here = {key: name for key, (name, looked, until) in wanted.items() if looked < height <= until}
                    large = block.payload == IN_PARTS
                    start = part if height == first else 0
                    for number, payload in enumerate(reader.payloads(height, block.payload, start), start) if here else ():
                        if batch.size >= _BYTES_AT_ONCE:
                            return batch, height, number
                        self._scan_payload(batch, here, height, time_us, number if large else None, payload)
                    batch.last = height
                    if batch.size >= _BYTES_AT_ONCE or len(batch.script) >= _REWRITTEN_AT_ONCE:
                        break
        return batch, batch.last + 1, 0

    def _scan_payload(
        self, batch: _Batch, here: Mapping[bytes, str], height: int, time_us: int, part: int | None, payload: bytes
    ) -> None:
        """Rewrite one part of a block, if it has changes of these tables."""
        kept: list[bytes] = []
        changed = False
        for change in split_payload(payload):
            name = here.get(_table(change)) if change[0] in _ROW_KINDS else None
            if name is not None:
                changed = True
                change = encode_pruned(text(name), sha256(b"\x00" + change).digest())
                count = batch.found[name][0] if name in batch.found else 0
                batch.found[name] = count + 1, height, time_us
            kept.append(varint(len(change)))
            kept.append(change)
        if changed:
            batch.size += len(payload)
            new = self._packer.pack(kept)
            if part is None:
                batch.script.append((_SET_BLOCK, (new, height)))
            else:
                batch.script.append((_SET_PART, (new, height, part)))

    def _write(self, batch: _Batch, heights: Mapping[str, int], watch: Watch | None, *, finished: bool) -> None:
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


@contextlib.contextmanager
def _held(lock: threading.Lock, stop: Callable[[], bool]) -> Iterator[bool]:
    """Wait for a lock and hold it. Yield False if `stop` returns true first."""
    while not (is_held := lock.acquire(timeout=_POLL_INTERVAL_S)) and not stop():
        pass
    try:
        yield is_held
    finally:
        if is_held:
            lock.release()


def _table(change: bytes) -> bytes:
    """Return the encoded table name of a change."""
    name, end = read_bytes(change, 1)
    return change[1:end] if name else b""
