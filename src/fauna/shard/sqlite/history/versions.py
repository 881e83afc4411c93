"""Row versions for time-travel queries, derived from the chain and stored in a file beside the shard's.

    h<id>_<k>   the row versions of t<id> while it had k stored columns: those columns, row_start, row_end
    h_<name>    the same for one of the engine's own tables
    fauna_layouts(name, columns, names, row_start, row_end)   the version tables and their periods
    fauna_schema(statement)                                   the DDL statements so far
    fauna_indexed(height, hash, time_us)                      the last indexed block
    fauna_subtrees(level, place, hash)                        cached subtrees of the Merkle tree over the blocks
    fauna_lost(name, until_us)                                dropped tables whose history expired or could not be rebuilt

A version is valid from row_start, the time of the commit that made it, until just before row_end, which is `CURRENT` if it
has not ended.

The file is rebuilt from the chain if it is lost or belongs to another chain. If a table's changes were pruned
(chain/pruning.py), its versions begin with its state after the last pruned change, which is found by undoing all later
changes to the current rows. If the table has been dropped since, its history up to then is lost, as `lost_until` reports.

Blocks are indexed when a query needs them and while the shard is idle. Commits never wait for that.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.catalog.sqlite.row_versions import CURRENT, Layout
from fauna.chain.encoding import (
    DELETE,
    INSERT,
    PRUNED,
    RESET,
    REWRITE,
    SCHEMA,
    UPDATE,
    Change,
    Header,
    Malformed,
    block_hash,
    decode_change,
)
from fauna.chain.packing import IN_PARTS
from fauna.shard.sqlite.chain.blocks import Block, BlockReader, rest_after
from fauna.shard.sqlite.connection import LARGE_BYTES, Configure
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.history.rows_as_of import rows_before_changes, touch_rows
from fauna.shard.sqlite.history.version_tables import VersionTables
from fauna.shard.sqlite.history.versions_file import CREATE, open_versions, versions_file
from fauna.shard.sqlite_files import engine_transaction
from fauna.sqltypes import Stored

_CATALOG: Final = "catalog_meta"
_CHANGES_AT_ONCE: Final = 5_000
_READ_AT_ONCE: Final = 1_000
_FORGOTTEN_AT_ONCE: Final = 10_000
_LATEST: Final = (1 << 63) - 1
_LAST_PRUNED: Final = "SELECT height FROM fauna_pruned WHERE name = ?1"


class Versions:
    """The row versions of one shard. Thread-safe; one thread works at a time."""

    def __init__(self, shard_file: Path, open_blocks: Callable[[], apsw.Connection], configure: Configure) -> None:
        """Open the row versions. `configure` registers the functions and collations that definitions use.

        `open_blocks` is called on first need, and returns a connection to the shard's file that this object then owns.
        """
        self.path = versions_file(shard_file)
        self._open_blocks = open_blocks
        self._lock = threading.Lock()
        self._blocks: BlockReader | None = None
        self._blocks_connection: apsw.Connection | None = None
        self._lost: dict[str, int] = {}
        self._connection = open_versions(self.path, configure)
        self._execute = self._connection.cursor().execute
        self._tables = VersionTables(self._connection, configure)
        self.height, self.time_us = 0, 0
        self.catalogs = 0
        """A counter that increases with each block that changes the catalog."""
        self._read_place()

    # -- queries

    def layouts(self, name: str) -> Sequence[Layout]:
        """Return a table's layouts up to the last indexed block, oldest first."""
        with self._lock:
            return tuple(self._tables.layouts.get(name, ()))

    def definitions(self, table: str) -> list[str]:
        """Return the statements that create a version table."""
        found = self.rows("SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?", (table,))
        return [str(statement) for (statement,) in found]

    def have_tables(self, layouts: Sequence[Layout], definitions: Callable[[str], Iterable[str]]) -> None:
        """Ensure that the version tables of these layouts exist, because queries name them on all shards.

        Those that predate this shard are created empty, from another shard's `definitions`.
        """
        wanted = [layout.table for layout in layouts]
        with self._lock:
            missing = [table for table in wanted if not self._connection.table_exists("main", table)]
        for table in missing:
            found = definitions(table)
            with self._lock:
                for statement in found:
                    self._connection.execute(statement.replace("CREATE TABLE", "CREATE TABLE IF NOT EXISTS", 1))

    def of_row(self, layout: Layout, key: Mapping[str, Stored]) -> list[tuple[Any, ...]]:
        """Return the versions of the row with this key that began under the layout: columns, row_start and row_end."""
        columns = ", ".join([f'"{name}"' for name in layout.columns])
        conditions = " AND ".join([f'"{name}" = ?' for name in key])
        sql = f"SELECT {columns}, row_start, row_end FROM {layout.table} WHERE {conditions} AND row_start >= ?"
        sql += " AND row_start < ?"
        return self.rows(sql, [*key.values(), layout.row_start, layout.row_end])

    def begun(self, name: str, time_us: int) -> Iterator[tuple[Layout, tuple[Any, ...]]]:
        """Yield the row versions that began with a DDL statement at this time, without their time spans."""
        # Each column that a statement adds begins a layout, and the last one has the rows.
        for layout in [each for each in self.layouts(name) if each.row_start == time_us][-1:]:
            sql = f"SELECT rowid, * FROM {layout.table} WHERE rowid > ? AND row_start = ? ORDER BY rowid LIMIT ?"
            found = self.rows(sql, (0, time_us, _READ_AT_ONCE))
            while found:
                for row in found:
                    yield layout, tuple(row[1:-2])
                found = self.rows(sql, (found[-1][0], time_us, _READ_AT_ONCE))

    def catch_up(self, height: int, *, stop: Callable[[], bool] = lambda: False) -> None:
        """Index the blocks up to `height`, polling `stop` between blocks."""
        while self.height < height and not stop():
            with self._lock:
                if self.height < height:
                    try:
                        self._take_in(height, stop)
                    except apsw.Error as raised:
                        raise translate(raised) from None

    def catch_up_to(self, time_us: int, stop: Callable[[], bool]) -> None:
        """Index the visible blocks committed at or before `time_us`."""
        if time_us > self.time_us:
            with self._lock:
                height = self._chain().height_at(time_us)
            self.catch_up(height, stop=stop)

    def define(self, statements: Iterable[tuple[str, int]]) -> None:
        """Apply (DDL statement, time) pairs without their blocks."""
        with self._lock, engine_transaction(self._connection):
            for statement, time_us in statements:
                self._tables.define(statement, time_us)

    def rows(self, sql: str, params: Sequence[Stored] = ()) -> list[tuple[Any, ...]]:
        """Run a query on this file."""
        with self._lock:
            return self._connection.execute(sql, tuple(params)).fetchall()

    def subtree(self, level: int, place: int) -> bytes | None:
        """Return a subtree of the Merkle tree over the blocks, if it is cached."""
        for (found,) in self.rows("SELECT hash FROM fauna_subtrees WHERE level = ? AND place = ?", (level, place)):
            return bytes(found)
        return None

    def keep_subtree(self, level: int, place: int, found: bytes) -> None:
        self.rows("INSERT OR REPLACE INTO fauna_subtrees VALUES (?, ?, ?)", (level, place, found))

    def lost_until(self, name: str) -> int:
        """Return the time before which the table's history expired or could not be rebuilt, or 0 if none is lost."""
        return self._lost.get(name, 0)

    def forget(self, name: str, until_us: int, *, stop: Callable[[], bool] = lambda: False) -> None:
        """Delete a table's row versions that ended at or before `until_us`, polling `stop` between transactions."""
        for layout in self.layouts(name) if until_us else ():
            after, more = 0, True
            while more and not stop():
                with self._lock:
                    after, more = self._forget_some(layout.table, after, until_us)

    def forget_if_dropped(self, name: str, until_us: int, stop: Callable[[], bool]) -> None:
        """Delete all row versions of a table that was dropped at or before `until_us`. Its changes must be pruned already."""
        layouts = self.layouts(name)
        if layouts and (dropped_us := layouts[-1].row_end) <= until_us:
            with self._lock:
                self._record_lost(name, dropped_us)
            self.forget(name, dropped_us, stop=stop)

    def _record_lost(self, name: str, dropped_us: int) -> None:
        self._lost[name] = dropped_us
        self._connection.execute("INSERT OR REPLACE INTO fauna_lost VALUES (?, ?)", (name, dropped_us))

    def _forget_some(self, table: str, after: int, until_us: int) -> tuple[int, bool]:
        """Delete one batch. Return the rowid to continue after, and whether to continue. Rows are in row_start order."""
        ends: list[Any] = self._connection.execute(
            f"SELECT rowid, row_start FROM {table} WHERE rowid > ? ORDER BY rowid LIMIT 1 OFFSET ?",
            (after, _FORGOTTEN_AT_ONCE - 1),
        ).fetchall()
        end, start = ends[0] if ends else (_LATEST, CURRENT)
        self._connection.execute(f"DELETE FROM {table} WHERE rowid > ? AND rowid <= ? AND row_end <= ?", (after, end, until_us))
        return int(end), int(start) < until_us

    def close(self) -> None:
        with self._lock:
            self._connection.close(True)
            self._tables.close()
            if self._blocks_connection is not None:
                self._blocks_connection.close(True)

    # -- opening

    def _read_place(self) -> None:
        height: Any
        time_us: Any
        height, found, time_us = self._connection.execute("SELECT height, hash, time_us FROM fauna_indexed").fetchall()[0]
        header = self._chain().header(int(height)) if height else None
        if height and (header is None or block_hash(header) != found):
            self._restart()
            return
        self.height, self.time_us = int(height), int(time_us)
        self._lost = {str(name): int(until) for name, until in self._connection.execute("SELECT name, until_us FROM fauna_lost")}
        self._tables.read_layouts()

    def _restart(self) -> None:
        """Empty a file that belongs to another chain. It is not removed, because other connections have it attached."""
        with engine_transaction(self._connection):
            for (name,) in self._connection.execute("SELECT name FROM sqlite_schema WHERE type = 'table'").fetchall():
                self._connection.execute(f'DROP TABLE "{name}"')
            for statement in CREATE:
                self._connection.execute(statement)
        self._tables.forget()
        self._lost = {}
        self.height = self.time_us = 0

    def _chain(self) -> BlockReader:
        if self._blocks is None:
            self._blocks_connection = self._open_blocks()
            self._blocks = BlockReader(self._blocks_connection)
        return self._blocks

    # -- indexing blocks

    def _take_in(self, height: int, stop: Callable[[], bool]) -> None:
        """Index some of the next blocks in one transaction."""
        try:
            with engine_transaction(self._connection):
                last, time_us = self._take_some(height, stop)
                self._connection.execute(
                    "UPDATE fauna_indexed SET height = ?, hash = ?, time_us = ?", (last.height, last.hash, time_us)
                )
        except BaseException:  # the cached state may now be ahead of the file
            self._tables.forget()
            self._read_place()
            raise
        self.height, self.time_us = last.height, time_us

    def _take_some(self, height: int, stop: Callable[[], bool]) -> tuple[Block, int]:
        """Index a batch, and return its last block and that block's time."""
        chain = self._chain()
        changes = time_us = 0
        last: Block | None = None
        for block in chain.blocks(self.height + 1, height):
            header = block.decoded()
            time_us = header.time_us
            once = block.payload != IN_PARTS and header.schema != header.height  # each row changes once
            pruned: set[str] = set()
            for encoded in chain.changes(block):
                rest_after(encoded)
                change = decode_change(encoded)
                rest_after(encoded)
                del encoded  # it may be large, and its rows are in `change`
                if change.kind == PRUNED:
                    pruned.add(change.table)
                else:
                    self._apply(change, time_us, once)
            for name in sorted(pruned):
                self._begin_after_pruned(name, header)
            changes += header.changes
            last = block
            if changes >= _CHANGES_AT_ONCE or stop():
                break
        if last is None:
            raise Malformed(f"block {self.height + 1} is not in the chain")
        return last, time_us

    def _apply(self, change: Change, time_us: int, once: bool) -> None:
        kind, tables = change.kind, self._tables
        if kind == SCHEMA:
            tables.define(change.statement, time_us)
            return
        if kind == RESET:
            for layout in tables.layouts.get(change.table, ()):
                ended = tables.target(layout)
                self._connection.execute(ended.forget_all, (time_us, CURRENT))
                self._connection.execute(ended.close_all, (time_us, CURRENT))
            return
        if change.table == _CATALOG:
            self.catalogs += 1
        target = tables.current.get(change.table) or tables.current_target(change.table)
        if target is None:
            return  # the table's creation was pruned from the chain
        execute = self._execute
        if kind == UPDATE or kind == DELETE:
            keys: list[Stored] = [change.key]
            if target.key_positions:
                before = change.row_before
                assert before is not None
                keys = [before[i] for i in target.key_positions]
                del before
            if not once:
                execute(target.forget, (time_us, CURRENT, *keys))
            execute(target.close, (time_us, CURRENT, *keys))
        if kind in (INSERT, UPDATE, REWRITE):
            after = change.row_after
            assert after is not None
            rest_after(change.after)
            execute(target.insert, (*after, time_us, CURRENT), can_cache=len(change.after) < LARGE_BYTES)

    # -- pruned changes

    def _begin_after_pruned(self, name: str, header: Header) -> None:
        """Start the table's versions with all of its rows, if this is the last block in which its changes are pruned."""
        assert self._blocks_connection is not None
        found = self._blocks_connection.execute(_LAST_PRUNED, (name,)).fetchall()
        if not found:
            raise Malformed(f"block {header.height} lacks changes of table {name}, but no pruning of that table is recorded")
        if int(found[0][0]) != header.height:  # type: ignore[arg-type]
            return
        layouts = self._tables.layouts.get(name, [])
        for table in {layout.table for layout in layouts}:
            self._connection.execute(f"DELETE FROM {table}")
        if not layouts or layouts[-1].row_end != CURRENT:
            return
        layout = layouts[-1]
        with engine_transaction(self._blocks_connection):  # the later blocks and the rows must be of one snapshot
            if dropped_us := touch_rows(self._chain(), self._connection, layout, header.height):
                self._record_lost(name, dropped_us)
                return
            rows = rows_before_changes(self._blocks_connection, self._connection, layout)
            self._connection.executemany(self._tables.target(layout).insert, ((*row, header.time_us, CURRENT) for row in rows))
