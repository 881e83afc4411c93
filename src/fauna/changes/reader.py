"""The change stream reader, which merges the shards' chains in commit order.

    settle    wait until all commits up to now are durable, and no more with such a time can follow
    merge     take the earliest next block of all shards; the blocks of one transaction share a time and come together
    emit      return its events, as many as requested, and the rest on the next call

A reader has its own connections, which see the latest commits. They hold no transaction between statements, so a slow or idle
reader blocks nothing.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol
from weakref import WeakSet

from fauna.bounded_cache import BoundedCache
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.table_arguments import name_parts
from fauna.chain.encoding import RESHARDING, Header, Malformed, decode_header, encode_row
from fauna.changes import table_definitions, transaction_events
from fauna.changes.added_columns import with_rows
from fauna.changes.copied_in_moves import net_events
from fauna.changes.event import DELETE, ChangeEvent
from fauna.changes.ledger_gaps import LOST, LedgerGaps, with_tables
from fauna.changes.position import BlockName, Position
from fauna.changes.recopied_rows import without_recopied
from fauna.changes.table_definitions import StoredColumns, TableDefinitions
from fauna.changes.transaction_events import GONE, Part, PendingEvent, RowShape, TransactionEvents
from fauna.clock import HybridClock, shown
from fauna.errors import error
from fauna.sql import fauna_schema
from fauna.ticket import TimedWait
from fauna.txn.commit_notifier import CommitNotifier
from fauna.txn.history import Past, ReshardingStep

if TYPE_CHECKING:
    from fauna.shard.reading_blocks import Blocks, Chain
    from fauna.shard.row_versions import Past as RowVersions

_DEFINITIONS_MAX: Final = 8
_SCANNED_MAX: Final = 10_000
"""The maximum number of changes that one call of `fetch` examines, whether or not it returns them."""
_BLOCKS_MAX: Final = 2_000
_BYTES_MAX: Final = 4 << 20
"""The size at which a batch is returned even if it has fewer events than requested."""


EventFilter = Callable[[PendingEvent], PendingEvent | None]


def _all(pending: PendingEvent) -> PendingEvent | None:
    return pending


class Shard(Protocol):
    """The attributes of a shard that a stream reads."""

    @property
    def time_us(self) -> int: ...
    @property
    def chain(self) -> Chain: ...
    @property
    def past(self) -> RowVersions: ...
    def sync(self) -> None: ...


class ChangeSource:
    """The thread-safe factory of an instance's change streams."""

    def __init__(
        self,
        shards: Callable[[], Sequence[Shard]],
        past: Past,
        clock: HybridClock,
        growth: CommitNotifier,
        catalog: Callable[[], Catalog],
        columns: StoredColumns,
        name: str,
        *,
        has_one_clock: bool = True,
    ) -> None:
        """Set up the source. `name` is the database name that events carry. With one clock, no two commits have the same time."""
        self.has_one_clock = has_one_clock
        self.shards = shards
        self.past = past
        self.clock = clock
        self.name = name
        self.columns = columns
        self.growth = growth
        self.catalog = catalog
        self.readers: WeakSet[ChangeReader] = WeakSet()
        self.forget()

    def forget(self) -> None:
        """Discard what is cached of the chains."""
        self._known: BoundedCache[tuple[int, ...], TableDefinitions] = BoundedCache(_DEFINITIONS_MAX)

    def open(
        self, position: str | None = None, tables: Sequence[str] = (), *, whole: bool = True, visible: EventFilter = _all,
        as_debezium: bool = False,
    ) -> ChangeReader:  # fmt: skip
        """Open a reader of the events after `position` (default: now) for `tables` ('database.table'; default: all).

        `position` may also be a block (shard:height, inclusive), a time, 'start' or 'now'. Raise error 1236 if it is none of
        these, is in the future or belongs to another database, and 1146 for an unknown table.

        From 'start', or if `whole` is False, changes that retention has removed are skipped. Otherwise reaching one raises
        error 1236, because a resuming consumer would not know that it had missed something.

        `visible` filters what the reader may see of an event.
        """
        with _translate_errors():
            return ChangeReader(self, position, tables, whole=whole, visible=visible, as_debezium=as_debezium)

    def definitions(self, chains: Sequence[Blocks], heights: Sequence[int]) -> TableDefinitions:
        """Return the table definitions as of the given height on each shard."""

        latest = tuple([
            chain.must_get_header(height).schema if height else 0 for chain, height in zip(chains, heights, strict=True)
        ])  # fmt: skip
        found = self._known.get(latest)
        return self._known.put(latest, found if found is not None else table_definitions.at(chains, heights, self.columns))

    def has_table(self, schema: str, name: str) -> bool:
        """Return whether a table of that name exists now; raise error 1235 if its changes are not in the chain."""
        table = self.catalog().relation(schema, name)
        if isinstance(table, Table):
            self.past.must_have_history(table.id)
        return isinstance(table, Table)

    def close(self) -> None:
        self.columns.close()


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Translate an unreadable block into an error for the client."""
    try:
        yield
    except Malformed as damaged:
        raise error("UNKNOWN_ERROR", f"the chain cannot be read: {damaged}; run faunadb verify for details") from None


class _Chain:
    """A cursor over one shard's blocks."""

    def __init__(self, number: int, shard: Shard) -> None:
        self.number = number
        self.shard = shard
        self.blocks = shard.chain.open()
        self.height = 0  # the height of the last block taken
        self._next: Header | None = None

    def place(self, time_us: int) -> None:
        """Move to just before the first block at or after `time_us`."""
        self.height = self.blocks.height_at(time_us - 1)
        self._next = None

    def time_of(self, height: int) -> int:
        return self.blocks.must_get_header(height).time_us if height else 0

    def next(self) -> Header | None:
        if self._next is None:
            encoded = self.blocks.header(self.height + 1)
            self._next = decode_header(encoded) if encoded is not None else None
        return self._next

    def take(self) -> Part:
        """Return the next block and advance."""
        header = self.next()
        assert header is not None
        self.height, self._next = header.height, None
        return Part(header, partial(self._changes, header))

    def _changes(self, header: Header) -> Iterator[bytes]:

        changes = partial(self.blocks.changes_at, header.height)
        if header.schema != header.height:
            return changes()
        return with_rows(self.shard.past, header.time_us, without_recopied(changes))


