"""View merging for INSERT, UPDATE and DELETE.

A statement is first bound against the view as a derived table, exactly as a SELECT is, so that names, column privileges and the
row policies for reading are those of a query.  The view is then merged: its tables take its place in FROM, its condition joins
the statement's, and its columns are replaced by their expressions.

A write needs its privilege at every level: the session on the view, and each view's definer on what that view names.  Row
policies for writing are those of the innermost definer.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Final, Literal, cast

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Column, Table, View
from fauna.errors import error, unsupported
from fauna.ir.ciphertext import deterministic_column
from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    OrderKey,
    Source,
    TableSource,
    Typed,
    all_of,
    conjuncts,
)
from fauna.ir.operations import Among, Comparison
from fauna.nodes import immutable
from fauna.parser.privilege_words import DECRYPT
from fauna.parser.trees import rebuilt, walk
from fauna.plan.writing import ViewCheck
from fauna.sql.bind.bound_trees import derived_sources, rewritten, sources_read
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.names import loaded
from fauna.sql.bind.secrets.messages import note_hidden_values
from fauna.sql.bind.security.barrier import behind
from fauna.sql.bind.security.contexts import policies_in
from fauna.sql.bind.security.required_privileges import PrivilegeCollector
from fauna.sql.bind.writes.row_queries import if_present, is_row, row_query
from fauna.sql.bind.writes.target_rows import may_change, rowid_of
from fauna.sql.bind.writes.target_table import table_sources
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE, SqlType

_LEAVES: Final = (Table, Column, SqlType)


@immutable
class MergedView:
    """A view in terms of base tables.

    name        what the statement calls it
    conditions  of this view and of those below it
    values      the expression of each column, by its SQL alias
    columns     the columns by name: the column of a base table or of a derived table, or None for an expression
    """

    view: View
    name: str
    source: Source
    conditions: tuple[Typed, ...]
    values: dict[str, Typed]
    columns: dict[str, ColumnRef | None]
    order_by: tuple[OrderKey, ...]
    below: tuple[MergedView, ...]

    @property
    def tables(self) -> list[TableSource]:
        return table_sources(self.source)

    @property
    def is_join(self) -> bool:
        return isinstance(self.source, JoinSource)

    def name_of(self, source: TableSource, column: Column) -> str:
        """Return this view's name for a base column that it shows."""
        wanted = source.alias, column.physical
        return next(name for name, ref in self.columns.items() if ref is not None and (ref.source, ref.physical) == wanted)


class WrittenTable:
    """A base table that a statement writes, directly or through `view`."""

    def __init__(self, context: BindContext, source: TableSource, view: MergedView | None = None) -> None:
        self.source = source
        self.view = view
        self._context = context
        self._levels: list[tuple[PrivilegeCollector, MergedView]] = []
        self._needed, self._policies = context.needed, context.policies
        while view is not None:
            self._levels.append((self._needed, view))
            self._needed, self._policies = self._needed.inside(view.view), policies_in(view.view, self._policies)
            view = next((each for each in view.below if any(table.alias == source.alias for table in each.tables)), None)
        note_hidden_values(context, source.table)

    def require(self, privilege: str, *columns: Column) -> None:
        """Require the privilege on these columns, or on the table without any."""
        for needed, view in self._levels:
            needed.column(privilege, view.view, *[view.name_of(self.source, column) for column in columns])
        self._needed.column(privilege, self.source.table, *[column.name for column in columns])

    @contextmanager
    def as_writer(self) -> Iterator[BindContext]:
        """Bind row policies for the account in whose name the base table is written."""
        context = self._context
        before = context.needed, context.policies
        context.needed, context.policies = self._needed, self._policies
        try:
            yield context
        finally:
            context.needed, context.policies = before

    def order(self, *, limited: bool) -> tuple[OrderKey, ...]:
        """Return the view's ORDER BY where it decides which rows a LIMIT takes."""
        return self.view.order_by if self.view is not None and limited else ()

    @property
    def is_checked(self) -> bool:
        return self.view is not None and bool(self.view.view.check_option)

    def check(self, select: Callable[[Typed], int] | None = None) -> ViewCheck | None:
        """Plan WITH CHECK OPTION.  As in MariaDB, the view that the statement names decides alone.

        select  adds a value to the query that finds the rows of an UPDATE, and returns its position"""
        merged = self.view
        if merged is None or not self.is_checked:
            return None
        source, conditions = _checked(merged, self.source, keeps_partners=select is not None)
        where, joined = list(conditions), list[int]()
        for table in merged.tables:
            if select is not None and table.alias != self.source.alias:
                where.append(is_row(table, len(joined), null_safe=True))
                joined.append(select(rowid_of(table.alias)))
        query = row_query(self._context, self.source, [Const(BIGINT_TYPE, False, 1)], source, where)
        return ViewCheck(merged.view.schema, merged.view.name, query, tuple(joined))


