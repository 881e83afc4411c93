"""What the open transaction has changed in tables that are sealed, as SQLite's pre-update hook shows it.

Beyond `sealer_rows_max` rows or `sealer_bytes_max` bytes it goes to a temporary file as it comes, and is not netted.
"""

from __future__ import annotations

import re
import time
from array import array
from collections.abc import Sequence
from typing import Any, Final

import apsw
from apsw import no_change

from fauna.chain.encoding import DELETE, INSERT, RESET, REWRITE, SCHEMA, UPDATE, encode_change, encode_row, encode_rows
from fauna.shard.spool import Spool
from fauna.shard.sqlite.chain.netting import CATALOG, CHANGED, INSERTED, UNSEEN, Image, encode_ddl, encode_row_change
from fauna.shard.sqlite.chain.rows_to_read import RowsToRead
from fauna.shard.sqlite.chain.sealed_tables import SealedTables
from fauna.shard.sqlite.connection import LARGE_BYTES
from fauna.shard.sqlite.full_text import is_index
from fauna.shard.sqlite.settings import EngineSettings

NOT_FETCHED: Final = object()
DDL: Final = re.compile(
    r"\s*(CREATE|DROP|ALTER) (?:UNIQUE |VIRTUAL )?(TABLE|INDEX|TRIGGER|VIEW)(?: IF (?:NOT )?EXISTS)? \"?(\w+)", re.ASCII
)


