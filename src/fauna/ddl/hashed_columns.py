"""DDL rules for HASHED columns: the allowed types, and the features that cannot work on hashes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from fauna.access.secrets.hashed_text import LENGTH_MAX
from fauna.catalog.expressions import names_in
from fauna.catalog.schema import Check, Column
from fauna.ddl.planned import DdlContext, Notes
from fauna.errors import unsupported
from fauna.sqltypes import BYTES_MAX, TEXTS, Kind

_TYPES: Final = frozenset({Kind.CHAR, Kind.VARCHAR}) | TEXTS
_PASSWORD_NAMES: Final = frozenset(
    {"password", "passwd", "pwd", "pass", "passphrase", "passcode", "user_password", "user_passwd", "user_pwd", "userpassword"}
)
"""Column names that suggest a plaintext password.  A column of hashes is more often called `password_hash`."""


def widened_for_hash(column: Column, notes: Notes) -> Column:
    """Widen the column to hold a hash.  The declared length describes the plaintext, which is not stored."""
    sql_type = column.sql_type
    if sql_type.kind not in _TYPES or column.declared or column.declared_json:
        raise unsupported(f"a HASHED column ({column.name}) of a type other than CHAR, VARCHAR or TEXT")
    if sql_type.kind is Kind.TINYTEXT and sql_type.collation.startswith("utf32"):
        notes.add("HASH_NEEDS_ROOM", column.name, BYTES_MAX[Kind.TINYTEXT] // 4, BYTES_MAX[Kind.TEXT] // 4)
        return replace(column, sql_type=sql_type.with_(kind=Kind.TEXT, length=BYTES_MAX[Kind.TEXT]))
    if sql_type.kind in TEXTS or sql_type.length >= LENGTH_MAX:
        return column
    notes.add("HASH_NEEDS_ROOM", column.name, sql_type.length, LENGTH_MAX)
    return replace(column, sql_type=sql_type.with_(length=LENGTH_MAX))


def check(columns: Mapping[str, Column], key_columns: Iterable[str], checks: Sequence[Check], context: DdlContext) -> None:
    """Raise error 1235 for a feature that would treat hashes as plaintext.  `columns` is keyed by lower-case name."""
    hashed = {name for name, column in columns.items() if column.is_hashed}
    if not hashed:
        return
    for name in key_columns:
        if name.lower() in hashed:
            raise unsupported(f"a key on the HASHED column {name}, because equal values have different hashes")
    for column in columns.values():
        own = column.name.lower() in hashed
        if own and (column.generated or column.default_expr or column.default not in (None, "")):
            raise unsupported(f"a default or generated value for the HASHED column {column.name}")
        _must_not_name(hashed, column.generated or column.default_expr, f"the definition of {column.name}", context)
    for each in checks:
        _must_not_name(hashed, each.text, "a CHECK", context)


def _must_not_name(hashed: set[str], text: str, where: str, context: DdlContext) -> None:
    if text and not hashed.isdisjoint([name.lower() for name in names_in(context.parse_expression(text))]):
        raise unsupported(f"a HASHED column in {where}")


def must_stay_hashed(old: Column, new: Column) -> None:
    """Raise error 1235 if a column would stop being HASHED."""
    if old.is_hashed and not new.is_hashed:
        raise unsupported(
            f"ALTER TABLE to {old.name} without HASHED: hashing cannot be reversed; keep HASHED, or drop the column"
        )


def note_passwords(columns: Sequence[Column], notes: Notes) -> None:
    """Add a note for each column that appears to store plaintext passwords."""
    for column in columns:
        if not column.secret and column.name.lower() in _PASSWORD_NAMES and column.sql_type.kind in _TYPES:
            notes.add("PLAIN_PASSWORD", column.name)
