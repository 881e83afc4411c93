"""Conversion of a column definition to a catalog column: MySQL's types with their limits, defaults and attributes."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.catalog.expressions import expression_default_text, with_sequences_in
from fauna.catalog.literals import NAME_MAX, constant_text
from fauna.catalog.schema import Column, Table
from fauna.ddl import hashed_columns
from fauna.ddl.planned import DdlContext, Notes
from fauna.errors import SqlError, error
from fauna.parser import ast, parse_expression
from fauna.plan.context import current, using
from fauna.sql.column_types import column_type
from fauna.sql.convert import StoreLabel
from fauna.sql.runtime.declared import DECLARED, TEXTUAL, checked, compared
from fauna.sqltypes import FLOATS, INTEGERS, Kind, SqlType, Stored

COMMENT_MAX: Final = 1024


def check_column_name(name: str) -> None:
    if not name or name.endswith(" ") or "\0" in name:
        raise error("WRONG_COLUMN_NAME", name)
    if len(name) > NAME_MAX:
        raise error("TOO_LONG_IDENT", name)


def define_type(name: ast.TypeName, column: str, table_collation: str, context: DdlContext, notes: Notes) -> SqlType:
    """Return the catalog's type for a type as written; raises MySQL's errors for what is out of its limits."""
    return column_type(name, column, table_collation, context.strict, notes.add)


# ── columns ──────────────────────────────────────────────────────────────────────────────────────────────────────


def define_column(definition: ast.ColumnDef, number: int, table_collation: str, context: DdlContext, notes: Notes) -> Column:
    """Return the column for a definition.  Keys and expressions, which depend on other columns, are checked later."""
    check_column_name(definition.name)
    if definition.secret.startswith("ENCRYPTED"):
        context.definer_privileges.must_have_master_key()
    if len(definition.comment) > COMMENT_MAX:
        if context.strict:
            raise error("TOO_LONG_FIELD_COMMENT", definition.name, COMMENT_MAX)
        notes.add("TOO_LONG_FIELD_COMMENT", definition.name, COMMENT_MAX, level="Warning")
    sql_type = define_type(definition.type, definition.name, table_collation, context, notes)
    serial = definition.type.name == "SERIAL"
    auto_increment = definition.auto_increment or serial
    if auto_increment and sql_type.kind not in INTEGERS and sql_type.kind not in FLOATS:
        raise error("WRONG_FIELD_SPEC", definition.name)
    nullable = definition.nullable is not False and not definition.primary_key and not serial
    if auto_increment and definition.nullable is None:
        nullable = False
    column = Column(
        definition.name,
        number,
        sql_type,
        nullable,
        auto_increment=auto_increment,
        comment=definition.comment[:COMMENT_MAX],
        invisible=definition.invisible,
        declared_json=definition.type.name == "JSON",
        declared=definition.type.name.lower() if definition.type.name in DECLARED else "",
        secret=definition.secret,
    )
    if column.is_hashed:
        column = hashed_columns.widened_for_hash(column, notes)
    if definition.generated is not None:
        return replace(column, generated=context.deparse(definition.generated), stored=definition.stored, nullable=True)
    if definition.on_update is not None:
        if sql_type.kind not in (Kind.DATETIME, Kind.TIMESTAMP):
            raise error("INVALID_ON_UPDATE", definition.name)
        column = replace(column, on_update_now=True)
        if definition.default is None and not column.nullable:
            zero = "0000-00-00 00:00:00" + ("." + "0" * sql_type.scale if sql_type.scale else "")
            return replace(column, has_default=True, default=zero, default_text=f"'{zero}'")
    return with_default(column, definition.default, context)


def moved_columns(table: Table, schema: str, context: DdlContext) -> tuple[Column, ...]:
    """Return the columns for a table in `schema`, with defaults that still name the same sequences."""

    def moved(column: Column) -> Column:
        expr = parse_expression(column.default_expr)
        qualified = with_sequences_in(expr, table.schema)
        if qualified == expr:
            return column
        text = context.deparse(qualified)
        return replace(column, default_expr=text, default_text=expression_default_text(qualified, text))

    return tuple([moved(each) if each.default_expr and schema != table.schema else each for each in table.columns])


def with_default(column: Column, default: ast.Expr | None, context: DdlContext) -> Column:
    """Return the column with a new DEFAULT clause, or without one if `default` is None."""
    if column.auto_increment:
        if default is not None and not is_null(default):
            raise error("INVALID_DEFAULT", column.name)
        return replace(column, has_default=False, default=None, default_expr="", default_text="")
    if default is None:
        return _without_default(column)
    if is_null(default):
        if not column.nullable:
            raise error("INVALID_DEFAULT", column.name)
        return replace(column, has_default=True, default=None, default_expr="", default_text="NULL")
    if is_now(default) and column.sql_type.kind in (Kind.DATETIME, Kind.TIMESTAMP):
        text = current_timestamp_text(min(now_scale(default, column.sql_type.scale), column.sql_type.scale))
        return replace(column, has_default=True, default=None, default_expr=text, default_text=text)
    if is_constant(default):
        stored, text = _constant(column, default, context)
        return replace(column, has_default=True, default=stored, default_expr="", default_text=text)
    deparsed = context.deparse(default)
    return replace(
        column, has_default=True, default=None, default_expr=deparsed, default_text=expression_default_text(default, deparsed)
    )


def _without_default(column: Column) -> Column:
    if column.nullable:
        return replace(column, has_default=True, default=None, default_expr="", default_text="NULL")
    return replace(column, has_default=False, default=None, default_expr="", default_text="")


def _constant(column: Column, default: ast.Expr, context: DdlContext) -> tuple[Stored, str]:
    if column.declared:
        stored = _declared_constant(column, context.evaluate(default)[1])
        return stored, constant_text(stored, column.sql_type)
    try:
        stored = context.convert_constant(default, column.sql_type, column.name)
        shown = stored
        if column.sql_type.kind is Kind.TIMESTAMP:  # stored in UTC, shown in the session's time zone
            with using(replace(current(), muted=True)):
                shown = context.convert_constant(default, SqlType(Kind.DATETIME, 0, column.sql_type.scale), column.name)
    except SqlError:
        raise error("INVALID_DEFAULT", column.name) from None
    return stored, constant_text(shown, column.sql_type)


def _declared_constant(column: Column, value: Stored) -> Stored:
    """Return the default of a UUID, address or geometry column as the column stores it."""
    if column.declared not in TEXTUAL:
        return checked(column.declared, StoreLabel("", "", column.name))(value)
    stored = compared(column.declared, quiet=True)(value) if isinstance(value, (str, bytes)) else None
    if stored is None:
        raise error("INVALID_DEFAULT", column.name)
    return stored


def is_now(expr: ast.Expr | None) -> bool:
    return isinstance(expr, ast.Call) and expr.name in ("NOW", "CURRENT_TIMESTAMP", "LOCALTIMESTAMP", "LOCALTIME")


def now_scale(expr: ast.Expr, default: int) -> int:
    """Return the precision n of NOW(n), or `default` if there is no argument."""
    assert isinstance(expr, ast.Call)
    if expr.args and isinstance(expr.args[0], ast.Literal) and isinstance(expr.args[0].value, int):
        return expr.args[0].value
    return default


def current_timestamp_text(scale: int) -> str:
    return f"current_timestamp({scale or ''})"


def is_constant(expr: ast.Expr) -> bool:
    if isinstance(expr, ast.Unary) and expr.op in ("-", "+"):
        return is_constant(expr.operand)
    return isinstance(expr, ast.Literal)


def is_null(expr: ast.Expr) -> bool:
    return isinstance(expr, ast.Literal) and expr.kind is ast.LiteralKind.NULL
