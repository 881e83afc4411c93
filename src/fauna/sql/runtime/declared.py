"""UUID, INET4, INET6 and the geometry types, which the catalog stores as a base type and a name (`Column.declared`).

`checked` is what an assignment does besides converting to the other type: it brings a value into its one form, or
refuses it.  `compared` does so with what such a column is compared with.  `order_key` gives the order of the type.
"""

from __future__ import annotations

import ipaddress
import re
import uuid
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from fauna.catalog import inet6
from fauna.errors import error
from fauna.plan.context import current
from fauna.sql.convert import StoreLabel
from fauna.sql.convert.modes import report, shown
from fauna.sqltypes import BYTES_MAX, Kind, SqlType, Stored

_ASCII: Final = "ascii_general_ci"
GEOMETRIES: Final = (
    "GEOMETRY", "POINT", "LINESTRING", "POLYGON", "MULTIPOINT", "MULTILINESTRING", "MULTIPOLYGON", "GEOMETRYCOLLECTION",
)  # fmt: skip
TEXTUAL: Final = frozenset({"uuid", "inet4", "inet6"})
# The type that holds each.
DECLARED: Final[dict[str, SqlType]] = {
    "UUID": SqlType(Kind.CHAR, 36, collation=_ASCII),
    "INET4": SqlType(Kind.CHAR, 15, collation=_ASCII),
    "INET6": SqlType(Kind.CHAR, 39, collation=_ASCII),
    **{word: SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB]) for word in GEOMETRIES},
}  # fmt: skip
IN_VARIABLES: Final = {word: replace(sql_type) for word, sql_type in DECLARED.items()}
"""The types of such variables. A variable has no declared name, so the identity of its type object stands for one."""
_OF_VARIABLES: Final = {id(sql_type): word.lower() for word, sql_type in IN_VARIABLES.items()}


def word_of_variable(sql_type: SqlType) -> str:
    """Return a variable's declared type name, such as 'uuid', or '' for an ordinary type."""
    return _OF_VARIABLES.get(id(sql_type), "")


def checked(word: str, label: StoreLabel) -> Callable[[Stored], Stored]:
    """Return the function that validates and normalizes a value stored in a column declared as `word` (lower case)."""
    if word.upper() in GEOMETRIES:
        return lambda value: _geometry(value, word, label)
    return lambda value: _text(value, word, label)


def compared(word: str, *, quiet: bool = False) -> Callable[[Stored], Stored]:
    """Return the function that normalizes a text or byte string that is compared with such a column.

    An invalid value gives NULL, with a warning unless `quiet`.
    """

    def form(value: Stored) -> Stored:
        try:
            if isinstance(value, bytes):
                return _of_bytes(value, word)
            return None if value is None else _form(str(value), word)
        except ValueError:
            if not quiet:
                report("WRONG_VALUE", word, shown(value) if isinstance(value, bytes) else value)
            return None

    return form


def _geometry(value: Stored, word: str, label: StoreLabel) -> Stored:
    from fauna.sql.functions.geometry import well_known_text

    if value is None:
        return None
    text = well_known_text(value) if isinstance(value, bytes) else None
    if text is None:
        raise error("CANT_CREATE_GEOMETRY_OBJECT")
    if word != "geometry" and text.partition("(")[0].partition(" ")[0] != word.upper():
        raise error("INCORRECT_FIELD_VALUE", word.upper(), text[:128], label.schema, label.table, label.column, current().row)
    return value


def bytes_of(value: Stored, word: str) -> Stored:
    """Return a value of such a column as its bytes.  An invalid one, which only an earlier release can have stored, warns."""
    try:
        return _packed(value, word)
    except ValueError:
        report("WRONG_VALUE", word, value)
        return None


def _packed(value: Stored, word: str) -> bytes | None:
    if value is None:
        return None
    return uuid.UUID(hex=str(value)).bytes if word == "uuid" else ipaddress.ip_address(str(value)).packed


def order_key(value: Stored, word: str) -> bytes | None:
    """Return bytes that order as MariaDB orders the values; None for what is no such value."""
    try:
        data = _packed(value, word)
    except ValueError:
        return None
    if not isinstance(data, bytes):
        return None
    if word == "uuid" and 0 < data[6] < 0x60 and data[8] & 0x80:  # versions 1 to 5 sort by their groups from the last one
        return data[10:] + data[8:10] + data[6:8] + data[4:6] + data[:4]
    return data


BYTES_IN: Final = {"uuid": 16, "inet4": 4, "inet6": 16}


def _text(value: Stored, word: str, label: StoreLabel) -> Stored:
    if value is None:
        return None
    text = shown(value) if isinstance(value, bytes) else str(value)
    try:
        return _of_bytes(value, word) if isinstance(value, bytes) else _form(text, word)
    except ValueError:
        context = current()
        parts = (word, text, label.schema, label.table, label.column, context.row)
        if context.strict:
            raise error("INCORRECT_VALUE", *parts) from None
        context.warn("INCORRECT_VALUE", *parts)
        return None


_SYNTAX: Final = {
    "uuid": re.compile("[-0-9a-fA-F]+"),
    "inet4": re.compile(r"(?:[0-9]{1,3}\.){3}[0-9]{1,3}"),
    "inet6": re.compile("[.:0-9a-fA-F]+"),
}


def _form(text: str, word: str) -> str:
    """Return the canonical text, or raise ValueError.  Python's own parsers also accept `0x`, `_` and an IPv6 zone."""
    if not _SYNTAX[word].fullmatch(text):
        raise ValueError(text)
    if word == "uuid":
        return str(uuid.UUID(hex=text))
    return str(ipaddress.IPv4Address(bytes(map(int, text.split("."))))) if word == "inet4" else inet6.text(text)


def _of_bytes(value: bytes, word: str) -> str:
    if word == "uuid":
        return str(uuid.UUID(bytes=value))
    return str(ipaddress.IPv4Address(value)) if word == "inet4" else inet6.text(value)
