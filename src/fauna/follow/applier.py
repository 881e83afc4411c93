"""The applier, which applies blocks so that a follower's shards together always show a state that the source had.

    group   the blocks with one time, which form one transaction
    batch   several groups in time order, which become visible at once

With several shards, a batch is first written to the inbox. After a crash between the commits of two shards, it is applied
again from there before any client reads.
"""

from __future__ import annotations

import heapq
import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from itertools import groupby
from typing import Final

from fauna.catalog.schema import Catalog
from fauna.catalog.sqlite import store
from fauna.errors import FaunaError
from fauna.follow.blocks import Block
from fauna.follow.inbox import Inbox
from fauna.shard.chained import ChainedShard
from fauna.shard.commit_gate import CommitGate
from fauna.shard.reading_blocks import Applying, DoesNotFit, Replay

_LOG: Final = logging.getLogger(__name__)
_BATCH_BYTES: Final = 4 << 20
_BATCH_CHANGES: Final = 20_000
_CATALOG: Final = frozenset({"catalog_meta", "catalog_entries"})
Group = list[Block]


@dataclass(frozen=True, slots=True)
class Applied:
    """A batch that has become visible.

    time_us  the time of its last block
    catalog  the new catalog, or None if it is unchanged
    changed  the tables on the first shard whose rows changed
    """

    time_us: int
    blocks: int
    changes: int
    catalog: Catalog | None
    changed: frozenset[str]


class HalfApplied(FaunaError):
    """A write failure that left a batch on only some shards. No client may read until that is repaired."""


class Applier:
    """The applier of a follower's blocks, for one thread at a time.

    shards     the shards by number; more are opened as blocks arrive for them
    gate       the instance's commit gate, once there is one
    published  called under the gate when a batch becomes visible
    stuck      called when a batch is on only some shards; returns once reads have stopped
    """

    def __init__(
        self,
        shards: Sequence[ChainedShard],
        open_shard: Callable[[int], ChainedShard],
        inbox: Inbox,
        gate: Callable[[], CommitGate | None] = lambda: None,
        published: Callable[[Applied], None] = lambda applied: None,
        stuck: Callable[[FaunaError], None] = lambda problem: None,
    ) -> None:
        self.shards: Final = list(shards)
        self._open_shard = open_shard
        self._inbox = inbox
        self._gate = gate
        self._published = published
        self._stuck = stuck
        self._replays: dict[int, Replay] = {}

    def shard(self, number: int) -> ChainedShard:
        """Return a shard, opening or creating it if necessary."""
        while len(self.shards) <= number:
            self.shards.append(self._open_shard(len(self.shards)))
        return self.shards[number]

    def finish(self) -> None:
        """Apply, at startup, a batch that a crash may have left half applied. Raise DoesNotFit if that is impossible."""
        found = sorted(self._inbox.pending(), key=_time)
        left = [block for block in found if block.height > self.shard(block.shard).height]
        if left:
            self._apply([list(group) for _, group in groupby(left, _time)])
        self._inbox.clear()

    def apply(self, groups: Sequence[Group]) -> None:
        """Apply a batch, visibly and durably. After DoesNotFit, exactly the blocks before the offending one are applied."""
        if len(self.shards) > 1 or any(block.shard for group in groups for block in group):
            self._inbox.put([block for group in groups for block in group])
        try:
            self._apply(groups)
        except DoesNotFit:
            self._inbox.clear()  # the batch is requested again after the next start
            raise

    def _apply(self, groups: Sequence[Group]) -> None:
        applying: dict[int, Applying] = {}
        done = 0
        try:
            for group in groups:
                for block in group:
                    self._add(applying, block)
                done += 1
        except DoesNotFit:
            _rollback(applying)
            if done:
                self._apply(groups[:done])
            raise
        except BaseException:
            _rollback(applying)
            raise
        self._commit(applying, groups)
        for number in applying:
            self.shards[number].sync()
        for block in (block for group in groups for block in group if block.is_in_parts):
            self._inbox.drop_parts(block.shard, block.height)

    def _add(self, applying: dict[int, Applying], block: Block) -> None:
        found = applying.get(block.shard)
        if found is None:
            shard = self.shard(block.shard)
            replay = self._replays.get(block.shard)
            if replay is None:
                replay = self._replays[block.shard] = shard.chain.replay()
            found = applying[block.shard] = replay.begin()
        found.add(block.header, lambda: block.changes(self._inbox.parts))

    def _commit(self, applying: dict[int, Applying], groups: Sequence[Group]) -> None:
        first = applying.get(0)
        changed = frozenset(first.changed) if first is not None else frozenset()
        catalog: Catalog | None = None
        if first is not None and changed & _CATALOG:
            meta = first.read(store.LOAD_META)
            catalog = store.load(meta[0], first.read(store.LOAD_ENTRIES)) if meta else None
        blocks = [block for group in groups for block in group]
        applied = Applied(groups[-1][0].time_us, len(blocks), sum([block.changes_count for block in blocks]), catalog, changed)
        gate = self._gate()
        with gate.commit() if gate is not None else nullcontext():
            waiting = list(applying.values())
            try:
                while waiting:
                    waiting[0].commit()
                    waiting.pop(0)
            except FaunaError as problem:
                _rollback(dict(enumerate(waiting[1:])))
                if len(waiting) == len(applying):
                    raise  # nothing has become visible
                _LOG.critical("blocks were applied on only some shards: %s", problem)
                self._stuck(problem)  # under the gate, so that no client reads half a batch
                raise HalfApplied(str(problem)) from None
            self._published(applied)


def _rollback(applying: dict[int, Applying]) -> None:
    for each in applying.values():
        each.rollback()


def _time(block: Block) -> int:
    return block.time_us


def batches(streams: Iterable[Iterator[Block]]) -> Iterator[list[Group]]:
    """Merge the ordered block streams of several shards into batches."""
    batch: list[Group] = []
    size = changes = 0
    for _, found in groupby(heapq.merge(*streams, key=_time), _time):
        group = list(found)
        batch.append(group)
        size += sum([len(block.header) + len(block.payload) for block in group])
        changes += sum([block.changes_count for block in group])
        if size >= _BATCH_BYTES or changes >= _BATCH_CHANGES:
            yield batch
            batch, size, changes = [], 0, 0
    if batch:
        yield batch
