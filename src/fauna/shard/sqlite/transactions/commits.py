"""A commit: a transaction's changes as a block for each shard, as frames of the commit log, and as rows for the files."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from fauna.chain.encoding import Header, block_hash, split_payload, varint
from fauna.chain.merkle import Frontier
from fauna.chain.packing import IN_PARTS, Packer, unpacked
from fauna.errors import StartError
from fauna.native.library import encode_row_changes, seal_block
from fauna.shard.sqlite.chain.labels import Part, labelled
from fauna.shard.sqlite.chain.netting import CATALOG
from fauna.shard.sqlite.chain.tables import place_of
from fauna.shard.sqlite.row_writer import Encoded
from fauna.shard.sqlite.transactions.changes import Change
from fauna.shard.sqlite.transactions.commit_log import BLOCK, HEADER_LENGTH, PART, UNSEALED, CommitLog, Frame, split_block
from fauna.shard.sqlite.transactions.locks import Table
from fauna.shard.sqlite.transactions.payloads import Payload
from fauna.shard.stamp import Stamp

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts, TransactionParts

_LOG: Final = logging.getLogger(__name__)
_COUNTERS: Final = "auto_increment"
_TABLE: Final = itemgetter(0)
_KEY: Final = itemgetter(1)
_ROW: Final = itemgetter(0, 1)
_OLD: Final = itemgetter(2)


def netted(changes: list[Change]) -> list[Change]:
    """Return each row's first old and last new version, in the order of the rows' first changes."""
    if len(set(map(_KEY, changes))) == len(changes):
        return changes
    rows = list(map(_ROW, changes))
    last = dict(zip(rows, changes, strict=True))
    if len(last) == len(rows):
        return changes
    first = dict(zip(reversed(rows), map(_OLD, reversed(changes)), strict=True))
    return [(table, key, old, new) for row, (table, key, _, new) in last.items() if (old := first[row]) or new]


class Entry:
    """One shard's share of a commit.

    rows      what the shard's file gets besides the transaction's changes: counters and the block
    counters  the AUTO_INCREMENT counters that it raises, by table id
    promised  `ShardFile.promised` with this entry
    parts     yields the parts of a large block
    """

    __slots__ = ("block", "counters", "defines", "parts", "promised", "rows", "sealed", "shard", "unsealed")

    def __init__(self, shard: ShardParts) -> None:
        self.shard = shard
        self.sealed = Payload()
        self.unsealed: Payload | None = None
        self.defines = False
        self.promised = 0
        self.rows: list[Change] = []
        self.counters: tuple[tuple[int, int], ...] = ()
        self.block: tuple[int, bytes, bytes, bytes] | None = None
        self.parts: Callable[[], Iterable[Part]] = tuple

    def add(self, changes: list[Change], tables: Iterable[Table], size: int) -> None:
        sealed = changes
        for table in tables:
            if table.name == CATALOG:
                self.defines = True
            if not table.is_sealed and sealed is changes:
                sealed = [change for change in changes if change[0].is_sealed]
                if unsealed := [change for change in changes if change[0].is_logged and not change[0].is_sealed]:
                    self.unsealed = self.unsealed or Payload()
                    self.unsealed.add(encode_row_changes(unsealed), size)
        self.sealed.add(encode_row_changes(sealed), size)

    def add_encoded(self, table: Table, encoded: list[bytes], size: int) -> None:
        self.defines |= table.name == CATALOG
        if table.is_sealed:
            self.sealed.add(encoded, size)
        elif table.is_logged:
            self.unsealed = self.unsealed or Payload()
            self.unsealed.add(encoded, size)

    def count(self, table_id: int, next_value: int) -> None:
        """Raise a table's stored AUTO_INCREMENT counter. It never falls, because no lock keeps others from raising it first."""
        stored = self.shard.stored_counter(table_id)
        if next_value > stored:
            table = self.shard.table(_COUNTERS)
            change: Change = table, table_id, (table_id, stored) if stored else None, (table_id, next_value)
            self.rows.append(change)
            self.counters += ((table_id, next_value),)
            self.add([change], (table,), 0)

    def seal(self, stamp: Stamp, packer: Packer) -> None:
        """Make the next block of the shard's chain."""
        shard, sealed = self.shard, self.sealed
        sealer = shard.file.sealer
        assert sealer is not None
        height = sealer.height + 1
        schema, previous = height if self.defines else sealer.schema, sealer.hash or shard.genesis()
        if sealed.prefix is None and sealed.few:
            _, header, payload, found = seal_block(
                sealed.few, shard.number, height, previous, stamp.time_us, stamp.name(), stamp.user, schema
            )
            label, payload = labelled(packer, payload)
            if label:
                self.rows.append((shard.table("fauna_labels"), height, None, (height, label)))
        else:
            frontier, payload = Frontier(), packer.pack([])
            if sealed.prefix is not None:
                (frontier, self.parts), payload = sealed.prefix.ending_with(sealed.few), IN_PARTS
            fields = shard.number, height, previous, frontier.root(), frontier.size, stamp.time_us, stamp.gtrid, stamp.shards
            header = Header(*fields, stamp.user, 0, schema).encode()
            found = block_hash(header)
        self.block = height, header, payload, found
        self.rows.append((shard.table("fauna_blocks"), height, None, self.block))
        if stamp.gtrid:
            self.rows.append((shard.table("fauna_transactions"), (), None, (stamp.gtrid, height)))

    def frames(self, packer: Packer) -> Iterable[tuple[int, int, bytes]]:
        """Return its frames for the log, each as shard, kind and bytes."""
        number, unsealed = self.shard.number, self.unsealed
        frames: Iterable[tuple[int, int, bytes]] = ()
        if self.block is not None:
            _, header, payload, _ = self.block
            frames = ((number, BLOCK, HEADER_LENGTH.pack(len(header)) + header + payload),)
            if self.sealed.prefix is not None:
                frames = chain(((number, PART, part) for _, part in self.parts()), frames)
        if unsealed is None:
            return frames
        if unsealed.prefix is not None:
            return chain(frames, ((number, UNSEALED, part) for _, part in unsealed.prefix.ending_with(unsealed.few)[1]()))
        return chain(frames, ((number, UNSEALED, packer.pack([varint(len(change)) + change for change in unsealed.few])),))

    def logged(self, time_us: int) -> None:
        """Advance the shard's chain and counters, now that the log has this entry."""
        shard, sealer, block = self.shard, self.shard.file.sealer, self.block
        if block is not None and sealer is not None:
            sealer.height, sealer.hash, sealer.time_us = block[0], block[3], time_us
            if self.defines:
                sealer.schema = block[0]
        if self.counters:
            shard.counters.update(self.counters)
        self.sealed.few = []

    def applied(self) -> None:
        if self.sealed.prefix is not None:
            self.sealed.prefix.close()
        if self.unsealed is not None and self.unsealed.prefix is not None:
            self.unsealed.prefix.close()


