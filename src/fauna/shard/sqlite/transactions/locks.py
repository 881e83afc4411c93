"""The locks of a table on one shard: which rows each open transaction has changed or locked, and what it has searched.

A change waits for the others who hold its row, or whose searches match its old or its new row; that is InnoDB's gap lock. A
search waits for the others whose uncommitted changes match it, where the old row plays the part of InnoDB's delete mark.
Searches do not conflict with each other. A check of a key locks only an *entry*: as with InnoDB's lock in a secondary index,
the row's other columns may still change. Everything here requires `Engine.mutex`, and testing a row also the latch.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Hashable, Iterator, Sequence
from functools import partial
from operator import contains
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from fauna.chain.encoding import text
from fauna.native.library import changes_with
from fauna.shard.searches import Params, Search, SideQuery
from fauna.shard.sqlite.shapes import UNKNOWN_KEY, KeyOf, Shape, comparable, values_at
from fauna.shard.sqlite.transactions.changes import Change
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

_SCANNED_MAX: Final = 32  # changes; more are hashed by the searched columns
_RANGES_MAX: Final = 256  # with the same key, or without one; more are replaced by one without further tests
_ALL_COLUMNS: Final = values_at(())

Picker = Callable[[Row], Any]
"""A function that picks some of a row's values."""


class Owner(Protocol):
    """A transaction, as far as its locks concern others; see `holder.LockHolder`."""

    is_alone: bool
    has_passed: bool
    waiters: list[Any]

    @property
    def is_committing(self) -> bool: ...


class Range:
    """The rows that a search matches for the parameters of one run: those whose `key_of` is in `keys` and that pass `tests`."""

    __slots__ = ("key_of", "keys", "tests")

    def __init__(self, key_of: KeyOf, keys: Collection[Hashable], tests: tuple[Callable[[Row], bool], ...] = ()) -> None:
        self.key_of = key_of
        self.keys = keys
        self.tests = tests

    def has(self, row: Row | None) -> bool:
        return row is not None and self.key_of(row) in self.keys and (not self.tests or all(test(row) for test in self.tests))


def alters(change: Change, entry: Picker | None) -> bool:
    """Return whether a change adds or removes a row, or alters these of its values. None stands for the whole row."""
    _, _, old, new = change
    return entry is None or old is None or new is None or entry(old) != entry(new)


def all_rows(*tests: Callable[[Row], bool]) -> Range:
    """Return the range of the rows that pass these tests."""
    return Range(_ALL_COLUMNS, ((),), tests)


class Blocked(NamedTuple):
    """A lock that others have. `key` is the row that the waiter should get when they are done; None if it only tries again.

    Such a waiter sleeps on while the holder is open and the cause `lasts`. A needless try could hide a deadlock."""

    table: Any  # None for a wait that concerns no table
    holders: Sequence[Any]
    key: Hashable = None
    shared: bool = False
    lasts: Callable[[], bool] = bool

    def without_turn(self) -> Blocked:
        """Return a wait for the same lock that only tries again."""
        table, holders, key, shared, _ = self
        if key is None:
            return self
        theirs = table.users[holders[0]]
        return Blocked(table, holders, lasts=lambda: theirs.holds(key, shared=shared) or theirs.wanted == key)


class Footprint:
    """What one transaction holds in one table.

    changes   its changes, unless it `is_whole`
    rows      the keys that it has locked exclusively, each with the change that took the lock, or None
    shares    the keys that it has share-locked
    entries   the rows that must stay, each with the values that must not change
    searches  its locked ranges, by their key function and key
    wanted    the key for whose exclusive lock it waits. New shared locks queue behind that
    frees     a change has removed the value of a unique key
    is_whole  it has the whole table, in place of single rows
    """

    __slots__ = ("_indexes", "changes", "entries", "frees", "is_whole", "owner", "rows", "searches", "shares", "table", "wanted")

    def __init__(self, table: Table, owner: Owner) -> None:
        self.table = table
        self.owner: Any = owner
        self.changes: list[Change] = []
        self.rows: dict[Hashable, Change | None] = {}
        self.shares: set[Hashable] = set()
        self.entries: dict[Hashable, set[Picker]] = {}
        self.searches: dict[KeyOf, dict[Hashable, list[Range]]] = {}
        self.wanted: Hashable = None
        self.frees = self.is_whole = False
        self._indexes: dict[KeyOf, tuple[list[int], dict[Hashable, list[Change]]]] | None = None

    def candidates(self, wanted: Range) -> list[Change]:
        """Return the changes whose old or new row has one of the range's keys."""
        changes, key_of, keys = self.changes, wanted.key_of, wanted.keys
        if len(changes) <= _SCANNED_MAX:
            return changes_with(changes, key_of, keys)
        if key_of is _ALL_COLUMNS:
            return changes
        self._indexes = self._indexes or {}
        count, index = self._indexes.setdefault(key_of, ([0], {}))
        for change in changes[count[0] :]:
            for key in {key_of(row) for row in change[2:] if row is not None}:
                index.setdefault(key, []).append(change)
        count[0] = len(changes)
        return [change for key in keys for change in index.get(key, ())]

    def searches_for(self, row: Row | None) -> Blocked | None:
        """Find a locked range that has this row."""
        if row is not None:
            for key_of, by_key in self.searches.items():
                for each in (ranges := by_key.get(key_of(row), ())):
                    if not each.tests or all(test(row) for test in each.tests):
                        return Blocked(self.table, (self.owner,), lasts=partial(contains, ranges, each))
        return None

    def has_locks(self) -> bool:
        searches = (ranges for by_key in self.searches.values() for ranges in by_key.values())
        return bool(self.is_whole or self.rows or self.shares or self.entries) or any(searches)

    def keep(self, locked: Range, kept: list[list[Range]]) -> None:
        """Lock a range. `kept` receives each list to which it is appended."""
        by_key = self.searches.setdefault(locked.key_of, {})
        for key in locked.keys:
            ranges = by_key.setdefault(key, [])
            if not ranges or ranges[-1].tests:
                ranges.append(locked if len(ranges) < _RANGES_MAX else Range(locked.key_of, (key,)))
                kept.append(ranges)

    def holds(self, key: Hashable, *, shared: bool) -> bool:
        """Return whether another transaction's lock of this key must wait."""
        return self.is_whole or key in self.rows or not shared and key in self.shares

    def take_back(self, change: Change) -> None:
        """Forget the latest change, which has been undone. As in InnoDB, only a new row's lock goes with it."""
        if self.changes and self.changes[-1] == change:
            self.changes.pop()
            self._indexes = None
            if self.rows.get(change[1]) == change:
                if change[2] is None:
                    del self.rows[change[1]]
                else:
                    self.rows[change[1]] = None

    def become_whole(self) -> None:
        self.is_whole = True
        self.changes, self.rows, self._indexes = [], {}, None


