"""The allow-list of ALTER TABLE actions that give the same rows here as on the source, which logs no rows for them. Pure."""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Column, Table
from fauna.catalog.values import keeps_values
from fauna.parser import ast
from fauna.parser.ast import partitions
from fauna.sqltypes import Kind

_KEEP_ROWS: Final = (
    ast.AddColumn, ast.ChangeColumn, ast.RenameColumn, ast.AlterColumnDefault, ast.DropColumn, ast.AddKey, ast.AddForeignKey,
    ast.AddCheck, ast.DropKey, ast.DropForeignKey, ast.DropConstraint, ast.RenameKey, ast.IgnoreKey, ast.RenameTableTo,
    ast.SetTableOptions, ast.OrderTable, ast.RebuildTable, ast.EnableKeys, ast.EnforceCheck, partitions.AddPartitions,
    partitions.RebuildPartitions, partitions.RemovePartitioning,
)  # fmt: skip


def keeps_every_row(statement: ast.AlterTable) -> bool:
    return not statement.ignore and all(isinstance(action, _KEEP_ROWS) for action in statement.actions)


def keeps_rows(statement: ast.AlterTable, old: Table, new: Table) -> bool:
    """Return whether every row stays, with its old values and with constants in new columns."""
    if not keeps_every_row(statement):
        return False
    origins: dict[str, Column | None] = dict(old.by_name)
    for action in statement.actions:
        if isinstance(action, ast.AddColumn):
            if _fills_json(action.column):
                return False
            origins[action.column.name.lower()] = None
        elif isinstance(action, ast.ChangeColumn):
            origins[action.column.name.lower()] = old.column(action.old_name)
        elif isinstance(action, ast.RenameColumn):
            origins[action.new_name.lower()] = old.column(action.old_name)
    return all(column.generated or is_predictable(origins.get(column.name.lower()), column) for column in new.columns)


def has_interacting_actions(statement: ast.AlterTable) -> bool:
    """Return whether several actions name one column. Servers differ in the order in which they resolve such actions."""
    names = [name for action in statement.actions for name in {each.lower() for each in columns_of(action)}]
    return len(names) != len(set(names))


def columns_of(action: object) -> tuple[str, ...]:
    if isinstance(action, ast.AddColumn):
        return (action.column.name,)
    if isinstance(action, ast.ChangeColumn):
        return action.old_name, action.column.name
    if isinstance(action, ast.RenameColumn):
        return action.old_name, action.new_name
    if isinstance(action, ast.AlterColumnDefault):
        return (action.column,)
    return (action.column,) if isinstance(action, ast.DropColumn) else ()


def _fills_json(column: ast.ColumnDef) -> bool:
    """Return whether a new column gets JSON values, which each server spells differently."""
    return column.type.name.upper() == "JSON" and (column.nullable is False or column.default_text.upper() not in ("", "NULL"))


def is_predictable(old: Column | None, new: Column) -> bool:
    if old is None:
        depends_on_zone = new.sql_type.kind is Kind.TIMESTAMP and new.default is not None
        return not (new.default_expr or new.auto_increment or depends_on_zone)
    fills_values = old.nullable and not new.nullable or new.auto_increment and not old.auto_increment
    return not (fills_values or old.generated) and old.declared == new.declared and keeps_values(old.sql_type, new.sql_type)
