"""Anchored types (TYPE OF and ROW TYPE OF), resolved when a variable or parameter is created."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Table, View
from fauna.errors import error
from fauna.session.ddl.view_columns import described_view
from fauna.session.privileges.check import must_hold
from fauna.sql.bind.expressions.stored_functions import variable_type
from fauna.sqltypes import SqlType

if TYPE_CHECKING:
    from fauna.session.state import State


def column_types(session: State, schema: str, table: str, wanted: tuple[str, ...] = ()) -> dict[str, SqlType]:
    """Return the column types of a table or view by lower-case name.  This requires SELECT on the `wanted` columns, or on all."""
    relation = session.catalog.relation(schema, table)
    if not (isinstance(relation, Table) and relation.temporary):
        must_hold(session, (RequiredPrivilege("SELECT", schema, table, ()),))
        columns = relation.result_columns if isinstance(relation, View) else getattr(relation, "declared_columns", ())
        must_hold(session, (RequiredPrivilege("SELECT", schema, table, wanted or tuple([each.name for each in columns])),))
    if not isinstance(relation, (Table, View)):
        raise error("NO_SUCH_TABLE", schema, table)
    described = described_view(session, relation) if isinstance(relation, View) else relation.declared_columns
    return {column.name.lower(): variable_type(column.sql_type, column.declared) for column in described}


def column_type(session: State, database: str, name: tuple[str, ...]) -> SqlType:
    """Return the type of the column [database.]table.column."""
    *schema, table, column = name
    found = column_types(session, schema[0] if schema else database, table, (column,)).get(column.lower())
    if found is None:
        raise error("BAD_FIELD", column, table)
    return found