class Reference(NamedTuple):
    """A foreign key, seen from one of its tables: `columns` there equal `other_columns` of `other`.

    Both are empty if equal values are stored differently in the two."""

    columns: tuple[str, ...]
    other: str
    other_columns: tuple[str, ...]


class Table:
    """A table on one shard.

    users         the footprints of the transactions that have not ended, which includes commits that are not durable yet
    recent        for the commits that a snapshot must not see, oldest first: the position, and the footprint or, if the
                  changed rows are unknown, the names of the tables that were changed together
    referred      picks the values to which its children refer
    changed       about how many rows commits have changed since the statistics last looked
    last_commit   the position of the latest commit that changed it
    redefined_at  `Engine.definitions` after the latest DDL on it
    wanted_by     an exclusive transaction that waits for the users
    freed_rowid   the highest rowid that was deleted
    has_secondary_children  a foreign key refers to one of its secondary unique keys
    """

    __slots__ = (
        "_keys", "_pickers", "changed", "children", "encoded_name", "freed_rowid", "has_secondary_children",
        "is_logged", "is_sealed", "last_commit",
        "name", "parents", "recent", "referred", "redefined_at", "shape", "shard", "users", "wanted_by",
    )  # fmt: skip

    def __init__(self, shard: ShardParts, name: str) -> None:
        self.shard = shard
        self.name = name
        self.encoded_name = text(name)
        self.is_logged = not shard.settings.is_temporary(name)
        self.is_sealed = shard.settings.chain and shard.settings.is_sealed(name)
        self.users: dict[Owner, Footprint] = {}
        self.recent: deque[tuple[int, Footprint | frozenset[str]]] = deque()
        self.changed = self.last_commit = self.redefined_at = self.freed_rowid = 0
        self.wanted_by: Any = None
        self.shape: Shape
        self.parents: Sequence[Reference] = ()
        self.children: Sequence[Reference] = ()
        self.has_secondary_children = False
        self.referred: Picker = tuple
        self._keys: dict[tuple[str, ...], tuple[KeyOf, KeyOf | None]] = {}
        self._pickers: dict[Collection[str], Callable[[Row], Any]] = {}

    def define(self, shape: Shape) -> None:
        self.shape, self._keys, self._pickers = shape, {}, {}

    def relate(self, parents: Sequence[Reference], children: Sequence[Reference]) -> None:
        self.parents, self.children = parents, children
        self.has_secondary_children = any(each.columns in self.shape.secondary for each in children)
        columns = [each.columns for each in children]
        self.referred = self.picker(frozenset().union(*columns)) if all(columns) else tuple

    def picker(self, columns: Collection[str]) -> Callable[[Row], Any]:
        """Return the function that picks the values of these columns from a row."""
        found = self._pickers.get(columns)
        if found is None:
            positions = self.shape.positions
            found = self._pickers[columns] = values_at([positions[name] for name in columns if name in positions])
        return found

    def with_values(self, columns: tuple[str, ...], values: Sequence[tuple[Any, ...]]) -> Range:
        """Return the range of the rows that have one of these tuples of values in the columns."""
        found = self._keys.get(columns)
        if found is None:
            shape, equal_key = self.shape, self.shard.equal_key
            if not columns or not shape.positions.keys() >= {*columns}:
                return all_rows()
            positions = [shape.positions[name] for name in columns]
            collations = [shape.collations[at] for at in positions]
            fold = None if set(collations) == {"BINARY"} else comparable(range(len(columns)), collations, equal_key)
            found = self._keys[columns] = comparable(positions, collations, equal_key), fold
        key_of, fold = found
        keys = values if fold is None else [fold(each) for each in values]
        return Range(key_of, keys if len(keys) < 2 else set(keys))

    def index_key(self, columns: tuple[str, ...], values: Sequence[Any]) -> Hashable:
        """Return the lock key of a value in a secondary unique key. Those who find a row by that value lock it first."""
        return columns, *self.with_values(columns, (tuple(values),)).keys

    def range_of(self, search: Search, params: Params) -> Range:
        """Return the rows that a search matches, leaving its probe and its bound aside."""
        if search.virtual_key is not None and (known := self.shape.virtual_keys.get(search.virtual_key[0])) is not None:
            return Range(known[0], (known[1](tuple([params[at] for at in search.virtual_key[1]])), UNKNOWN_KEY))
        found = self.with_values(search.columns, (tuple([params[at] for at in search.places]),))
        if search.confirm is not None:
            found.tests = (self.test(search.confirm, params),)
        return found

    def test(self, query: SideQuery, params: Params, last: Row = ()) -> Callable[[Row], bool]:
        """Return the function that tests a row with this query. `last` follows the row's values."""
        return lambda row: self.shard.image.passes(query.sql, (*query.params(params), *self.picker(query.columns)(row), *last))

    # -- conflicts

    def others(self, owner: Owner, among: Collection[Footprint] | None = None) -> Collection[Footprint]:
        """Return the footprints, of all or `among` these, that `owner` must respect. They may include its own.

        A single statement passes commits that only wait for the disk, because its own reply comes after theirs."""
        among = self.users.values() if among is None else among
        if not owner.is_alone:
            return among
        respected = [each for each in among if not each.owner.is_committing or each.owner.waiters]
        owner.has_passed |= len(respected) < len(among)
        return respected

    def blocks_search(self, owner: Owner, wanted: Range, entry: Picker | None, *, shared: bool) -> Blocked | None:
        for other in self.others(owner):
            if other.owner is owner:
                continue
            if other.is_whole:
                return Blocked(self, (other.owner,), lasts=other.has_locks)
            if other.changes:
                for change in other.candidates(wanted):
                    if alters(change, entry) and (wanted.has(change[2]) or wanted.has(change[3])):
                        return Blocked(self, (other.owner,), change[1], shared)
        return None

    def blocks_entry(self, owner: Owner, key: Hashable, entry: Picker) -> Blocked | None:
        for other in self.others(owner):
            if other.owner is not owner and other.holds(key, shared=True):
                if other.is_whole or any(change[1] == key and alters(change, entry) for change in other.changes):
                    return Blocked(self, (other.owner,), key, True).without_turn()
        return None

    def blocks_row(self, others: Collection[Footprint], mine: Footprint, key: Hashable, *, shared: bool) -> Blocked | None:
        """Find the holders of a key that `mine` does not have yet. A shared lock also queues behind those who wait."""
        holders = [
            each.owner for each in others
            if (key in each.rows or each.is_whole or (each.wanted == key if shared else key in each.shares)) and each is not mine
        ]  # fmt: skip
        return Blocked(self, holders, key, shared) if holders else None

    def blocks_change(self, others: Collection[Footprint], mine: Footprint, change: Change) -> Blocked | None:
        _, key, old, new = change
        if key not in mine.rows and (blocked := self.blocks_row(others, mine, key, shared=False)) is not None:
            return blocked
        for other in others:
            if (other.searches or other.frees or other.entries) and other is not mine:
                if any(alters(change, entry) for entry in other.entries.get(key, ())):
                    return Blocked(self, (other.owner,), lasts=partial(contains, other.entries, key))
                if blocked := other.searches_for(old) or other.searches_for(new):
                    return blocked
                if other.frees and new is not None and (freed := self._freed(other, old, new)):
                    return Blocked(self, (other.owner,), freed[0][1]).without_turn()
        return None

    def _freed(self, other: Footprint, old: Row | None, new: Row) -> list[Change]:
        """Return changes of `other` whose rollback would need a value of a unique key that this row takes."""
        shape = self.shape
        if old is not None and shape.key_columns(old) == shape.key_columns(new):
            return []
        if shape.unique_keys is None:
            return other.changes
        for key_of in shape.unique_keys:
            if (key := key_of(new)) is UNKNOWN_KEY:
                return other.changes
            if None not in key and (found := other.candidates(Range(key_of, (key, UNKNOWN_KEY)))):
                return found
        return []

    def unseen(self, reader: Owner | None, position: int) -> Iterator[Footprint | frozenset[str]]:
        """Yield the changes of others that are in the image, but not in the state at this position."""
        for user, footprint in self.users.items():
            if user is not reader and (footprint.changes or footprint.is_whole):
                yield footprint
        for committed, changed in reversed(self.recent):
            if committed <= position:
                return
            yield changed
