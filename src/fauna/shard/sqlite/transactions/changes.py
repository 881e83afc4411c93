"""A transaction's changes: its undo log, the source of its blocks, and what the files apply."""

from __future__ import annotations

import marshal
import threading
from bisect import bisect_right
from collections.abc import Hashable, Iterator
from operator import itemgetter
from typing import IO, Any, Final

from fauna.errors import error
from fauna.native.library import decode_row_changes, encode_row_changes, size_of_changes
from fauna.shard.sqlite.row_writer import Encoded
from fauna.shard.sqlite.transactions.payloads import EarlyPayload
from fauna.sqltypes import Row

Change = tuple[Any, Hashable, Row | None, Row | None]
"""(table, key, old row, new row). A row has the stored columns, and is None where it does not exist.

The key is the rowid or, in a table without rowids, the primary key. A row whose key changes is deleted and inserted.
"""

ROWS_IN_MEMORY: Final = 10_000
BYTES_IN_MEMORY: Final = 16 << 20
_CHUNK_ROWS: Final = 1024
_CHUNK_BYTES: Final = 1 << 20
_TABLE: Final = itemgetter(0)


class Changes:
    """A list of changes, whose older part moves to a temporary file once it is large. One thread changes it; any may read.

    tail      the changes that are in memory, which follow the `spilled` ones
    is_large  it has a file
    size      an upper estimate of the bytes of all rows
    """

    __slots__ = ("_chunks", "_early", "_file", "_lock", "_numbers", "_tail_from", "is_large", "size", "spilled", "tail")

    def __init__(self) -> None:
        self.tail: list[Change] = []
        self.spilled = self.size = self._tail_from = 0
        self.is_large = False
        self._file: IO[bytes] | None = None

    def __len__(self) -> int:
        return self.spilled + len(self.tail)

    def add(self, changes: list[Change]) -> bool:
        """Append changes. Return True if the caller should `spill`."""
        tail = self.tail
        tail += changes
        self.size += size_of_changes(changes)
        if self._file is not None:
            return len(tail) >= _CHUNK_ROWS or self.size - self._tail_from > _CHUNK_BYTES
        return len(tail) > ROWS_IN_MEMORY or self.size > BYTES_IN_MEMORY

    def spill(self) -> None:
        """Move the tail to the file. After error 1021 the list is unchanged."""
        from fauna.encryption.sealed_files import temporary_file

        try:
            if self._file is None:
                self._lock = threading.Lock()
                self._numbers: dict[Any, int] = {}
                self._early: EarlyPayload | None = None
                self._chunks: list[tuple[int, int, int, frozenset[Any]]] = []  # first index, offset, bytes, tables
                self._file = temporary_file("faunadb-changes-", buffered=False)
                self.is_large = True
            while self.tail:
                self._spill_chunk(self._file, self.tail[:_CHUNK_ROWS])
        except OSError as failed:
            raise error("DISK_FULL", f"a transaction's changes cannot be written to a temporary file: {failed}") from failed
        self._tail_from = self.size

    def _spill_chunk(self, file: IO[bytes], chunk: list[Change]) -> None:
        """Store changes as their block will have them, unless that would lose a table, a key or a row that is as before."""
        numbers, tables = self._numbers, frozenset(map(_TABLE, chunk))
        encoded = encode_row_changes(chunk) if len(tables) == 1 and type(chunk[0][1]) is int else []
        with self._lock:
            for table in tables:
                numbers.setdefault(table, len(numbers))
            if len(encoded) == len(chunk):
                data = memoryview(marshal.dumps((numbers[chunk[0][0]], encoded), 2))
            else:
                data = memoryview(marshal.dumps([(numbers[table], key, old, new) for table, key, old, new in chunk], 2))
            offset, size = self._chunks[-1][1] + self._chunks[-1][2] if self._chunks else 0, len(data)
            file.seek(offset)
            while data:
                data = data[file.write(data) :]
            self._chunks.append((self.spilled, offset, size, tables))
            self.spilled += len(chunk)
            self.tail = self.tail[len(chunk) :]
        if len(encoded) == len(chunk) and (table := chunk[0][0]).is_sealed:
            early, self._early = EarlyPayload(table.shard) if len(self._chunks) == 1 else self._early, None
            if early is not None and early.chunks == len(self._chunks) - 1 and early.shard is table.shard:
                early.add(table, encoded)
            self._early = early  # not after an exception, which may have left it half changed

    def take_early(self) -> EarlyPayload | None:
        """Return the payload of the first stored chunks, once."""
        early, self._early = self._early, None
        return early

    def chunks(
        self, start: int = 0, end: int | None = None, *, backward: bool = False, of: frozenset[Any] | None = None
    ) -> Iterator[list[Change]]:
        """Yield the changes from `start` to `end` in pieces, in order or in reverse. `of` selects tables."""
        if self._file is None:
            spilled, tail, stored = 0, self.tail, []
        else:
            with self._lock:
                spilled, tail = self.spilled, self.tail
                stored = self._chunks[max(bisect_right(self._chunks, start, key=lambda chunk: chunk[0]) - 1, 0) :]
        end = spilled + len(tail) if end is None else end
        pieces = [(first, at, size) for first, at, size, tables in stored if first < end and (of is None or of & tables)]
        pieces = [*(pieces if start < spilled else ()), (spilled, 0, 0)]
        for first, offset, size in reversed(pieces) if backward else pieces:
            chunk = (self._load(offset, size) if size else tail)[max(start - first, 0) : max(end - first, 0)]
            if of is not None:
                chunk = [change for change in chunk if change[0] in of]
            if backward:
                chunk.reverse()
            if chunk:
                yield chunk

    def as_stored(self, of: frozenset[Any] | None = None, skipped: int = 0) -> Iterator[list[Change] | Encoded]:
        """Do `chunks` for all changes of a list that is complete, but leave those that are stored encoded as they are."""
        for _, offset, size, tables in self._chunks[skipped:] if self.is_large else ():
            if of is None or of & tables:
                chunk = self._read(offset, size)
                yield chunk if of is None or of >= tables else [change for change in chunk if change[0] in of]
        yield from self.chunks(self.spilled, of=of)

    def _load(self, offset: int, size: int) -> list[Change]:
        chunk = self._read(offset, size)
        return decode_row_changes(*chunk) if isinstance(chunk, Encoded) else chunk

    def _read(self, offset: int, size: int) -> Any:
        assert self._file is not None
        with self._lock:
            self._file.seek(offset)
            data = self._file.read(size)
            while len(data) < size:  # the system reads 2 GB at most
                data += self._file.read(size - len(data))
            tables = list(self._numbers)
        stored = marshal.loads(data)
        if type(stored) is tuple:
            return Encoded(tables[stored[0]], stored[1])
        return [(tables[number], key, old, new) for number, key, old, new in stored]

    def cut_back(self, length: int) -> None:
        """Drop the changes from `length` on."""
        if length >= self.spilled:
            del self.tail[length - self.spilled :]
            return
        at = bisect_right(self._chunks, length, key=lambda chunk: chunk[0]) - 1
        first, offset, size, _ = self._chunks[at]
        tail = self._load(offset, size)[: length - first] if length > first else []
        if self._early is not None and at < self._early.chunks:
            self._early = None
        with self._lock:
            del self._chunks[at:]
            self.spilled, self.tail = first, tail

    def __del__(self) -> None:
        if self._file is not None:
            self._file.close()