class ChangeReader:
    """A forward cursor in the change stream, for one thread at a time."""

    def __init__(
        self,
        source: ChangeSource,
        begin: str | None,
        tables: Sequence[str],
        *,
        whole: bool,
        visible: EventFilter,
        as_debezium: bool,
    ) -> None:
        from fauna.changes import position as position_of

        self._source = source
        self.as_debezium = as_debezium
        self.requested = begin or position_of.NOW  # the position that errors quote
        self.until_us: int | None = None  # later transactions are not read
        self._chains: list[_Chain] = []
        self._settled_us = 0
        self._definitions = TableDefinitions()
        self._pending_events: Iterator[PendingEvent] | None = None
        self._pending_us = 0  # the time of the latest transaction that the reader has reached
        self._has_more = True
        self._must_ask = False  # the shards, whose last known times may be old
        self._visible = visible
        self._gaps = LedgerGaps(source.past)
        self._waits_at_gap = False
        self._lost = 0  # the number of LOST events in the latest transaction
        try:
            self._open_chains()
            self._settle()
            wanted = self._begin(begin)
            self._whole = whole and wanted != position_of.BEGINNING
            self._at = self._begun = wanted = wanted if self._whole else max(wanted, Position(source.past.begins_us))
            self._must_be_complete()
            source.readers.add(self)
            for chain in self._chains:
                # A ledger that has restarted may date a commit before a position that it had reported as passed.
                chain.place(wanted.previous_us + 1 if wanted.previous_us and source.past.gaps.are_of_ledger else wanted.time_us)
            self._check_known(wanted, begin or "")
            self._pending_us = max([chain.time_of(chain.height) for chain in self._chains])
            self._definitions = self._definitions_now()
            self._tables = frozenset([self._named(table) for table in tables])
        except BaseException:
            self.close()
            raise

    # -- beginning

    def _begin(self, begin: str | None) -> Position:
        from fauna.changes import position as position_of

        found = position_of.parse(begin) if begin is not None else None
        if found is None:
            return Position(self._settled_us + 1)
        if isinstance(found, BlockName):
            return Position(self._block_time(found, begin or ""))
        # The position after all existing events is one microsecond later than the last of them.
        if not self._source.clock.has_come(found.time_us - 1):
            now = shown(self._source.clock.now_us())
            raise error("WRONG_POSITION", begin, f"{shown(found.time_us)} is in the future: the current time is {now} UTC")
        return found

    def _must_be_complete(self) -> None:
        begins_us = self._source.past.begins_us
        if self._at.time_us < begins_us:
            raise error("WRONG_POSITION", self.requested, f"the history begins at {shown(begins_us)} UTC; use 'start' or 'now'")

    def _block_time(self, block: BlockName, text: str) -> int:
        if block.shard >= len(self._chains):
            raise error(
                "WRONG_POSITION", text, f"there is no shard {block.shard}: shards are numbered from 0 to {len(self._chains) - 1}"
            )
        encoded = self._chains[block.shard].blocks.header(block.height)
        if encoded is None:
            head = self._chains[block.shard].blocks.head()
            last = head.height if head is not None else 0
            raise error("WRONG_POSITION", text, f"shard {block.shard} has only blocks 1 to {last}")
        return decode_header(encoded).time_us

    def _check_known(self, wanted: Position, text: str) -> None:
        time_us = wanted.time_us if wanted.event else wanted.previous_us
        if time_us and not any(chain.time_of(chain.blocks.height_at(time_us)) == time_us for chain in self._chains):
            raise error("WRONG_POSITION", text, "no transaction of this database was committed at that position")

    def _named(self, table: str) -> tuple[str, str]:

        schema, name = name_parts(table)
        if not (schema and name):
            raise error("WRONG_TABLE_NAME", f"{table}, expected database.table")
        if not self._source.has_table(schema, name) and (schema, name) not in self._definitions.entries:
            raise error("NO_SUCH_TABLE", schema, name)
        return schema, name

    # -- reading

    @property
    def position(self) -> str:
        """Return the current position, which includes filtered events. A stream opened there continues where this one is."""

        is_between = not self._at.event and max(self._source.past.begins_us, 1) <= self._pending_us < self._at.time_us
        return str(Position(self._at.time_us, 0, self._pending_us) if is_between else self._at)

    def include_acknowledged(self) -> None:
        """Make `fetch` reach every commit that has been acknowledged by now. A cluster otherwise learns of them with a delay."""
        self._must_ask = not self._source.has_one_clock

    def fetch(self, limit: int) -> Sequence[ChangeEvent]:
        """Return the next durable events in order: at most `limit`, and fewer if they are large.

        The work per call is bounded, so the result may be empty although more events exist. `wait` then returns at once.
        """
        with _translate_errors():
            return self._fetch(limit)

    def _fetch(self, limit: int) -> Sequence[ChangeEvent]:

        events: list[ChangeEvent] = []
        looked_at = blocks = size = 0
        self._has_more = True
        while len(events) < limit and looked_at < _SCANNED_MAX and blocks < _BLOCKS_MAX and size < _BYTES_MAX:
            if self._pending_events is None:
                if events and self._gaps.ending_at(self._earliest() or 0):
                    break  # an error must not discard these events
                if not self._next_transaction():
                    self._has_more = False
                    break
                blocks += 1
            assert self._pending_events is not None
            pending = next(self._pending_events, None)
            if pending is None:
                self._pending_events = None
                self._at = Position(self._pending_us + 1)
                continue
            looked_at += 1
            if self._pending_us == self._begun.time_us and pending.number <= self._begun.event:
                continue  # already delivered before this position
            self._at = Position(self._pending_us, pending.number)
            if not self._is_wanted(pending):
                continue
            if pending.op == LOST:
                self._refuse_lost(pending)
                continue
            if not pending.ddl and self._gaps.hides(pending.table, self._pending_us):
                continue
            if pending.op == GONE:
                if self._whole:
                    removed = f"retention has removed changes of {pending.table.schema}.{pending.table.name} after this position"
                    raise error(
                        "WRONG_POSITION",
                        self.requested,
                        f"{removed}; use a later position, or 'start' to read the remaining changes",
                    )
                continue
            for table in [each.table for each in pending.ddl if not each.has_history]:
                if (table.schema, table.name) in self._tables:
                    self._source.has_table(table.schema, table.name)  # raises error 1235 unless it has history again
            seen = self._visible(pending)
            text = seen.json(self._source.name, str(self._at), as_debezium=self.as_debezium) if seen is not None else None
            if text is not None:
                events.append(ChangeEvent(str(self._at), text))
                size += len(text)
        return events

    def _refuse_lost(self, pending: PendingEvent) -> None:
        if (self._whole or self.as_debezium) and self._visible(pending) is not None:
            table, gap = pending.table, self._gaps.ending_at(self._pending_us)[pending.table.id]
            raise error(
                "WRONG_POSITION",
                self.requested,
                f"the history of {table.schema}.{table.name} has a gap {gap}; to get all rows of the tables with this gap "
                f"again, empty your copies of them and use the position {Position(self._pending_us, self._lost)}",
            )

    def _must_wait_at(self, time_us: int) -> bool:
        """Tell whether a selected table is in a ledger's open gap at this time."""
        if self._gaps.version != self._source.past.gaps.version:
            self._gaps = LedgerGaps(self._source.past)
        table_ids = self._gaps.open_at(time_us)
        if not table_ids or not self._tables:
            return bool(table_ids)
        tables = [*self._definitions.entries.values(), *self._source.catalog().tables()]
        return any(each.id in table_ids and (each.schema, each.name) in self._tables for each in tables)

    def _is_wanted(self, pending: PendingEvent) -> bool:
        """Return whether the event's table is selected. The audit trail is included only if it is named."""
        if not self._tables:
            return pending.table.schema != fauna_schema.SCHEMA
        if not pending.ddl:
            return (pending.table.schema, pending.table.name) in self._tables
        return any(
            (table.schema, table.name) in self._tables
            for change in pending.ddl for table in (change.before, change.after) if table is not None
        )  # fmt: skip

    def _next_transaction(self) -> bool:
        """Start emitting the earliest remaining transaction; return False if there is none yet."""

        earliest = self._earliest()
        if earliest is None and self._has_new_commits():
            self._settle()
            earliest = self._earliest()
        if earliest is not None and self.until_us is not None and earliest > self.until_us:
            return False
        self._waits_at_gap = earliest is not None and self._must_wait_at(earliest)
        if self._waits_at_gap:
            self._settle()
            return False
        if earliest is None:
            self._at = max(self._at, Position(self._settled_us + 1))
            return False
        step = self._step_ending_at(earliest)
        if step is not None and len(self._source.shards()) > len(self._chains):  # the step has added a shard
            self._settle()
            return self._next_transaction()
        parts, resets = [], frozenset[str]()
        before = after = self._definitions
        for chain in self._chains:
            header = chain.next()
            if header is None or header.time_us != earliest:
                continue
            part = chain.take()
            parts.append(part)
            if header.schema == header.height:
                changes = table_definitions.defining(part.changes())
                after = table_definitions.after(after, chain.number, changes, self._source.columns)
                if chain.number == SINGLE_SHARD:
                    resets = transaction_events.resets_of(changes)
        self._definitions = after
        self._pending_us = earliest
        copied = net_events([chain.blocks for chain in self._chains], step, after, parts[0].header) if step is not None else ()
        lost = list[PendingEvent]()
        if ended := self._gaps.ending_at(earliest):  # a ledger has one shard
            (part,), names = parts, [name for name, table in after.tables.items() if table.id in ended]
            parts = [Part(part.header, partial(with_tables, self._chains[0].shard.past, earliest, names, part.changes))]
            resets |= frozenset(names)
            lost = [PendingEvent(LOST, table, part.header) for table in self._gaps.lost(earliest, before)]
        deletions = partial(self._deletions, parts) if self.as_debezium else None
        self._lost, transaction = len(lost), TransactionEvents(parts, before, after, resets, deletions)
        self._pending_events = transaction.in_order(self._source.has_one_clock, copied, lost)
        return True

    def _deletions(self, parts: Sequence[Part], table: Table) -> Iterator[PendingEvent]:
        """Yield a deletion for each row that a transaction's DDL found in a table."""
        past, first = self._source.past, parts[0].header
        time_us = past.time_before(table.id, first.time_us)
        if self._gaps.hides(table, time_us):
            return
        if time_us < past.kept_from(table.id):
            yield PendingEvent(GONE, table, first)
        for chain in self._chains[:1] if placement_of(table).kind == "BROADCAST" else self._chains:
            chain.shard.past.know(first.time_us)
            header = next((part.header for part in parts if part.header.shard == chain.number), first)
            shapes: dict[tuple[str, ...], RowShape] = {}
            for layout, row in chain.shard.past.versions.current_at(table.physical, time_us):
                shape = shapes.get(layout.columns) or shapes.setdefault(layout.columns, RowShape(table, layout.columns))
                before = encode_row(row)
                yield PendingEvent(DELETE, table, header, shape=shape, row_id=shape.row_id(before), before=before)

    def _step_ending_at(self, time_us: int) -> ReshardingStep | None:
        """Return the step of resharding that ends with the next transaction. On each shard it ends with a new slot map."""
        for chain in self._chains:
            header = chain.next()
            if header is not None and header.user == RESHARDING and (header.time_us, header.schema) == (time_us, header.height):
                return self._source.past.step_ending_at(time_us)
        return None

    def _earliest(self) -> int | None:
        """Return the time of the next transaction, if it is settled."""
        times = [
            header.time_us for chain in self._chains
            if (header := chain.next()) is not None and header.time_us <= self._settled_us
        ]  # fmt: skip
        return min(times, default=None)

    def _has_new_commits(self) -> bool:
        if self._waits_at_gap and self._gaps.version != self._source.past.gaps.version:
            return True
        if self.until_us is not None and self._settled_us >= self.until_us:
            return False
        return self._must_ask or any(shard.time_us > self._settled_us for shard in self._source.shards())

    def _settle(self) -> None:
        """Wait until all commits up to now are visible and durable."""
        now = self._source.past.now_us()
        self._source.past.settle(now)
        if self._settled_us:
            self._must_be_complete()
        if len(self._source.shards()) > len(self._chains):
            self._open_chains()
        for chain in self._chains:
            if chain.shard.time_us > self._settled_us:
                chain.shard.sync()
        self._settled_us, self._must_ask = now, False

    def _open_chains(self) -> None:
        """Open the chains of all shards, including new ones, whose blocks from before they joined hold only copies."""
        added = False
        for number, shard in enumerate(self._source.shards()):
            if number >= len(self._chains):
                chain = _Chain(number, shard)
                self._chains.append(chain)
                if self._settled_us:
                    chain.place(self._at.time_us)
                    added = True
        if added:
            self._definitions = self._definitions_now()

    def _definitions_now(self) -> TableDefinitions:
        blocks = [chain.blocks for chain in self._chains]
        return self._source.definitions(blocks, [chain.height for chain in self._chains])

    # -- waiting

    @property
    def is_behind(self) -> bool:
        """Return whether there may be changes that `fetch` has not examined."""
        return self._has_more or self._has_new_commits()

    def wait(self, timeout_s: float) -> bool:
        """Return True once there may be something that `fetch` has not looked at; False after `timeout_s`."""
        if self.is_behind:
            return True
        ticket = self.next_commit(time.monotonic() + timeout_s)
        try:
            ticket.wait()
        finally:
            ticket.complete()
        return self.is_behind

    def next_commit(self, deadline_s: float) -> TimedWait:
        """Return a ticket that completes once there may be unread changes, or at `deadline_s` (`time.monotonic`).

        The caller completes the ticket when it stops waiting.
        """
        ticket = self._source.growth.next_commit(deadline_s)
        if self._has_new_commits():
            ticket.complete()
        return ticket

    def close(self) -> None:
        """Close the reader's connections."""
        self._source.readers.discard(self)
        self._pending_events = None
        chains, self._chains = self._chains, []
        for chain in chains:
            chain.blocks.close()
