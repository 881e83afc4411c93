"""Names in expressions: columns, aliases of the SELECT, VALUES(column)."""

from __future__ import annotations

from dataclasses import replace

from fauna.errors import error
from fauna.ir.expressions import ColumnRef, Const, Typed
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.instants import column_in_session_zone, instant_of
from fauna.sql.bind.expressions.quotients import read_column
from fauna.sql.bind.security.hashed import exposed, refused
from fauna.sqltypes import NULL_TYPE, Kind


def name(binder: Binder, node: ast.Name) -> Typed:
    found = binder.scope.lookup_local(node.parts)
    if found is None and len(node.parts) == 1:
        alias = binder.aliases.find(node.parts[0], binder.scope.clause)
        if alias is not None:
            return alias
    if found is None:
        found = binder.scope.resolve(node.parts)
    binder.context.needed.read(found)
    return loaded(binder.context, found)


def loaded(context: BindContext, node: Typed) -> Typed:
    """Return a column as expressions read it: a TIMESTAMP in the session's time zone, a HASHED column masked as needed."""
    if isinstance(node, ColumnRef) and not (node.form or node.shown_as or node.column is not None and node.column.secret):
        return column_in_session_zone(context, node) if node.type.kind is Kind.TIMESTAMP else node
    node = read_column(exposed(column_in_session_zone(context, node)))
    if refused(node):
        context.needed.hashes.named = True
    return node


def as_stored(context: BindContext, node: Typed) -> Typed | None:
    """Return the UTC value of a TIMESTAMP that was `loaded`; None for all else."""
    if (instant := instant_of(context, node)) is not None:
        return instant
    is_plain = isinstance(node, ColumnRef) and node.table is not None and node.column is not None and not node.column.secret
    return node if is_plain and node.type.kind is Kind.TIMESTAMP else None


def inserted_value(binder: Binder, node: ast.InsertedValue) -> Typed:
    if binder.inserted is not None:
        return loaded(binder.context, binder.inserted(node.column.parts[-1]))
    scope = binder.scope  # of a subquery, whose own columns hide those of the new row
    is_hidden = False
    while scope.inserted is None:
        if scope.parent is None:
            return Const(NULL_TYPE, True, None)
        is_hidden = is_hidden or scope.lookup_local(node.column.parts) is not None
        scope = scope.parent
    if is_hidden:
        if node.is_plural:
            raise error("NON_UNIQ", node.column.parts[-1], "VALUES()")
        return Const(NULL_TYPE, True, None)
    value = scope.inserted(node.column.parts[-1])
    return loaded(binder.context, replace(value, outer=True) if isinstance(value, ColumnRef) else value)
