"""Row policy statements on a cluster, and the effect of other DDL on policies, which the data node does not know."""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Table
from fauna.errors import error, unsupported
from fauna.parser import ast, parse, parse_expression
from fauna.parser.ast.policies import AlterPolicy, CreatePolicy, DropPolicy
from fauna.parser.trees import walk
from fauna.router.metadata.schema_log import SchemaLog
from fauna.router.metadata.schema_tracker import Named
from fauna.session.session import Session
from fauna.sql.show.policies import table_options

_OF_POLICIES: Final = (CreatePolicy, AlterPolicy, DropPolicy, ast.AlterTable)


def define(session: Session, definitions: SchemaLog, text: str) -> None:
    """Run the statement on the local catalog, which validates it, then store the table's policies in the group.  This blocks."""
    statement = parse(text, session.scope.flags)
    assert isinstance(statement, _OF_POLICIES)
    named = Named(statement.table.schema or session.database or "", statement.table.name)

    def change() -> str | None:
        session.execute(text, inline=False)
        table = session.storage.catalog.relation(named.database, named.name)
        return table_options(table) if isinstance(table, Table) else None

    definitions.change_options(named, change)


def must_keep(session: Session, named: list[Named], statement: ast.Statement) -> None:
    """Refuse DDL (1828, 1235) after which a table's policies or the hashing of a column would no longer hold."""
    if isinstance(statement, ast.CreateTable) and statement.if_not_exists:
        return
    actions = statement.actions if isinstance(statement, ast.AlterTable) else ()
    for each in named:
        table = session.storage.catalog.relation(each.database, each.name)
        if not isinstance(table, Table):
            continue
        _must_stay_hashed(table, actions)
        if not (table.row_security.policies or table.row_security.enabled):
            continue
        if isinstance(statement, (ast.RenameTable, ast.CreateTable)) or any(isinstance(a, ast.RenameTableTo) for a in actions):
            raise unsupported("RENAME and CREATE OR REPLACE of a table with row policies, on a cluster")
        for action in actions:
            _must_keep_column(table, action)


def _must_stay_hashed(table: Table, actions: tuple[object, ...]) -> None:
    """Refuse MODIFY and CHANGE of a HASHED column: they drop the CHECK that marks it as HASHED."""
    changed = {action.old_name.lower() for action in actions if isinstance(action, ast.ChangeColumn)}
    for column in table.columns:
        if column.is_hashed and column.name.lower() in changed:
            raise unsupported(f"MODIFY and CHANGE of the HASHED column {column.name}, on a cluster")


def _must_keep_column(table: Table, action: object) -> None:
    if isinstance(action, ast.DropColumn):
        gone = action.column
    elif isinstance(action, ast.RenameColumn):
        gone = action.old_name
    elif isinstance(action, ast.ChangeColumn) and action.old_name.lower() != action.column.name.lower():
        gone = action.old_name
    else:
        return
    for policy in table.row_security.policies:
        for text in policy.texts:
            for node in walk(parse_expression(text)):
                if isinstance(node, ast.Name) and node.parts[-1].lower() == gone.lower():
                    raise error("POLICY_COLUMN_CANNOT_DROP", gone, policy.name)
