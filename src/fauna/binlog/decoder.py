"""Decoding of binlog events: headers, checksums, compression and the choice by event type."""

from __future__ import annotations

import io
import struct
import zlib
from collections.abc import Iterator
from compression import zstd
from typing import Final
from uuid import UUID

from fauna.binlog.cursor import DAMAGE, EVENT_BYTES_MAX, BinlogError, Cursor, inflate
from fauna.binlog.events import Annotation, Begin, Commit, Event, Heartbeat, Operation, Prepare, Rows
from fauna.binlog.gtid import Gtid
from fauna.binlog.query import read_query
from fauna.binlog.table_map import TableMap, read_table_map
from fauna.bounded_cache import BoundedCache

HEADER: Final = struct.Struct("<IBII4xH")  # time, type, server id, size, flags
_THREAD_SPECIFIC, _IGNORABLE = 4, 0x80
_QUERY, _ROTATE, _FORMAT, _XID, _TABLE_MAP, _MYSQL_GTID, _XA_PREPARE, _PAYLOAD = 2, 4, 15, 16, 19, 33, 38, 40
_TAGGED_GTID, _ANNOTATION, _MARIADB_GTID, _COMPRESSED_QUERY = 42, 160, 162, 165
_HEARTBEATS: Final = (27, 41)
_OPERATIONS: Final[tuple[Operation, ...]] = ("INSERT", "UPDATE", "DELETE")
# The operation, whether the header has a part of variable size, and whether the images are compressed.
_ROWS: Final = {
    first + place: (operation, first in (30, 169), first >= 166)
    for first in (23, 30, 166, 169)
    for place, operation in enumerate(_OPERATIONS)
}
_WITHOUT_DATA: Final = {
    3: "stop", 5: "insert id of the next statement", 13: "random seed of the next statement",
    14: "user variable of the next statement", 28: "ignorable", 29: "text of a row change", 35: "previous GTIDs",
    37: "group membership", 160: "text of a row change", 161: "checkpoint", 163: "GTID list", 164: "start of encryption",
}  # fmt: skip
_REFUSED: Final = {
    17: "LOAD DATA was logged as a statement; set binlog_format = ROW",
    26: "the server logged an incident: its binlog lacks some changes",
    34: "a transaction has no GTID; set gtid_mode = ON",
    39: "a JSON value was logged in part; set binlog_row_value_options = ''",
}
_STANDALONE, _PREPARED_XA = 1, 64
_END_OF_STATEMENT, _NO_FOREIGN_KEY_CHECKS, _NO_UNIQUE_CHECKS, _CASCADES_LOGGED = 1, 2, 4, 16
_COMMIT_TIME: Final = slice(42, 49)  # of a MySQL GTID event; its highest bit is a flag
_UUID_FIELD, _NUMBER_FIELD, _TAG_FIELD, _COMMIT_TIME_FIELD = 1, 2, 3, 6
_MAPS_MAX: Final = 256
_COMPRESSION_FIELD, _ZSTD = 2, b"\0"


