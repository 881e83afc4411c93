"""Resolution of the target tables of a write."""

from __future__ import annotations

from fauna.catalog.schema import Sequence, Table, View
from fauna.errors import SqlError, error
from fauna.ir.expressions import JoinSource, Source, TableSource
from fauna.parser import ast
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.query import find_relation
from fauna.sql.information_schema import mysql_tables


class SystemTableWritten(SqlError):
    """The error for a write to a system table.  Dumps contain such writes, so the caller may handle them itself."""

    def __init__(self, refused: SqlError, schema: str, name: str) -> None:
        super().__init__(refused.errno, refused.sqlstate, refused.message)
        self.schema = schema
        self.name = name


def reject_system_table(context: BindContext, table: ast.TableName, verb: str) -> None:
    """Raise SystemTableWritten for a table of `mysql`."""
    schema, name = context.catalog.system_schema(table.schema or context.scope.database or ""), table.name.lower()
    if schema == "mysql" and (schema, name) in context.info_tables:
        context.needed.table(verb, schema, table.name)
        raise SystemTableWritten(error("NON_UPDATABLE_TABLE", table.name, verb), schema, name)


def target_relation(context: BindContext, name: ast.TableName, verb: str, *privileges: str) -> Table | View:
    """Return the table or view that a write names, and require all of `privileges` on it."""
    schema = name.schema or context.scope.database
    if schema is None:
        raise error("NO_DB")
    found = context.catalog.relation(schema, name.name)
    if not (isinstance(found, Table) and found.temporary):
        for privilege in privileges:
            context.needed.table(privilege, schema, name.name)
    if (context.catalog.system_schema(schema), name.name.lower()) in context.info_tables:
        refused = error("DBACCESS_DENIED", "root", "localhost", schema)
        raise SystemTableWritten(refused, schema.lower(), name.name.lower())
    if schema == mysql_tables.SCHEMA and name.name in mysql_tables.ONLY_IN_DUMPS and "INSERT" in privileges and found is None:
        raise SystemTableWritten(error("NO_SUCH_TABLE", schema, name.name), schema, name.name)
    reject_virtual_table(context, name)
    relation = find_relation(context.catalog, schema, name.name)
    if not isinstance(relation, (Table, View)):
        raise error("NON_INSERTABLE_TABLE", name.name, verb)
    return relation


def reject_virtual_table(context: BindContext, table: ast.TableName) -> None:
    """Raise error 1031 for a virtual number table or a sequence."""
    from fauna.catalog.number_table import number_table_error, numbers_of

    schema, name = table.schema or context.scope.database, table.name
    if schema is None:
        return
    relation = context.catalog.relation(schema, name)
    if isinstance(relation, Sequence) or (relation is None and numbers_of(schema, name) is not None):
        raise number_table_error(schema, name)


def table_sources(source: Source) -> list[TableSource]:
    if isinstance(source, TableSource):
        return [source]
    if isinstance(source, JoinSource):
        return table_sources(source.left) + table_sources(source.right)
    return []
