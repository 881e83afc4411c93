"""Reads that lock their rows: FOR UPDATE, FOR SHARE, and the checks of keys before a write."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from contextlib import closing
from functools import partial
from typing import Any

import apsw

from fauna.errors import STOPPED, SqlError, error
from fauna.ir.operations import Free
from fauna.result.packets import PacketForm, Packets
from fauna.shard.engine_errors import EngineError
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.searches import Params
from fauna.shard.shard import MatchCheck, Planned
from fauna.shard.sqlite import skip_locked
from fauna.shard.sqlite.compile.conditions import free
from fauna.shard.sqlite.fastpath_reader import PacketReader
from fauna.shard.sqlite.reader_pool import AnyRows
from fauna.shard.sqlite.transactions.locks import Table
from fauna.shard.sqlite.transactions.searching import BATCH_ROWS, Searching
from fauna.sqltypes import MustMove, Row


class LockingReads(Searching):
    __slots__ = ()

    def lock_query(
        self, statement: Planned, params: Params, *, match: MatchCheck | None = None, inline: bool, shared: bool = False,
        refreshes: bool = False,
    ) -> AnyRows:  # fmt: skip
        transaction, searches = self.branch, statement.searches()
        if match is None and not shared:  # its rows cannot be named
            self.lock_tables(statement.tables, inline=inline)
            for name in statement.tables if refreshes else ():
                self._refresh(name, (None,))
        matches = [] if match is None else [_by_number(each) for each in (match, *match.also)]
        if match is not None and match.skips_locked:
            return self._locked(inline, partial(self._lock_free, statement, params, matches, shared, inline, refreshes))
        if match is not None and match.looks:
            matches = []
        is_brief = not (statement.calls or statement.reads_past) and (inline or statement.is_pure)
        self._enter(inline)
        try:
            # One row that is locked by its unique key needs no search.
            by_key = len(searches) == len(matches) == 1 and searches[0].is_unique
            if by_key and is_brief and searches[0].is_secondary:
                found = self._reads.in_image(matches[0].sql, matches[0].params, transaction.watch, False)
                if found is not None and found.rows:
                    self._lock_index_key(searches[0], params, shared)
            if not (by_key and is_brief and self._lock_few(matches[0], shared, refreshes, False)):
                self._lock_searches(searches, params, shared=shared or not matches)
                if is_brief:
                    counts = [self._lock_few(each, shared, refreshes, inline) for each in matches]
                    matches = [each for each, count in zip(matches, counts, strict=True) if count is None]
                    if match is not None and not match.chosen and counts in ([], [0]):
                        self._lock_visited(searches, params, shared=shared or not counts, is_empty=bool(counts), writes=False)
            else:
                matches = []
            if is_brief and not matches and (rows := self._reads.in_image(statement.sql, params, transaction.watch, inline)):
                return rows
        except SqlError as problem:
            raise transaction.failure(problem) from None
        finally:
            self._latch.release()
        for each in matches:
            with closing(self._latest(each.sql, each.params, statement.tables or (each.table,), inline)) as many:
                while batch := many.fetch(BATCH_ROWS):
                    self._locked(inline, partial(self._lock_found, each.table, batch, shared, refreshes))
        return self._latest(statement.sql, params, statement.tables, inline)

    def lock_by_key(
        self, statement: Planned, find: str, params: Params, form: PacketForm | None, *, inline: bool, shared: bool
    ) -> Packets | list[Row] | None:
        """Do `lock_query` for a pure query with one unique search, whose rowid `find` selects with the same parameters.

        Return the row as packets in `form`, or else in a list. None means that `lock_query` must do it."""
        transaction, image = self.branch, self._image
        self._enter(inline)
        try:
            handle, name = image.handle, statement.tables[0]
            if image.depth:
                return None
            handle.guard.start(transaction.watch, inline=inline)
            rowids = handle.in_c.rows(find, params)
            if not rowids:
                return None
            table = image.tables.get(name) or image.table(name)
            if table.shape.secondary and (search := statement.searches()[0]).is_secondary:
                self._lock_index_key(search, params, shared)
            with self._mutex:
                transaction.lock_rows(table, rowids[0], shared=shared)
            if transaction.stale is not None:
                transaction.stale.refreshed.add((name, rowids[0][0]))
            in_c: PacketReader = handle.in_c
            return in_c.rows(statement.sql, params) if form is None else in_c.packets(statement.sql, params, form)
        except apsw.Error, EngineError, MustMove:
            return None
        except SqlError as problem:
            if transaction.wait is None and problem.errno not in (*STOPPED, 1205, 1213):
                return None  # it may be due to an uncommitted row
            raise transaction.failure(problem) from None
        finally:
            self._latch.release()

    def _latest(self, sql: str, params: Params, tables: Collection[str], inline: bool) -> AnyRows:
        """Read rows that locked searches cover, without the latch."""
        return self._reads.on_file(sql, params, tables, self.branch, None, self.branch.watch, inline)

    def _lock_few(self, match: MatchCheck, shared: bool, refreshes: bool, inline: bool) -> int | None:
        """Lock the rows that a short query finds in the image, and return their number; None if it is long."""
        found = self._reads.in_image(match.sql, match.params, self.branch.watch, inline)
        if found is not None and found.rows:
            self._lock_found(match.table, found.rows, shared, refreshes)
        return None if found is None else len(found.rows)

    def _lock_found(self, name: str, rows: Sequence[Row], shared: bool, refreshes: bool) -> None:
        table, rowids = self._image.tables.get(name) or self._image.table(name), [row[0] for row in rows if row[0] is not None]
        with self._mutex:
            self.branch.lock_found(table, rowids, shared=shared)
        if refreshes and self.branch.stale is not None:
            self._refresh(name, (None,) if self.branch.footprints[table].is_whole else rowids)

    def _refresh(self, table: str, rowids: Iterable[Hashable]) -> None:
        stale = self.branch.stale
        if stale is not None:
            stale.refreshed.update([(table, rowid) for rowid in rowids])

    def _lock_free(
        self, statement: Planned, params: Params, matches: Sequence[MatchCheck], shared: bool, inline: bool, refreshes: bool
    ) -> MemoryRows:
        """Lock and read the matching rows that no other transaction holds, for SKIP LOCKED.

        If a table that it does not lock has uncommitted rows, it reads the latest commit instead of waiting for them."""
        transaction, image, skipped = self.branch, self._image, {each.table for each in matches}
        others = [search for search in statement.searches() if search.table not in skipped]
        read: Callable[[str, Params], list[Row]] = partial(self._unlimited, inline=inline)
        if statement.is_pure and self.would_wait(others, params, inline=inline):
            read = partial(self._all_latest, tables={*statement.tables, *skipped}, inline=inline)
            with self._mutex:
                for search in others:
                    transaction.await_rows(image.table(search.table), (), shared=True)  # keeps DDL out
        else:
            self._lock_searches(others, params, shared=True, keeps=False)
        locked: dict[str, list[Any] | None] = {}
        with self._mutex:
            for name in skipped:
                users = [each for each in image.table(name).users.values() if each.owner is not transaction]
                keys = [key for each in users for key in (*each.rows, *(() if shared else each.shares)) if type(key) is int]
                locked[name] = None if any(each.is_whole for each in users) else keys
        with skip_locked.all_but(lambda name: locked.get(name, ())):
            if matches[0].looks:
                return MemoryRows(read(statement.sql, params))
            found = [(each.table, read(each.sql, each.params)) for each in matches]
        taken: dict[str, set[Any]] = {name: set() for name in skipped}
        for name, rows in found:
            self._lock_found(name, rows, shared, refreshes)
            taken[name].update([row[0] for row in rows if row[0] is not None])
        with skip_locked.only(taken.__getitem__):
            return MemoryRows(read(statement.sql, params))

    def _all_latest(self, sql: str, params: Params, *, tables: Collection[str], inline: bool) -> list[Row]:
        with closing(self._latest(sql, params, tables, inline)) as rows:
            return list(rows)

    def finds(self, lookup: Planned, params: Params, claims: Sequence[Hashable] = (), *, inline: bool) -> bool:
        def work() -> bool:
            table = self._image.table(lookup.tables[0])
            with self._mutex:
                self.branch.claim_values(table, claims)
            return bool(self._first(table, lookup, params, inline))

        return self._locked(inline, work)

    def _first(self, table: Table, lookup: Planned, params: Params, inline: bool) -> list[Row]:
        """Wait for the changes that add or remove a row with a key, and return the first such row's rowid."""
        for search in lookup.searches():
            wanted, entry = table.range_of(search, params), table.picker(search.uses)
            with self._mutex:
                self.branch.lock_range(table, wanted, shared=True, keeps=False, entry=entry)
        return self._unlimited(lookup.sql, params, 1, inline=inline)

    def lock_first(self, lookup: Planned, params: Params, *, inline: bool) -> bool:
        def work() -> bool:
            table = self._image.table(lookup.tables[0])
            found = self._first(table, lookup, params, inline)
            with self._mutex:
                for row, search in zip(found, lookup.searches(), strict=False):
                    self.branch.lock_entry(table, row[0], search.columns, table.picker(search.uses))
            return bool(found)

        return self._locked(inline, work)

    def check_vacated(self, lookup: Planned, params: Params) -> None:
        transaction, snapshot = self.branch, self.branch.snapshot
        if snapshot is not None and self._shard.table(lookup.tables[0]).last_commit > snapshot.position:
            with closing(self._reads.query(lookup, params, transaction, snapshot, transaction.watch, False)) as rows:
                is_seen = bool(rows.fetch(1))
            if is_seen:  # its later reads would find the key on both shards
                raise transaction.failure(error("SNAPSHOT_CONFLICT")) from None


def _by_number(match: MatchCheck) -> MatchCheck:
    """Return a check for the chosen rows that exist here and, with SKIP LOCKED, are free."""
    if match.chosen is None:
        return match
    sql = f"SELECT rowid FROM {match.table} WHERE rowid IN (SELECT value FROM json_each(?1))"
    if match.skips_locked:
        sql += f" AND {free(Free(match.table), ('rowid',))}"
    return MatchCheck(sql, (json.dumps(sorted(match.chosen)),), match.table, match.skips_locked)
