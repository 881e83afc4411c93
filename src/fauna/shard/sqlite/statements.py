"""Execution of a transaction's statements on its shard: reads, locking reads, writes and DDL.

A write of one row by key uses `read_row` or `lock_unique_row`, and then `write_row`: the row is locked, and written with the next
other statement or the commit. `insert_row` does the same for a new row with further keys. All other writes take the write lock
(`write`): the engine runs them, and then the touched rows and unique keys are locked. If another transaction holds one, the
statement is undone and waits.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from fauna.errors import STOPPED, FaunaError, SqlError
from fauna.ir.operations import Free
from fauna.result.packets import PacketForm, PacketQuery, Packets
from fauna.shard.conflict import is_changed
from fauna.shard.engine_errors import EngineError, NoSuchObject, RaisedByTrigger, UniqueViolation
from fauna.shard.interrupt import Watch
from fauna.shard.keyed_change import CHANGED, LEFT, MATCHED, MISSED, KeyedChange
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.row_locks import Key, RowTicket
from fauna.shard.shard import Counted, FixedColumns, Into, Isolation, MatchCheck, NewRow, Params, TableAccess, Written
from fauna.shard.sqlite.added_columns import without_needless_scan
from fauna.shard.sqlite.branch import SqliteBranch
from fauna.shard.sqlite.bulk_insert import MORE, BulkInserter, bulk_inserter
from fauna.shard.sqlite.chain.block_sealer import Stamp
from fauna.shard.sqlite.compile.conditions import free
from fauna.shard.sqlite.connection import Mode, ViewOutgrown
from fauna.shard.sqlite.errors import has_ended
from fauna.shard.sqlite.fastpath_stream import PacketStream
from fauna.shard.sqlite.mvcc.deferred_inserts import highest_rowid, insert_check, parent_rows
from fauna.shard.sqlite.mvcc.mixed_mode import MixedMode
from fauna.shard.sqlite.mvcc.recent_commits import SOMETHING
from fauna.shard.sqlite.mvcc.row_locks import OWNED_KEYS_MAX
from fauna.shard.sqlite.mvcc.write_set import STATEMENT
from fauna.shard.sqlite.reader_pool import AnyRows
from fauna.shard.sqlite.writer import has_large
from fauna.shard.statement_thread import leniently
from fauna.shard.write_lock import LockTicket
from fauna.sqltypes import MustWait, Row, Stored

if TYPE_CHECKING:
    from fauna.shard.sqlite.shard_parts import ShardParts

# write_many checks for cancellation after this many rows.
_ROWS_PER_CHECK: Final = 64
# Between finding a free row and locking it, another transaction may take it by rowid, which needs no write lock.
_TAKE_TRIES_MAX: Final = 100
_NOBODY: Final = "an owner without locks"


class SqliteStatements:
    """The statement executor of one branch."""

    __slots__ = ("_shard", "branch")

    def __init__(self, shard: ShardParts, branch: SqliteBranch) -> None:
        self._shard = shard
        self.branch = branch

    # -- reading

    def query(self, sql: str, params: Params, reads: Sequence[TableAccess], *, inline: bool) -> AnyRows:
        branch = self.branch
        work, snapshot = branch.work, branch.snapshot
        if not branch.is_open:
            raise has_ended()
        if branch.used_tables is not None:
            branch.use_tables_of(sql)
        if branch.reads_lock and reads:
            branch.read_locked(reads)
            return branch.results.query(work.writer.handle, sql, params, inline=inline)
        if not work.locked and work.is_needed_by(reads):
            branch.lock()
        if branch.reads_latest or work.locked and not reads:  # a write's own lookups do not open the snapshot
            if work.locked:
                return branch.results.query(branch.work.writer.handle, sql, params, inline=inline)
            return self._shard.autocommit_query(sql, params, inline=inline, watch=branch.terms.watch)
        if snapshot.mixed is not None:
            return self._mixed(snapshot.mixed, sql, params, reads, inline=inline)
        if work.locked and not branch.pausable:
            snapshot.remember(reads)
            return branch.results.query(branch.work.writer.handle, sql, params, inline=inline)
        reader = snapshot.open_all(reads)
        mixed = snapshot.mix(reads) if work.locked else None
        snapshot.remember(reads)
        if mixed is not None:
            return self._mixed(mixed, sql, params, reads, inline=inline)
        return branch.results.query(branch.work.writer.handle if work.locked else reader, sql, params, inline=inline)

    def packets(self, sql: str, params: Params, reads: Sequence[TableAccess], form: PacketForm) -> Packets | None:
        branch = self.branch
        if not self._reads_alone(reads):
            return None
        if branch.reads_latest:
            return self._shard.packets(sql, params, form, branch.terms.watch)
        reader = branch.snapshot.open_all(reads)
        if reader.in_c is None:
            return None
        branch.snapshot.remember(reads)
        if branch.snapshot.is_latest():  # then all sessions share one connection, whose cache is warm
            packets = self._shard.packets(sql, params, form, branch.terms.watch)
            return packets if branch.snapshot.is_latest() else None
        reader.guard.start(branch.terms.watch, inline=True)
        return reader.in_c.packets(sql, params, form)

    def answer(self, query: PacketQuery, packet: bytes) -> Packets | None:
        branch = self.branch
        if not self._reads_alone(None):
            return None
        if branch.reads_latest:
            return self._shard.answer(query, packet, branch.terms.watch)
        if branch.snapshot.provisional:
            return None  # fixing it needs the tables that are read
        reader = branch.snapshot.open_all(())
        if reader.in_c is None:
            return None
        if branch.snapshot.is_latest():  # as in `packets`
            packets = self._shard.answer(query, packet, branch.terms.watch)
            if not branch.snapshot.is_latest():
                return None
        else:
            reader.guard.start(branch.terms.watch, inline=True)
            packets = reader.in_c.answer(query, packet)
        if packets is not None:  # otherwise the packet may declare other argument types
            branch.snapshot.remember_later(query, packet)
        return packets

    def packet_source(self, sql: str, params: Params, reads: Sequence[TableAccess], form: PacketForm) -> PacketStream | None:
        branch = self.branch
        if not self._reads_alone(None):
            return None
        if branch.reads_latest:
            return self._shard.packet_source(sql, params, form, branch.terms.watch)
        reader = branch.snapshot.open_all(reads)
        branch.snapshot.remember(reads)
        return branch.results.stream(reader, sql, params, form)

    def _reads_alone(self, reads: Sequence[TableAccess] | None) -> bool:
        """Return whether the transaction has no writes of its own that these reads, or with None any read, must see."""
        branch = self.branch
        if not branch.is_open:
            raise has_ended()
        work = branch.work
        if work.locked or branch.reads_lock or branch.snapshot.mixed is not None:
            return False
        if not (work.offered or work.changes or work.unseen or work.spills):
            return True
        return reads is not None and not work.is_needed_by(reads)

    def _mixed(self, mixed: MixedMode, sql: str, params: Params, reads: Sequence[TableAccess], *, inline: bool) -> AnyRows:
        branch = self.branch
        rows = mixed.query(branch.results, sql, params, reads, inline=inline)
        if rows is None:
            branch.deadlock()
        return rows

    def has_written_to(self, tables: Collection[str]) -> bool:
        branch = self.branch
        writer = branch.work.writer
        if branch.work.locked:
            return any(
                change[0] in tables for change in writer.change_capture.changes
            ) or not writer.change_capture.whole.isdisjoint(tables)
        return branch.work.has_written([TableAccess(table) for table in tables])

    # -- locking reads

    def lock_query(
        self, sql: str, params: Params, reads: Sequence[TableAccess], *, match: MatchCheck | None = None, inline: bool,
        shared: bool = False,
    ) -> AnyRows:  # fmt: skip
        branch = self.branch
        snapshot = branch.snapshot
        branch.lock()
        branch.work.begin_statement()
        if match is not None and match.chosen is not None:
            match = replace(_by_number(match), also=tuple([_by_number(each) for each in match.also]))
        if match is not None and match.skips_locked:
            branch.become_worker({each.table for each in (match, *match.also)})
        if branch.used_tables is not None:
            branch.use_tables_of(sql)
        for each in (match, *match.also) if match is not None else ():
            branch.rows.await_table(each.table)
        branch.rely_on(reads)
        if match is not None and match.looks and not match.skips_locked:
            return branch.results.query(branch.work.writer.handle, sql, params, inline=inline)
        if match is not None and match.skips_locked:
            return self._lock_free(sql, params, match, shared=shared, inline=inline)
        matches = (match, *match.also) if match is not None else ()
        mixed, results = snapshot.mixed, branch.results
        if mixed is not None:
            for each in matches:
                if not (mixed.may_write(results, each, inline=inline) and mixed.may_lock(results, each, inline=inline)):
                    branch.deadlock()
        if match is None:
            branch.rows.lock_tables({access.table for access in reads})
        elif len(reads) == len(matches):  # otherwise some are reads of subqueries, which lock nothing
            self._await_named_rows(reads, shared=shared)
        for each in matches:
            if branch.pausable and snapshot.checks_writes:
                snapshot.check_snapshot_matches(each, inline=inline)
            self._lock_matching(each, shared=shared, inline=inline)
        return branch.results.query(branch.work.writer.handle, sql, params, inline=inline)

    def _await_named_rows(self, reads: Sequence[TableAccess], *, shared: bool) -> None:
        """Wait for the holders of rows that are selected by rowid: no query finds a row that is not committed yet."""
        held = self.branch.rows
        named: list[Key] = [(each.table, each.low) for each in reads if each.low is not None and each.low == each.high]
        blocked = held.locks.blocked(held.owner, named, shared=shared) if named and held.locks else None
        if blocked is not None:
            self.branch.undo_and_wait(blocked, shared=shared)

    def lock_tables(self, tables: Set[str]) -> None:
        branch = self.branch
        branch.lock()
        branch.work.begin_statement()
        branch.rows.lock_tables(tables)

    def await_keys(self, fixed: Sequence[FixedColumns], params: Params, *, shared: bool = False) -> None:
        branch = self.branch
        branch.lock()
        locks, owner = branch.rows.locks, branch.rows.owner
        for each in fixed if locks else ():
            if locks.held_by_others(owner, (each.table,)) is not None:
                values = {name: params[at] for name, at in each.params.items()} | self._computed(each, params)
                keys = branch.work.writer.shapes.keys_among(each.table, values)
                keys += [(each.table, values[each.rowid])] if isinstance(values.get(each.rowid), int) else []
                blocked = locks.blocked(owner, keys, shared=True)
                if blocked is not None:
                    branch.work.begin_statement()
                    branch.undo_and_wait(blocked, shared=shared)

    def await_matching(self, match: MatchCheck, *, inline: bool) -> None:
        branch = self.branch
        locks, owner = branch.rows.locks, branch.rows.owner
        can_wait = branch.is_open and branch.work.locked and (branch.terms.alone or not branch.keeps_lock)
        if not can_wait or locks.held_by_others(owner, (match.table,)) is None:
            return
        keys: list[Key] = []
        with leniently(), suppress(SqlError, EngineError):  # the write's own error stands
            with closing(branch.results.query(branch.work.writer.handle, match.sql, match.params, inline=inline)) as rows:
                keys = [(match.table, row[0]) for row in islice(rows, OWNED_KEYS_MAX)]
        blocked = locks.blocked(owner, keys, shared=True)
        if blocked is not None:
            branch.work.begin_statement()
            branch.undo_and_wait(blocked)

    def _computed(self, fixed: FixedColumns, params: Params) -> dict[str, Stored]:
        """Evaluate the expressions that columns are equated with.  The statement itself reports their warnings and errors."""
        values = {}
        for name, (sql, places) in fixed.computed.items():
            with leniently(), suppress(SqlError, EngineError):
                values[name] = next(self._all_rows(sql, [params[at] for at in places], inline=False))[0]
        return values

    def _lock_matching(self, match: MatchCheck, *, shared: bool, inline: bool) -> None:
        """Lock the rows that match at the latest state; a row that others have changed since the snapshot is a conflict."""
        branch = self.branch
        held, snapshot, pausable = branch.rows, branch.snapshot, branch.pausable
        snapshot.found_rows = True
        if not pausable and not held.locks:
            return
        with closing(branch.results.query(branch.work.writer.handle, match.sql, match.params, inline=inline)) as rows:
            rowids = {row[0]: None for row in islice(rows, OWNED_KEYS_MAX + 1) if row[0] is not None}
        had = held.locks.count(held.owner)
        if len(rowids) > OWNED_KEYS_MAX or had > OWNED_KEYS_MAX:
            held.lock_tables({match.table})
            return
        held.lock([(match.table, rowid) for rowid in rowids], shared=shared)
        if not shared and len(rowids) > 1:
            branch.work.make_room(held.locks.count(held.owner) - had, worker=False)
        if pausable and snapshot.checks_writes:
            snapshot.check_rows(match.table, rowids)
        if pausable and match.chosen is None and not branch.reads_latest:
            snapshot.note_condition(match)

    def _lock_free(self, sql: str, params: Params, match: MatchCheck, *, shared: bool, inline: bool) -> AnyRows:
        """Lock and read the matching rows that no other transaction holds."""
        branch = self.branch
        held, writer, matches = branch.rows, branch.work.writer, (match, *match.also)
        tables = {each.table for each in matches}
        if not branch.pausable:
            held.bar(tables)
        with writer.free.all_but(partial(held.locks.rows_of_others, held.owner, shared=shared)):
            if match.looks:
                return self._all_rows(sql, params, inline=inline)
            taken = self._take_free(matches, shared=shared, inline=inline)
        if taken is None:  # too many rows to track: wait for all holders
            held.lock_tables(tables)
            return branch.results.query(writer.handle, sql, params, inline=inline)
        if branch.pausable:
            branch.work.make_room(sum(map(len, taken.values())), worker=True)
            if branch.snapshot.checks_writes:
                for table, rowids in taken.items():
                    branch.snapshot.take_over(table, rowids)
        with writer.free.only(taken.__getitem__):
            return self._all_rows(sql, params, inline=inline)

    def _all_rows(self, sql: str, params: Params, *, inline: bool) -> MemoryRows:
        branch = self.branch
        with closing(branch.results.query(branch.work.writer.handle, sql, params, inline=inline)) as rows:
            return MemoryRows(list(rows))

    def _take_free(self, matches: Sequence[MatchCheck], *, shared: bool, inline: bool) -> dict[str, set[int]] | None:
        """Lock the free matching rows and return their rowids by table, or None if they cannot be tracked individually."""
        branch = self.branch
        held = branch.rows
        for _ in range(_TAKE_TRIES_MAX):
            taken: dict[str, set[int]] = {each.table: set() for each in matches}
            for each in matches:
                with closing(branch.results.query(branch.work.writer.handle, each.sql, each.params, inline=inline)) as found:
                    taken[each.table].update([row[0] for row in islice(found, OWNED_KEYS_MAX + 1) if isinstance(row[0], int)])
            keys: list[Key] = [(table, rowid) for table, rowids in taken.items() for rowid in rowids]
            if len(keys) > OWNED_KEYS_MAX or held.locks.count(held.owner) > OWNED_KEYS_MAX:
                return None
            if not branch.pausable or held.locks.take(held.owner, keys, shared=shared) is None:
                return taken
        return None

    # -- one row, by its rowid or a unique key

    def lock_unique_row(self, table: str, sql: str, params: Params, *, inline: bool) -> tuple[Any, ...] | None:
        branch, commits = self.branch, self._shard.recent_commits
        # An overwriting transaction must record which rows of its snapshot it replaces, which `write` does.
        if branch.snapshot.reader is not None and branch.snapshot.overwrites:
            return None
        position = commits.position
        try:
            found = self._shard.read_latest(sql, params, inline=inline, watch=branch.terms.watch)
        except FaunaError as problem:
            if isinstance(problem, NoSuchObject) or isinstance(problem, SqlError) and problem.errno in STOPPED:
                raise
            return None  # the query may not fail on the version of the row that the statement is due to see
        rowid = found[0][-1] if len(found) == 1 else None
        if not isinstance(rowid, int):
            return None
        key = (table, rowid)
        if branch.work.done_to(key) or not self._lock_row(key):
            return None
        # A commit between the search and the lock may have changed the row, or given its key to another.
        return found[0] if not commits.committing and commits.position == position else None

    def defers_rows(self) -> bool:
        branch = self.branch
        work, rows = branch.work, branch.rows
        if work.locked or work.offered or not branch.pausable or rows.keeps_lock or isinstance(branch.waiting.ticket, LockTicket):
            return False
        return branch.used_tables is None and len(work.changes) < work.rows_max and rows.locks.count(rows.owner) < OWNED_KEYS_MAX

    def _lock_row(self, key: Key) -> bool:
        branch = self.branch
        rows, ticket = branch.rows, branch.waiting.ticket
        if not branch.is_open:
            raise has_ended()
        self._shard.check_writable()
        if ticket is not None:
            branch.proceed(ticket)
        if rows.locks.take_one(rows.owner, key) or rows.locks.take(rows.owner, (key,)) is None:
            return True
        self._wait_for_row(key)
        return False

    def read_row(self, table: str, rowid: int, sql: str, params: Params, *, inline: bool) -> Sequence[Row] | None:
        branch, key = self.branch, (table, rowid)
        if not self.defers_rows() or not self._lock_row(key):
            return None
        work = branch.work
        done = work.done_to(key) if work.changes else ""
        if done:
            return () if done == "DELETE" else None
        self.check_locked_row(table, rowid)
        return self._shard.read_latest(sql, params, inline=inline, watch=branch.terms.watch)

    def check_locked_row(self, table: str, rowid: int) -> None:
        snapshot = self.branch.snapshot
        if snapshot.reader is None:
            return
        if snapshot.checks_writes and is_changed(table, rowid, snapshot.changed_by_others()):
            snapshot.must_move((table,))
        if snapshot.overwrites_across_shards:
            snapshot.check_arrived(table, rowid)

    def _wait_for_row(self, key: Key) -> None:
        """Wait for a row without the write lock. Return at once if the holder of the write lock has barred its table."""
        branch, siblings = self.branch, self.branch.siblings
        locks, owner = branch.rows.locks, branch.rows.owner
        blocked = locks.blocked(owner, (key,))
        if blocked is None:
            return
        branch.waiting.give_place_up()  # the row's holder needs the write lock to finish
        try:
            if siblings is not None:
                siblings.release_for_wait(branch)
            ticket = branch.queue_for(blocked)
        except SqlError:
            branch.rollback()
            raise
        if siblings is not None and ticket.done():
            # The siblings have undone the statement, so it must be rerun although the lock is granted.
            branch.waiting.ticket = ticket
            raise MustWait(ticket)
        branch.proceed(ticket)

    def write_row(self, op: str, table: str, rowid: int, sql: str, params: Params) -> None:
        self.branch.work.add((table, op, rowid, rowid, sql, params))

    def begin_insert(self) -> bool:
        branch = self.branch
        if not branch.is_open or branch.reads_lock or branch.waiting.ticket is not None or not self.defers_rows():
            return False
        self._shard.check_writable()
        return self._shard.queue.try_acquire(branch.rows.owner)

    def end_insert(self) -> None:
        self._shard.queue.release()

    def insert_row(
        self, new: NewRow, values: Sequence[Stored], counter: Counted | None, *, checks_parents: bool, inline: bool
    ) -> bool:  # fmt: skip
        branch, writer, table = self.branch, self._shard.writer, new.table
        work, rows, snapshot = branch.work, branch.rows, branch.snapshot
        check = insert_check(new, writer.shapes)
        if check is None or has_large(values):
            return False
        if new.fillers:
            values = (*values, *new.fillers)
        shape, row = check.shape, [values[at] if at >= 0 else None for at in check.sources]
        found = writer.read(check.query, [row[at] for at in check.positions], branch.terms.watch, inline=inline)[0]
        if shape.hidden:
            first = highest_rowid(work.changes, table, found[1]) + 1
            row[shape.rowid] = rows.free_rowid(table, shape, first, snapshot.has_changed_row)
        rowid = row[shape.rowid]
        if found[0] or not isinstance(rowid, int):
            return False
        keys: list[Key] = [(table, rowid), *writer.shapes.values_in(table, shape.keys or (), row)]
        parents = parent_rows(check, row, found[2:], work.changes) if checks_parents else []
        if parents is None or rows.locks.is_any_held(keys):  # a key that this transaction holds may belong to a row of its own
            return False
        if not snapshot.is_new_row(table, rowid, check.duplicate, [row[at] for at in check.key_positions]):
            return False
        if rows.locks.take(rows.owner, keys) is not None or rows.locks.take(rows.owner, parents, shared=True) is not None:
            return False
        if counter is not None:
            work.add((STATEMENT, counter.table, counter.rowid, counter.rowid, counter.sql, counter.params))
        work.add((table, "INSERT", rowid, rowid, writer.shapes.insert_of(table), row))
        snapshot.found_rows = True
        branch.pin_snapshot()
        return True

    def change_row(self, change: KeyedChange, rowid: int, params: Params) -> int:
        op, table = change.op, change.table
        inserts = op == "INSERT"
        found = self.read_row(table, rowid, change.select, (rowid,) if inserts else params, inline=True)
        if found is None or inserts and found:
            return LEFT
        if not inserts:
            if not found:
                return MISSED
            params = (rowid,)
            if op == "UPDATE":
                row = found[0]  # whether it changes, then the new values
                if not row[0]:
                    return MATCHED
                for i in change.required:
                    if row[i + 1] is None:
                        return LEFT
                params = row[1:] + (rowid,)  # noqa: RUF005 (unpacking builds a list under mypyc)
        self.write_row(op, table, rowid, change.write, params)
        return CHANGED

    def take_row_back(self) -> None:
        self.branch.work.take_back_latest()

    # -- writing

    def write(self, sql: str, params: Params, *, match: MatchCheck | None = None, inline: bool = False) -> Written:
        branch = self.branch
        work, snapshot = branch.work, branch.snapshot
        if not work.locked:
            branch.lock_to_write()
        if branch.results.streams:
            branch.results.detach()
        work.begin_statement()
        if match is not None:
            branch.rows.await_table(match.table)
            if branch.reads_lock:
                return self._write_and_rely(sql, params, match.table, inline=inline)
            if branch.terms.isolation is Isolation.SERIALIZABLE:
                snapshot.remember((TableAccess(match.table),))  # the result depends on which rows match
            if snapshot.mixed is not None:
                if not snapshot.mixed.may_write(branch.results, match, inline=inline):
                    branch.deadlock()
            elif branch.pausable and snapshot.checks_writes:
                snapshot.check_snapshot_matches(match, inline=inline)
        written = self._write(sql, params, branch.terms.watch, inline=inline)
        if match is not None and branch.pausable and not branch.reads_latest:
            snapshot.note_condition(match)
        return written

    def _write_and_rely(self, sql: str, params: Params, table: str, *, inline: bool) -> Written:
        """Write, and add the table to the read set only once there is an outcome, so that the statement can still wait for a
        row.
        """
        branch = self.branch
        try:
            written = self._write(sql, params, branch.terms.watch, inline=inline)
        except EngineError, SqlError:
            if branch.work.locked:
                branch.rely_on((TableAccess(table),))
            raise
        branch.rely_on((TableAccess(table),))
        return written

    def _write(self, sql: str, params: Params, watch: Watch | None, *, inline: bool) -> Written:
        branch = self.branch
        work, rows, snapshot = branch.work, branch.rows, branch.snapshot
        if branch.used_tables is not None:
            branch.use_tables_of(sql)
        writer = work.writer
        mixed, mark = snapshot.mixed, len(writer.change_capture.changes)
        lasting = work.savepoints.wrote and not (branch.pausable and not rows.keeps_lock and mark == work.base)
        if lasting and watch is not None and work.savepoints.statements and not writer.is_defining:
            self._stop_between_rows()  # it is one of a statement's many short writes
        try:
            mode = Mode.LATER_WRITE if lasting else Mode.FIRST_WRITE
            written = writer.write(sql, params, watch, inline=inline, mode=mode, images_max=work.images_max)
        except ViewOutgrown:
            branch.restart_on_writer()
        except BaseException as failed:
            branch.write_failed()
            if isinstance(failed, UniqueViolation) and branch.is_open:
                if branch.pausable or rows.locks:
                    rows.lock_duplicates(work.writer.conflicting_rows(sql, params))
                branch.may_wait_for_rows = branch.pausable or branch.terms.alone
            if isinstance(failed, RaisedByTrigger) and branch.used_tables is not None:
                branch.keep_lock()  # a foreign key has told the client about a table that the statement does not name
            raise
        work.savepoints.written()
        if work.has_outgrown_view:
            branch.restart_on_writer()
        if mixed is not None and not mixed.are_mine(writer.change_capture.changes, mark, writer.change_capture.whole):
            branch.deadlock()
        snapshot.found_rows = True
        rows.lock_written(mark, snapshot.has_changed_row)
        written.last_rowid = writer.last_rowid()  # locking may have renumbered a new row
        if branch.pausable and snapshot.checks_writes:
            snapshot.check_written(mark)
        elif snapshot.reader is not None and snapshot.overwrites:
            snapshot.note_overwritten(mark)
            for change in writer.change_capture.changes[mark:] if snapshot.overwrites_across_shards else ():
                snapshot.check_arrived(change[0], change[2])
        return written

    def claim(self, keys: Sequence[Key]) -> None:
        branch = self.branch
        branch.lock_to_write()
        branch.work.begin_statement()
        branch.rows.lock(keys)

    def finds(self, keys: Sequence[Key], sql: str, params: Params, *, inline: bool) -> bool:
        branch = self.branch
        rows, ticket = branch.rows, branch.waiting.ticket
        if not branch.is_open:
            raise has_ended()
        if isinstance(ticket, RowTicket):
            branch.proceed(ticket)
        blocked = rows.locks.take(rows.owner, keys)
        while blocked is not None:
            if branch.work.locked and not branch.keeps_lock:  # the key's holder needs the write lock to commit
                branch.work.begin_statement()
                branch.undo_and_wait(blocked)
            self._wait_for_row(blocked)
            branch.lock()  # the holder of the write lock has barred the table
            blocked = rows.locks.blocked(rows.owner, keys)
        if branch.used_tables is not None:
            branch.use_tables_of(sql)
        if branch.work.locked or branch.has_written:
            branch.lock()
            return bool(branch.results.query(branch.work.writer.handle, sql, params, inline=False).fetch(1))
        found = self._shard.autocommit_query(sql, params, inline=inline)
        try:
            return bool(found.fetch(1))
        finally:
            found.close()

    def lock_violator(self, match: MatchCheck, *, inline: bool) -> bool:
        branch = self.branch
        branch.lock()
        branch.work.begin_statement()
        if branch.used_tables is not None:
            branch.use_tables_of(match.sql)
        branch.rows.await_table(match.table)
        with closing(branch.results.query(branch.work.writer.handle, match.sql, match.params, inline=inline)) as rows:
            found = rows.fetch(1)
        branch.rows.lock_duplicates([(match.table, row[0]) for row in found])
        return bool(found)

    def check_vacated(self, match: MatchCheck, *, inline: bool) -> None:
        snapshot = self.branch.snapshot
        if snapshot.is_outdated((match.table,)) and snapshot.finds(match):
            if not self._shard.read_latest(match.sql, match.params, inline=inline, watch=None):
                snapshot.must_move((match.table,))

    # -- several writes as one statement

    def write_many(self, sql: str, rows: Iterable[Params], into: Into | None = None) -> Written:
        branch = self.branch
        branch.begin_statement()
        changes = last_rowid = done = 0
        given = self._guarded(iter(rows))
        # Others may write between the statements of a transaction only if it has changed few rows.
        few = branch.work.rows_max if branch.pausable and not branch.rows.keeps_lock else 0
        many: BulkInserter | None = None
        try:
            while True:
                if into is not None and done >= few:
                    many, into = bulk_inserter(branch, sql, into), None
                if many is not None:
                    self._stop_between_rows()
                    count, params = many.write(given)
                    done += count
                    changes += count
                    last_rowid = many.last_rowid
                    if params is MORE:
                        continue
                else:
                    if done % _ROWS_PER_CHECK == 0:
                        self._stop_between_rows()
                    params = next(given, None)
                if params is None:
                    break
                written = self._write(sql, params, None, inline=False)
                changes += written.changes
                last_rowid = written.last_rowid
                done += 1
        except BaseException as failed:
            if isinstance(failed, EngineError):
                failed.row = done + 1
            branch.end_statement(keep=False)
            raise
        finally:
            if many is not None:
                many.close()
        branch.end_statement(keep=True)
        return Written(changes, last_rowid)

    def _guarded(self, rows: Iterator[Params]) -> Iterator[Params]:
        """Yield the rows, so that KILL can stop a query that produces them but never the write of one row.

        That write has no statement journal: stopping it would leave the row behind, or end the transaction."""
        work, results = self.branch.work, self.branch.results
        while True:
            if results.streams and work.locked:
                work.writer.handle.guard.start(results.watch, inline=False)
            row = next(rows, None)
            if work.locked and work.writer.handle.guard.watch is not None:
                work.writer.handle.guard.start(None, inline=False)
            if row is None:
                return
            yield row

    def release_rows(self) -> None:
        self.branch.release_rows()
        self.branch.takes_awaited = False

    def await_rows(self, script: Sequence[tuple[str, Params]], tables: Collection[str]) -> None:
        branch = self.branch
        branch.lock()
        locks, owner = branch.rows.locks, branch.rows.owner
        # A new trigger has not seen the writes of open transactions, in whatever table.
        if any("TRIGGER" in sql for sql, _ in script):
            key = locks.held_by_others(owner)
        else:
            key = locks.held_by_others(owner, tables) if tables else None
        if key is not None:
            branch.undo_and_wait(key)

    def execute_ddl(self, script: Sequence[tuple[str, Params]], tables: Iterable[str] = ()) -> None:
        branch = self.branch
        branch.leave_view()
        rows, writer = branch.rows, branch.work.writer
        branch.begin_statement()
        end_ddl = branch.work.until_unlock(partial(writer.defining, False))
        try:
            self.await_rows(script, ())
            rows.keep_whole(tables)
            homes = self._shard.homes
            branch.placed = homes.version if homes is not None else 0  # it was planned under the write lock
            writer.defining(True)
            if any(" INDEX " in sql for sql, _ in script):
                writer.write_through()
                writer.handle.set_cache(self._shard.settings.to_sort_kib(writer.handle.pages()))
            for sql, params in script:
                if writer.prebuilt is not None and writer.prebuilt(sql):
                    continue
                with without_needless_scan(writer.handle.connection, sql):
                    self.write(sql, params)
                writer.define(sql)
        except BaseException:
            branch.end_statement(keep=False)
            raise
        finally:
            end_ddl()
        branch.end_statement(keep=True)
        writer.change_capture.whole.add(SOMETHING)
        writer.change_capture.whole.update(tables)

    def define_autonomously(self, script: Sequence[tuple[str, Params]], new: Collection[str], unused: list[str]) -> bool:
        branch = self.branch
        branch.lock()
        work, rows, has_snapshot = branch.work, branch.rows, branch.snapshot.reader is not None
        if not branch.pausable or rows.relies_on_write_lock or work.savepoints.statements or branch.results.streams:
            return False
        if has_snapshot and branch.siblings is not None:
            return False  # reads of several shards run in parallel, and cannot take a write lock for `unseen` tables
        free = [table for table in unused if rows.locks.held_by_others(_NOBODY, (table,)) is None]
        work.begin_statement()
        work.undo_statement()
        try:
            drops: list[tuple[str, Params]] = [(f"DROP TABLE IF EXISTS {table}", ()) for table in free]
            work.writer.commit_definitions([*drops, *script], Stamp(0, branch.terms.user))
        finally:
            try:
                work.begin()
            except BaseException:
                branch.rollback()
                raise
        unused[:] = [table for table in unused if table not in free]
        if has_snapshot:
            work.unseen = work.unseen.union(new)
        return True

    def exchange(self, script: Iterable[tuple[str, Params]], tables: Iterable[str]) -> int:
        branch = self.branch
        branch.leave_view()
        branch.begin_statement()
        guard = branch.work.writer.handle.guard
        changes = 0
        end_replay = branch.work.until_unlock(partial(setattr, guard, "replaying", False))
        try:
            branch.rows.keep_whole(tables)
            guard.replaying = True
            for done, (sql, params) in enumerate(script):
                if done % _ROWS_PER_CHECK == 0:
                    self._stop_between_rows()
                changes += self._write(sql, params, None, inline=False).changes
        except BaseException:
            branch.end_statement(keep=False)
            raise
        finally:
            end_replay()
        branch.end_statement(keep=True)
        return changes

    def _stop_between_rows(self) -> None:
        """Raise if the statement must stop. An ordinary error undoes one statement; SQLite's interrupt would undo the
        transaction.
        """
        branch = self.branch
        reason = branch.terms.watch.stop_reason() if branch.terms.watch is not None else None
        if reason is not None:
            raise reason


def _by_number(match: MatchCheck) -> MatchCheck:
    """Return a check for the chosen rows that exist here and, with SKIP LOCKED, are free."""
    sql = f"SELECT rowid FROM {match.table} WHERE rowid IN (SELECT value FROM json_each(?1))"
    if match.skips_locked:
        sql += f" AND {free(Free(match.table), ('rowid',))}"
    return replace(match, sql=sql, params=(json.dumps(sorted(match.chosen or ())),))
