"""Table map events: the name and the column types of a table whose row events follow."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum
from typing import Final

from fauna.binlog.cursor import BinlogError, Cursor

_OLD_TIMES: Final = (7, 11, 12)  # TIMESTAMP, TIME and DATETIME as MySQL 5.5 stored them


class Type(IntEnum):
    """The supported type codes."""

    TINYINT = 1
    SMALLINT = 2
    INT = 3
    FLOAT = 4
    DOUBLE = 5
    BIGINT = 8
    MEDIUMINT = 9
    DATE = 10
    YEAR = 13
    VARCHAR = 15
    BIT = 16
    TIMESTAMP = 17
    DATETIME = 18
    TIME = 19
    COMPRESSED_BLOB = 140
    COMPRESSED_VARCHAR = 141
    VECTOR = 242
    JSON = 245
    DECIMAL = 246
    ENUM = 247
    SET = 248
    BLOB = 252
    CHAR = 254
    GEOMETRY = 255


INTEGER_BYTES: Final = {Type.TINYINT: 1, Type.SMALLINT: 2, Type.MEDIUMINT: 3, Type.INT: 4, Type.BIGINT: 8}
SHORT_STRINGS: Final = frozenset({Type.CHAR, Type.VARCHAR, Type.COMPRESSED_VARCHAR})
LONG_STRINGS: Final = frozenset({Type.BLOB, Type.COMPRESSED_BLOB, Type.VECTOR, Type.JSON, Type.GEOMETRY})
WITH_FRACTION: Final = frozenset({Type.TIME, Type.DATETIME, Type.TIMESTAMP})
_WITH_SIGN: Final = frozenset({*INTEGER_BYTES, Type.FLOAT, Type.DOUBLE, Type.DECIMAL, Type.YEAR})
_WITH_COLLATION: Final = SHORT_STRINGS | {Type.BLOB, Type.COMPRESSED_BLOB, Type.VECTOR}
_SIGNS, _USUAL_COLLATION, _COLLATIONS, _NAMES, _SET_MEMBERS, _ENUM_MEMBERS = range(1, 7)
_USUAL_MEMBER_COLLATION, _MEMBER_COLLATIONS = 10, 11


@dataclass(slots=True)
class LoggedColumn:
    """A column as the binlog describes it.

    size  the most bytes of a short string; the bytes of a long string's length, or of an ENUM or SET; digits; bits
    """

    type: Type
    size: int = 0
    scale: int = 0
    name: str = ""
    unsigned: bool = False
    collation_id: int = 0
    members: tuple[bytes, ...] = ()


@dataclass(frozen=True, slots=True)
class TableMap:
    """A table's name and encoded columns. They are decoded on demand, so that a reader can skip an unsupported table."""

    database: str
    name: str
    layout: bytes
    is_mariadb: bool


def read_table_map(cursor: Cursor, is_mariadb: bool) -> TableMap:
    database = cursor.take(cursor.number(1) + 1)[:-1].decode()
    name = cursor.take(cursor.number(1) + 1)[:-1].decode()
    return TableMap(database, name, cursor.rest(), is_mariadb)


def read_columns(table: TableMap) -> list[LoggedColumn]:
    cursor = Cursor(table.layout)
    codes, sizes = cursor.string(), Cursor(cursor.string())
    columns = [_column(_type(code), sizes) for code in codes]
    cursor.take((len(columns) + 7) // 8)  # which columns are nullable
    while cursor.has_more:
        _read_metadata(cursor.number(1), Cursor(cursor.string()), columns, table.is_mariadb)
    if not columns or not columns[0].name:
        raise BinlogError("the binlog has no column names; set binlog_row_metadata = FULL")
    return columns


def _type(code: int) -> Type:
    try:
        return Type(code)
    except ValueError:
        advice = ": it is an old format of times, which ALTER TABLE … FORCE converts" * (code in _OLD_TIMES)
        raise BinlogError(f"the column type {code} is not supported{advice}") from None


def _column(kind: Type, sizes: Cursor) -> LoggedColumn:
    if kind is Type.CHAR:  # the first byte is the real type, with two inverted bits of the size in it
        first, second = sizes.take(2)
        return LoggedColumn(_type(first | 0x30), second | (~first & 0x30) << 4)
    if kind in SHORT_STRINGS:
        return LoggedColumn(kind, sizes.number(2))
    if kind is Type.DECIMAL:
        return LoggedColumn(kind, sizes.number(1), sizes.number(1))
    if kind is Type.BIT:
        return LoggedColumn(kind, sizes.number(1) + 8 * sizes.number(1))
    if kind in WITH_FRACTION:
        return LoggedColumn(kind, scale=sizes.number(1))
    return LoggedColumn(kind, sizes.number(1) if kind in LONG_STRINGS or kind in (Type.FLOAT, Type.DOUBLE) else 0)


def _read_metadata(code: int, cursor: Cursor, columns: list[LoggedColumn], is_mariadb: bool) -> None:
    """Read one field of the optional metadata. The fields that are not read have no effect on values."""
    strings = [each for each in columns if each.type in _WITH_COLLATION or is_mariadb and each.type is Type.GEOMETRY]
    if code in (_USUAL_MEMBER_COLLATION, _MEMBER_COLLATIONS):
        strings = [each for each in columns if each.type in (Type.ENUM, Type.SET)]
    if code == _SIGNS:
        for place, column in enumerate([each for each in columns if each.type in _WITH_SIGN]):
            column.unsigned = bool(cursor.data[place // 8] & 0x80 >> place % 8)
    elif code in (_USUAL_COLLATION, _USUAL_MEMBER_COLLATION):
        usual = cursor.packed()
        for column in strings:
            column.collation_id = usual
        while cursor.has_more:
            column = strings[cursor.packed()]
            column.collation_id = cursor.packed()
    elif code in (_COLLATIONS, _MEMBER_COLLATIONS):
        for column in strings:
            column.collation_id = cursor.packed()
    elif code == _NAMES:
        for column in columns:
            column.name = cursor.string().decode()
    elif code in (_SET_MEMBERS, _ENUM_MEMBERS):
        for column in columns:
            if column.type is (Type.SET if code == _SET_MEMBERS else Type.ENUM):
                column.members = tuple([cursor.string() for _ in range(cursor.packed())])
