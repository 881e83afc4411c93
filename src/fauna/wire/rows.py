"""Row sources for outgoing result sets: a stream fetched in batches, and the rows of an open cursor.

Both have `take()`, which returns the next bytes to write. It runs in a worker thread, or on the loop for rows in memory.
Neither writes anything itself.
"""

from __future__ import annotations

from collections.abc import Iterator
from io import BytesIO
from typing import IO, Final

from fauna.encryption.sealed_files import temporary_file
from fauna.result import Result
from fauna.wire.framing import frames
from fauna.wire.replies import BATCH_BYTES, ResultFormat

_SPOOL_BYTES: Final = 1024 * 1024  # a cursor's rows beyond this go to a temporary file


class RowStream:
    """The rows of one result, fetched in batches.

    done      set by `take()` when no rows remain
    problem   the error that ended the rows early, or None
    sequence  the sequence id of the next packet
    started   some output was returned; a result that fails before its first row is answered with only the error
    first     the batch fetched in the thread that ran the statement
    """

    __slots__ = ("_format", "_head", "done", "first", "problem", "result", "sequence", "started")

    def __init__(self, result: Result, result_format: ResultFormat, sequence: int, head: list[bytes]) -> None:
        """Create the stream. `head` holds the packets before the rows; `sequence` is the id after them."""
        self.result = result
        self.sequence = sequence
        self.done = False
        self.first = b""
        self.problem: Exception | None = None
        self.started = not head
        self._format = result_format
        self._head = head

    def take(self) -> bytes:
        pieces = self._head
        self._head = []
        before = len(pieces)
        source = self.result.source
        try:
            if source is not None:
                pieces.append(source.take(BATCH_BYTES))
                self.sequence, self.done = source.sequence, source.done
            else:
                self.sequence, self.done = self._format.batch(self.result.rows, self.sequence, pieces, BATCH_BYTES)
        except Exception as problem:  # noqa: BLE001 (kept for the reply)
            packets = (len(pieces) - before) // 2
            self.sequence += packets
            self.problem = problem
            self.done = True
            if not packets and not self.started:
                return b""
        self.started = True
        return b"".join(pieces)

    def close(self) -> None:
        """Discard the unread rows."""
        if not self.done:
            self.done = True
            self.result.close()


class Cursor:
    """The rows of a statement executed with CURSOR_TYPE_READ_ONLY.

    As in MySQL, all rows are read at once and buffered, in a temporary file if there are many, so an open cursor holds no
    snapshot and no lock.
    """

    __slots__ = ("_file", "_left", "_read_at")

    def __init__(self) -> None:
        self._file: IO[bytes] = BytesIO()
        self._left = 0
        self._read_at = 0

    def fill(self, result: Result, result_format: ResultFormat) -> None:
        """Read the result to its end.  Raises what its rows raise."""
        write, row_of = self._file.write, result_format.row
        room = _SPOOL_BYTES
        try:
            for row in result.rows:
                payload = row_of(row)
                write(len(payload).to_bytes(8, "little"))
                write(payload)
                self._left += 1
                if room > 0:
                    room -= 8 + len(payload)
                    if room <= 0:
                        self._leave_memory()
                        write = self._file.write
        except BaseException:
            self.close()
            result.close()
            raise

    def _leave_memory(self) -> None:
        kept, self._file = self._file, temporary_file("faunadb-cursor-")
        kept.seek(0)
        self._file.write(kept.read())

    def exhausted(self) -> bool:
        return not self._left

    def payloads(self, count: int) -> Iterator[bytes]:
        """Yield the next `count` rows, or as many as are left."""
        read = self._file.read
        self._file.seek(self._read_at)
        while count > 0 and self._left:
            payload = read(int.from_bytes(read(8), "little"))
            self._read_at += 8 + len(payload)
            self._left -= 1
            count -= 1
            yield payload

    def close(self) -> None:
        self._left = 0
        self._file.close()


class CursorFetch:
    """The rows one COM_STMT_FETCH asks for, in batches like any other rows."""

    __slots__ = ("_payloads", "cursor", "done", "problem", "sequence")

    def __init__(self, cursor: Cursor, count: int, sequence: int) -> None:
        self.cursor = cursor
        self.sequence = sequence
        self.done = False
        self.problem: Exception | None = None
        self._payloads = cursor.payloads(count)

    def take(self) -> bytes:
        pieces: list[bytes] = []
        size = 0
        try:
            for payload in self._payloads:
                framed, self.sequence = frames(payload, self.sequence)
                pieces.extend(framed)
                size += len(payload)
                if size >= BATCH_BYTES:
                    return b"".join(pieces)
        except Exception as problem:  # noqa: BLE001 (kept for the reply)
            self.problem = problem
        self.done = True
        return b"".join(pieces)

    def close(self) -> None:
        self.done = True
