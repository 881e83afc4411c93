"""The target of INSERT, REPLACE and LOAD DATA: a table, or one table of an insertable view."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.catalog.schema import Column, Table, is_reserved
from fauna.errors import error
from fauna.ir.expressions import ColumnRef, DerivedSource, JoinSource, Source, TableSource, Typed
from fauna.parser import ast
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.query import QueryBinder
from fauna.sql.bind.scope import Scope, ScopeSource
from fauna.sql.bind.writes.target_table import target_relation
from fauna.sql.bind.writes.view_writes import MergedView, ViewMerger, WrittenTable, changed_columns


class InsertTarget:
    """The target of an insert.  `table` is the base table; `schema`, `name` and the keys of `columns` are the statement's
    names.
    """

    def __init__(self, context: BindContext, statement: ast.Insert) -> None:
        privileges = _privileges(statement)
        relation = target_relation(context, statement.table, "INSERT", *privileges)
        self.schema, self.name = relation.schema, relation.name
        self._views = ViewMerger(context)
        self._view_row: ScopeSource | None = None
        if isinstance(relation, Table):
            self.written = WrittenTable(context, TableSource(relation, "a0", relation.name))
            self.columns = {column.name: column for column in relation.columns}
        else:
            merged, self._view_row = _insertable(context, self._views, statement.table, "INSERT")
            source = _one_table(merged, statement)
            self.written = WrittenTable(context, source, merged)
            self.columns = {
                name: ref.column for name, ref in merged.columns.items()
                if ref is not None and ref.column is not None and ref.source == source.alias
            }  # fmt: skip
            if merged.is_join:  # the other tables have no row here
                self._view_row.columns[:] = [pair for pair in self._view_row.columns if pair[0] in self.columns]
            for privilege in privileges:
                self.written.require(privilege)
        self.partitions = statement.partitions or self.written.source.partitions
        self.table = self.written.source.table
        self.is_view = self._view_row is not None
        self._by_name = {name.lower(): column for name, column in self.columns.items()}
        self._names = {column.number: name for name, column in self.columns.items()}

    def column(self, name: str) -> Column | None:
        return self._by_name.get(name.lower())

    def matches_qualifier(self, parts: tuple[str, ...]) -> bool:
        """Tell whether a column's name, given in parts, has no qualifier or that of this target."""
        return parts[:-1] in ((), (self.name,), (self.schema, self.name))

    def name_of(self, column: Column) -> str:
        return self._names[column.number]

    def row(self, alias: str) -> ScopeSource:
        """Return the names of the written row, for RETURNING and ON DUPLICATE KEY UPDATE; `of_row` finishes what uses them."""
        if self._view_row is not None:
            return replace(self._view_row, columns=list(self._view_row.columns))
        table = self.table
        columns: list[tuple[str, Typed]] = [
            (c.name, ColumnRef(c.sql_type, c.nullable, alias, c.physical, c.name, table.name, table, c)) for c in table.columns
        ]
        invisible = {c.name.lower() for c in table.columns if c.invisible}
        return ScopeSource(table.name, table.schema, alias, columns, invisible=invisible)

    def of_row(self, value: Typed, alias: str, assigned: Sequence[tuple[Column, Typed]] = ()) -> Typed:
        """Return an expression over `row(alias)` as one over the base table, in which some columns are `assigned` already."""
        if self._view_row is None:
            return value
        own = self.written.source.alias
        new = {(own, column.physical): each for column, each in assigned}
        return changed_columns(self._views.substituted(value, new), [own], alias=alias)


def loaded_table(context: BindContext, name: ast.TableName) -> Table:
    """Return the table that LOAD DATA names.  For a view it is a description only, with the view's names."""
    relation = target_relation(context, name, "LOAD DATA")
    if isinstance(relation, Table):
        return relation
    merged, _ = _insertable(context, ViewMerger(context), name, "LOAD")
    columns = [replace(ref.column, name=own, invisible=False) for own, ref in merged.columns.items() if ref and ref.column]
    return replace(merged.tables[0].table, schema=relation.schema, name=relation.name, columns=tuple(columns))


def _privileges(statement: ast.Insert) -> tuple[str, ...]:
    if statement.replace:
        return "INSERT", "DELETE"
    return ("INSERT", "UPDATE") if statement.on_duplicate else ("INSERT",)


def _insertable(context: BindContext, views: ViewMerger, name: ast.TableName, verb: str) -> tuple[MergedView, ScopeSource]:
    """Merge a view that has no outer join, and shows no column twice."""
    scope = Scope()
    derived = QueryBinder(context).source(ast.NamedTable(name), scope, "INSERT")
    merged = views.merge(derived) if isinstance(derived, DerivedSource) else None
    if merged is not None:
        plain = [(ref.source, ref.physical) for ref in merged.columns.values() if ref is not None]
        if len(set(plain)) == len(plain) and _only_inner_tables(merged.source):
            return merged, scope.sources[0]
    raise error("NON_INSERTABLE_TABLE" if verb == "INSERT" else "NON_UPDATABLE_TABLE", name.name, verb)


def _only_inner_tables(source: Source) -> bool:
    if isinstance(source, JoinSource):
        return source.kind == "INNER" and _only_inner_tables(source.left) and _only_inner_tables(source.right)
    return isinstance(source, TableSource)


def _one_table(merged: MergedView, statement: ast.Insert) -> TableSource:
    view, tables = merged.view, merged.tables
    computed = {name.lower(): name for name, ref in merged.columns.items() if ref is None}
    if computed and (statement.columns is None or any(name.lower() in computed for name in statement.columns)):
        raise error("NON_INSERTABLE_TABLE", view.name, "INSERT")
    for name in [each.column.parts[-1] for each in statement.on_duplicate]:
        if name.lower() in computed:
            raise error("NONUPDATEABLE_COLUMN", computed[name.lower()])
    if len(tables) > 1:
        if not statement.columns:
            raise error("VIEW_NO_INSERT_FIELD_LIST", view.schema, view.name)
        aliases = _aliases(merged, [*statement.columns, *[each.column.parts[-1] for each in statement.on_duplicate]])
        tables = [table for table in tables if table.alias in aliases] or tables[:1]
    if len(tables) > 1:
        raise error("VIEW_MULTIUPDATE", view.schema, view.name)
    if is_reserved(tables[0].table.schema):
        raise error("DBACCESS_DENIED", "root", "localhost", tables[0].table.schema)
    return tables[0]


def _aliases(merged: MergedView, names: Sequence[str]) -> set[str]:
    wanted = {name.lower() for name in names}
    return {ref.source for name, ref in merged.columns.items() if ref is not None and name.lower() in wanted}