class Decoder:
    """The decoder of one stream of events, which must be given in order."""

    def __init__(self, is_mariadb: bool, *, annotated: bool = False) -> None:
        self._annotated = annotated
        self._is_mariadb = is_mariadb
        self._has_checksums = False
        self._tables: dict[bytes, TableMap] = {}  # those of the current statement
        self._maps: BoundedCache[bytes, TableMap] = BoundedCache(_MAPS_MAX)

    def decode(self, data: bytes) -> Iterator[Event]:
        """Yield what one event holds: nothing, one event, or the events of a compressed transaction."""
        try:
            time_s, code, server_id, size, flags = HEADER.unpack_from(data)
            if size != len(data):
                raise ValueError("its size is wrong")
            if code == _FORMAT:
                self._read_format(data)
            elif code in _HEARTBEATS:
                yield Heartbeat()
            elif code == _PAYLOAD:
                yield from self._decompress(Cursor(self._body(data)))
            elif code != _ROTATE and (event := self._event(time_s, code, server_id, flags, self._body(data))) is not None:
                yield event
        except (*DAMAGE, EOFError, zstd.ZstdError) as problem:
            raise BinlogError(f"a binlog event is damaged: {problem}") from None

    def _read_format(self, data: bytes) -> None:
        version, header_bytes = struct.unpack_from("<H54xB", data, HEADER.size)
        if (version, header_bytes) != (4, HEADER.size) or data[-5] > 1:
            raise BinlogError(f"the binlog format {version} with the checksum algorithm {data[-5]} is not supported")
        self._has_checksums = bool(data[-5])

    def _body(self, data: bytes) -> bytes:
        if not self._has_checksums:
            return data[HEADER.size :]
        if zlib.crc32(memoryview(data)[:-4]) != int.from_bytes(data[-4:], "little"):
            raise ValueError("its checksum is wrong")
        return data[HEADER.size : -4]

    def _event(self, time_s: int, code: int, server_id: int, header_flags: int, body: bytes) -> Event | None:
        if code in _ROWS:
            return self._rows(body, *_ROWS[code])
        if code == _TABLE_MAP:
            self._tables[body[:6]] = self._table_map(body[8:])
            return None
        if code == _XID:
            return Commit()
        if code == _MARIADB_GTID:
            number, domain, flags = struct.unpack_from("<QIB", body)
            return Begin(Gtid(str(domain), number, server_id), time_s, bool(flags & _STANDALONE), bool(flags & _PREPARED_XA))
        if code == _MYSQL_GTID:
            origin, number = struct.unpack_from("<x16sQ", body)
            commit_us = int.from_bytes(body[_COMMIT_TIME], "little") & (1 << 55) - 1
            return Begin(Gtid(str(UUID(bytes=origin)), number), time_s, standalone=True, commit_us=commit_us)
        if code == _TAGGED_GTID:
            return _tagged_begin(Cursor(body), time_s)
        if code in (_QUERY, _COMPRESSED_QUERY):
            query = read_query(body, self._is_mariadb)
            query.is_session_specific = bool(header_flags & _THREAD_SPECIFIC)
            if code == _COMPRESSED_QUERY:
                query.text = inflate(query.text)
            return query
        if code == _XA_PREPARE:
            return Prepare(one_phase=bool(body[0]))
        if code == _ANNOTATION and self._annotated:
            return Annotation(body)
        if code in _WITHOUT_DATA or header_flags & _IGNORABLE and code not in _REFUSED:
            return None
        raise BinlogError(_REFUSED.get(code, f"the binlog event type {code} is not supported"))

    def _table_map(self, body: bytes) -> TableMap:
        return self._maps.get(body) or self._maps.put(body, read_table_map(Cursor(body), self._is_mariadb))

    def _rows(self, body: bytes, operation: Operation, has_extra: bool, is_compressed: bool) -> Rows | None:
        cursor = Cursor(body, 8)
        table, flags = self._tables.get(body[:6]), body[6] | body[7] << 8
        if has_extra:
            cursor.take(cursor.number(2) - 2)
        count = cursor.packed()
        present = tuple([cursor.number((count + 7) // 8) for _ in range(2 if operation == "UPDATE" else 1)])
        if flags & _END_OF_STATEMENT:
            self._tables.clear()
        if table is None:
            if cursor.has_more:
                raise ValueError("its table is unknown")
            return None  # only marks the end of a statement
        images = inflate(cursor.rest()) if is_compressed else cursor.rest()
        cascades = not flags & (_NO_FOREIGN_KEY_CHECKS | (0 if self._is_mariadb else _CASCADES_LOGGED))
        checks = not flags & _NO_FOREIGN_KEY_CHECKS, not flags & _NO_UNIQUE_CHECKS
        return Rows(table, operation, images, cascades, present, *checks)

    def _decompress(self, cursor: Cursor) -> Iterator[Event]:
        """Yield the events of one of MySQL's compressed transactions, which have no checksums of their own."""
        while field := cursor.packed():
            if cursor.string() != _ZSTD and field == _COMPRESSION_FIELD:
                raise BinlogError("a transaction is compressed with an unknown algorithm")
        with zstd.open(io.BytesIO(cursor.rest())) as stream:
            while header := stream.read(HEADER.size):
                time_s, code, server_id, size, flags = HEADER.unpack(header)
                size -= HEADER.size
                if not 0 <= size <= EVENT_BYTES_MAX or len(body := stream.read(size)) != size:
                    raise ValueError("the size of a compressed event is wrong")
                if (event := self._event(time_s, code, server_id, flags, body)) is not None:
                    yield event


def _tagged_begin(cursor: Cursor, time_s: int) -> Begin:
    """Read a tagged GTID event: a version, a size, the last required field, and then each field after its number."""
    for _ in range(3):
        cursor.varint()
    origin, numbers = "", dict[int, int]()
    while _COMMIT_TIME_FIELD not in numbers:
        field = cursor.varint()
        if field == _UUID_FIELD:
            origin = str(UUID(bytes=bytes([cursor.varint() for _ in range(16)])))
        elif field == _TAG_FIELD:
            origin = f"{origin}:{cursor.take(cursor.varint()).decode()}".removesuffix(":")
        else:
            numbers[field] = cursor.varint()
    number = numbers.get(_NUMBER_FIELD, 0) >> 1  # the lowest bit is its sign
    return Begin(Gtid(origin, number), time_s, standalone=True, commit_us=numbers[_COMMIT_TIME_FIELD])


class BoundaryDecoder(Decoder):
    """A decoder of the MariaDB events that may begin or end a transaction. Of other events it verifies only the checksum."""

    def __init__(self) -> None:
        super().__init__(is_mariadb=True)

    def _event(self, time_s: int, code: int, server_id: int, header_flags: int, body: bytes) -> Event | None:
        if code not in (_MARIADB_GTID, _QUERY, _COMPRESSED_QUERY, _XID, _XA_PREPARE):
            return None
        return super()._event(time_s, code, server_id, header_flags, body)
