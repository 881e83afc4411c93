"""Spilled write sets, with which a transaction that is too large for row locks still lets others write.

Such a transaction keeps no row values in memory, but its future block has every change, mostly in a temporary file. When another
writer takes the write lock, the engine rolls back and that block becomes the write set. Replaying it seals the changes again.
Table locks keep the rows as they were meanwhile.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from apsw import no_change

from fauna.chain.encoding import DELETE, INSERT, decode_change, varint
from fauna.shard.shard import RAISE_AUTO_INCREMENT
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, Change
from fauna.shard.sqlite.writer import Writer
from fauna.sqltypes import Stored

_BATCH_ROWS: Final = 256
_BATCH_BYTES: Final = 1 << 20
_COUNTERS: Final = "auto_increment"


def is_spillable(writer: Writer, table: str) -> bool:
    """Tell whether a block has all that is needed to replay changes of this table."""
    if writer.sealer is None or not table or not writer.sealer.captured.is_sealed(table):
        return False
    shape = writer.shapes.of(table)
    return not (shape.computed or shape.has_triggers or writer.sealer.tables.layout(table).without_rowid)


class SpilledWrites:
    """The changes of an engine transaction that is about to be rolled back. They can be replayed once."""

    def __init__(self, writer: Writer) -> None:
        """Take the changes from the shard's writer. All their tables must be spillable."""
        assert writer.sealer is not None
        self._writer = writer
        self._block = writer.sealer.captured.detach()
        self._rows = writer.change_capture.detach()
        self._changes: Iterator[bytes] | None = None
        self._offset = 0

    def rollback_to(self, savepoint: str, kept: int) -> None:
        """Discard the changes after a savepoint, at which the transaction had tracked `kept` rows."""
        self._block.cut_back(self._block.mark_of(savepoint))
        del self._rows.changes[kept:]

    def replay(self, savepoint: str | None) -> None:
        """Apply the changes up to a savepoint, or with None the rest. The writer's engine transaction has begun."""
        spool = self._block.spilled()
        if self._changes is None:
            self._changes = iter(spool)
        end = spool.size if savepoint is None else min(self._block.offset_of(self._block.mark_of(savepoint)), spool.size)
        while self._offset < end:
            batch, batch_end = list[Change](), min(end, self._offset + _BATCH_BYTES)
            while self._offset < batch_end and len(batch) < _BATCH_ROWS:
                encoded = next(self._changes)
                self._offset += len(varint(len(encoded))) + len(encoded)
                batch.append(self._frozen(encoded))
            self._writer.repeat(batch)
            self._writer.change_capture.changes.clear()
        if savepoint is None:
            self._writer.change_capture.restore(self._rows)

    def _frozen(self, encoded: bytes) -> Change:
        change = decode_change(encoded)
        table, rowid, after = change.table, change.key, change.row_after
        if table == _COUNTERS:
            assert after is not None
            table_id, next_value = after
            return STATEMENT, table, 0, 0, RAISE_AUTO_INCREMENT, (next_value, table_id)
        if change.kind in (INSERT, DELETE):
            return self._writer.shapes.freeze((table, "INSERT" if change.kind == INSERT else "DELETE", rowid, rowid, None, after))
        return self._writer.shapes.freeze((table, "UPDATE", rowid, rowid, None, _differences(change.row_before, after)))

    def close(self) -> None:
        self._block.close()


def _differences(before: Sequence[Stored] | None, after: Sequence[Stored] | None) -> list[object]:
    """Return a row's new values, with `no_change` for the others, so that only the indexes of changed columns are rewritten."""
    assert before is not None and after is not None
    return [no_change if old == new and type(old) is type(new) else new for old, new in zip(before, after, strict=True)]
