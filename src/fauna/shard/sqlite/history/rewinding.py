"""A table's rows as of a block: its present rows, with all later changes undone.

A row that no later block has changed is the present one. For any other row, its first later change tells what it was. The
temporary table `undone` collects those, for one key or for all. It stays with its connection, so a later query for the same
block reads only the commits in between.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from dataclasses import field
from typing import Final

from fauna import native
from fauna.chain.encoding import RESET
from fauna.nodes import mutable
from fauna.shard.sqlite.connection import LARGE_BYTES
from fauna.shard.sqlite.history.layouts import Layout
from fauna.shard.sqlite.history.reading import Pace, Reader, Readers, malformed

UNDONE: Final = "temp.undone"
"""The changed rows as they were, under their rowids. The columns of a row that did not exist are NULL."""
_LOOKUPS_MAX: Final = 8  # searches for single keys, which together cost about as much as collecting all keys
_SEEN_BYTES: Final = 4 << 20  # remembers 16 million consecutive keys
_CACHE_KIB: Final = 16 * 1024
_PACED_BYTES: Final = 1 << 18


class CannotRewind(Exception):
    """The later changes do not tell what the rows were: the table has been emptied, dropped or pruned."""


@mutable
class _Undone:
    """The content of a connection's `undone`: the rows of a version table as of block `base`.

    complete_to  it has every row that changed up to this block
    lookups      the number of searches for single keys
    searches     how often each combination of columns has been searched
    """

    table: str
    base: int
    complete_to: int
    lookups: int = 0
    searches: dict[tuple[str, ...], int] = field(default_factory=dict)


class Rewound:
    """A table's rows as of a block, in a snapshot of the shard's file. After an error, its reader cannot be reused."""

    def __init__(self, reader: Reader, layout: Layout, base: int) -> None:
        """Take the snapshot. Raise CannotRewind if it is clear already that the rows cannot be found."""
        self.reader, self.layout = reader, layout
        reader.connection.execute("BEGIN")
        self._head = reader.height()
        if not layout.rowid or not reader.connection.table_exists("main", layout.name) or reader.pruned(layout.name)[0] > base:
            raise CannotRewind
        if not _holds(reader.kept, layout, base):
            reader.kept = None
            reader.connection.execute(f"PRAGMA temp.cache_size = -{_CACHE_KIB}; DROP TABLE IF EXISTS {UNDONE}")
            reader.connection.execute(f"CREATE TABLE {UNDONE} (id INTEGER PRIMARY KEY, {', '.join(layout.declarations)}) STRICT")
            reader.kept = _Undone(layout.table, base, base)
        self._undone: _Undone = reader.kept

    @staticmethod
    def reader_for(readers: Readers, layout: Layout, base: int) -> Reader:
        """Take a reader, preferably one that has already undone these changes."""
        return readers.take(lambda kept: _holds(kept, layout, base))

    @property
    def is_complete(self) -> bool:
        return self._undone.complete_to >= self._head

    def undo_row(self, key: int, pace: Pace) -> None:
        """Make `sources` right for one rowid."""
        if self.is_complete or self.reader.rows(f"SELECT 1 FROM {UNDONE} WHERE id = ?", key):
            return
        self._undone.lookups += 1
        if self._undone.lookups > _LOOKUPS_MAX:
            self.undo_all(pace)
        else:
            self._scan(key, pace, None)

    def undo_all(self, pace: Pace, altered_at: Collection[int] | None = None) -> None:
        """Make `sources` right for all rows.

        With `altered_at`, a RESET is passed over. In those blocks it is followed by each row as it was, with added columns.
        """
        if not self.is_complete:
            blocks = self._head - self._undone.complete_to  # the rows of a single block rarely repeat
            self._scan(bytearray(_SEEN_BYTES if blocks > 1 else 16), pace, altered_at)
            self._undone.complete_to = self._head

    def sources(self) -> list[tuple[str, str]]:
        """Return the tables that together have the rows, each with the condition that selects them."""
        untouched = f"NOT EXISTS (SELECT 1 FROM {UNDONE} AS u WHERE u.id = v.rowid)"
        return [(f'main."{self.layout.name}"', untouched), (UNDONE, f'"{self.layout.rowid}" IS NOT NULL')]

    def expect_search(self, columns: tuple[str, ...]) -> None:
        """Index the undone rows by these columns if they are searched repeatedly."""
        searches = self._undone.searches
        searches[columns] = searches.get(columns, 0) + 1
        if searches[columns] == 2:
            names = ", ".join([f'"{name}"' for name in columns])
            self.reader.connection.execute(f'CREATE INDEX temp."undone_{"_".join(columns)}" ON undone ({names})')

    def _scan(self, which: int | bytearray, pace: Pace, altered_at: Collection[int] | None) -> None:
        name, width, first = self.layout.name, len(self.layout.columns), self._undone.complete_to + 1
        insert, rows_before = f"INSERT OR IGNORE INTO {UNDONE} VALUES (?{', ?' * width})", native.compiled().rows_before
        rewritten = unpaced = 0
        key = which if isinstance(which, int) else None
        for header, payload in self.reader.blocks.payloads_of((name,), first, self._head, key=key):
            at, size = 0, len(payload)
            while at < size:
                try:
                    rows, obstacle, at = rows_before(payload, at, name, width, which, header.height == rewritten)
                except ValueError:
                    raise malformed(header) from None
                if rows:
                    self.reader.connection.executemany(insert, rows, can_cache=size < 2 * LARGE_BYTES)
                    if isinstance(which, int):
                        return
                if obstacle and (obstacle != RESET or altered_at is None):
                    raise CannotRewind
                if obstacle and header.height in (altered_at or ()):
                    rewritten = header.height
            unpaced += size + 256
            if unpaced >= _PACED_BYTES:
                unpaced = 0
                pace((header.height - first) / (self._head - first + 1))


def can_rewind(readers: Readers, layout: Layout, base: int, pace: Pace) -> bool:
    """Return whether all of a table's rows can be rewound to a block. A pooled connection keeps the result."""
    with suppress(CannotRewind), readers.reading(lambda kept: _holds(kept, layout, base)) as reader:
        Rewound(reader, layout, base).undo_all(pace)
        return True
    return False


def _holds(kept: object, layout: Layout, base: int) -> bool:
    return isinstance(kept, _Undone) and (kept.table, kept.base) == (layout.table, base)
