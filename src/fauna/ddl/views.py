"""CREATE VIEW, ALTER VIEW, DROP VIEW.  A view is its text; its columns are also stored, as they were at its creation."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.catalog.expressions import with_json_type, with_sequences_in
from fauna.catalog.literals import NAME_MAX
from fauna.catalog.schema import Column, View
from fauna.catalog.view_names import kept
from fauna.ddl.column_definition import check_column_name
from fauna.ddl.create_table import inheriting, selected_column, with_implicit_default
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.dependencies import uses_of
from fauna.ddl.planned import SelectedColumn
from fauna.ddl.qualified_names import with_resolved_names
from fauna.ddl.view_text import settled, uses_names, with_names
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.cte_scope import cte_names, with_database
from fauna.parser.deparse import deparse_query
from fauna.parser.trees import rebuilt, walk
from fauna.sql.updatable_views import is_mergeable, is_updatable
from fauna.sqltypes import NUMERIC, SqlType


def create_view(work: DdlWork, statement: ast.CreateView) -> None:
    schema = work.writable_schema(statement.view)
    name = statement.view.name
    work.check_name(name)
    existing = work.catalog.relation(schema, name)
    if existing is None and statement.alter:
        raise error("NO_SUCH_TABLE", schema, name)
    if work.is_taken(schema, name):
        if statement.if_not_exists:
            work.notes.add("TABLE_EXISTS", name)
            return
        if not isinstance(existing, View) and (statement.or_replace or statement.alter):
            raise error("WRONG_OBJECT", schema, name, "VIEW")
        if not statement.or_replace and not statement.alter:
            raise error("TABLE_EXISTS", name)
    _check_query(work, statement.query)
    if existing is not None and any(use.relation is existing for use in uses_of(work, statement.query)):
        raise error("NO_SUCH_TABLE", schema, name)  # the view would read itself
    selected = work.context.select_columns(statement.query)
    if statement.columns and len(statement.columns) != len(selected):
        raise error("VIEW_WRONG_LIST")
    names = statement.columns or _distinct_names(statement.query, [name for name, *_ in selected])
    _check_names(names)
    elsewhere = work.context.database if work.context.database != schema else None
    database = work.context.database or ""
    written = with_sequences_in(statement.query, elsewhere or "")
    resolved = with_resolved_names(work.catalog, database, with_database(written, database, cte_names(written)))
    query = settled(resolved, work.context.select_columns, elsewhere)
    named = None if statement.columns and uses_names(query, names) else with_names(query, names)
    columns = described_columns(names, selected)
    stored = rebuilt(kept(named or query, schema, work.catalog), with_json_type)
    assert isinstance(stored, ast.Query)
    text = deparse_query(stored)
    updatable = is_updatable(statement.query, statement.algorithm)
    if statement.check_option and not (
        is_mergeable(statement.query, statement.algorithm) and _has_base_table(work, statement.query)
    ):
        raise error("VIEW_NONUPD_CHECK", schema, name)
    work.put(
        View(
            schema,
            name,
            text,
            () if named is not None else statement.columns,
            statement.check_option,
            statement.algorithm,
            statement.security,
            "@".join(work.context.user),
            columns,
            updatable,
            work.context.character_set_client,
            work.context.collation_connection,
        )
    )


def described_columns(names: Sequence[str], selected: Sequence[SelectedColumn]) -> tuple[Column, ...]:
    """Return the columns of a view as DESCRIBE shows them."""
    return tuple(
        _with_default(_shown(selected_column(column, at, sql_type, nullable, form), sql_type, form), origin)
        for at, (column, (_, sql_type, nullable, form, _, origin)) in enumerate(zip(names, selected, strict=True), 1)
    )


def _has_base_table(work: DdlWork, query: ast.Query) -> bool:
    """Return whether FROM names a table or an updatable view."""
    assert isinstance(query, ast.Select)
    named = [node.table for node in walk(query.source, without=(ast.Query, ast.Expr)) if isinstance(node, ast.NamedTable)]
    relations = [work.catalog.relation(name.schema or work.context.database or "", name.name) for name in named]
    return any(each.updatable if isinstance(each, View) else each is not None for each in relations)


def _shown(column: Column, sql_type: SqlType, form: str) -> Column:
    """Give the column the expression's own type, unless its form determines the type."""
    return column if column.declared or form == "long" else replace(column, sql_type=sql_type)


def _with_default(column: Column, origin: Column | None) -> Column:
    """Add the default that DESCRIBE shows: that of the table's column, or zero for a computed number that is never NULL."""
    if origin is not None:
        return replace(inheriting(column, origin), on_update_now=False)
    return with_implicit_default(column) if not column.nullable and column.sql_type.kind in NUMERIC else column


def _distinct_names(query: ast.Query, selected: list[str]) -> tuple[str, ...]:
    """Return the names of a view's columns.  An expression without an alias gives way to another column of its name."""
    while isinstance(query, ast.SetOperation):
        query = query.left
    items = query.items if isinstance(query, ast.Select) else ()
    texts = {item.text for item in items if item.alias is None and not isinstance(item.expr, (ast.Name, ast.Star))}
    texts |= {str(item.expr.value) for item in items if item.alias is None and isinstance(item.expr, ast.Literal)}
    names = [_column_name(at, name) for at, name in enumerate(selected, 1)]
    for at, name in enumerate(names):
        if name in texts and name.lower() in [each.lower() for each in names[:at]]:
            taken = {each.lower() for each in names}
            candidates = (f"My_exp_{f'{n}_' if n else ''}{name}"[:NAME_MAX] for n in range(len(names) + 1))
            names[at] = next(each for each in candidates if each.lower() not in taken)
    return tuple(names)


def _column_name(at: int, name: str) -> str:
    """Return an expression's text as a column name, or MariaDB's substitute if it is not a valid name."""
    return name if 0 < len(name) <= NAME_MAX and not name.endswith(" ") else f"Name_exp_{at}"


def _check_query(work: DdlWork, query: ast.Query) -> None:
    """Refuse variables, parameter markers and temporary tables in a view."""
    for node in walk(query):
        if isinstance(node, (ast.UserVariable, ast.SystemVariable, ast.Marker, ast.AssignVariable)):
            raise error("VIEW_SELECT_VARIABLE")
        if isinstance(node, ast.Select) and (node.into_variables or node.into_outfile):
            raise error("VIEW_SELECT_CLAUSE", "INTO")
        if isinstance(node, ast.NamedTable):
            schema = node.table.schema or work.context.database
            if schema is not None and (schema, node.table.name) in work.temporaries:
                raise error("VIEW_SELECT_TMPTABLE", node.table.name)


def _check_names(names: tuple[str, ...]) -> None:
    seen: set[str] = set()
    for name in names:
        check_column_name(name)
        if name.lower() in seen:
            raise error("DUP_FIELDNAME", name)
        seen.add(name.lower())


def drop_views(work: DdlWork, statement: ast.DropView) -> None:
    missing = []
    for name in statement.views:
        schema = work.schema_of(name)
        relation = work.catalog.relation(schema, name.name)
        if isinstance(relation, View):
            work.remove(relation)
            continue
        if relation is not None and statement.if_exists:
            work.notes.add("WRONG_OBJECT", schema, name.name, "VIEW", level="Warning")
        missing.append(f"{schema}.{name.name}")
    if missing and not statement.if_exists:
        raise error("UNKNOWN_VIEW", ",".join(missing))
    if missing:
        work.notes.add("UNKNOWN_VIEW", ",".join(missing))