class Commit:
    """A transaction that is being committed, or that a file does not have yet.

    entries   by shard
    stamp     its blocks' name; their time and, for several shards, their name are filled in when it is logged
    number    its number in the log, or that of the commit before it if the log needs nothing of it
    synced    the sync that makes it durable
    position  its place among the visible commits, or 0
    shown     called when it becomes visible
    """

    __slots__ = ("changes", "entries", "number", "position", "shown", "stamp", "synced", "tables", "transaction")

    def __init__(self, transaction: TransactionParts, stamp: Stamp, shown: Callable[[], None] | None) -> None:
        """Encode the changes, which takes no lock."""
        self.transaction = transaction
        self.changes = changes = transaction.changes
        self.stamp = stamp
        self.shown = shown
        self.number = self.synced = self.position = 0
        self.entries: dict[ShardParts, Entry] = {}
        self.tables: set[Table] = set()
        shards, is_large = transaction.engine.shards, changes.is_large
        skipped = 0
        if is_large and (early := changes.take_early()) is not None and (payload := early.finished()) is not None:
            entry, skipped = self.entry(early.shard), early.chunks
            entry.sealed, entry.defines = payload, any(table.name == CATALOG for table in early.tables)
            self.tables |= early.tables
        for chunk in changes.as_stored(None, skipped) if is_large else (changes.tail,) if changes.tail else ():
            if isinstance(chunk, Encoded):
                self.tables.add(chunk.table)
                self.entry(chunk.table.shard).add_encoded(*chunk, changes.size)
                continue
            self.tables |= (tables := set(map(_TABLE, chunk)))
            if len(chunk) > 1 and not is_large:  # a replay needs the original order unless each row occurs once
                chunk = netted(chunk)
            if len(shards) == 1:
                self.entry(shards[0]).add(chunk, tables, changes.size)
                continue
            for shard in {table.shard for table in tables}:
                own = [change for change in chunk if change[0].shard is shard]
                self.entry(shard).add(own, [table for table in tables if table.shard is shard], changes.size)
        for shard, _ in transaction.counters:
            self.entry(shard)

    def entry(self, shard: ShardParts) -> Entry:
        return self.entries.get(shard) or self.entries.setdefault(shard, Entry(shard))

    def chunks_for(self, shard: ShardParts) -> Iterable[list[Change] | Encoded]:
        """Return all that a shard's file must apply."""
        entry, changes = self.entries[shard], self.changes
        if len(self.entries) == 1 and not changes.is_large and entry.sealed.prefix is None:
            return (changes.tail + entry.rows,)
        own = changes.as_stored(frozenset([table for table in self.tables if table.shard is shard]))
        table, height = shard.table("fauna_parts"), entry.block[0] if entry.block is not None else 0
        parts: Iterator[list[Change]] = (
            [(table, place, None, (place, label, 0, payload))]
            for place, (label, payload) in enumerate(entry.parts(), place_of(height, 0))
        )
        return chain(own, parts, (entry.rows,))