def _checked(merged: MergedView, written: TableSource, *, keeps_partners: bool) -> tuple[Source, tuple[Typed, ...]]:
    """Return FROM and the conditions that WITH CHECK OPTION applies.

    LOCAL omits the inner views' conditions on the written row, also where they guard other terms.  Those that can hide rows
    of other tables stay, because the check would reveal these rows.  keeps_partners: the joined rows are already chosen."""
    if merged.view.check_option != "LOCAL":
        return merged.source, merged.conditions
    omitted: set[int] = set()
    for view in merged.below:
        others = {each.alias for each in view.tables} - {written.alias} | {each.alias for each in derived_sources(view.source)}
        terms = [term for condition in view.conditions for term in conjuncts(condition)]
        if not others or keeps_partners and any(each.alias == written.alias for each in view.tables):
            omitted.update([id(term) for term in terms if others.isdisjoint(sources_read(term))])

    def change(node: object) -> Typed | None:
        return Const(BOOL_TYPE, False, 1) if id(node) in omitted else None

    return rewritten(merged.source, change), rewritten(merged.conditions, change)


def among_writable(
    targets: Sequence[WrittenTable], source: Source, where: Typed | None, command: Literal["UPDATE", "DELETE"], *, joined: bool
) -> Typed | None:
    """Return WHERE with the row policies for `command` of the tables that were bound for reading: in a join, or in a view."""
    allowed: list[Typed] = []
    for target in targets:
        if joined or target.view is not None:
            with target.as_writer() as context:
                allowed += [each.condition for each in may_change(context, source, [target.source], command)]
    if not allowed:
        return where
    return all_of(allowed if where is None else [*allowed, behind(allowed, where)])