class Captured:
    """images     the changes, in order, as long as they are few
    size       how many bytes their rows had
    spool      where they are, encoded, when they are many
    defines    whether DDL is among those in there
    defining   DDL is running: rows that are inserted are old ones
    """

    def __init__(self, tables: SealedTables, to_read: RowsToRead, settings: EngineSettings) -> None:
        self._tables = tables
        self._to_read = to_read
        self._rows_max = settings.sealer_rows_max
        self._bytes_max = settings.sealer_bytes_max
        self.images: list[Image] = []
        self.size = 0
        self.spool: Spool | None = None
        self.defines = False
        self.defining = False
        self._offsets: array[int] = array("q")  # where in it each image begins that was in memory before, and where they end
        self._marks: dict[str, int] = {}

    def clear(self) -> None:
        """Nothing has changed yet."""
        if self.images or self.spool is not None:
            self.images = []
            self._drop_spool()
        to_read = self._to_read
        if to_read.unseen:
            to_read.clear()
        self.size = 0
        self.defines = False
        self._marks.clear()

    def capture(self, update: apsw.PreUpdate, table: str) -> Any:
        """The pre-update hook: a row of the table is about to change.

        Gives its new values as far as they were fetched, which costs: of an UPDATE those that change, and `no_change` for the
        others; None for a DELETE.  `NOT_FETCHED`: they were not."""
        name = self._tables.names.get(table)
        if name is None:
            name = self._tables.name(table)
        if not name:
            return NOT_FETCHED
        op = update.op
        before = after = b""
        new: Any = None
        try:
            if op == "UPDATE":
                kind = UPDATE
                new = update.update
                before, after = encode_rows(self._tables.true_old(table, update.old), new, no_change)
            elif op == "INSERT":
                kind = REWRITE if self.defining and table[0] == "t" else INSERT
                new = update.new
                after = encode_row(new)
            else:
                kind = DELETE
                before = encode_row(self._tables.true_old(table, update.old))
        except apsw.RangeError:  # SQLite miscounts the columns of a table that has VIRTUAL ones
            kind = UNSEEN
            new = NOT_FETCHED
            before = after = b"\x01" if self.defining else b""
        size = len(before) + len(after)
        self.size += size
        if size >= LARGE_BYTES:
            time.sleep(0)  # compiled code lets nobody else run by itself
        self._add((kind, table, update.rowid, update.rowid_new, before, after))
        return new

    def is_sealed(self, table: str) -> bool:
        return bool(self._tables.names.get(table) or self._tables.name(table))

    def capture_inserted(self, table: str, changes: bytes) -> None:
        """Rows that were inserted without the hook: their changes, as a payload has them."""
        self.size += len(changes)
        self._add((INSERTED, table, 0, 0, b"", changes))

    def plain_name(self, table: str) -> bytes:
        """The encoded name of a table whose rows are as the pre-update hook shows them; b"" for any other."""
        return self._tables.names.get(table, b"") if not self.defining and self._tables.is_plain_in_hook(table) else b""

    def capture_many(self, table: str, changes: bytes, first: int, last: int, *, ordered: bool) -> None:
        """Changes of rows, as a payload has them.  first, last: their rowids; ordered: each has a higher one than that before."""
        if changes:
            self.size += len(changes)
            self._add((CHANGED, table, first, last, b"" if ordered else b"\x01", changes))

    def add(self, images: Sequence[Image | None]) -> None:
        """Changes that the hook was not told of; None: one that is in no block."""
        for image in images:
            if image is not None:
                self.size += len(image[4]) + len(image[5])
                self._add(image)

    def define(self, sql: str) -> None:
        """A DDL statement has run."""
        found = DDL.match(sql)
        if found is None:
            return
        verb, what, name = found.groups()
        if not self._tables.is_lasting(name):
            return
        if what in ("TABLE", "TRIGGER"):
            self._tables.redefine(name)
        self._add((SCHEMA, sql, 0, 0, b"", b""))
        if what == "TABLE" and verb == "DROP" and not is_index(name):
            self._add((RESET, name, 0, 0, b"", b""))

    def _add(self, image: Image) -> None:
        if self.spool is not None:
            self._put_away(image)
            return
        self.images.append(image)
        if len(self.images) > self._rows_max or self.size > self._bytes_max:
            self._spill()

    # -- undoing

    @property
    def mark(self) -> int:
        """Where the transaction is now, for `cut_back`."""
        return len(self.images) if self.spool is None else len(self._offsets) + self.spool.size

    def cut_back(self, mark: int) -> None:
        """What came after the mark has been undone."""
        if self.spool is None:
            del self.images[mark:]
        else:
            spilled = len(self._offsets)
            self.spool.cut_back(self._offsets[mark] if mark < spilled else mark - spilled)

    def savepoint(self, name: str) -> None:
        self._marks[name] = self.mark

    def rollback_to(self, name: str) -> None:
        self.cut_back(self._marks[name])

    # -- many changes

    def _spill(self) -> None:
        """From here on they go to a file."""
        images, self.images = self.images, []
        spool = self.spool = Spool()
        offsets = self._offsets
        for image in images:
            offsets.append(spool.size)
            self._put_away(image)
        offsets.append(spool.size)

    def _put_away(self, image: Image) -> None:
        assert self.spool is not None
        kind, table, key, key_after, before, after = image
        if kind == UNSEEN:
            self._to_read.unseen[table, key] = self._to_read.unseen[table, key_after] = bool(before)
            return
        if kind < 0:
            self.spool.add_all(after)
            return
        self.defines = self.defines or kind == SCHEMA or table == CATALOG
        if kind >= RESET:
            self.spool.add(encode_ddl(kind, table))
            return
        name = self._tables.names[table]
        without_rowid = self._tables.layout_in_hook(table).without_rowid
        if len(before) + len(after) >= LARGE_BYTES and (kind != UPDATE or key == key_after):
            key = 0 if without_rowid else key_after if kind != DELETE else key
            self.spool.add_pieces((encode_change(kind, name, key, b"", b""), before, after))
            return
        if without_rowid:
            key = key_after = 0
        for change in encode_row_change(kind, name, key, key_after, before, after):
            self.spool.add(change)

    def _drop_spool(self) -> None:
        if self.spool is not None:
            self.spool.close()
            self.spool = None
        self._offsets = array("q")
