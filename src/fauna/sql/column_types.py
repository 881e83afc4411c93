"""Column types: from a type as written to the `SqlType`, within MySQL's limits."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.catalog.charsets import Charset, charset_of, unfit_bytes
from fauna.catalog.collation_revisions import current_revision
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.parser.raw_text import as_text, is_text, raw
from fauna.sql.collation_clause import bytes_per_character, resolve
from fauna.sql.runtime.collation import casefold_key
from fauna.sql.runtime.declared import DECLARED
from fauna.sqltypes import BLOBS, BYTES_MAX, CHARS, FLOATS, INT_WIDTHS, INTEGERS, TEXTS, Kind, SqlType, decimal_type

Note = Callable[..., None]
"""Receives a key of `errors.CONDITIONS` and the arguments of its message."""

VARCHAR_BYTES_MAX: Final = 65_532
MEMBERS_MAX: Final = {"ENUM": 65_535, "SET": 64}
_TEXT_OF_BLOB: Final = {
    Kind.CHAR: Kind.BINARY,
    Kind.VARCHAR: Kind.VARBINARY,
    Kind.TINYTEXT: Kind.TINYBLOB,
    Kind.TEXT: Kind.BLOB,
    Kind.MEDIUMTEXT: Kind.MEDIUMBLOB,
    Kind.LONGTEXT: Kind.LONGBLOB,
}
_TEXT_SIZES: Final = (Kind.TINYTEXT, Kind.TEXT, Kind.MEDIUMTEXT, Kind.LONGTEXT)
_BLOB_SIZES: Final = (Kind.TINYBLOB, Kind.BLOB, Kind.MEDIUMBLOB, Kind.LONGBLOB)
_UNKNOWN_TYPES: Final = frozenset({"VECTOR", "XMLTYPE"})


def column_type(name: ast.TypeName, column: str, table_collation: str, strict: bool, note: Note) -> SqlType:
    """Return the catalog's type for a type as written; raises MySQL's errors for what is out of its limits."""
    word = name.name
    if word in _UNKNOWN_TYPES:
        raise unsupported(f"the type {word}")
    if word == "SERIAL":
        return SqlType(Kind.BIGINT, 20, unsigned=True)
    if word in DECLARED:
        return DECLARED[word]
    if word == "JSON":
        return SqlType(Kind.LONGTEXT, BYTES_MAX[Kind.LONGTEXT], collation="utf8mb4_bin")
    try:
        kind = Kind[word]
    except KeyError:
        raise unsupported(f"the type {word}") from None
    if kind in INTEGERS:
        return _integer(kind, name, column)
    if kind is Kind.DECIMAL:
        return _decimal(name, column)
    if kind in FLOATS:
        return _float(kind, name, column)
    if kind is Kind.BIT:
        if name.length is not None and name.length > 64:
            raise error("TOO_BIG_DISPLAYWIDTH", column, 64)
        return SqlType(kind, name.length or 1)
    if kind is Kind.YEAR:
        return _year(name, note)
    if kind in (Kind.TIME, Kind.DATETIME, Kind.TIMESTAMP):
        if (name.length or 0) > 6:
            raise error("TOO_BIG_PRECISION", column, 6)
        return SqlType(kind, 0, name.length or 0)
    if kind is Kind.DATE:
        return SqlType(kind)
    return _string(kind, name, column, table_collation, strict, note)


def _integer(kind: Kind, name: ast.TypeName, column: str) -> SqlType:
    if (name.length or 0) > 255:
        raise error("TOO_BIG_DISPLAYWIDTH", column, 255)
    unsigned = name.unsigned or name.zerofill
    return SqlType(kind, name.length or INT_WIDTHS[kind][unsigned], unsigned=unsigned, zerofill=name.zerofill)


def _decimal(name: ast.TypeName, column: str) -> SqlType:
    precision, scale = name.length or (0 if name.scale else 10), name.scale or 0
    if scale > 38:
        raise error("TOO_BIG_SCALE", column, 38)
    if precision > 65:
        raise error("TOO_BIG_PRECISION", column, 65)
    if precision < scale:
        raise error("M_BIGGER_THAN_D", column)
    return decimal_type(precision, scale, unsigned=name.unsigned or name.zerofill).with_(zerofill=name.zerofill)


def _float(kind: Kind, name: ast.TypeName, column: str) -> SqlType:
    unsigned = name.unsigned or name.zerofill
    if name.length is not None and name.scale is not None:
        if name.length < name.scale:
            raise error("M_BIGGER_THAN_D", column)
        if name.scale > 30:
            raise error("TOO_BIG_SCALE", column, 30)
        if name.length > 255:
            raise error("TOO_BIG_DISPLAYWIDTH", column, 255)
        return SqlType(kind, name.length, name.scale, unsigned, name.zerofill)
    if name.length is not None:
        if name.length > 53:
            raise error("WRONG_FIELD_SPEC", column)
        kind = Kind.DOUBLE if name.length > 24 else kind
    return SqlType(kind, 12 if kind is Kind.FLOAT else 22, 31, unsigned, name.zerofill)


def _year(name: ast.TypeName, note: Note) -> SqlType:
    if name.length not in (None, 2, 4):
        note("DEPRECATED", f"YEAR({name.length})", "YEAR(4)")
    return SqlType(Kind.YEAR, 4, unsigned=True)


def _collation(name: ast.TypeName, table_collation: str) -> str:
    collation = resolve(name.charset, name.collation, table_collation)
    if name.binary and name.collation is None and collation != "binary":
        return charset_of(collation).name + "_bin"
    return current_revision(collation)


def _string(kind: Kind, name: ast.TypeName, column: str, table_collation: str, strict: bool, note: Note) -> SqlType:
    if kind in CHARS:
        collation = _collation(name, table_collation)
        if collation == "binary":
            kind = _TEXT_OF_BLOB[kind]
    elif kind in (Kind.ENUM, Kind.SET):
        return _members(kind, name, column, _collation(name, table_collation))
    else:
        collation = "binary"
    if kind in TEXTS or kind in BLOBS:
        if (name.length or 0) > BYTES_MAX[Kind.LONGBLOB]:
            raise error("TOO_BIG_DISPLAYWIDTH", column, BYTES_MAX[Kind.LONGBLOB])
        return sized_text(kind, name.length, collation)
    length = 1 if name.length is None else name.length
    if kind in (Kind.CHAR, Kind.BINARY):
        if length > 255:
            raise error("TOO_BIG_FIELDLENGTH", column, 255)
        return SqlType(kind, length, collation=collation)
    limit = VARCHAR_BYTES_MAX // bytes_per_character(collation)
    if length <= limit:
        return SqlType(kind, length, collation=collation)
    if strict:
        raise error("TOO_BIG_FIELDLENGTH", column, limit)
    text = kind is Kind.VARCHAR
    converted = sized_text(Kind.TEXT if text else Kind.BLOB, length, collation)
    note("AUTO_CONVERT", column, "VARCHAR" if text else "VARBINARY", converted.kind.name)
    return converted


def sized_text(kind: Kind, length: int | None, collation: str) -> SqlType:
    """Choose the smallest TEXT or BLOB type that holds n characters, for TEXT(n) and BLOB(n)."""
    if length is not None and kind in (Kind.TEXT, Kind.BLOB):
        length_bytes = length * bytes_per_character(collation)
        sizes = _TEXT_SIZES if kind is Kind.TEXT else _BLOB_SIZES
        kind = next((size for size in sizes if BYTES_MAX[size] >= length_bytes), sizes[-1])
    return SqlType(kind, BYTES_MAX[kind], collation=collation)


def _in_charset(member: str, charset: Charset) -> str:
    """Replace characters that the set lacks with question marks.  A `binary` client may have sent bytes of the set."""
    if not is_text(member):
        return raw(member, "utf-8").decode(charset.codec, "replace").replace("\ufffd", "?")
    unfit = None if charset.holds_all else unfit_bytes(charset, member)
    return member if unfit is None else unfit[0]


def _members(kind: Kind, name: ast.TypeName, column: str, collation: str) -> SqlType:
    written = [as_text(member, "utf-8") for member in name.members] if collation == "binary" else name.members
    if collation == "binary" and not all(map(is_text, written)):
        raise unsupported(f"a member of the binary {kind.name} column '{column}' that is not valid UTF-8; use VARBINARY")
    members = tuple(_in_charset(member, charset_of(collation)).rstrip(" ") for member in written)
    seen: dict[tuple[str, str], str] = {}
    key = str if collation == "binary" else casefold_key(collation)
    for member in members:
        folded = key(member), member.casefold()  # unlike MariaDB, accept members that differ by an accent
        if folded in seen:
            raise error("DUPLICATED_VALUE_IN_TYPE", column, seen[folded], kind.name)
        if kind is Kind.SET and "," in member:
            raise error("ILLEGAL_VALUE_FOR_TYPE", "set", member)
        seen[folded] = member
    if len(members) > MEMBERS_MAX[kind.name]:
        raise error("TOO_MANY_MEMBERS", column, kind.name)
    sizes = [len(member) for member in members]
    length = max(sizes, default=0) if kind is Kind.ENUM else sum(sizes) + len(sizes) - 1
    return SqlType(kind, length, collation=collation, members=members)
