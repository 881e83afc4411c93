"""Pure encoders of the server's replies: OK, ERR and EOF packets, column definitions and rows.

https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_basic_response_packets.html
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from itertools import chain, islice
from operator import call, length_hint
from struct import Struct
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.errors import SqlError
from fauna.native.library import ok_packet, result_set
from fauna.result import Result
from fauna.result.packets import PacketForm
from fauna.session.charset import BINARY, UTF8MB4, Charset, charset_of_collation, collation_id
from fauna.sqltypes import BYTES_MAX, CHARS, INT_WIDTHS, INTEGERS, NUMERIC, OWN_FORMS, Kind, ResultColumn, Row, SqlType, Stored
from fauna.wire.framing import frame, frames, lenenc, lenenc_int, pack_header
from fauna.wire.native_format import native_format
from fauna.wire.protocol import (
    AUTO_INCREMENT_FLAG,
    BINARY_COLLATION_ID,
    BINARY_FLAG,
    BLOB_FLAG,
    COLUMN_TYPES,
    ENUM_FLAG,
    EXTENDED_FORMAT,
    EXTENDED_TYPE,
    MULTIPLE_KEY_FLAG,
    MYSQL_TYPE_BLOB,
    MYSQL_TYPE_GEOMETRY,
    MYSQL_TYPE_LONG_BLOB,
    MYSQL_TYPE_MEDIUM_BLOB,
    MYSQL_TYPE_TINY_BLOB,
    NO_DEFAULT_VALUE_FLAG,
    NOT_NULL_FLAG,
    ON_UPDATE_NOW_FLAG,
    PACKET_BYTES_MAX,
    PART_KEY_FLAG,
    PRI_KEY_FLAG,
    SET_FLAG,
    TIMESTAMP_FLAG,
    UNIQUE_KEY_FLAG,
    UNSIGNED_FLAG,
    ZEROFILL_FLAG,
)
from fauna.wire.row_codec import CellEncoder, binary_encoder, text_encoder, utf8_cell
from fauna.wire.short_texts import TEXT_CHARS_MAX, packets_of_texts

if TYPE_CHECKING:
    from fauna.native.library import Format

LONG_CELL: Final = 512 * 1024
"""The length, in bytes or characters, from which a value is encoded in a worker thread."""
_LONG_KINDS: Final = frozenset({Kind.MEDIUMTEXT, Kind.LONGTEXT, Kind.MEDIUMBLOB, Kind.LONGBLOB, Kind.JSON})
BATCH_BYTES: Final = 128 * 1024  # a result is pulled and written in pieces of about this size
FORMATS_MAX: Final = 2048
_pack_eof: Final = Struct("<IBHH").pack
_pack_ok_eof: Final = Struct("<IBBBHH").pack
_pack_column: Final = Struct("<BHIBHBH").pack


ok = ok_packet
"""Build a framed OK packet. `session_state` is for clients that use session tracking (`session_track`)."""


def eof(sequence: int, status: int, warnings: int, deprecate_eof: bool) -> bytes:
    """Build the end of rows or definitions: EOF, or OK with the EOF header for clients that deprecate EOF."""
    if deprecate_eof:
        return _pack_ok_eof(7 | (sequence & 0xFF) << 24, 0xFE, 0, 0, status, min(warnings, 0xFFFF))
    return _pack_eof(5 | (sequence & 0xFF) << 24, 0xFE, min(warnings, 0xFFFF), status)


def err(sequence: int, problem: SqlError, charset: Charset = UTF8MB4, *, before_handshake: bool = False) -> bytes:
    """Build a framed ERR packet. It has no SQLSTATE before the handshake."""
    state = b"" if before_handshake else b"#" + problem.sqlstate.encode("ascii", "replace")[:5].ljust(5, b"0")
    message = charset.encode_message(problem.message[:2048])[: 512 * charset.bytes_max]
    return frame(b"\xff" + problem.errno.to_bytes(2, "little") + state + message, sequence)


# --- column definitions ----------------------------------------------------------------------------------------------

_PLAIN_LENGTHS: Final = {Kind.DATE: 10, Kind.YEAR: 4, Kind.FLOAT: 12, Kind.DOUBLE: 22, Kind.BIT: 1, Kind.NULL: 0}
_SECOND_LENGTHS: Final = {Kind.TIME: 10, Kind.DATETIME: 19, Kind.TIMESTAMP: 19}


def column_definition(column: ResultColumn, charset: Charset | None, *, extended: bool = False) -> bytes:
    """Build a ColumnDefinition41 without a header. `charset` is character_set_results; None sends each string in its own."""
    names = charset or UTF8MB4
    sql_type = column.sql_type
    return b"".join((
        b"\x03def",
        lenenc(names.encode(column.schema)),
        lenenc(names.encode(column.table)),
        lenenc(names.encode(column.org_table)),
        lenenc(names.encode(_shown_name(column.name))),
        lenenc(names.encode(column.org_name)),
        lenenc(_extended(column.form)) if extended else b"",
        _pack_column(
            12,
            _charset_id(sql_type, charset),
            min(_length(column, charset), 0xFFFFFFFF),
            _type_code(column),
            _flags(column),
            _decimals(column),
            0,
        ),
    ))  # fmt: skip


_UNTOLD: Final = OWN_FORMS | {"", "geometry"}


def _extended(form: str) -> bytes:
    """Return MariaDB's extended metadata, which refines a column's standard type."""
    if form in _UNTOLD:
        return b""
    return (EXTENDED_FORMAT if form == "json" else EXTENDED_TYPE) + lenenc(form.encode())


_NAME_BYTES_MAX: Final = 255


def _shown_name(name: str) -> str:
    """Return a name as the system character set shows it: no characters beyond three bytes, and NUL as \\x00.

    The name of an expression is its text, truncated as MariaDB truncates it.
    """
    name = name[:_NAME_BYTES_MAX]
    if "\0" in name:
        name = name.replace("\0", "\\x00")
    if name.isascii():
        return name[:_NAME_BYTES_MAX]
    name = "".join("?" if char > "\uffff" else char for char in name)
    return name.encode("utf-8", "replace")[:_NAME_BYTES_MAX].decode("utf-8", "ignore")


_EXPRESSION_TYPES: Final = {
    Kind.TINYTEXT: MYSQL_TYPE_TINY_BLOB,
    Kind.TINYBLOB: MYSQL_TYPE_TINY_BLOB,
    Kind.MEDIUMTEXT: MYSQL_TYPE_MEDIUM_BLOB,
    Kind.MEDIUMBLOB: MYSQL_TYPE_MEDIUM_BLOB,
    Kind.LONGTEXT: MYSQL_TYPE_LONG_BLOB,
    Kind.LONGBLOB: MYSQL_TYPE_LONG_BLOB,
    Kind.JSON: MYSQL_TYPE_LONG_BLOB,
}


def _type_code(column: ResultColumn) -> int:
    """Return the type code. As in MariaDB, long strings are all BLOB for columns, but keep their family for expressions."""
    kind = column.sql_type.kind
    if column.form and kind is Kind.LONGBLOB:
        return MYSQL_TYPE_GEOMETRY
    return COLUMN_TYPES[kind] if column.org_name else _EXPRESSION_TYPES.get(kind, COLUMN_TYPES[kind])


def _length(column: ResultColumn, charset: Charset | None) -> int:
    """Return the length field. An expression's long string keeps the length of the expression's type."""
    sql_type = column.sql_type
    if sql_type.kind not in BYTES_MAX or column.org_name or not sql_type.length:
        return _display_length(sql_type, charset)
    sent = _own_charset(sql_type) if charset is None else charset
    return sql_type.length * (sent.bytes_max if _is_text(sql_type) else 1)


def _is_text(sql_type: SqlType) -> bool:
    return sql_type.kind in _TEXT_KINDS and sql_type.collation != "binary"


_TEXT_KINDS: Final = CHARS | {Kind.ENUM, Kind.SET}


def _charset_id(sql_type: SqlType, charset: Charset | None) -> int:
    if not _is_text(sql_type):
        return BINARY_COLLATION_ID
    return collation_id(sql_type.collation) if charset is None else charset.collation_id


def _own_charset(sql_type: SqlType) -> Charset:
    return charset_of_collation(collation_id(sql_type.collation)) if sql_type.collation else UTF8MB4


def _sent_in(sql_type: SqlType, charset: Charset | None) -> Charset:
    """Return the output character set of a column. Strings are not converted if character_set_results is NULL or `binary`."""
    return _own_charset(sql_type) if charset is None or charset is BINARY else charset


def _display_length(sql_type: SqlType, charset: Charset | None) -> int:
    """Return the length in bytes: the characters times the maximum character size of the output character set."""
    kind = sql_type.kind
    if kind in INTEGERS:
        return sql_type.length or INT_WIDTHS[kind][sql_type.unsigned]
    if kind is Kind.DECIMAL:
        return sql_type.length + (1 if sql_type.scale else 0) + (0 if sql_type.unsigned else 1)
    if kind in _SECOND_LENGTHS:
        return _SECOND_LENGTHS[kind] + (sql_type.scale + 1 if sql_type.scale else 0)
    if kind in _PLAIN_LENGTHS:
        return sql_type.length or _PLAIN_LENGTHS[kind]
    own = _own_charset(sql_type)
    sent = own if charset is None else charset
    if kind in BYTES_MAX:
        bytes_max = BYTES_MAX[kind]
        return bytes_max // own.bytes_min * sent.bytes_max if _is_text(sql_type) else bytes_max
    return _characters(sql_type) * (sent.bytes_max if _is_text(sql_type) else 1)


def _characters(sql_type: SqlType) -> int:
    if sql_type.kind is Kind.ENUM:
        return max((len(member) for member in sql_type.members), default=0)
    if sql_type.kind is Kind.SET:
        return sum(len(member) for member in sql_type.members) + max(len(sql_type.members) - 1, 0)
    return sql_type.length


def _decimals(column: ResultColumn) -> int:
    """Return the decimals field. MariaDB marks text that is not a stored column as "not fixed"."""
    if not column.org_name and _is_text(column.sql_type):
        return _TEXT_DECIMALS
    return column.sql_type.scale & 0xFF


_TEXT_DECIMALS: Final = 39


_COLUMN_FLAGS: Final = (
    ("primary_key", PRI_KEY_FLAG | PART_KEY_FLAG),
    ("unique_key", UNIQUE_KEY_FLAG | PART_KEY_FLAG),
    ("multiple_key", MULTIPLE_KEY_FLAG | PART_KEY_FLAG),
    ("auto_increment", AUTO_INCREMENT_FLAG),
    ("on_update_now", ON_UPDATE_NOW_FLAG),
    ("no_default", NO_DEFAULT_VALUE_FLAG),
)


def _flags(column: ResultColumn) -> int:
    sql_type = column.sql_type
    kind = sql_type.kind
    flags = 0 if column.nullable else NOT_NULL_FLAG
    for name, flag in _COLUMN_FLAGS:
        if getattr(column, name):
            flags |= flag
    if sql_type.unsigned or kind in _ALWAYS_UNSIGNED:
        flags |= UNSIGNED_FLAG
    if sql_type.zerofill or kind is Kind.YEAR:
        flags |= ZEROFILL_FLAG
    if COLUMN_TYPES[kind] == MYSQL_TYPE_BLOB and column.org_name:
        flags |= BLOB_FLAG
    if kind is Kind.TIMESTAMP and column.on_update_now:
        flags |= TIMESTAMP_FLAG
    if _is_binary(column):
        flags |= BINARY_FLAG
    if kind is Kind.ENUM:
        flags |= ENUM_FLAG
    return flags | SET_FLAG if kind is Kind.SET else flags


_ALWAYS_UNSIGNED: Final = frozenset({Kind.YEAR, Kind.BIT, Kind.TIMESTAMP})


def _is_binary(column: ResultColumn) -> bool:
    """Return whether BINARY_FLAG is set: for non-text, or text compared by bytes. As in MariaDB, only computed numbers have
    it.
    """
    sql_type = column.sql_type
    if sql_type.kind in NUMERIC:
        return not column.org_name
    return not _is_text(sql_type) or sql_type.collation.endswith("_bin")


# --- result sets -----------------------------------------------------------------------------------------------------


class ColumnFormat(NamedTuple):
    """The encoding of one result column.  sent: its type, and the character set of its values."""

    definition: bytes
    sent: tuple[SqlType, Charset]
    encoder: CellEncoder


class ResultFormat:
    """The encoding of result sets with one tuple of columns: the definitions and an encoder per column."""

    __slots__ = (
        "_definitions", "_long_columns", "_pack_short_text", "_prefix", "_sent", "binary", "columns", "encoders",
        "first_forms", "in_c", "no_nulls", "of_one_text", "start",
    )  # fmt: skip

    def __init__(self, columns: tuple[ResultColumn, ...], binary: bool, charset: Charset | None, extended: bool) -> None:
        self.columns = columns
        self.binary = binary
        encoded = list(map(formats(binary, charset, extended).column, columns))
        self._sent = [each.sent for each in encoded]
        self.in_c: Format | None = None
        self.encoders: tuple[CellEncoder, ...] = tuple([each.encoder for each in encoded])
        self.no_nulls = bytes(1 + (len(columns) + 9) // 8)
        self.start = self.no_nulls if binary else b""
        # Rows of one text are written without a call for each cell.
        self.of_one_text = self.encoders == (utf8_cell,)
        self._pack_short_text = Struct(f"<I{len(self.start)}sB").pack if self.of_one_text else None
        self._long_columns = [i for i, column in enumerate(columns) if column.sql_type.kind in _LONG_KINDS]
        self._definitions = [each.definition for each in encoded]
        self._prefix = self._head(1)
        self.first_forms: list[PacketForm | None] = [None, None]  # of a reply's first result, by `deprecate_eof`

    def _head(self, sequence: int) -> bytes:
        pieces = [frame(lenenc_int(len(self.columns)), sequence)]
        for i, definition in enumerate(self._definitions):
            pieces.append(frame(definition, sequence + 1 + i))
        return b"".join(pieces)

    def head(self, sequence: int) -> bytes:
        """Return the column count and the definitions; the next sequence id is `sequence + 1 + len(columns)`."""
        return self._prefix if sequence == 1 else self._head(sequence)

    def form(self, sequence: int, deprecate_eof: bool) -> PacketForm:
        """Return the encoding of a result that begins at `sequence`."""
        first_row = sequence + len(self.columns) + (1 if deprecate_eof else 2)
        return PacketForm(
            self.in_c or self.native(), first_row, partial(result_set, self.head(sequence), deprecate_eof, first_row)
        )

    def native(self) -> Format:
        """Return the format of the C row encoder."""
        if self.in_c is None:
            self.in_c = native_format(self._sent, self.encoders, binary=self.binary)
        return self.in_c

    def definitions(self, sequence: int) -> bytes:
        """Return only the definitions, as COM_STMT_PREPARE and COM_FIELD_LIST send them."""
        return b"".join(frame(definition, sequence + i) for i, definition in enumerate(self._definitions))

    def has_long_cells(self, result: Result) -> bool:
        """Return whether an in-memory result has a value too long to encode on the event loop."""
        if not self._long_columns:
            return False
        rows = list(result.rows)
        result.rows = iter(rows)
        cells = [row[i] for row in rows for i in self._long_columns]
        return any(isinstance(cell, (str, bytes)) and len(cell) > LONG_CELL for cell in cells)

    def row(self, row: Row) -> bytes:
        """Encode one row without a header."""
        if not self.binary:
            return b"".join(map(call, self.encoders, row))
        if None not in row:
            return self.no_nulls + b"".join(map(call, self.encoders, row))
        return self._row_with_nulls(row)

    def _row_with_nulls(self, row: Row) -> bytes:
        bitmap = 0
        cells: list[bytes] = []
        for i, value in enumerate(row):
            if value is None:
                bitmap |= 1 << (i + 2)
            else:
                cells.append(self.encoders[i](value))
        return b"\0" + bitmap.to_bytes(len(self.no_nulls) - 1, "little") + b"".join(cells)

    def batch(self, rows: Iterator[Row], sequence: int, pieces: list[bytes], bytes_max: int) -> tuple[int, bool]:
        """Append row packets to `pieces` up to about `bytes_max` bytes; return the next sequence id and whether the rows
        ended.

        An exception from a row propagates. The packets before it are in `pieces` but `sequence` is lost, so callers count
        `pieces` in that case.
        """
        encoders, binary, no_nulls, append = self.encoders, self.binary, self.no_nulls, pieces.append
        pack_short_text, start = self._pack_short_text, self.start
        size = 0
        for row in rows:
            if pack_short_text is not None and type(text := row[0]) is str and (length := len(text)) < 251 and text.isascii():
                append(pack_short_text(length + len(start) + 1 | (sequence & 0xFF) << 24, start, length))
                append(text.encode())
                sequence += 1
                size += length + 7
                if size >= bytes_max:
                    return sequence, False
                continue
            if not binary:
                payload = b"".join(map(call, encoders, row))
            elif None in row:
                payload = self._row_with_nulls(row)
            else:
                payload = no_nulls + b"".join(map(call, encoders, row))
            length = len(payload)
            if length < PACKET_BYTES_MAX:
                append(pack_header(length | (sequence & 0xFF) << 24))
                append(payload)
                sequence += 1
            else:
                split, sequence = frames(payload, sequence)
                pieces.extend(split)
            size += length + 4
            if size >= bytes_max:
                return sequence, False
        return sequence, True


def batch_in_memory(result: Result, made: ResultFormat, sequence: int, pieces: list[bytes]) -> tuple[int, bool]:
    """Do `ResultFormat.batch` for an in-memory result."""
    if made.of_one_text and length_hint(result.rows) >= _TEXTS_MIN:
        rows = list(islice(result.rows, _TEXTS_MAX))
        packets = packets_of_texts(rows, sequence, made.start.decode())
        if packets is not None:
            pieces.append(packets)
            return sequence + len(rows), len(rows) < _TEXTS_MAX
        result.rows = chain(rows, result.rows)
    return made.batch(result.rows, sequence, pieces, BATCH_BYTES)


_TEXTS_MIN: Final = 8  # fewer rows are not worth the overhead
_TEXTS_MAX: Final = BATCH_BYTES // (TEXT_CHARS_MAX + 7)


class Formats:
    """The result formats of one protocol, character set and kind of metadata, cached by the identity of the column tuple.

    A finished plan answers with the same tuple every time, and hashing it would cost more than writing a row.
    Each entry keeps its tuple alive, so an id is never another tuple's.
    """

    __slots__ = ("_binary", "_charset", "_columns", "_extended", "known")

    def __init__(self, binary: bool, charset: Charset | None, extended: bool) -> None:
        self._binary = binary
        self._charset = charset
        self._extended = extended
        self.known: BoundedCache[int, ResultFormat] = BoundedCache(FORMATS_MAX)
        self._columns: BoundedCache[ResultColumn, ColumnFormat] = BoundedCache(FORMATS_MAX)

    def column(self, column: ResultColumn) -> ColumnFormat:
        """Return the format of a column, which the statements on one table mostly share."""
        known = self._columns.get(column)
        if known is None:
            sent = _sent_in(column.sql_type, self._charset)
            encoder = (binary_encoder if self._binary else text_encoder)(column.sql_type, sent)
            definition = column_definition(column, self._charset, extended=self._extended)
            known = self._columns.put(column, ColumnFormat(definition, (column.sql_type, sent), encoder))
        return known

    def of(self, columns: tuple[ResultColumn, ...]) -> ResultFormat:
        known = self.known.get(id(columns))
        return known or self.known.put(id(columns), ResultFormat(columns, self._binary, self._charset, self._extended))


_FORMATS: Final[dict[tuple[bool, int, bool], Formats]] = {}


def formats(binary: bool, charset: Charset | None, extended: bool) -> Formats:
    """Return the cache for this protocol, collation and kind of metadata; there are at most four per collation."""
    key = (binary, charset.collation_id if charset is not None else 0, extended)
    known = _FORMATS.get(key)
    if known is None:
        known = _FORMATS[key] = Formats(binary, charset, extended)
    return known


def parameter_definitions(count: int, sequence: int, extended: bool) -> bytes:
    """Return the parameter definitions of a prepared statement. Like MySQL's, they are uninformative placeholders."""
    column = ResultColumn("?", SqlType(Kind.VARCHAR, 0, collation="binary"))
    definition = column_definition(column, None, extended=extended)
    return b"".join(frame(definition, sequence + i) for i in range(count))


def prepared(sequence: int, statement_id: int, column_count: int, param_count: int, warnings: int) -> bytes:
    """Build a framed COM_STMT_PREPARE_OK."""
    payload = Struct("<BIHHBH").pack(0, statement_id, column_count, param_count, 0, warnings)
    return frame(payload, sequence)


def default_value(value: Stored) -> bytes:
    """Encode the default that COM_FIELD_LIST adds to a definition. It is unknown here, so it is NULL."""
    return b"\xfb" if value is None else lenenc(str(value).encode())
