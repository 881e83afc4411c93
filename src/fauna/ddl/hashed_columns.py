"""HASHED columns in definitions: of which types they can be, and what cannot be made of hashes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from fauna.access.secrets.hashed_text import LENGTH_MAX
from fauna.catalog.expressions import names_in
from fauna.catalog.schema import Check, Column
from fauna.ddl.planned import DdlContext, Notes
from fauna.errors import unsupported
from fauna.sqltypes import TEXTS, Kind

_TYPES: Final = frozenset({Kind.CHAR, Kind.VARCHAR}) | TEXTS
_PASSWORD_NAMES: Final = frozenset(
    {"password", "passwd", "pwd", "pass", "passphrase", "passcode", "user_password", "user_passwd", "user_pwd", "userpassword"}
)
"""What columns are called that keep passwords as they are; one that keeps hashes already is rather a `password_hash`."""


def with_room(column: Column, notes: Notes) -> Column:
    """The column, wide enough for a hash; its own length would be that of the text, of which nothing is kept."""
    sql_type = column.sql_type
    if sql_type.kind not in _TYPES or column.declared or column.declared_json:
        raise unsupported(f"a HASHED column of another type than CHAR, VARCHAR or TEXT, as {column.name} is")
    if sql_type.kind in TEXTS or sql_type.length >= LENGTH_MAX:
        return column
    notes.add("HASH_NEEDS_ROOM", column.name, sql_type.length, LENGTH_MAX)
    return replace(column, sql_type=sql_type.with_(length=LENGTH_MAX))


def check(columns: Mapping[str, Column], key_columns: Iterable[str], checks: Sequence[Check], context: DdlContext) -> None:
    """Error 1235 for what would work on the hashes as if they were the texts.  columns: by lower-case name."""
    hashed = {name for name, column in columns.items() if column.is_hashed}
    if not hashed:
        return
    for name in key_columns:
        if name.lower() in hashed:
            raise unsupported(f"a key on the HASHED column {name}: no two hashes are the same")
    for column in columns.values():
        own = column.name.lower() in hashed
        if own and (column.generated or column.default_expr or column.default not in (None, "")):
            raise unsupported(f"a value for the HASHED column {column.name} that its definition tells")
        _must_not_name(hashed, column.generated or column.default_expr, f"the definition of {column.name}", context)
    for each in checks:
        _must_not_name(hashed, each.text, "a CHECK", context)


def _must_not_name(hashed: set[str], text: str, where: str, context: DdlContext) -> None:
    if text and not hashed.isdisjoint([name.lower() for name in names_in(context.parse_expression(text))]):
        raise unsupported(f"a HASHED column in {where}")


def must_stay(old: Column, new: Column) -> None:
    """Error 1235 for a HASHED column that would no longer be one."""
    if old.is_hashed and not new.is_hashed:
        raise unsupported(f"ALTER TABLE to {old.name} without HASHED: what was hashed cannot be had back; say HASHED, or drop it")


def note_passwords(columns: Sequence[Column], notes: Notes) -> None:
    """A Note on columns that look as if they were to keep passwords as they are."""
    for column in columns:
        if not column.secret and column.name.lower() in _PASSWORD_NAMES and column.sql_type.kind in _TYPES:
            notes.add("PLAIN_PASSWORD", column.name)