class ViewMerger:
    """The merger of the views that one statement writes."""

    def __init__(self, context: BindContext) -> None:
        self._context = context
        self._merged: dict[str, MergedView] = {}  # by the SQL alias of the derived table

    def merge(self, derived: DerivedSource) -> MergedView | None:
        """Merge a derived table; None unless it is an updatable view."""
        from fauna.sql.updatable_views import is_updatable, reads_own_table

        context = self._context
        if derived.alias in self._merged:
            return self._merged[derived.alias]
        view, query = _view_of(context.needed, derived.alias), derived.query
        if view is None or not isinstance(query, BoundSelect) or query.source is None:
            return None
        text = context.parse_view(view.text)
        if not is_updatable(text, view.algorithm) or reads_own_table(text, view):
            return None
        if query.ctes:
            raise unsupported("a write through a view that has a WITH clause")
        below = [self.merge(each) for each in derived_sources(query.source)]
        source, conditions = self._flattened(query.source)
        if not table_sources(source):
            return None
        if any(table.past is not None for table in table_sources(source)):
            raise error("TABLE_NOT_LOCKED_FOR_WRITE", derived.view)
        own = [] if query.where is None else [behind(conditions, self.substituted(query.where))]
        values = {output.alias: self.substituted(output.expr) for output in query.outputs}
        names = view.columns or [output.name for output in query.outputs]
        columns = {name: self._base_column(value) for name, value in zip(names, values.values(), strict=False) if name}
        order_by = tuple([replace(key, position=0) for key in self.substituted(query.order_by)])
        inner = tuple([each for each in below if each is not None])
        merged = self._merged[derived.alias] = MergedView(
            view, derived.view, source, (*conditions, *own), values, columns,
            order_by or (inner[0].order_by if len(inner) == 1 else ()), inner,
        )  # fmt: skip
        return merged

    def only_read(self, source: Source, written: Container[str]) -> Iterator[View]:
        """Yield the views of FROM that have none of the tables with the aliases `written`."""
        for derived in derived_sources(source):
            view, merged = self._context.needed.sources.get(derived.alias), self._merged.get(derived.alias)
            if view is not None and not (merged and any(table.alias in written for table in merged.tables)):
                yield view

    def _base_column(self, value: Typed) -> ColumnRef | None:
        ref = next((node for node in walk(value, without=_LEAVES) if isinstance(node, ColumnRef)), None)
        return ref if ref is not None and value in (ref, loaded(self._context, ref)) else None

    def applied(self, source: Source, where: Typed | None) -> tuple[Source, Typed | None]:
        """Return FROM and WHERE of a statement, with the merged views replaced."""
        if not self._merged:
            return source, where
        source, conditions = self._flattened(source)
        terms = conditions if where is None else [*conditions, behind(conditions, self.substituted(where))]
        return source, all_of(terms) if terms else None

    def substituted[Tree](self, tree: Tree, assigned: Mapping[tuple[str, str], Typed] | None = None) -> Tree:
        """Return `tree` with the columns of merged views replaced by their expressions.

        assigned  new values, by table alias and physical column, which these expressions read instead of the old ones"""

        def current(node: object) -> object:
            value = assigned.get((node.source, node.physical)) if assigned and isinstance(node, ColumnRef) else None
            if value is None or not isinstance(node, ColumnRef):
                return node
            return changed_columns(value, list(sources_read(value)), outer=True) if node.outer else value

        def change(node: object) -> object:
            if not isinstance(node, ColumnRef) or node.source not in self._merged:
                return node
            merged = self._merged[node.source]
            value, tables = merged.values[node.physical], merged.tables
            if assigned:
                value = cast(Typed, rebuilt(value, current, without=_LEAVES))
            if node.nullable and not value.nullable:
                value = replace(value, nullable=True)
            return changed_columns(value, [table.alias for table in tables], outer=True) if node.outer else value

        if not self._merged:
            return tree
        self._require_for_searches(tree)
        return cast(Tree, rebuilt(tree, change, without=_LEAVES))

    def _require_for_searches(self, tree: object) -> None:
        """Require DECRYPT, or SELECT on the table, to search a view's DETERMINISTIC column.  Merging removes its mask."""
        for node in walk(tree, without=_LEAVES):
            for arg in node.args if isinstance(node, Op) and isinstance(node.operation, (Among, Comparison)) else ():
                merged = self._merged.get(arg.source) if isinstance(arg, ColumnRef) else None
                value = merged.values[arg.physical] if merged is not None and isinstance(arg, ColumnRef) else None
                if isinstance(value, ColumnRef) and not value.authority and (found := deterministic_column(value)) is not None:
                    table, column = found
                    needed = RequiredPrivilege(DECRYPT, table.schema, table.name, (column.name,), instead=("SELECT",))
                    self._context.needed.columns[needed] = None

    def _flattened(self, source: Source) -> tuple[Source, list[Typed]]:
        """Return FROM without merged views, and those of their conditions that belong in WHERE."""
        if isinstance(source, DerivedSource) and source.alias in self._merged:
            merged = self._merged[source.alias]
            return merged.source, list(merged.conditions)
        if isinstance(source, DerivedSource) and source.unpacked:  # a lateral source may read the views before it
            return self.substituted(source), []
        if not isinstance(source, JoinSource):
            return source, []
        (left, of_left), (right, of_right) = self._flattened(source.left), self._flattened(source.right)
        terms = [] if source.on is None else [behind([*of_left, *of_right], self.substituted(source.on))]
        if source.kind != "INNER":
            self._make_optional(source.right if source.kind == "LEFT" else source.left)
            terms += of_right if source.kind == "LEFT" else of_left
        remaining = [*(of_left if source.kind != "RIGHT" else []), *(of_right if source.kind != "LEFT" else [])]
        return replace(source, left=left, right=right, on=all_of(terms) if terms else None), remaining

    def _make_optional(self, source: Source) -> None:
        """Make the expressions of views NULL where an outer join has no row of them."""
        for derived in derived_sources(source):
            merged = self._merged.get(derived.alias)
            if merged is not None:
                for alias, value in merged.values.items():
                    if not isinstance(value, ColumnRef):
                        merged.values[alias] = if_present(merged.tables[0].alias, value)


def changed_columns[Tree](tree: Tree, aliases: Sequence[str], *, outer: bool = False, alias: str | None = None) -> Tree:
    """Return `tree` with the columns of the tables `aliases` marked as outer references, or under another alias."""

    def change(node: object) -> object:
        if not isinstance(node, ColumnRef) or node.source not in aliases:
            return node
        return replace(node, outer=outer or node.outer, source=node.source if alias is None else alias)

    return cast(Tree, rebuilt(tree, change, without=_LEAVES))


def _view_of(needed: PrivilegeCollector, alias: str) -> View | None:
    return needed.sources.get(alias) or next(filter(None, [_view_of(inner, alias) for inner in needed.views]), None)
