"""Where a query runs, so that it sees a snapshot or the latest commit, together with its own transaction's changes.

    the image       a short query, unless a change that it must not see matches its searches and alters a column that it uses
    the file        otherwise, if the file has its tables as it must see them
    a private view  otherwise: the file, with later commits undone and the transaction's changes applied

A reader waits for no transaction. Only opening a view waits for the file, which DDL may be writing.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import nullcontext
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.errors import error
from fauna.metrics.engine_counters import StatementStats
from fauna.result.packets import PacketForm, Packets
from fauna.shard.interrupt import Watch
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.searches import Params
from fauna.shard.shard import Planned
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.reader_pool import AnyRows, StreamRows, run_inline, run_streamed
from fauna.shard.sqlite.transactions.changes import Change
from fauna.shard.sqlite.transactions.image import Image
from fauna.shard.sqlite.transactions.locks import Table
from fauna.shard.sqlite.transactions.snapshots import Snapshot
from fauna.shard.sqlite.transactions.views import View, Views
from fauna.shard.sqlite.writer import take, take_soon
from fauna.shard.statement_thread import this_thread
from fauna.sqltypes import MustMove, Row

if TYPE_CHECKING:
    from fauna.shard.sqlite.fastpath_stream import PacketStream
    from fauna.shard.sqlite.parts import ShardParts, TransactionParts

LATEST: Final = sys.maxsize
_TESTED_MAX: Final = 48  # commits and rows that a query is tested against; with more, a view is cheaper
_REPLAYED_INLINE_MAX: Final = 2_000
_DEFINITIONS: Final = "SELECT sql FROM sqlite_schema WHERE tbl_name = ?1 AND sql IS NOT NULL AND type <> 'trigger' ORDER BY rowid"

Source = tuple[Handle, Callable[..., None], bool]
"""A connection, the function that gives it back, and whether other queries are running on it."""


def briefly[Found](handle: Handle, attempt: Callable[..., Found], *arguments: object) -> Found | None:
    """Try a query without effects under the limits of the event loop. Return None, leaving no trace, if it is too long."""
    context = getattr(this_thread, "context", None)
    warnings = context.warnings_count if context is not None else 0
    guard = handle.guard
    outer, held = guard.held_stats, list[StatementStats]()
    guard.held_stats = held
    try:
        return attempt(*arguments)
    except MustMove:
        held.clear()
        if context is not None:
            context.discard_warnings(warnings)
        return None
    finally:
        guard.held_stats = outer
        for stats in held:
            guard.worked(stats)


class Reads:
    """The queries of a shard. `reader` is the transaction whose changes they see; without a `snapshot` they see the latest."""

    def __init__(self, shard: ShardParts) -> None:
        self._shard = shard
        self._engine = shard.engine
        self._latch = shard.engine.latch
        self._image: Image = shard.image
        self._tables = shard.tables
        self._rows_max = shard.settings.inline_rows

    def query(
        self, statement: Planned, params: Params, reader: TransactionParts | None, snapshot: Snapshot | None, watch: Watch | None,
        inline: bool,
    ) -> AnyRows:  # fmt: skip
        if (inline or statement.is_pure) and self._enter_image(statement, params, reader, snapshot, not inline):
            try:
                rows = self.in_image(statement.sql, params, watch, inline)
            finally:
                self._latch.release()
            if rows is not None:
                return rows
        return self.on_file(statement.sql, params, statement.tables, reader, snapshot, watch, inline)

    def all_rows(self, statement: Planned, params: Params, watch: Watch | None) -> list[Row]:
        """Do `query` with fewer calls, off the event loop, for the only query of a statement outside a transaction."""
        image = self._image
        if statement.is_pure and self._enter_image(statement, params, None, None, True):
            is_long = False
            try:
                if not image.depth:
                    image.handle.guard.start(watch, inline=True)
                    rows: list[Row] | None = image.handle.in_c.rows(statement.sql, params)
                    if rows is not None:
                        return rows
            except MustMove, apsw.Error:
                image.handle.guard.forget_stats()
                this_thread.context.discard_warnings(0)
                is_long = True
            finally:
                self._latch.release()
            if is_long:
                return list(self.on_file(statement.sql, params, statement.tables, None, None, watch, False))
        return list(self.query(statement, params, None, None, watch, False))

    def in_image(self, sql: str, params: Params, watch: Watch | None, inline: bool) -> MemoryRows | None:
        """Run a short query in the image, under the latch. A long one raises MustMove if `inline`, and otherwise gives None."""
        image = self._image
        handle = image.handle
        saved = None
        if image.depth:
            handle.renew_cursor()
            saved = handle.guard.save()
        handle.guard.start(watch, inline=True)
        try:
            return (
                run_inline(handle, sql, params, self._rows_max, saved is None)
                if inline
                else briefly(handle, run_inline, handle, sql, params, self._rows_max, saved is None)
            )
        finally:
            if saved is not None:
                handle.guard.restore(saved)

    def on_file(
        self, sql: str, params: Params, tables: Collection[str] | None, reader: TransactionParts | None,
        snapshot: Snapshot | None,
        watch: Watch | None, inline: bool,
    ) -> AnyRows:  # fmt: skip
        """Run a query outside the image. With `tables` None it may read any."""
        handle, release, is_shared = self._source(tables, reader, snapshot, watch, inline)
        rows: AnyRows | None = None
        try:
            with handle.guard.suspended() if is_shared and inline else _NOTHING:
                handle.guard.start(watch, inline=inline)
                if inline:
                    rows = run_inline(handle, sql, params, self._rows_max)
                else:
                    rows = run_streamed(handle, sql, params, self._shard.settings.prefetch_rows, release)
            assert rows is not None
            return rows
        finally:
            if not isinstance(rows, StreamRows):
                release()

    def packets(
        self, statement: Planned, params: Params, form: PacketForm, reader: TransactionParts | None, snapshot: Snapshot | None,
        watch: Watch | None,
    ) -> Packets | None:  # fmt: skip
        if self._enter_image(statement, params, reader, snapshot):
            handle, release, is_shared = self._image.handle, self._latch.release, False
        else:
            handle, release, is_shared = self._source(statement.tables, reader, snapshot, watch, True)
        try:
            if is_shared:
                return None
            handle.guard.start(watch, inline=True)
            packets: Packets | None = handle.in_c.packets(statement.sql, params, form)
            return packets
        finally:
            release()

    def packet_source(
        self, statement: Planned, params: Params, form: PacketForm, reader: TransactionParts | None, snapshot: Snapshot | None,
        watch: Watch | None,
    ) -> PacketStream | None:  # fmt: skip
        from fauna.shard.sqlite.fastpath_stream import packet_stream

        if self._shard.file.is_far_behind:  # `query` answers a short one from the image
            return None
        handle, release, _ = self._source(statement.tables, reader, snapshot, watch, False)
        stream = None
        try:
            handle.guard.start(watch, inline=False)
            stream = packet_stream(handle, statement.sql, params, form, release)
            return stream
        finally:
            if stream is None:
                release()

    # -- the image

    def _enter_image(
        self, statement: Planned, params: Params, reader: TransactionParts | None, snapshot: Snapshot | None,
        may_pause: bool = False,
    ) -> bool:  # fmt: skip
        """Take the latch, if it is free or soon will be, and the image has what the query must see."""
        image, latch = self._image, self._latch
        if statement.calls or statement.reads_past or not (latch.acquire(False) or may_pause and take_soon(latch)):
            return False
        fits = False
        try:
            if image.is_open and image.connection.in_transaction or self._shard.open_image_to_read():
                position = LATEST if snapshot is None else -1 if snapshot.is_pinned else snapshot.position
                for name in statement.tables:
                    table = self._tables.get(name)
                    # In this order: a commit is in `last_commit` before it leaves `users`.
                    if table is not None and (len(table.users) > (reader in table.users) or table.last_commit > position):
                        fits = position >= 0 and not self._is_disturbed(statement, params, reader, position)
                        break
                else:
                    fits = position >= 0
            return fits
        finally:
            if not fits:
                latch.release()

    def _is_disturbed(self, statement: Planned, params: Params, reader: TransactionParts | None, position: int) -> bool:
        """Return whether the image has a change that the query must not see, and that may alter its result."""
        left = _TESTED_MAX
        with self._engine.mutex:
            for search in statement.searches():
                table, wanted = self._tables.get(search.table), None
                if table is None:
                    continue
                for changed in table.unseen(reader, position):
                    left -= 1
                    if left < 0 or isinstance(changed, frozenset) or changed.is_whole:
                        return True
                    if wanted is None:
                        wanted, used = table.range_of(search, params), table.picker(search.uses)
                    for _, _, old, new in changed.candidates(wanted):
                        if old is None or new is None or used(old) != used(new):
                            left -= 1
                            if left < 0 or not wanted.tests or wanted.has(old) or wanted.has(new):
                                return True
        return False

    # -- the file and its views

    def _source(
        self, names: Collection[str] | None, reader: TransactionParts | None, snapshot: Snapshot | None, watch: Watch | None,
        inline: bool,
    ) -> Source:  # fmt: skip
        shard, file = self._shard, self._shard.file
        if not inline and watch is not None and shard.draining.locked():
            if not (reader is not None and reader.footprints or self._image.depth):  # no writer waits for it
                take(shard.draining, watch, False)
                shard.draining.release()
        tables = [shard.table(name) for name in (list(self._tables) if names is None else names)]
        has_own = reader is not None and any(map(reader.has_changed, tables))
        if reader is not None and reader.has_passed:
            self._engine.sync_log()  # its writes may rest on commits that are not visible yet
        if not has_own and (snapshot is None or not _is_behind(snapshot, tables)):
            if names is None or any(table.last_commit > file.applied for table in tables):
                file.catch_up(watch=watch, inline=inline)
            if snapshot is None:
                return *shard.latest_reader(), False
            handle = shard.begin_reading()
            if not _is_behind(snapshot, tables):
                return handle, lambda *_: shard.end_reading(handle), False
            shard.end_reading(handle)
        if snapshot is not None and any(table.name in snapshot.unreadable for table in tables):
            raise error("TABLE_DEF_CHANGED")
        view = self._view(tables, reader, snapshot, watch, inline)
        try:
            self._prepare(view, tables, reader, snapshot, inline)
        except BaseException:
            shard.views.release(view)
            raise
        if is_shared := view.users > 2:
            view.handle.renew_cursor()
        return view.handle, lambda *_: shard.views.release(view), is_shared

    def _view(
        self, tables: list[Table], reader: TransactionParts | None, snapshot: Snapshot | None, watch: Watch | None, inline: bool
    ) -> View:
        views: Views = self._shard.views
        file = self._shard.file
        holder: Any = snapshot or reader
        view = views.use(holder)
        if view is not None:
            is_old = snapshot is None and (view.file_commits != file.commits or any(t.last_commit > view.base for t in tables))
            # An open result must not see later changes.
            is_busy = view.users > 2 and reader is not None and any(map(reader.has_changed, tables))
            if view.is_pinned or not (is_old or is_busy):
                return view
            views.release(view)
        with file.held(watch=watch, inline=inline):
            if views.pinned(holder) is not None and (view := views.use(holder)) is not None:
                return view
            file.apply(LATEST if snapshot is None else snapshot.position, inline=inline)
            holder.has_views = True
            return views.open(holder)

    def _prepare(
        self, view: View, tables: list[Table], reader: TransactionParts | None, snapshot: Snapshot | None, inline: bool
    ) -> None:
        """Bring these tables of a view to the state that the query must see."""
        count, undos = (len(reader.changes), reader.undos) if reader is not None else (0, view.undos)
        if view.undos != undos and view.tables:
            view.start_over()
        view.undos, ready = undos, view.tables
        new = frozenset([table for table in tables if table not in ready])
        own = [table for table in tables if reader is not None and reader.has_changed(table) and ready.get(table, 0) < count]
        limit = _REPLAYED_INLINE_MAX if inline else LATEST
        try:
            with view.handle.guard.suspended():
                for table in new:
                    self._have_temporary(view, table)
                if new and snapshot is not None:
                    undone = self._engine.recent.backward(snapshot.position, view.base, new)
                    view.rows.apply(_at_most(undone, limit), backward=True)
                for table in own:
                    assert reader is not None
                    changes = reader.changes.chunks(ready.get(table, 0), of=frozenset((table,)))
                    view.rows.apply(map(_replacing, _at_most(changes, limit)), forced=True)
        except BaseException as failed:  # noqa: BLE001 (it is raised again, translated)
            view.start_over()
            if view.is_pinned and isinstance(failed, (apsw.SQLError, LookupError)):
                raise error("TABLE_DEF_CHANGED") from None
            raise translate(failed) if isinstance(failed, apsw.Error) else failed from None
        ready.update(dict.fromkeys(tables, count))

    def _have_temporary(self, view: View, table: Table) -> None:
        """Create a temporary table that is newer than the view. Only the view's own transaction can have filled it."""
        connection = view.handle.connection
        if not table.is_logged and not connection.table_exists("main", table.name):
            for (sql,) in list(self._shard.autocommit_query(_DEFINITIONS, (table.name,), inline=False)):
                connection.execute(str(sql))


_NOTHING: Final = nullcontext()


def _is_behind(snapshot: Snapshot, tables: list[Table]) -> bool:
    return snapshot.is_pinned or any(table.last_commit > snapshot.position for table in tables)


def _at_most(chunks: Iterator[list[Change]], limit: int) -> Iterator[list[Change]]:
    for chunk in chunks:
        limit -= len(chunk)
        if limit < 0:
            raise MustMove
        yield chunk


def _replacing(changes: list[Change]) -> list[Change]:
    """Put a row back before it gives up a key. That removes its version in the snapshot, which may have another rowid."""
    replacing: list[Change] = []
    for change in changes:
        table, key, old, new = change
        if old is not None and (new is None or table.shape.key_columns(old) != table.shape.key_columns(new)):
            replacing.append((table, key, None, old))
        replacing.append(change)
    return replacing
