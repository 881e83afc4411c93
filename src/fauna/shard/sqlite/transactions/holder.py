"""A transaction as the holder of locks: taking them, waiting for them, and giving them back to break a deadlock."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from functools import partial
from itertools import islice
from operator import contains, countOf, itemgetter
from typing import TYPE_CHECKING, Any, Final, NoReturn

from fauna.errors import error
from fauna.native.library import rivals, size_of_changes
from fauna.shard.engine_errors import PlanOutdated
from fauna.shard.shard import READ_COMMITTED, TransactionOptions
from fauna.shard.sqlite.transactions.changes import Change, Changes
from fauna.shard.sqlite.transactions.locks import Blocked, Footprint, Picker, Range, Reference, Table, all_rows
from fauna.shard.sqlite.transactions.snapshots import Snapshot
from fauna.shard.sqlite.transactions.stale_reads import StaleReads
from fauna.shard.sqlite.transactions.states import OPEN, State
from fauna.shard.sqlite.transactions.waits import Wait
from fauna.sqltypes import MustWait, Row

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import EngineParts, ShardParts

LOCKS_MAX: Final = 10_000
"""The most rows of a table that a transaction locks one by one. Beyond that it locks the table."""
_LISTED_ROWS_MAX: Final = 1_000  # of a table, in a transaction whose changes have spilled
_LISTED_BYTES_MAX: Final = 64 << 20
_SEARCHES_MAX: Final = 100_000  # each further one locks its whole table
_LOCKED_ROWS_TESTED_MAX: Final = 64
_FOUND_LISTS_MAX: Final = 64
_ENTRIES_MAX: Final = 1_000  # of a table; further ones lock their rows
_CLAIMS_OF_ROW_MAX: Final = 64  # a table has no more keys
INLINE_ROWS_MAX: Final = 500  # of a transaction that ends on the event loop
_COURTESY_S: Final = 1.0  # how long a transaction lets waiting DDL go first
UNPLANNED: Final = sys.maxsize
_RUN_ROWS_MIN: Final = 8  # fewer changes are cheaper to lock one by one
_TABLE: Final = itemgetter(0)
_KEY: Final = itemgetter(1)
_OLD: Final = itemgetter(2)

RowLocks = tuple[tuple[Footprint, list[Hashable], bool], ...]
"""Keys by table, with whether their locks are shared."""


class LockHolder:
    """The state of a transaction. One thread uses it at a time; others change its locks and its wait under the mutex.

    counters    the next AUTO_INCREMENT values to store with the commit, by shard and table id
    granted     the locks that the running statement has got by waiting
    has_passed  it has taken over a lock from a commit that was not durable yet
    upserts     the running statement is an INSERT that may overwrite rows
    undos       counts its partial rollbacks
    wait        that of the last attempt, until the statement runs again
    """

    __slots__ = (
        "_claims", "_found", "_held", "granted", "upserts",
        "_courteous_until_s", "_kept", "_marks", "_planned", "_savepoints", "_searches", "statements", "changes",
        "counters", "engine", "footprints", "has_passed", "has_views", "is_alone", "lock_wait_timeout_s", "reads_latest",
        "snapshot", "stale", "state", "terms", "undos", "wait", "waiters", "watch",
    )  # fmt: skip

    def __init__(self, engine: EngineParts, terms: TransactionOptions) -> None:
        self.engine = engine
        self.terms = terms
        self.watch = terms.watch
        self.is_alone = terms.alone
        self.lock_wait_timeout_s = terms.lock_wait_timeout_s
        self.reads_latest = terms.isolation <= READ_COMMITTED
        self.state = OPEN
        self.changes = Changes()
        self.counters: dict[tuple[ShardParts, int], int] = {}
        self.footprints: dict[Table, Footprint] = {}
        self.snapshot: Snapshot | None = None
        self.stale: StaleReads | None = None
        self.wait: Wait | None = None
        self.waiters: list[Wait] = []
        self.has_passed = self.has_views = False
        self.undos = self._kept = 0
        self._searches: list[list[Range]] = []  # each locked range's list; the first `_kept` are of finished statements
        self._marks: list[int] = []  # the number of changes before each running statement
        self._savepoints: dict[str, int] = {}
        self.statements: dict[int, Any] = {}
        self._planned = UNPLANNED  # `Engine.definitions` when the running statement's plan was checked
        self._courteous_until_s = 0.0
        self._claims: tuple[Hashable, ...] = ()
        self._found: RowLocks = ()  # see `lock_found`
        self.granted: RowLocks = ()
        # On several shards: how many rows it had locked before the running statement, and what was granted by then.
        self._held: tuple[dict[Footprint, int], RowLocks] | None = None
        self.upserts = False

    @property
    def is_committing(self) -> bool:
        return self.state is State.COMMITTING

    @property
    def has_written(self) -> bool:
        return bool(self.changes.tail or self.changes.spilled)

    @property
    def weight(self) -> int:
        if self.is_alone:
            return 0
        changes = sum([len(each.changes) + each.is_whole * len(self.changes) for each in self.footprints.values()])
        return changes + len({table.name for table in self.footprints})

    def has_read(self, tables: Collection[str]) -> bool:
        return self.stale is not None and self.stale.has_read(tables)

    def stop_waiting(self) -> None:
        wait, self.wait = self.wait, None
        if wait is not None:
            self.engine.waits.end(wait, "LOCK_WAIT_TIMEOUT")

    # -- locks, which require the latch and the mutex

    def footprint(self, table: Table) -> Footprint:
        mine = self.footprints.get(table)
        if mine is None:
            mine = self.footprints[table] = table.users[self] = Footprint(table, self)
            self.engine.open[self] = None
        return mine

    def _enter(self, table: Table, *, shared: bool = False) -> Footprint:
        """Become a user of a table, whose definition then stays as it is."""
        if self.snapshot is not None and table.name in self.snapshot.unreadable:
            raise error("TABLE_DEF_CHANGED")
        if table.redefined_at > self._planned:
            self._plan_again()
        if self.engine.wanted:
            if not shared and self._holds_up_ddl(table.name):
                raise error("LOCK_DEADLOCK")
            self._let_ddl_go_first((table.name,))
        return self.footprint(table)

    def _holds_up_ddl(self, name: str) -> bool:
        """Return whether DDL waits for it as a mere reader of this table. As in MariaDB, its write would wait for the DDL."""
        is_wanted = any(name in ddl.replaced for ddl in self.engine.wanted)
        return is_wanted and self.has_read((name,)) and not any(table.name == name for table in self.footprints)

    def _plan_again(self) -> NoReturn:
        self._planned = UNPLANNED
        raise PlanOutdated

    def _let_ddl_go_first(self, tables: Collection[str]) -> None:
        """Queue briefly behind DDL that waits for the users of a table. Otherwise there might always be another user."""
        with self.engine.mutex:
            for ddl, wanted in self.engine.wanted.items():
                if wanted.isdisjoint(tables) or self.has_read(wanted) or any(table.name in wanted for table in self.footprints):
                    continue
                now_s = time.monotonic()
                self._courteous_until_s = self._courteous_until_s or now_s + _COURTESY_S
                if now_s < self._courteous_until_s and not self.has_written_in_statement:
                    left_s = self._courteous_until_s - now_s
                    raise MustWait(self.engine.waits.begin(self, Blocked(None, (ddl,)), left_s, self.watch, is_courtesy=True))

    @property
    def has_written_in_statement(self) -> bool:
        return bool(self._marks) and len(self.changes) > self._marks[0] + INLINE_ROWS_MAX

    def wait_for(self, blocked: Blocked, timeout_s: float | None = None) -> NoReturn:
        """Raise MustWait, or error 1205 or 1213. The caller undoes the statement, which will lock its searches again."""
        waits = self.engine.waits
        timeout_s = self.lock_wait_timeout_s if timeout_s is None else timeout_s
        if timeout_s <= 0:
            raise error("LOCK_WAIT_TIMEOUT")
        self._drop_searches()
        self._drop_claims()
        found, self._found = self._found, ()
        self._unlock(found)
        wait = waits.begin(self, blocked, timeout_s, self.watch)
        while wait.is_waiting and not wait.gives_way and (cycle := waits.cycle(self, wait.blocked)):
            if any(isinstance(each, LockHolder) and each._gives_back() for each in cycle):
                continue
            pairs = zip(cycle, (*cycle[1:], self), strict=True)
            if any(isinstance(holder, LockHolder) and holder._will_free(each.wait.blocked) for each, holder in pairs):
                waits.end(wait)  # it tries again
                break
            victim = min(cycle, key=lambda each: each.weight)
            victim = self if self.is_alone or not isinstance(victim, LockHolder) else victim
            assert victim.wait is not None
            if victim.is_alone:  # it starts again anyway, so it gives way without an error
                victim.wait.gives_way = True
                victim._give_way()
            elif victim is self:
                self.stop_waiting()
                raise error("LOCK_DEADLOCK")
            else:
                waits.end(victim.wait, "LOCK_DEADLOCK")
        raise MustWait(wait)

    def _taken_by_shard(self) -> RowLocks:
        """Return the rows that the running statement has locked shard by shard, and so not in the order of their keys.

        It frees them if it must start again, and also granted rows that it has changed and must give back. Requires the mutex."""
        if (held := self._held) is None:
            return ()
        (counts, earlier), kept = held, {(mine, key) for mine, keys, _ in self.granted for key in keys}
        new = [(mine, islice(mine.rows, counts.get(mine, 0), None), False) for mine in self.footprints.values()]
        return tuple(
            [(mine, [key for key in keys if (mine, key) not in kept], shared) for mine, keys, shared in (*new, *earlier)]
        )

    def _will_free(self, blocked: Blocked) -> bool:
        return any(mine.table is blocked.table and blocked.key in keys for mine, keys, _ in self._taken_by_shard())

    def _gives_back(self) -> bool:
        """Free the rows that the waiting statement has got by earlier waits, and return whether there were any."""
        granted, self.granted = self.granted, ()
        self._unlock(granted)
        return bool(granted)

    def _give_way(self) -> None:
        if self.wait is not None and self.wait.gives_way and self.is_alone and not self.has_written:
            self._unlock_rows()

    def _unlock_rows(self) -> None:
        for mine in self.footprints.values():
            mine.rows, mine.shares, mine.is_whole, mine.wanted = {}, set(), False, None
            mine.entries.clear()
        self.engine.waits.serve(self)

    def _drop_searches(self) -> None:
        searches = self._searches
        if len(searches) > self._kept:
            while len(searches) > self._kept:
                searches.pop().pop()
            if self.waiters:
                self.engine.waits.serve(self)

    def lock_range(self, table: Table, wanted: Range, *, shared: bool, keeps: bool = True, entry: Picker | None = None) -> None:
        """Take step 1 for one search. Unless it `keeps` the range, it gets no lock, and only waits for changes of the `entry`."""
        mine = self.footprints.get(table) or self._enter(table, shared=shared)
        if self.engine.moved_at > self._planned:
            self._plan_again()
        if len(table.users) > 1:
            blocked = table.blocks_search(self, wanted, entry, shared=shared)
            if blocked is None and shared and keeps:
                blocked = _locked_row_in(table, [each for each in table.others(self) if each is not mine], wanted)
            if blocked is not None:
                self.wait_for(blocked if keeps else blocked.without_turn())
        if keeps and not mine.is_whole:
            mine.keep(wanted if len(self._searches) < _SEARCHES_MAX else all_rows(), self._searches)

    def lock_rows(self, table: Table, keys: Iterable[Hashable], *, shared: bool, waits_in_turn: bool = True) -> None:
        """Lock rows, or other keys of a table. Unless it `waits_in_turn`, the waiter does not get the lock but tries again."""
        mine = self.footprints.get(table) or self._enter(table, shared=shared)
        for key in keys:
            if key in mine.rows or shared and key in mine.shares:
                continue
            if others := rivals(table.users, mine, key, False):
                if (blocked := table.blocks_row(table.others(self, others), mine, key, shared=shared)) is not None:
                    self.wait_for(blocked if waits_in_turn else blocked.without_turn())
            if mine.is_whole:
                continue
            if not shared:
                mine.rows.setdefault(key)
                if len(mine.rows) > LOCKS_MAX + len(mine.changes):
                    mine.become_whole()
            elif len(mine.shares) < LOCKS_MAX:
                mine.shares.add(key)
            elif key not in mine.shares:
                mine.keep(all_rows(), [])

    def await_rows(self, table: Table, keys: Sequence[Hashable], *, shared: bool) -> None:
        """Wait until these rows could be locked."""
        mine = self.footprints.get(table) or self._enter(table, shared=shared)
        for key in keys:
            if holders := [each.owner for each in table.others(self) if each is not mine and each.holds(key, shared=shared)]:
                self.wait_for(Blocked(table, holders, key, shared).without_turn())

    def share_key(self, table: Table, rowid: int, columns: tuple[str, ...], *, waits_in_turn: bool = True) -> None:
        """Share-lock a row that a check has found by these columns; only its entry, if they are a secondary unique key."""
        if columns in table.shape.secondary:
            self.lock_entry(table, rowid, columns, table.picker(columns))
        else:
            self.lock_rows(table, (rowid,), shared=True, waits_in_turn=waits_in_turn)

    def lock_entry(self, table: Table, key: int, columns: tuple[str, ...], entry: Picker) -> None:
        """Keep a row that was found by these columns from being deleted, and the values of `entry` from being changed."""
        mine = self.footprints.get(table) or self._enter(table, shared=True)
        if (blocked := table.blocks_entry(self, key, entry)) is not None:
            self.wait_for(blocked)
        if len(mine.entries) >= _ENTRIES_MAX:
            self.lock_rows(table, (key,), shared=True, waits_in_turn=False)
        elif entry not in mine.entries.get(key, ()):
            if columns in table.shape.secondary and (row := table.shard.image.row(table, key)) is not None:
                self.lock_rows(table, (table.index_key(columns, table.picker(columns)(row)),), shared=True, waits_in_turn=False)
            mine.entries.setdefault(key, set()).add(entry)

    def lock_found(self, table: Table, keys: Sequence[Hashable], *, shared: bool) -> None:
        """Lock rows that a search has found. A statement that waits frees them: it has not locked them in the order of their
        keys, on which applications rely to avoid deadlocks."""
        if len(self._found) < _FOUND_LISTS_MAX:
            mine = self.footprints.get(table) or self._enter(table, shared=shared)
            held = mine.shares if shared else mine.rows
            self._found += ((mine, [key for key in keys if key not in held], shared),)
        self.lock_rows(table, keys, shared=shared)

    def _unlock(self, locks: RowLocks) -> None:
        for mine, keys, shared in locks:
            for key in keys:
                if shared:
                    mine.shares.discard(key)
                elif mine.rows.get(key, ()) is None:
                    del mine.rows[key]
        if locks and self.waiters:
            self.engine.waits.serve(self)

    def claim_values(self, table: Table, values: Iterable[Hashable]) -> None:
        """Reserve unique values on all shards, from their lookup until their row is written or the statement waits."""
        if table not in self.footprints:
            self._enter(table)
        claims = self.engine.claims
        for value in values:
            holder = claims.get(key := (table.name, value))
            if holder is None:
                claims[key] = self
                self._claims += (key,)
            elif holder is not self:
                self.wait_for(Blocked(table, (holder,), lasts=partial(contains, claims, key)))
        if len(self._claims) > 2 * _CLAIMS_OF_ROW_MAX:
            self._drop_claims(len(self._claims) - _CLAIMS_OF_ROW_MAX)

    def _drop_claims(self, count: int | None = None) -> None:
        dropped = self._claims[:count]
        self._claims = self._claims[len(dropped) :]
        for key in dropped:
            del self.engine.claims[key]
        if dropped and self.waiters:
            self.engine.waits.serve(self)

    def lock_table(self, table: Table) -> None:
        mine = self.footprints.get(table) or self._enter(table)
        if others := [each for each in table.others(self) if each is not mine and each.has_locks()]:
            self.wait_for(Blocked(table, [each.owner for each in others], lasts=others[0].has_locks))
        mine.become_whole()

    def lock_changes(self, changes: list[Change]) -> None:
        """Take step 3 for changed rows."""
        if self.engine.moved_at > self._planned:
            self._plan_again()
        if len(changes) > _RUN_ROWS_MIN and self._locks_at_once(changes):
            return
        known: Table | None = None
        for change in changes:
            table, key, old, new = change
            if table is not known:
                known, mine = table, self.footprints.get(table) or self._enter(table)
            if others := rivals(table.users, mine, key, True):
                if (blocked := table.blocks_change(table.others(self, others), mine, change)) is not None:
                    self.wait_for(blocked)
            is_first = mine.rows.get(key) is None
            if old is not None:
                if new is None or table.shape.key_columns(old) != table.shape.key_columns(new):
                    mine.frees = table.shape.unique_keys != ()  # the row's lock covers its rowid
                if table.children and (new is None or table.referred(old) != table.referred(new)):
                    for reference in table.children:
                        if new is None or (pick := table.picker(reference.columns))(old) != pick(new) or not reference.columns:
                            self.await_related(table, reference, old)
                if is_first and self.snapshot is not None and table.last_commit > self.snapshot.position:
                    self.must_be_fresh(table, key, old)
            if not mine.is_whole:
                mine.changes.append(change)
                if is_first:
                    mine.rows[key] = change

    def _locks_at_once(self, changes: list[Change]) -> bool:
        """Do `lock_changes` if all are of one table and none needs a test, and return whether that is so."""
        table = changes[0][0]
        if len(table.users) > (self in table.users) or countOf(map(_TABLE, changes), table) < len(changes):
            return False
        mine = self.footprints.get(table) or self._enter(table)
        if any(map(_OLD, changes)):
            if not mine.is_whole or table.children or self.snapshot is not None and table.last_commit > self.snapshot.position:
                return False
            mine.frees = table.shape.unique_keys != ()
        elif not mine.is_whole:
            rows = dict(zip(map(_KEY, changes), changes, strict=True))
            if not mine.rows.keys().isdisjoint(rows.keys()):
                return False
            mine.changes += changes
            mine.rows |= rows
        return True

    def await_related(self, table: Table, reference: Reference, row: Row) -> None:
        """Wait for uncommitted changes of the rows that a foreign key relates to this one."""
        other = table.shard.tables.get(reference.other)
        if other is not None and len(other.users) > (self in other.users):
            wanted = other.with_values(reference.other_columns, (table.picker(reference.columns)(row),))
            entry = other.picker(reference.other_columns) if reference.other_columns else None
            if (blocked := other.blocks_search(self, wanted, entry, shared=True)) is not None:
                self.wait_for(blocked.without_turn())

    def must_be_fresh(self, table: Table, key: Hashable, latest: Callable[[], Row | None] | Row) -> None:
        if self.stale is None or (table.name, key) in self.stale.refreshed and len(self.engine.shards) == 1:
            return
        is_checked = self.terms.checks_writes is not None and self.terms.checks_writes()
        if self.stale.refuses(table, key, latest, checks=is_checked, upserts=self.upserts):
            raise error("SNAPSHOT_CONFLICT")

    def lock_matched(self, table: Table, rowid: int) -> None:
        """Lock a row that an UPDATE has left as it is. Its new values may still rest on a stale read."""
        self.lock_rows(table, (rowid,), shared=False)
        if self.snapshot is not None and table.last_commit > self.snapshot.position:
            if self.footprints[table].rows.get(rowid) is None:
                self.must_be_fresh(table, rowid, partial(table.shard.image.row, table, rowid))

    def spill(self) -> None:
        """Move the changes to a file, and lock the tables that have many of them as a whole."""
        self._lock_whole(_LISTED_BYTES_MAX)
        self.changes.spill()

    def _lock_whole(self, bytes_max: int) -> None:
        with self.engine.mutex:
            for mine in self.footprints.values():
                if len(mine.changes) > _LISTED_ROWS_MAX or size_of_changes(mine.changes) > bytes_max:
                    mine.become_whole()


def _locked_row_in(table: Table, others: Sequence[Footprint], wanted: Range) -> Blocked | None:
    """Find a row of a range that another transaction has locked in order to change it. Sharing that would lead to a deadlock."""
    for other in others:
        if len(other.changes) < len(other.rows) <= _LOCKED_ROWS_TESTED_MAX:
            for key, change in other.rows.items():
                if change is None and type(key) is int and wanted.has(table.shard.image.row(table, key)):
                    return Blocked(table, (other.owner,), key, True)
    return None
