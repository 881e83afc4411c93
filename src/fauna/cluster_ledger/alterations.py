"""The allow-list of ALTER TABLE actions that give the same rows here as on the source, which logs no rows for them. Pure."""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Column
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


def is_predictable(old: Column | None, new: Column) -> bool:
    if old is None:
        depends_on_zone = new.sql_type.kind is Kind.TIMESTAMP and new.default is not None
        return not (new.default_expr or new.auto_increment or depends_on_zone)
    fills_values = old.nullable and not new.nullable or new.auto_increment and not old.auto_increment
    return not (fills_values or old.generated) and old.declared == new.declared and keeps_values(old.sql_type, new.sql_type)
