"""The comparison of definitions and checksums with the source's: at once for unverified objects, and in rounds for all tables."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Collection
from contextlib import closing
from itertools import chain
from typing import Final

from fauna.binlog.gtid import Position
from fauna.catalog.schema import Relation, Table, View
from fauna.ledger.applier import Applier
from fauna.ledger.corrections import correct
from fauna.ledger.definitions import CHANGED_MEANWHILE, Translator, has_same_layout, is_same
from fauna.ledger.refresh import copy_programs
from fauna.ledger.row_copy import checksum, source_batches
from fauna.ledger.source import Source
from fauna.ledger.state import Name, listed
from fauna.ledger.table_writer import TableForm
from fauna.ledger.target import Target
from fauna.link.exceptions import Error

log = logging.getLogger(__name__)
_ROUND_PAUSE_S: Final = 10.0
_PAUSE_FACTOR: Final = 50  # times the duration of a step, which limits the load on the source
_LOCK_PAUSE_S: Final = 600.0  # after a step that made the source's writers wait
_STEP_S: Final = 1.0
_STEP_TABLES_MAX: Final = 50
_CATCH_UP_MAX_S: Final = 5.0  # of a round, after which the source's snapshot would have to wait too long
_CATCH_UP_ROUNDS_MAX: Final = 5
_LOCK_WAIT_TIMEOUT: Final = 1205


class Comparison:
    """The comparisons of one connection. `catch_up` applies the binlog up to a position."""

    def __init__(self, source: Source, target: Target, applier: Applier, catch_up: Callable[[Position], None]) -> None:
        self._source, self._target, self._state = source, target, target.state
        self._applier, self._catch_up = applier, catch_up
        self._waiting: list[Name] = []  # the rest of the round, which goes on at `_due_s`
        self._rested_s, self._due_s = 0.0, time.monotonic() + _ROUND_PAUSE_S

    def all_tables(self) -> set[Name]:
        """Return the tables and sequences of both sides."""
        ours = [each for database in self._target.catalog.databases.values() for each in database.relations.values()]
        names = {(each.schema, each.name) for each in ours if not isinstance(each, View)}
        theirs = {name for name, listing in self._source.tables(self._state).items() if listing.kind != "VIEW"}
        return theirs | set(filter(self._state.follows, names))

    def step(self) -> None:
        """Compare some tables, if that is due."""
        began_s, target, locks = time.monotonic(), self._target, self._source.locks_taken
        if began_s < self._rested_s or not self._applier.overdue and began_s < self._due_s:
            return
        if (is_due := began_s >= self._due_s) and not self._waiting:
            self._waiting = sorted(self.all_tables())
            target.verified_us = {name: target.verified_us.get(name, self._state.verified_us) for name in self._waiting}
            self._state.verified_us = min(target.verified_us.values(), default=self._state.verified_us)
        names, tried = list(dict.fromkeys([*self._applier.overdue, *self._waiting * is_due])), set[Name]()
        try:
            tried = self.compare(names[:_STEP_TABLES_MAX], until_s=began_s + _STEP_S)
        except Error as problem:
            if problem.errno != _LOCK_WAIT_TIMEOUT or self._applier.group is not None:
                raise
            self._source.end_snapshot()
        self._waiting, ended_s = [name for name in self._waiting if name not in tried], time.monotonic()
        self._rested_s = ended_s + _PAUSE_FACTOR * (ended_s - began_s)
        if is_due:
            self._due_s = ended_s + (_LOCK_PAUSE_S if self._source.locks_taken > locks else _ROUND_PAUSE_S * (not self._waiting))

    def reach_snapshot(self, locked: Collection[Name] = ()) -> bool:
        """Begin a snapshot of the source, and bring the ledger to its position and time. Return whether that was possible."""
        source, state = self._source, self._state
        for _ in range(_CATCH_UP_ROUNDS_MAX):
            began_s = time.monotonic()
            self._catch_up(source.position())
            if time.monotonic() - began_s < _CATCH_UP_MAX_S:
                break
        position, time_us = source.begin_snapshot(source.tables(state), locked), source.now_us()
        self._catch_up(position)
        if position.lacks(state.position):  # a server sends a transaction shortly before it is visible
            source.end_snapshot()
            return False
        self._target.dating.wanted_us = time_us
        return True

    def compare(self, names: Collection[Name], *, until_s: float | None = None) -> set[Name]:
        """Compare objects, and return those that were tried. One that the source changes meanwhile gets no verdict.

        until_s  makes it a background comparison, which begins no table after this time"""
        source, target, state, applier = self._source, self._target, self._state, self._applier
        applier.defined.clear()
        tables = self._compare_definitions(names)
        applier.overdue -= set(names) - set(tables) - applier.defined
        if not tables or not self.reach_snapshot():
            return set(names) - set(tables)
        tried, differing, time_us = set(names) - set(tables), set[Name](), target.dating.upcoming_us
        for name in tables:
            tried.add(name)
            if name not in applier.defined | state.stale and isinstance(table := target.catalog.relation(*name), Table):
                if is_equal := self._has_equal_rows(TableForm(table)):
                    target.confirm(table, time_us)
                    applier.overdue.discard(name)
                    applier.unchecked.discard(name)
                elif is_equal is not None:
                    differing.add(name)
            if until_s is not None and time.monotonic() > until_s:
                break
        source.end_snapshot()
        if target.in_transaction:
            target.commit_state()
        if differing:
            applier.changed.clear()
            self._catch_up(source.position())
            # A snapshot does not cover a table without transactions. Unless it is in a gap, it can wait for a quiet moment.
            unsteady = {name for name in differing & applier.changed if (each := source.listing(name)) and each.needs_lock}
            self._mark_differing(differing - (unsteady - state.unverified) - applier.defined, "rows differ")
        return tried

    def _compare_definitions(self, names: Collection[Name]) -> list[Name]:
        """Correct what changes no values, and return the tables that then have the source's definitions."""
        source, target, state = self._source, self._target, self._state
        if databases := {name for name in names if not name[1]}:
            state.unverified -= databases - copy_programs(source, target, databases, log.warning)
            target.commit_state()
        translator = Translator(source, target)
        read = {name: translator.current(name) for name in names if name[1]}
        for note in [note for name in state.unverified if (each := read.get(name)) for note in each.notes]:
            log.warning("%s", note)
        self._catch_up(source.position())  # any DDL that these definitions already show is now in `defined`
        theirs = {name: each and each.relation for name, each in read.items() if name not in self._applier.defined | state.stale}
        wanted = {
            name: table for name, table in theirs.items()
            if isinstance(table, Table) and isinstance(ours := target.catalog.relation(*name), Table)
            if has_same_layout(ours, table) and not is_same(ours, table)
        }  # fmt: skip
        state.mark(wanted, target.catalog, stale=False)
        correct(target, wanted)
        differing = {name for name in theirs if not self._is_defined_as(name, theirs[name])}
        self._mark_differing(differing, "definition differs")
        if others := {name for name in theirs if not isinstance(theirs[name], Table)} & state.unverified:
            state.unverified -= others
            target.commit_state()
        return [name for name in theirs if isinstance(theirs[name], Table) and name not in state.stale]

    def _is_defined_as(self, name: Name, theirs: Relation | None) -> bool:
        ours = self._target.catalog.relation(*name)
        if theirs is not None:
            return is_same(ours, theirs)
        listing = self._source.listing(name)  # views are compared with their database
        return isinstance(ours, View | None) and (listing is None or listing.kind == "VIEW")

    def _has_equal_rows(self, form: TableForm) -> bool | None:
        try:
            theirs = checksum(chain.from_iterable(source_batches(self._source, form)))
        except Error as problem:
            if problem.errno not in (*CHANGED_MEANWHILE, _LOCK_WAIT_TIMEOUT):
                raise
            return None
        finally:
            self._source.release_tables()
        with closing(self._target.shard.autocommit_query(form.query, (), inline=False)) as rows:
            return checksum(row[:-1] for row in rows) == theirs

    def _mark_differing(self, names: set[Name], what: str) -> None:
        if names:
            log.warning("%s will be copied again: its %s from the source's", listed(names), what)
            self._target.mark_differing(names)
            self._target.commit_state()
