"""The open transaction's changes to sealed tables, as reported by SQLite's pre-update hook.

Beyond `sealer_rows_max` rows or `sealer_bytes_max` bytes, changes go straight to a temporary file and are not netted.
"""

from __future__ import annotations

import re
from array import array
from typing import TYPE_CHECKING, Any, Final

import apsw
from apsw import no_change

from fauna import native
from fauna.chain.encoding import DELETE, INSERT, RESET, REWRITE, SCHEMA, UPDATE, encode_change, encode_row, encode_rows
from fauna.shard.sqlite.chain.netting import CATALOG, UNSEEN, Image, encode_ddl, encode_row_change
from fauna.shard.sqlite.chain.rows_to_read import RowsToRead
from fauna.shard.sqlite.chain.sealed_tables import SealedTables
from fauna.shard.sqlite.connection import LARGE_BYTES
from fauna.shard.sqlite.full_text import is_index
from fauna.shard.sqlite.settings import EngineSettings

if TYPE_CHECKING:
    from fauna.shard.spool import Spool

DDL: Final = re.compile(
    r"\s*(CREATE|DROP|ALTER) (?:UNIQUE |VIRTUAL )?(TABLE|INDEX|TRIGGER|VIEW)(?: IF (?:NOT )?EXISTS)? \"?(\w+)", re.ASCII
)


def _encoded(values: Any, before: Any = None) -> bytes:
    """Encode a row from the hook. For the new row of an UPDATE, `before` supplies the values that are `no_change`."""
    row: bytes | None = native.compiled().encode_row(values, before, no_change)
    if row is not None:
        return row
    return encode_row(values) if before is None else encode_rows(before, values, no_change)[1]


class Captured:
    """The changes collected for the next block.

    images     the changes in order, while they are few
    size       the bytes of their rows
    spool      the encoded changes, once they are many
    defines    whether the spool contains DDL
    defining   DDL is running, so inserted rows are copies of old ones
    """

    def __init__(self, tables: SealedTables, to_read: RowsToRead, settings: EngineSettings) -> None:
        self._tables = tables
        self._to_read = to_read
        self._settings = settings
        self._rows_max = settings.sealer_rows_max
        self._bytes_max = settings.sealer_bytes_max
        self.images: list[Image] = []
        self.size = 0
        self.spool: Spool | None = None
        self.defines = False
        self.defining = False
        self._offsets: array[int] = array("q")  # spool offsets of the spilled images, and of their end
        self._marks: dict[str, int] = {}

    def clear(self) -> None:
        """Reset the state for a new engine transaction."""
        if self.images or self.spool is not None:
            self.images = []
            self._drop_spool()
        to_read = self._to_read
        if to_read.unseen:
            to_read.clear()
        self.size = 0
        self.defines = False
        self._marks.clear()

    def capture(self, update: apsw.PreUpdate, table: str) -> None:
        """Record a row that is about to change, for the pre-update hook."""
        name = self._tables.names.get(table)
        if name is None:
            name = self._tables.name(table)
        if not name:
            return
        op = update.op
        before = after = b""
        new: Any = None
        try:
            if op == "UPDATE":
                kind = UPDATE
                new = update.update
                old = self._tables.true_old(table, update.old)
                before, after = _encoded(old), _encoded(new, old)
            elif op == "INSERT":
                kind = REWRITE if self.defining and table[0] == "t" else INSERT
                new = update.new
                after = _encoded(new)
            else:
                kind = DELETE
                before = _encoded(self._tables.true_old(table, update.old))
        except apsw.RangeError:  # SQLite miscounts the columns of a table that has VIRTUAL ones
            kind = UNSEEN
            before = after = b"\x01" if self.defining else b""
        self.size += len(before) + len(after)
        self._add((kind, table, update.rowid, update.rowid_new, before, after))

    def define(self, sql: str) -> None:
        """Record a DDL statement that has run."""
        found = DDL.match(sql)
        if found is None:
            return
        verb, what, name = found.groups()
        if name.startswith(("fauna_", "sqlite_")) or self._settings.is_temporary(name):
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
        """Return the current position, for `cut_back`."""
        return len(self.images) if self.spool is None else len(self._offsets) + self.spool.size

    def cut_back(self, mark: int) -> None:
        """Discard the changes after `mark`, which were rolled back."""
        if self.spool is None:
            del self.images[mark:]
        else:
            self.spool.cut_back(self.offset_of(mark))

    def offset_of(self, mark: int) -> int:
        """Return a mark's position in the spool."""
        spilled = len(self._offsets)
        return self._offsets[mark] if mark < spilled else mark - spilled

    def savepoint(self, name: str) -> None:
        self._marks[name] = self.mark

    def rollback_to(self, name: str) -> None:
        self.cut_back(self._marks[name])

    # -- many changes

    def _spill(self) -> None:
        """Move the changes to a file, where later ones go too."""
        from fauna.shard.spool import Spool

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