def recover(shard: ShardParts, log: CommitLog) -> None:
    """Apply the commits that the log has and the shard's file lacks, after a crash.

    Raise StartError if the file lacks a durable one that cannot be read."""
    if (broken := log.broken) is not None:
        lost = [frame.number for frame in broken.frames if frame.shard == shard.number and frame.number > shard.file.log_number]
        if lost and lost[0] <= broken.durable:
            log.is_refused = True
            raise StartError(f"{broken}; '{shard.path}' lacks some of them", "restore the whole directory from one backup")
        if lost:
            _LOG.warning("%s; '%s' starts without them", broken, shard.path)
    frames = [frame for frame in log.frames if frame.shard == shard.number and frame.number > shard.file.log_number]
    if not frames:
        return

    def changes(frames: list[Frame]) -> Iterator[bytes]:
        for frame in frames:
            yield from split_payload(unpacked(log.read(frame)))

    from fauna.shard.reading_blocks import DoesNotFit
    from fauna.shard.sqlite.chain.replay import Replay

    applying = Replay(shard).begin()
    try:
        for _, group in groupby(frames, lambda frame: frame.number):
            commit = list(group)
            parts = [frame for frame in commit if frame.kind == PART]
            for header, payload in [split_block(log.read(frame)) for frame in commit if frame.kind == BLOCK]:
                inside = [] if parts else list(split_payload(unpacked(payload)))
                applying.add(header, lambda: changes(parts) if parts else iter(inside))  # noqa: B023
            if unsealed := [frame for frame in commit if frame.kind == UNSEALED]:
                applying.add_unsealed(lambda: changes(unsealed))  # noqa: B023 (called at once)
        shard.file.note_log_number(frames[-1].number)
    except BaseException as failed:
        applying.rollback()
        if isinstance(failed, DoesNotFit):
            problem = f"the commit log does not continue '{shard.path}': {failed}"
            raise StartError(problem, "restore the whole directory from one backup") from None
        raise
    applying.commit().wait()
