"""Name resolution scopes: the row sources of a SELECT, its aliases, and the enclosing scopes."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import field
from functools import partial
from typing import Final, Literal, NamedTuple

from fauna.errors import error
from fauna.ir.expressions import ColumnRef, OutputColumn, Typed, has_aggregate
from fauna.nodes import mutable, replace
from fauna.parser import ast
from fauna.sql.bind.bound_trees import with_outer
from fauna.sql.bind.queries.stages import Stage

STORED_CLAUSE: Final = "GENERATED ALWAYS AS"  # of generated columns and CHECKs


@mutable
class ScopeSource:
    """A row source in a scope.  name: the table name or alias as written; columns: in order, by user-visible name."""

    name: str
    schema: str
    alias: str
    columns: list[tuple[str, Typed]]
    hidden: set[str] = field(default_factory=set)  # lower-case names shown by a USING/NATURAL partner instead
    invisible: Collection[str] = ()
    places: Mapping[str, int] | None = None  # the index in `columns` of each lower-case name, if the names never change
    # The columns of the outermost USING or NATURAL join that it takes part in, in the order of `*`; shared by all its sources.
    joined: list[Place] | None = field(default=None, compare=False, repr=False)

    def find(self, column: str) -> Typed | None:
        wanted = column.lower()
        if self.places is not None:
            return self.columns[self.places[wanted]][1] if wanted in self.places else None
        for name, node in self.columns:
            if name.lower() == wanted:
                return node
        return None


Place = tuple[ScopeSource, int]
"""A column: its source, and its index there."""


def visible_columns(sources: Sequence[ScopeSource]) -> list[Place]:
    """Return the columns that an unqualified name can mean, in the order of `*`."""
    places: list[Place] = []
    last = None
    for source in sources:
        if source.joined is None:
            places += [(source, index) for index in range(len(source.columns))]
        elif source.joined is not last:
            places += source.joined
        last = source.joined
    return places


@mutable
class SelectState:
    """The state of a SELECT that its expressions and subqueries read and update.

    items            its select list
    outputs          the items that are bound so far
    random_items     the values of items such as RAND(), by the id of their expression, which window keys share
    aggregates       its own, wherever they are written
    in_aggregate     the arguments of one of them are being bound
    groups           the stage that finishes its groups, if a subquery needs their values
    anchor           the SQL alias of a one-row source that ties aggregates over outer columns to this SELECT; "": not needed
    rownum           the SQL alias of the placeholders for ROWNUM(); "": it is not called
    """

    items: tuple[ast.SelectItem, ...]
    rollup: bool = False
    outputs: list[OutputColumn] = field(default_factory=list)
    aggregates: list[Typed] = field(default_factory=list)
    in_aggregate: bool = False
    groups: Stage | None = None
    anchor: str = ""
    rownum: str = ""
    random_items: dict[int, Typed] = field(default_factory=dict)

    def stage(self, new_alias: Callable[[], str]) -> Stage:
        """Return `groups`, which is needed from now on."""
        if self.groups is None:
            self.groups = Stage(new_alias())
        return self.groups


class Allowed(NamedTuple):
    """The row policy condition for the row source with that SQL alias."""

    alias: str
    condition: Typed


@mutable
class Scope:
    """A name resolution scope.

    parent      the scope of the statement around a subquery
    merged      USING or NATURAL has merged two columns
    narrowed    resolves names while only some columns of `sources` may be named, given the ordinary lookup
    grouped     subqueries are narrowed too
    commands    the row policy commands that apply to its tables
    allowed     the row policy conditions on its rows
    outer       those for the nullable side of an outer join, which ON applies
    pending     those of the tables before the item of FROM being bound, until their join is finished
    inserted    finds the value of VALUES(column), in ON DUPLICATE KEY UPDATE
    select      the SELECT's state, in its own scope
    selected    finds a column of the select list for a subquery, given this scope, the name and the subquery's clause
    row_number  the number of the VALUES row being bound; 0 elsewhere
    unassigned  the only source of an UPDATE as it was before SET replaced its columns with new values
    """

    sources: list[ScopeSource] = field(default_factory=list)
    parent: Scope | None = None
    merged: bool = False
    clause: str = "SELECT"
    narrowed: Callable[[Sequence[str], Callable[[], Typed | None]], Typed | None] | None = None
    grouped: bool = False
    commands: tuple[Literal["SELECT", "INSERT", "UPDATE", "DELETE"], ...] = ("SELECT",)
    allowed: list[Allowed] = field(default_factory=list)
    outer: list[Typed] = field(default_factory=list)
    inserted: Callable[[str], Typed] | None = None
    pending: tuple[Allowed, ...] = ()
    select: SelectState | None = None
    selected: Callable[[Scope, str, str], Typed | None] | None = None
    row_number: int = 0
    unassigned: ScopeSource | None = None

    def aliases(self) -> set[str]:
        """Return the SQL aliases of its sources."""
        return {source.alias for source in self.sources}

    def add(self, source: ScopeSource) -> None:
        for other in self.sources:
            if (
                other.name == source.name
                and (other.schema == source.schema or not source.schema or not other.schema)
                and source.name
            ):
                raise error("NONUNIQ_TABLE", source.name)
        self.sources.append(source)

    def lookup_local(self, parts: tuple[str, ...]) -> Typed | None:
        """Return the column named by `parts` in this scope alone; raise error 1052 if several match."""
        if self.narrowed is not None:
            return self.narrowed(parts, partial(self._among_sources, parts))
        return self._among_sources(parts)

    def _among_sources(self, parts: tuple[str, ...]) -> Typed | None:
        found, count = None, len(parts)
        for source in self.sources:
            if count == 1 and source.hidden and parts[0].lower() in source.hidden:
                continue
            if count >= 2 and source.name != parts[-2] or count == 3 and source.schema != parts[0]:
                continue
            node = source.find(parts[-1])
            if node is not None and found is not None:
                raise error("NON_UNIQ", ".".join(parts), clause_name(self.clause))
            found = found or node
        return found

    def _for_subquery(self, parts: tuple[str, ...], clause: str) -> Typed | None:
        """Look up a name from a subquery's `clause`.  In a query without groups, a column hides an alias except in HAVING."""
        if self.narrowed is None or self.grouped:
            return self.lookup_local(parts)
        if clause == "HAVING" or self.select is not None and self.select.aggregates:
            return self.lookup_local(parts) or self._among_sources(parts)
        return self._among_sources(parts) or self.lookup_local(parts)

    def resolve(self, parts: tuple[str, ...]) -> Typed:
        """Return the column from this scope or the nearest enclosing one; raise error 1054 if there is none."""
        node = self.lookup_local(parts)
        if node is not None:
            return node
        scope = self.parent
        while scope is not None:
            node = scope._for_subquery(parts, self.clause)
            if isinstance(node, ColumnRef):
                return replace(node, outer=True)
            if len(parts) == 1 and scope.selected is not None and (node is None or has_aggregate(node)):
                node = scope.selected(scope, parts[0], self.clause) or node
            if node is not None:
                return with_outer(node, scope.aliases(), True)  # type: ignore[no-any-return]
            scope = scope.parent
        raise error("BAD_FIELD", ".".join(parts), clause_name(self.clause))

    def before_assignments(self, parts: tuple[str, ...]) -> tuple[Typed, list[tuple[str, Typed]]]:
        """Resolve a name to the column itself, even if UPDATE has assigned it.

        Also return the column's row with the new values, which is empty where nothing has been assigned."""
        found, scope = self.resolve(parts), self
        while scope.parent is not None and scope.lookup_local(parts) is None:
            scope = scope.parent
        if scope.unassigned is None:
            return found, []
        both = scope.unassigned.find(parts[-1]) or found, tuple(scope.sources[0].columns)
        column, row = both if scope is self else with_outer(both, scope.aliases(), True)
        return column, list(row)


def clause_name(clause: str) -> str:
    """Return the clause's name as MariaDB's errors spell it."""
    return {
        "GROUP": "GROUP BY",
        "ORDER": "ORDER BY",
        "VALUES": "VALUES",
        "WINDOW": "ORDER BY",
    }.get(clause, clause)
