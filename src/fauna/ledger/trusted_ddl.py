"""The allow-list of DDL statements that give the same definitions here as on the source. Pure.

The effect of other forms can depend on the algorithm that the source chose, which the binlog does not record. For example, an
ALTER TABLE that copies a MariaDB table ignores DROP CONSTRAINT of a foreign key, and loses the foreign keys if it also renames.
"""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.schema import Catalog, Relation, Table
from fauna.ledger.alterations import columns_of
from fauna.ledger.state import Name
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sqltypes import Kind

_FRACTION_OF_SECOND: Final = re.compile(r":\d\d\.\d")
_GENERATED_KEY: Final = "my_row_id"  # MySQL keeps its invisible primary key in the first place
_OF_COLUMNS: Final = (ast.AddColumn, ast.ChangeColumn, ast.RenameColumn, ast.AlterColumnDefault, ast.DropColumn)
_ALONE: Final = (ast.AddColumn, ast.AddKey, ast.AddForeignKey, ast.AddCheck, ast.DropForeignKey, ast.EnableKeys)
_ALONE_WITHOUT_FOREIGN_KEYS: Final = (
    ast.ChangeColumn, ast.RenameKey, ast.IgnoreKey, ast.RenameTableTo, ast.SetTableOptions, ast.OrderTable, ast.RebuildTable,
    ast.DropKey, ast.PartitionAction,
)  # fmt: skip


def is_trusted(statement: ast.Statement, names: set[Name], catalog: Catalog, *, is_mariadb: bool) -> bool:
    """Return whether the result of a statement on these objects need not be compared with the source's."""
    if not is_mariadb and any(_differs_on_mysql(node, names, catalog) for node in walk(statement)):
        return False
    if isinstance(statement, ast.RenameTable):
        return len({database for database, _ in names}) == 1 or not _foreign_key_columns(names, catalog)
    if not isinstance(statement, ast.AlterTable):
        return True
    if any(map(_is_conditional, walk(statement.actions))):  # servers differ in which names they find equal
        return False
    if any(_may_get_default(catalog.relation(*name)) for name in names):
        return False
    if any(_may_lose_on_update(action, catalog.relation(*name)) for action in statement.actions for name in names):
        return False
    in_keys = _foreign_key_columns(names, catalog)
    if all(_is_plain(action, in_keys) for action in statement.actions):
        return True
    alone = _ALONE if in_keys else _ALONE + _ALONE_WITHOUT_FOREIGN_KEYS
    return len(statement.actions) == 1 and isinstance(statement.actions[0], alone)


def _differs_on_mysql(node: object, names: set[Name], catalog: Catalog) -> bool:
    """Tell whether MySQL may name a check, keep a foreign key's index, place a column or round a default in another way."""
    if isinstance(node, ast.ColumnDef):
        return _FRACTION_OF_SECOND.search(node.default_text) is not None
    if isinstance(node, ast.AddKey):
        return bool(_foreign_key_columns(names, catalog))
    if isinstance(node, (ast.AddColumn, ast.ChangeColumn)):
        tables = [catalog.relation(*name) for name in names]
        return node.first and any(isinstance(table, Table) and table.column(_GENERATED_KEY) for table in tables)
    return isinstance(node, ast.CheckClause)


def _may_get_default(table: Relation | None) -> bool:
    """Tell whether any ALTER gives a TIMESTAMP column a default, as it does if explicit_defaults_for_timestamp is off."""
    times = [each for each in table.columns if each.sql_type.kind is Kind.TIMESTAMP] if isinstance(table, Table) else []
    return any(not each.nullable and each.default is None and not each.default_expr for each in times)


def _may_lose_on_update(action: ast.AlterAction, table: Relation | None) -> bool:
    """Tell whether an action changes the default of a column with ON UPDATE, which MariaDB may then remove too."""
    column = table.column(action.column) if isinstance(action, ast.AlterColumnDefault) and isinstance(table, Table) else None
    return column is not None and column.on_update_now


def _is_conditional(node: object) -> bool:
    return getattr(node, "if_exists", False) or getattr(node, "if_not_exists", False)


def _is_plain(action: ast.AlterAction, in_keys: set[str]) -> bool:
    """Return whether an action involves no constraint, so that it can be combined with others of its kind."""
    if isinstance(action, ast.AddKey):
        return action.key.kind == "INDEX"
    if isinstance(action, ast.DropKey):
        return not in_keys and action.name.upper() != "PRIMARY"
    if isinstance(action, ast.SetTableOptions):
        options = action.options
        return options == ast.TableOptions(comment=options.comment, auto_increment=options.auto_increment)
    if isinstance(action, (ast.AddColumn, ast.ChangeColumn)):
        column = action.column
        if column.references or column.checks or column.unique or column.primary_key or column.type.name == "SERIAL":
            return False
    return isinstance(action, _OF_COLUMNS) and in_keys.isdisjoint(name.lower() for name in columns_of(action))


def _foreign_key_columns(names: set[Name], catalog: Catalog) -> set[str]:
    """Return the columns of these tables that are on either side of a foreign key."""
    found = [column for name in names for _, key in catalog.references_to(*name) for column in key.ref_columns]
    for name in names:
        if isinstance(table := catalog.relation(*name), Table):
            found += [column for key in table.foreign_keys for column in key.columns]
    return {column.lower() for column in found}
