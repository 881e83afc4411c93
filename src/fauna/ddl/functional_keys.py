"""Functional key parts, `INDEX ((expression))`.

As in MySQL, each expression is a hidden VIRTUAL column (`Column.is_functional`) on which the key is an ordinary one.  The column
exists as long as a key has it, and its type follows from the expression.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.expressions import find_nondeterministic, has_subquery, names_in, with_bare_columns
from fauna.catalog.schema import FUNCTIONAL_PREFIX, Column, Table
from fauna.ddl.keys import Key
from fauna.ddl.planned import DdlContext
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.sqltypes import BIGINT_TYPE, BLOBS, DOUBLE_TYPE, INTEGERS, TEXTS, Kind, SqlType, decimal_type

_DEFAULT_NAME: Final = "functional_index"
_REFUSED: Final = {"PRIMARY": "FUNCTIONAL_INDEX_PRIMARY_KEY", "FULLTEXT": "FULLTEXT_FUNCTIONAL_INDEX"}
_NO_TYPE_YET: Final = SqlType(Kind.NULL)
_STRING_LENGTH_MAX: Final = 16_383  # characters of a VARCHAR


def with_hidden_columns(
    table: Table, columns: Sequence[Column], keys: Sequence[Key], number: int, context: DdlContext
) -> tuple[list[Column], list[Key]]:
    """Return the columns, followed by exactly the hidden ones that the keys need, and the keys with those columns' names.

    table: the definition before the statement.  number: the next free column number."""
    declared = [column for column in columns if not column.is_functional]
    hidden = {column.name: column for column in columns if column.is_functional}
    taken = {key.name.lower() for key in keys}
    settled: list[Key] = []
    for key in keys:
        if any(key.expressions):
            if key.kind not in ("INDEX", "UNIQUE"):
                raise error(_REFUSED.get(key.kind, "SPATIAL_FUNCTIONAL_INDEX"))
            name, parts = key.name or _free_name(taken), list(key.parts)
            taken.add(name.lower())
            for place, expr in enumerate(key.expressions):
                if expr is not None:
                    column = _new_column(expr, name, number, context)
                    hidden[column.name], parts[place] = column, replace(parts[place], column=column.name)
                    number += 1
            key = replace(key, name=name, parts=tuple(parts), expressions=())
        settled.append(key)
    owners = {part.column: key.name for key in settled for part in key.parts}
    base = replace(table, columns=tuple(declared), indexes=())
    typed = [_typed(column, owners[name], table, base, context) for name, column in hidden.items() if name in owners]
    return [*declared, *typed], settled


def _free_name(taken: set[str]) -> str:
    name, number = _DEFAULT_NAME, 1
    while name in taken:
        number += 1
        name = f"{_DEFAULT_NAME}_{number}"
    return name


def _new_column(expr: ast.Expr, key: str, number: int, context: DdlContext) -> Column:
    if isinstance(expr, ast.Name):
        raise error("FUNCTIONAL_INDEX_ON_FIELD")
    if isinstance(expr, ast.RowExpr):
        raise error("FUNCTIONAL_INDEX_ROW_VALUE", key)
    if has_subquery(expr) or find_nondeterministic(expr) is not None:
        raise error("FUNCTIONAL_INDEX_FUNCTION", key)
    text = context.deparse(with_bare_columns(expr))
    return Column(f"{FUNCTIONAL_PREFIX}{number}", number, _NO_TYPE_YET, generated=text, invisible=True)


def _typed(column: Column, key: str, before: Table, base: Table, context: DdlContext) -> Column:
    """Give a hidden column its expression's type, which changes with the columns that the expression names."""
    expr = context.parse_expression(column.generated)
    for name in names_in(expr):
        source = base.column(name)
        if source is None and before.column(column.name) is not None:
            raise error("DEPENDENT_BY_FUNCTIONAL_INDEX", name)
        if source is None:
            raise error("BAD_FIELD", name, "functional index")
        if source.auto_increment:
            raise error("FUNCTIONAL_INDEX_AUTO_INCREMENT", key)
        if source.secret:
            raise unsupported(f"a functional index on the {source.secret} column '{source.name}'")
    sql_type = (context.compile_key_part or context.compile_expression)(base, expr)[1]
    if sql_type.kind is Kind.JSON:
        raise error("FUNCTIONAL_INDEX_ON_JSON")
    if sql_type.kind in TEXTS or sql_type.kind in BLOBS or sql_type.length > _STRING_LENGTH_MAX:
        raise error("FUNCTIONAL_INDEX_ON_LOB")
    return replace(column, sql_type=_column_type(sql_type), has_default=True, default_text="NULL")


def _column_type(sql_type: SqlType) -> SqlType:
    """Return a type that holds every value of an expression unchanged."""
    if sql_type.kind in INTEGERS:
        return sql_type if sql_type.is_big_unsigned else BIGINT_TYPE
    if sql_type.kind is Kind.DECIMAL:
        return decimal_type(sql_type.length, sql_type.scale)
    if sql_type.kind in (Kind.CHAR, Kind.BINARY):  # those pad or trim
        return sql_type.with_(kind=Kind.VARCHAR if sql_type.kind is Kind.CHAR else Kind.VARBINARY)
    return BIGINT_TYPE if sql_type.kind is Kind.NULL else DOUBLE_TYPE if sql_type.kind is Kind.DOUBLE else sql_type
