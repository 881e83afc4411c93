"""Quoting of names and constants, for SHOW CREATE TABLE and for SQLite."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from fauna.catalog.values import ESCAPES, text_of
from fauna.sqltypes import BYTES, FLOATS, INTEGERS, Kind, SqlType, Stored, from_unsigned

_UNQUOTED: Final = INTEGERS | FLOATS | {Kind.DECIMAL, Kind.YEAR}

NAME_MAX: Final = 64
"""The longest name, in characters."""
_CHAIN_TERMS: Final = 100


def quote_name(*parts: str) -> str:
    """Return `schema`.`name`, with embedded backticks doubled."""
    return ".".join(["`" + part.replace("`", "``") + "`" for part in parts])


def quote_text(text: str) -> str:
    return "'" + text.translate(ESCAPES) + "'"


def quote_plain(text: str) -> str:
    """Return a string literal for SQLite, or for a session with NO_BACKSLASH_ESCAPES."""
    return "'" + text.replace("'", "''") + "'"


def quote_for_any_mode(text: str) -> str:
    """Return a string literal that has the same value with and without NO_BACKSLASH_ESCAPES."""
    return f"_utf8mb4 X'{text.encode().hex()}'" if "\\" in text else quote_plain(text)


def plain_text(value: Stored, sql_type: SqlType) -> str:
    """Return a non-NULL stored value as the text that a client would see, without quotes."""
    text = text_of(sql_type)(value)
    if isinstance(text, bytes):
        return text.decode("utf-8", "replace").replace("\ufffd", "?")
    return text


def bit_text(value: Stored) -> str:
    assert isinstance(value, (int, bytes))
    return f"b'{from_unsigned(value):b}'"


def constant_text(value: Stored, sql_type: SqlType) -> str:
    """Format a stored constant as the DEFAULT clause prints it."""
    if value is None:
        return "NULL"
    if sql_type.kind is Kind.BIT:
        return bit_text(value)
    if sql_type.kind in BYTES and isinstance(value, bytes) and not _is_utf8(value):
        return f"x'{value.hex().upper()}'"
    text = plain_text(value, sql_type)
    return text if sql_type.kind in _UNQUOTED else quote_text(text)


def _is_utf8(value: bytes) -> bool:
    try:
        value.decode()
    except UnicodeDecodeError:
        return False
    return True


def sqlite_literal(value: Stored) -> str:
    """Format a stored value as an SQLite literal."""
    if value is None:
        return "NULL"
    if isinstance(value, bytes):
        return f"x'{value.hex()}'"
    if isinstance(value, str):
        if "\0" in value:  # it would end the statement's text
            return f"(CAST(x'{value.encode().hex()}' AS TEXT))"
        return quote_plain(value)
    return repr(value)


def sqlite_name(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def definer_clause(user: str, host: str, quote: Callable[[str], str] = quote_name) -> str:
    """Return DEFINER=…; a role has no host."""
    return f"DEFINER={quote(user)}@{quote(host)}" if host else f"DEFINER={quote(user)}"


def chained(operator: str, terms: Iterable[str]) -> str:
    """Join any number of terms by an associative operator.  Parentheses keep the expression within SQLite's depth limit."""
    parts, separator = list(terms), f" {operator} "
    while len(parts) > _CHAIN_TERMS:
        parts = [f"({separator.join(parts[at : at + _CHAIN_TERMS])})" for at in range(0, len(parts), _CHAIN_TERMS)]
    return separator.join(parts)
