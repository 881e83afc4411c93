"""The response parser, which finds the end of a reply from packet headers while the bytes are forwarded unchanged.  Pure.

https://mariadb.com/kb/en/result-set-packets/
"""

from __future__ import annotations

from typing import Final

from fauna.native.library import past_rows

PACKET_BYTES_MAX: Final = 0xFFFFFF
MORE_RESULTS_EXIST: Final = 8
CURSOR_EXISTS: Final = 64
_EOF_BYTES_MAX: Final = 8  # of the EOF packet without CLIENT_DEPRECATE_EOF: a row that begins with its byte is longer
_ROWS_IN_C_BYTES_MIN: Final = 64  # fewer bytes after a row are little more than the reply's end

# The type of the next packet.
FIRST: Final = 0  # of a result: OK, an error, a file request, or the column count
COLUMNS: Final = 1
COLUMNS_END: Final = 2  # the EOF packet after them
ROWS: Final = 3
PREPARED: Final = 4  # the reply to COM_STMT_PREPARE
DEFINITIONS: Final = 5  # of its parameters and columns, with their EOF packets

MORE: Final = 0
DONE: Final = 1
FILE_WANTED: Final = 2


class ResponseParser:
    """A parser of the consecutive replies on one connection.

        end.begin(FIRST)
        end.feed(data)      MORE; DONE: `data` ends the reply; FILE_WANTED: the reply continues after the client's file

    status         the flags of the last OK or EOF packet
    error          the number of the error that ends the reply, or 0
    insert_id      from the last OK packet that had one
    warnings       the warning count of the last result
    statement_id   from the last COM_STMT_PREPARE
    """

    def __init__(self, deprecate_eof: bool) -> None:
        self.status = 2
        self.error = 0
        self.insert_id = 0
        self.warnings = 0
        self.statement_id = 0
        self._deprecate_eof = deprecate_eof
        self._end_bytes_max = PACKET_BYTES_MAX - 1 if deprecate_eof else _EOF_BYTES_MAX
        self._next = FIRST
        self._count = 0  # definitions to come
        self._skip = 0  # remaining bytes of a packet that need not be parsed
        self._continues = False  # the next packet continues the previous one
        self._kept = b""

    def begin(self, kind: int) -> None:
        """Start parsing the reply to a new command."""
        self.error = 0
        self._next = kind
        self._skip = 0
        self._continues = False
        self._kept = b""

    def feed(self, data: bytes) -> int:
        position = 0
        if self._skip:
            position = self._skip
            if position >= len(data):
                self._skip = position - len(data)
                return MORE
            self._skip = 0
        elif self._kept:
            data = self._kept + data
            self._kept = b""
        end = len(data)
        while position + 4 <= end:
            size = data[position] | data[position + 1] << 8 | data[position + 2] << 16
            after = position + 4 + size
            if self._continues:
                self._continues = size == PACKET_BYTES_MAX
            else:
                if position + 5 > end:
                    break
                step = self._next
                first = data[position + 4]
                if step == ROWS and (first < 0xFE or (first == 0xFE and size > self._end_bytes_max)):
                    self._continues = size == PACKET_BYTES_MAX
                    if not self._continues and after + _ROWS_IN_C_BYTES_MIN < end:
                        after = past_rows(data, after)
                elif step == COLUMNS:
                    self._count -= 1
                    if not self._count:
                        self._next = ROWS if self._deprecate_eof else COLUMNS_END
                elif after > end:
                    break  # these are short, and are read whole
                else:
                    verdict = self._read(data, position + 4, after, first)
                    if verdict != MORE:
                        return verdict
            position = after
        if position > end:
            self._skip = position - end
        elif position < end:
            self._kept = data[position:]
        return MORE

    def _read(self, data: bytes, start: int, after: int, first: int) -> int:
        """Parse the packet from `start` to `after`, which is neither a row nor a column definition."""
        step = self._next
        if step == DEFINITIONS:
            self._count -= 1
            return MORE if self._count else DONE
        if first == 0xFF:
            self.error = data[start + 1] | data[start + 2] << 8
            return DONE
        if step == PREPARED:
            return self._read_prepared(data, start)
        if step == COLUMNS_END or step == ROWS:
            return self._read_end(data, start, after)
        if first == 0:
            return self._read_ok(data, start)
        if first == 0xFB:
            return FILE_WANTED
        self._count = _lenenc(data, start)
        self._next = COLUMNS
        return MORE

    def _read_ok(self, data: bytes, start: int) -> int:
        position = start + 1 + _lenenc_bytes(data[start + 1])
        insert_id = _lenenc(data, position)
        if insert_id:
            self.insert_id = insert_id
        return self._ended(data, position + _lenenc_bytes(data[position]))

    def _read_end(self, data: bytes, start: int, after: int) -> int:
        """Parse an EOF packet, or the OK packet that replaces it."""
        if after - start <= 5:
            status = data[start + 3] | data[start + 4] << 8
            # CALL also sets the cursor flag if its procedure opened one; after a client's cursor, no further result follows.
            if self._next == COLUMNS_END and status & (CURSOR_EXISTS | MORE_RESULTS_EXIST) != CURSOR_EXISTS:
                self._next = ROWS
                return MORE
            self.warnings = data[start + 1] | data[start + 2] << 8
            return self._end_result(status)
        position = start + 1 + _lenenc_bytes(data[start + 1])
        return self._ended(data, position + _lenenc_bytes(data[position]))

    def _ended(self, data: bytes, position: int) -> int:
        """Parse an OK packet from its status flags on."""
        self.warnings = data[position + 2] | data[position + 3] << 8
        return self._end_result(data[position] | data[position + 1] << 8)

    def _end_result(self, status: int) -> int:
        self.status = status
        self._next = FIRST
        return MORE if status & MORE_RESULTS_EXIST else DONE

    def _read_prepared(self, data: bytes, start: int) -> int:
        self.statement_id = int.from_bytes(data[start + 1 : start + 5], "little")
        for place in (start + 5, start + 7):
            count = data[place] | data[place + 1] << 8
            if count:
                self._count += count if self._deprecate_eof else count + 1
        self._next = DEFINITIONS
        return MORE if self._count else DONE


def _lenenc_bytes(first: int) -> int:
    if first < 0xFB:
        return 1
    return 3 if first == 0xFC else 4 if first == 0xFD else 9


def _lenenc(data: bytes, position: int) -> int:
    first = data[position]
    if first < 0xFB:
        return first
    return int.from_bytes(data[position + 1 : position + _lenenc_bytes(first)], "little")
