"""Snapshots for REPEATABLE READ and above, with first-committer-wins conflict detection.

A snapshot *moves* to the latest state if nothing that the transaction has read differs there. A row that others have changed
may be written only after such a move; otherwise the transaction fails with error 1213. The rules are in `shard.conflict`.

As in InnoDB, the first plain SELECT fixes the snapshot. Until then it is *provisional*, and stands in for the gap locks and
shared locks that InnoDB would hold. It moves for each read, unless others have changed what INSERT … SELECT or a subquery has
read from it, or the statement's table has *phantoms*: rows of others that match an earlier condition of a write or a locking
read. Writing or locking a phantom is a conflict, even after a move.

A transaction that *overwrites* (innodb_snapshot_isolation=OFF) checks nothing: it writes the latest rows, and reads its
snapshot overlaid with its own rows. The exception is a row that the snapshot has on another shard, where no overlay hides it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn

import apsw

from fauna.errors import SqlError, error
from fauna.result.packets import PacketQuery
from fauna.shard.conflict import Changed, Place, ReadSet, SnapshotFate, decide, is_changed, merge, place_of
from fauna.shard.engine_errors import EngineError, NoSuchObject
from fauna.shard.shard import REPEATABLE_READ, Isolation, MatchCheck, Params, Siblings, TableAccess, TransactionOptions
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.mvcc.index_entries import have_left_index
from fauna.shard.sqlite.mvcc.mixed_mode import MixedMode, visible_key
from fauna.shard.sqlite.mvcc.pending_writes import PendingWrites
from fauna.shard.sqlite.mvcc.recent_commits import RecentCommits
from fauna.shard.sqlite.open_results import OpenResults
from fauna.shard.start_gate import StartGate

if TYPE_CHECKING:
    from fauna.shard.sqlite.shard_parts import ShardParts

# The number of attempts to open a snapshot without a concurrent commit.
_TRIES: Final = 4
_LATER_MAX: Final = 256
_CONDITIONS_MAX: Final = 64
_RESTORED_ROWS_MAX: Final = 1000
_NO_TABLES: Final[frozenset[str]] = frozenset()
_UNCHANGED: Final[Changed] = {}


class _RefilledRow(NamedTuple):
    """A row of the snapshot that others have deleted, and whose primary key this transaction has written again."""

    change: int  # the index of that write among the captured changes
    table: str
    rowid: int  # in the snapshot


class Snapshot:
    """The snapshot of one branch.

    reader      the connection that holds it; None if it is not open, so that the latest state may be read
    reads       everything that the transaction has read; None if nothing
    mixed       set if the snapshot could not move while the write lock is held to the end
    found_rows  rows were found by a condition at the latest state, to write or lock them
    conditions  the first of those conditions
    provisional  it is open, but no plain SELECT has fixed it yet
    queues      tables read with SKIP LOCKED, whose results depend on timing regardless of the snapshot
    retired     connections of snapshots that were closed in a function or trigger; they go back to the pool after the statement
    """

    __slots__ = (
        "_changed", "_changed_to", "_pinned", "_position", "_results", "_abort", "_shard", "_siblings", "found_rows", "mixed",
        "_overwrites", "conditions", "provisional", "queues", "reader", "_reads", "_read_later", "_starts", "_work", "retired",
        "_deleted_from", "_skipped_phantoms", "_conditions_kept", "_unreadable", "_guards_gaps", "_refilled", "_copied",
    )  # fmt: skip

    def __init__(
        self, shard: ShardParts, results: OpenResults, siblings: Siblings | None, abort: Callable[[str], object],
        starts: StartGate | None, terms: TransactionOptions, work: PendingWrites,
    ) -> None:  # fmt: skip
        """Create an unopened snapshot.

        `results` are the transaction's open results, `siblings` move with the snapshot, `abort` ends the transaction with an
        error, and `starts` is the gate that the transaction passed, if any.
        """
        self._shard = shard
        self._work = work
        self._results = results
        self._siblings = siblings
        self._abort = abort
        self._overwrites = terms.overwrites
        self._guards_gaps = terms.isolation is REPEATABLE_READ and not terms.alone
        self._starts = starts
        self.reader: Handle | None = None
        self.retired: tuple[Handle, ...] = ()
        self._reads: ReadSet | None = None
        self._read_later: list[tuple[PacketQuery, bytes]] = []  # added to `reads` on demand
        self.mixed: MixedMode | None = None
        self.found_rows = False
        self.conditions: list[MatchCheck] = []
        self._conditions_kept = 0  # those of finished statements
        self._unreadable = _NO_TABLES
        self._copied = _NO_TABLES
        self.provisional = False
        self.queues = _NO_TABLES
        self._position = 0
        self._changed: dict[str, set[int] | None] = {}  # by others, from `_position` up to `_changed_to`
        self._changed_to = 0
        self._deleted_from: set[str] = set()  # the tables among them that have lost rows
        self._refilled: list[_RefilledRow] = []
        self._pinned = False  # it does not move any more
        self._skipped_phantoms: Changed = _UNCHANGED  # the phantoms that it has moved past, which still count as changed

    def open(self) -> Handle:
        """Open the snapshot, unless it is open already."""
        if self.reader is not None:
            return self.reader
        shard = self._shard
        reader = shard.pool.take()
        try:
            self._position = _begin_read(reader, shard.recent_commits)
        except BaseException:
            shard.pool.give(reader)
            raise
        self.reader = reader
        if self._starts is not None:
            self._starts.snapshot_opened()
        self._changed = merge((self._skipped_phantoms,)) if self._skipped_phantoms else {}
        self._deleted_from.clear()
        self._refilled.clear()
        self._unreadable = _NO_TABLES
        self._changed_to = self._position
        return reader

    def open_all(self, reads: Sequence[TableAccess]) -> Handle:
        """Open the snapshot for a consistent read, together with the transaction's snapshots on other shards."""
        if self.reader is not None and not self.provisional:
            if self._unreadable and any(access.table in self._unreadable for access in reads):
                raise error("TABLE_DEF_CHANGED")
            return self.reader
        if self.provisional:
            self._moved([access.table for access in reads])
            for snapshot in self._siblings.snapshots if self._siblings is not None else (self,):
                snapshot.confirm()
        elif self._siblings is not None:
            self._siblings.open_snapshot()
        return self.reader or self.open()

    def note_condition(self, match: MatchCheck) -> None:
        """Record the condition of a write or locking read that has succeeded."""
        if len(self.conditions) < _CONDITIONS_MAX and not self.overwrites:
            self.conditions.append(match)

    @property
    def needs_conditions(self) -> bool:
        return self._guards_gaps and self._work.locked and not self.is_fixed and not self.overwrites

    def note_search(self, match: MatchCheck) -> None:
        if self.provisional and self._phantoms(match):  # rows that were there before the search are no phantoms
            self._moved({each.table for each in self.conditions})
        self.found_rows = True
        self.note_condition(match)

    def keep_conditions(self) -> None:
        self._conditions_kept = len(self.conditions)

    def forget_conditions(self) -> None:
        del self.conditions[self._conditions_kept :]

    def has_read(self, table: str) -> bool:
        reads = self.reads
        return self.is_fixed and reads is not None and reads.touched_by({table: None})

    def note_copied(self, tables: Iterable[str]) -> None:
        self._copied = self._copied.union(tables)

    def has_outdated_copy(self, tables: Collection[str]) -> bool:
        """Return whether others have changed what INSERT … SELECT or a subquery has read of these tables.

        InnoDB would have made them wait.  Once a plain read has fixed the snapshot, only INSERT … SELECT counts."""
        reads = self.reads
        if not self.provisional:
            tables = self._copied.intersection(tables)
        if self.reader is None or self.overwrites or reads is None or not reads.touched_by(dict.fromkeys(tables)):
            return False
        return reads.touched_by({table: rows for table, rows in self.changed_by_others().items() if table in tables})

    def make_unreadable(self, table: str) -> None:
        self._unreadable |= {table}

    def confirm(self) -> None:
        """Make a provisional snapshot final, for a plain read."""
        self.provisional = False
        self._pinned = self._pinned or bool(self.conditions)

    def make_provisional(self) -> None:
        if self.reader is not None:
            self.provisional, self._pinned = True, False

    def _phantoms(self, match: MatchCheck) -> Changed:
        changed = self._changed.get(match.table) if self._catch_up() else None
        if changed:
            with suppress(SqlError, EngineError):  # the table may have been altered since
                with closing(self._shard.autocommit_query(match.sql, match.params, inline=False)) as rows:
                    found = changed.intersection(row[0] for row in rows)
                return {match.table: found} if found else _UNCHANGED
        return _UNCHANGED

    def is_latest(self) -> bool:
        """Return whether no commit has started since the snapshot opened, so that every read so far is consistent with it."""
        recent_commits = self._shard.recent_commits
        return not recent_commits.committing and recent_commits.position == self._position

    def close(self) -> None:
        self.mixed = None
        reader, self.reader = self.reader, None
        if reader is not None:
            if self._starts is not None:
                self._starts.snapshot_closed()
            if self._results.streams:
                self._results.detach()
            if self._work.bodies:
                self.retired += (reader,)
            else:
                self._give_back(reader)
            self._shard.recent_commits.unpin(self._position)

    def _give_back(self, reader: Handle) -> None:
        _end_read(reader)
        self._shard.pool.give(reader)

    def release_retired(self) -> None:
        """Return the retired connections to the pool. No statement may be running."""
        retired, self.retired = self.retired, ()
        for reader in retired:
            self._results.detach_from(reader)
            self._give_back(reader)

    def end(self) -> None:
        """Close the snapshot and break the reference cycle, so that the finished transaction can be freed."""
        if self.reader is not None:
            self.close()
        if self.retired:
            self.release_retired()
        self._abort = _is_over
        self._read_later = []

    def pin(self) -> None:
        """Protect the rows found by a condition from phantoms, before others write again."""
        if self.reader is None and self.conditions and self._siblings is None:
            self.open()
            self.provisional = True
        self._pinned = self.reader is not None and not self.provisional

    @property
    def overwrites(self) -> bool:
        return self._overwrites is not None and self._overwrites()

    @property
    def checks_writes(self) -> bool:
        """Return whether a row that others have changed since the snapshot is a conflict."""
        return self.reader is not None and not self.overwrites

    @property
    def overwrites_across_shards(self) -> bool:
        return self._siblings is not None and self.reader is not None and self.overwrites

    @property
    def is_binding(self) -> bool:
        """Return whether a plain read has fixed the snapshot, so that writes are checked against it."""
        return self.is_fixed and not self.overwrites

    @property
    def is_fixed(self) -> bool:
        return self.reader is not None and not self.provisional

    @property
    def reads(self) -> ReadSet | None:
        if self._read_later:
            later, self._read_later = self._read_later, []
            for query, packet in later:
                self.remember(query.reads(packet))
        return self._reads

    def remember(self, reads: Sequence[TableAccess]) -> None:
        if self._reads is None:
            self._reads = ReadSet()
        for access in reads:
            self._reads.add(access)

    def save_reads(self) -> ReadSet | None:
        reads = self.reads
        return None if reads is None else reads.copy()

    def restore_reads(self, saved: ReadSet | None) -> None:
        self._reads, self._read_later = saved, []

    def remember_everything(self) -> None:
        self._reads = ReadSet()
        self._reads.add_everything()

    def remember_later(self, query: PacketQuery, packet: bytes) -> None:
        """Record a read lazily: the read set is needed only if the transaction writes."""
        self._read_later.append((query, packet))
        if len(self._read_later) >= _LATER_MAX:
            self.reads  # noqa: B018 (works off what is kept)

    # -- what others have changed

    def changed_by_others(self) -> dict[str, set[int] | None]:
        """Return what others have committed since the snapshot. Raise error 1213 if that is no longer known."""
        if not self._catch_up():
            self._deadlock()
        return self._changed

    def is_outdated(self, tables: Iterable[str]) -> bool:
        return self.reader is not None and not self.changed_by_others().keys().isdisjoint(tables)

    def may_have_changed(self, table: str, rowid: int) -> bool:
        return is_changed(table, rowid, self.changed_by_others())

    def has_changed_row(self, table: str, rowid: int) -> bool:
        """Tell whether others are known to have changed this very row since the snapshot."""
        rowids = self._changed.get(table) if self.reader is not None and self._catch_up() else None
        return rowids is not None and rowid in rowids

    def finds(self, match: MatchCheck) -> bool:
        return bool(self._first_found(match))

    def _first_found(self, match: MatchCheck) -> Sequence[Any]:
        if self.reader is None:
            return ()
        with suppress(NoSuchObject):  # the table or a column is newer than the snapshot
            with closing(self._results.query(self.reader, match.sql, match.params, inline=False)) as rows:
                return rows.fetch(1)
        return ()

    def _reused_rowids(self, table: str) -> set[int]:
        """Return the rowids whose rows others have deleted since the snapshot, so that other rows may have them now.

        A sharded table never reuses a rowid: one that returns belongs to the same row, which was on another shard."""
        homes = self._shard.homes
        if self._siblings is not None and homes is not None and homes.key_query(table) is not None:
            return set()
        commits = self._shard.recent_commits.since(self._position)
        if commits is None:
            self._deadlock()
        return {change[2] for commit in commits for change in commit.changes if change[0] == table and change[1] == "DELETE"}

    def _catch_up(self) -> bool:
        """Add the latest commits to `_changed`; False if they are no longer known."""
        recent_commits = self._shard.recent_commits
        if self._changed_to != recent_commits.position:
            commits = recent_commits.since(self._changed_to)
            if commits is None:
                return False
            for commit in commits:
                commit.add_to(self._changed, self._deleted_from)
                self._changed_to = commit.position
        return True

    def may_move(self, tables: Collection[str] = ()) -> bool:
        """Return whether nothing that was read has changed and, if it is provisional, `tables` have no phantoms."""
        if self.reader is None:
            return True  # its reads, if any, were made under the write lock that it still holds
        if self.provisional and any(self._phantoms(match) for match in self.conditions if match.table in tables):
            return False
        if self.provisional and self.overwrites:
            return True
        if self.provisional and self.reads and not self._catch_up():
            return False  # a plain read must not fail because the commits are no longer known
        return not self._pinned and (self.reads is None or not self.reads.touched_by(self.changed_by_others()))

    def move(self) -> None:
        """Move the snapshot to the latest state, if it is open."""
        if self.reader is not None:
            if self.provisional:
                self._skipped_phantoms = merge((self._skipped_phantoms, *[self._phantoms(match) for match in self.conditions]))
            self.close()
            self.open()

    def _moved(self, tables: Collection[str] = ()) -> bool:
        """Move to the latest state if `may_move` allows it for a statement on `tables`. Return whether the snapshot moved."""
        if self._siblings is not None:
            return self._siblings.moved(tables)
        if not self.may_move(tables):
            return False
        self.move()
        return True

    def must_move(self, tables: Collection[str]) -> None:
        """Move the snapshot past the changes of others to these tables, or raise error 1213."""
        if not self._moved(tables) or any(table in self._skipped_phantoms for table in tables):
            self.conflict()

    def conflict(self) -> NoReturn:
        self._deadlock("SNAPSHOT_CONFLICT")

    def _deadlock(self, condition: str = "LOCK_DEADLOCK") -> NoReturn:
        self._abort(condition)
        raise error(condition)

    def settle(self, isolation: Isolation) -> None:
        """Move the snapshot, enter mixed mode or abort, now that the write lock is held to the end."""
        changed = self.changed_by_others()
        decision = SnapshotFate.MOVE if not changed else decide(isolation, self.reads or ReadSet(), changed)
        if decision is SnapshotFate.ABORT:
            self._deadlock()
        if decision is SnapshotFate.MOVE:
            if changed and self._siblings is not None and not self._siblings.moved():
                self._deadlock()
            self.close()
        else:
            self.mixed = self._mixed_mode(changed, set(self._work.unseen))

    def mix(self, reads: Sequence[TableAccess]) -> MixedMode | None:
        """Return the mixed mode for reading the snapshot under the write lock, or None if the latest state is equivalent."""
        changed = self.changed_by_others()
        if not changed:
            return None
        writer = self._work.writer
        written = {change[0] for change in writer.change_capture.changes} | writer.change_capture.whole | self._work.unseen
        tables = [access.table for access in reads]
        if place_of(tables, written, changed) is Place.BOTH:
            # Moving is cheaper than restoring rows, but InnoDB never moves, and OFF asks for its behaviour.
            stays = self.overwrites and all(_are_few(changed.get(table, set())) for table in tables)
            if not stays and self._moved():
                return None
        return self._mixed_mode(changed, written)

    def _mixed_mode(self, changed: dict[str, set[int] | None], written: set[str]) -> MixedMode:
        assert self.reader is not None
        return MixedMode(self._shard, self._work, self.reader, changed, self._reused_rowids, self._refilled_rowids, written)

    # -- rows that are written or locked, while the snapshot may move

    def check_snapshot_matches(self, match: MatchCheck, *, inline: bool) -> None:
        """Check that others have not changed a row that matches in the snapshot, even if it no longer matches."""
        changed = self.changed_by_others()
        if match.table in changed:
            mixed = self._mixed_mode(changed, set())
            try:
                is_unchanged = mixed.may_write(self._results, match, inline=inline) or self._have_left_index(match)
            except NoSuchObject:  # the table or a column is newer than the snapshot
                is_unchanged = False
            if not is_unchanged:
                self.must_move((match.table,))

    def _have_left_index(self, match: MatchCheck) -> bool:
        rowids = self._changed[match.table]
        if rowids is None or self.reader is None or self.provisional:
            return False
        latest = partial(self._shard.read_latest, inline=False, watch=None)
        return have_left_index(self.reader, self._results, match, rowids, latest)

    def check_rows(self, table: str, rowids: Iterable[Any]) -> None:
        """Check that others have not changed the rows that were just locked."""
        changed = self.changed_by_others()
        if table in changed and any(is_changed(table, int(rowid), changed) for rowid in rowids):
            self.must_move((table,))

    def check_arrived(self, table: str, rowid: int) -> None:
        """Check that a row which is being overwritten has not come from another shard since the snapshot."""
        reader, siblings = self.reader, self._siblings
        if reader is None or siblings is None or not is_changed(table, rowid, self.changed_by_others()):
            return
        reader.guard.start(None, inline=False)
        key_of, same = _key_queries(table, visible_key(reader.connection, table))
        for values in self._shard.read_latest(key_of, (rowid,), inline=False, watch=None):
            match = MatchCheck(same, values, table)
            if not self.finds(match) and siblings.snapshots_find(match):
                self.must_move((table,))

    def take_over(self, table: str, rowids: Iterable[Any]) -> None:
        """Accept the current versions of rows just taken with SKIP LOCKED, even if others wrote them after the snapshot."""
        changed = self.changed_by_others()
        late = [rowid for rowid in rowids if is_changed(table, int(rowid), changed)]
        if not late or self._moved((table,)) and table not in self._skipped_phantoms:
            return
        known = self._changed[table]
        if known is None:
            self._deadlock()
        known.difference_update(late)
        self._pinned = True  # it is no longer known whether these rows are in the read set

    def check_written(self, mark: int) -> None:
        """Check that others have not changed the rows written from `mark` on."""
        changed = self.changed_by_others()
        if not changed:
            return
        writer = self._work.writer
        tables = {
            change[0] for change in writer.change_capture.changes[mark:]
            if is_changed(change[0], change[2], changed) or is_changed(change[0], change[3], changed)
        }  # fmt: skip
        left = writer.left_alone
        tables.update([table for table, rowid in left.rows if is_changed(table, rowid, changed)])
        tables.update([table for table in changed if table in left.tables or table in writer.change_capture.whole])
        if tables or self._refilled_rows(mark):
            self.must_move(tables)

    def is_new_row(self, table: str, rowid: int, duplicate: str, params: Params) -> bool:
        """Tell whether a row that has no duplicate now is sure to replace no row of the snapshot, which `duplicate` finds."""
        if self.reader is None:
            return True
        if not self._catch_up() or is_changed(table, rowid, self._changed):
            return False
        return table not in self._deleted_from or not self.finds(MatchCheck(duplicate, params, table))

    def note_overwritten(self, mark: int) -> None:
        """Record the snapshot's rows that the writes from `mark` on replace; they stay hidden if the new rows are deleted."""
        if self._refilled:  # later ones belong to writes that were undone
            self._refilled = [each for each in self._refilled if each.change < mark]
        if self.reader is not None and self._catch_up():
            self._refilled += self._refilled_rows(mark)

    def _refilled_rowids(self, table: str) -> set[int]:
        changes = self._work.writer.change_capture.changes
        return {rowid for at, name, rowid in self._refilled if name == table and at < len(changes) and changes[at][0] == table}

    def _refilled_rows(self, mark: int) -> list[_RefilledRow]:
        """Find the rows that the writes from `mark` on have refilled under other rowids."""
        writer, found = self._work.writer, list[_RefilledRow]()
        if not self._deleted_from or self.reader is None or self.provisional:
            return found
        written: dict[str, list[tuple[int, int]]] = {}
        for at, change in enumerate(writer.change_capture.changes[mark:], mark):
            if change[0] in self._deleted_from and change[1] != "DELETE":
                written.setdefault(change[0], []).append((at, change[3]))
        for table, rows in written.items():
            writer.handle.guard.start(None, inline=False)
            key = visible_key(writer.handle.connection, table)
            key_of, same = _key_queries(table, key)
            for at, rowid in rows if key else ():
                for values in writer.handle.execute(key_of, (rowid,)).fetchall():
                    earlier = self._first_found(MatchCheck(same, values, table))
                    found += [_RefilledRow(at, table, row[0]) for row in earlier if is_changed(table, row[0], self._changed)]
        return found


