"""The allow-list of DDL that leaves the same values here as on the source, which logs no rows for it. Pure.

The binlog does not show whether the source copied a table, so every ALTER TABLE and OPTIMIZE TABLE counts as storing each value
again. After a statement that is not listed here, the ledger compares the table's rows with the source's.
"""

from __future__ import annotations

import re
from typing import Final

from fauna.binlog.query import Query
from fauna.catalog.charsets import COLLATIONS_BY_ID, charset_of
from fauna.catalog.schema import Column, Table
from fauna.ledger.alterations import keeps_rows
from fauna.ledger.generated_columns import stored_generated
from fauna.parser import ast
from fauna.sqltypes import BYTES, CHARS, INTEGERS, Kind

_ENGINES: Final = frozenset({"innodb", "myisam", "aria"})
_CHARSETS: Final = frozenset({"utf8mb4", "utf8mb3", "latin1", "ascii"})
_STRICT_MODES: Final = frozenset({"STRICT_TRANS_TABLES", "STRICT_ALL_TABLES"})
_DATE_MODES: Final = frozenset({"NO_ZERO_IN_DATE", "NO_ZERO_DATE", "TRADITIONAL"})
_MODES: Final = _STRICT_MODES | _DATE_MODES | {
    "", "ANSI_QUOTES", "ERROR_FOR_DIVISION_BY_ZERO", "IGNORE_SPACE", "NO_AUTO_CREATE_USER", "NO_AUTO_VALUE_ON_ZERO",
    "NO_BACKSLASH_ESCAPES", "NO_ENGINE_SUBSTITUTION", "NO_UNSIGNED_SUBTRACTION", "ONLY_FULL_GROUP_BY", "PIPES_AS_CONCAT",
    "TIME_ROUND_FRACTIONAL",
}  # fmt: skip
_DATES: Final = frozenset({Kind.DATE, Kind.DATETIME, Kind.TIMESTAMP})
_NUMBERS: Final = frozenset({*INTEGERS, Kind.DECIMAL})
# YEAR is missing because the source's may be a YEAR(2).
_REDEFINABLE: Final = frozenset({*_NUMBERS, *CHARS, *BYTES, *_DATES, Kind.TIME, Kind.FLOAT, Kind.DOUBLE, Kind.ENUM, Kind.SET})
_NUMERALS: Final = (ast.LiteralKind.INTEGER, ast.LiteralKind.DECIMAL, ast.LiteralKind.TRUE, ast.LiteralKind.FALSE)
_NUMBER: Final = re.compile(r"[0-9]+(?:\.([0-9]+))?")
_PLAIN_TEXT: Final = re.compile(r"(?:(?!['\\])[ -~])*(?<! )")


def keeps_all_values(query: Query, statement: ast.AlterTable, old: Table, new: Table) -> bool:
    """Return whether the rows that a statement leaves here need not be compared with the source's."""
    if old.engine != new.engine or not (survives_copy(query, old) and survives_copy(query, new)):
        return False
    if any(charset_of(COLLATIONS_BY_ID[each].name).name not in _CHARSETS for each in query.collation_ids[:2]):
        return False
    return keeps_rows(statement, old, new) and all(_is_plain(action, old, new) for action in statement.actions)


def has_common_modes(query: Query) -> bool:
    return set(query.sql_mode.split(",")) <= _MODES


def survives_copy(query: Query, table: Table) -> bool:
    """Return whether the source keeps every value if it copies a table with a statement's settings."""
    modes, engine = set(query.sql_mode.split(",")), table.engine.lower()
    if engine not in _ENGINES or not has_common_modes(query) or stored_generated(table):
        return False
    is_strict = engine == "innodb" and bool(modes & _STRICT_MODES)  # the statement then fails instead of zeroing a date
    may_zero = modes & _DATE_MODES or not query.is_mariadb  # MySQL zeroes invalid dates in every mode
    if may_zero and not is_strict and any(column.sql_type.kind in _DATES for column in table.columns):
        return False
    return all(member and member == member.strip() for column in table.columns for member in column.sql_type.members)


def _is_plain(action: ast.AlterAction, old: Table, new: Table) -> bool:
    if not isinstance(action, (ast.AddColumn, ast.ChangeColumn)):
        return True
    column = new.column(action.column.name)
    if column is None or not all(map(_PLAIN_TEXT.fullmatch, column.sql_type.members)):
        return False
    if column.generated:
        return True
    if isinstance(action, ast.AddColumn):
        return _has_plain_default(column, action.column.default)
    before = old.column(action.old_name)
    return before is not None and before.declared_json == column.declared_json and column.sql_type.kind in _REDEFINABLE


def _has_plain_default(column: Column, default: ast.Expr | None) -> bool:
    """Return whether a new column is filled with NULL, or with a number or an ASCII text that needs no conversion."""
    held = column.sql_type
    is_null = default is None or isinstance(default, ast.Literal) and default.kind is ast.LiteralKind.NULL
    if is_null and column.nullable:
        return True
    if column.declared or column.declared_json:
        return False
    if default is None:
        return held.kind in _NUMBERS or held.kind in CHARS
    if held.kind in _NUMBERS and isinstance(default, ast.Unary) and default.op == "-":
        default = default.operand
    if not isinstance(default, ast.Literal) or default.charset:
        return False
    text, is_string = str(default.value), default.kind is ast.LiteralKind.STRING
    if held.kind in _NUMBERS:
        found = _NUMBER.fullmatch(text) if is_string or default.kind in _NUMERALS else None
        return found is not None and len(found[1] or "") <= held.scale
    fits = text in held.members or held.kind in CHARS and column.default == text
    return is_string and fits and bool(_PLAIN_TEXT.fullmatch(text))