def _key_queries(table: str, names: Sequence[str]) -> tuple[str, str]:
    """Return the queries for the key of a rowid and for the rowid of a key.  Without `names` the rowid is the key."""
    key = [f'"{name}"' for name in names] or ["rowid"]
    same = " AND ".join([f"{name} = ?" for name in key])
    return f'SELECT {", ".join(key)} FROM "{table}" WHERE rowid = ?', f'SELECT rowid FROM "{table}" WHERE {same}'


def _are_few(rowids: set[int] | None) -> bool:
    return rowids is not None and len(rowids) <= _RESTORED_ROWS_MAX


def _is_over(condition: str) -> None: ...


def _begin_read(reader: Handle, recent_commits: RecentCommits) -> int:
    """Begin a read transaction and return its pinned position among the recent commits.

    A concurrent commit may or may not be visible, so the attempt is repeated. If commits keep interfering, the position is
    taken too early rather than too late: that can cause a false conflict, but never hides one.
    """
    for attempt in range(_TRIES):
        position = recent_commits.pin()
        try:
            reader.guard.start(None, inline=False)
            reader.execute("BEGIN")
            reader.execute("SELECT 1 FROM fauna_meta").fetchall()
        except BaseException as failed:
            recent_commits.unpin(position)
            _end_read(reader)
            if isinstance(failed, apsw.Error):
                raise translate(failed) from None
            raise
        exact = recent_commits.position == position and not recent_commits.committing
        if exact or attempt == _TRIES - 1:
            return position
        _end_read(reader)
        recent_commits.unpin(position)
    raise AssertionError("unreachable")


def _end_read(reader: Handle) -> None:
    if reader.connection.in_transaction:
        reader.guard.start(None, inline=False)
        reader.execute("ROLLBACK")  # COMMIT fails once the transaction has met a damaged page
