"""The references to tables in a statement, each with the conditions that its rows must meet to affect the result.

A term is *known* for a reference if each row of it that affects the result satisfies the term, together with some rows of the
other references.  The terms of WHERE and ON are handed down the tree of joins and into subqueries, as far as they hold there:

    a LEFT JOIN b ON b.w = a.w WHERE a.w = 1 AND b.x IS NULL

    a knows a.w = 1.  b knows a.w = 1 and b.w = a.w, but not b.x IS NULL: a row that fails it still keeps a row of `a` out.

Every reference gets an alias of its own, and a plain column of a derived table stands for the column that it selects.
"""

from __future__ import annotations

from collections import ChainMap, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final, Protocol

from fauna.catalog.sqlite.columns import ROWID, storage_class
from fauna.ir import expressions as e
from fauna.ir import operations as o
from fauna.ir.expressions import BoundQuery, BoundSelect, ColumnRef, Op, QueryOp, TableSource, Typed
from fauna.nodes import immutable, replace
from fauna.plan.row_conditions import NUMBERS, Resolve, Term, columns_in, domain, implied_by, is_decrypted, term_of
from fauna.sqltypes import BOOL_TYPE

_SOURCES_MAX: Final = 500  # each use of a CTE counts, so a short statement can have exponentially many

Known = Sequence[Term]


class NotUnderstood(Exception):
    """The statement has a part whose reads are unknown."""


@dataclass(slots=True, eq=False)
class Reference:
    """One reference to a table.

    alias   its name in the terms
    select  the query that has one of its rows in each row of FROM, if that has only tables
    peers   the references in that FROM, by the statement's aliases
    is_apart  that query is planned by itself, as it is if it is the whole statement
    """

    source: TableSource
    alias: str
    known: Known = ()
    select: BoundSelect | None = None
    peers: dict[str, Reference] = field(default_factory=dict)
    is_apart: bool = False

    @property
    def aliases(self) -> frozenset[str]:
        return frozenset([self.alias])

    def column(self, node: ColumnRef) -> ColumnRef | None:
        """Return a stored column under the reference's alias.  The rowid gets the name under which rows store it."""
        table = self.source.table
        if node.physical in ("_rowid_", ROWID):
            column = table.rowid_column
            return replace(node, source=self.alias, physical=column.physical if column else ROWID, table=table, column=column)
        for column in table.columns:
            if column.physical == node.physical and (column.stored or not column.generated):
                return replace(node, source=self.alias, table=table, column=column)
        return None

    def own_column(self, node: ColumnRef) -> ColumnRef | None:
        return self.column(node) if node.source == self.source.alias else None

    def peer_column(self, node: ColumnRef) -> ColumnRef | None:
        return self.peers[node.source].column(node) if node.source in self.peers else None

    def facts(self, known: Known) -> Known:
        return ()

    def visit(self, known: Known) -> None:
        self.known = known


class _Rows(Protocol):
    """A source of rows.  aliases: the references inside it."""

    @property
    def aliases(self) -> frozenset[str]: ...
    def column(self, node: ColumnRef) -> ColumnRef | None: ...
    def facts(self, known: Known) -> Known:
        """Return terms that are true of each of its rows that can satisfy `known`."""
        ...

    def visit(self, known: Known) -> None:
        """Hand down the terms that its rows must satisfy, and analyse its subqueries."""
        ...


@immutable
class _Scope:
    sources: ChainMap[str, _Rows] = field(default_factory=ChainMap)
    ctes: dict[str, tuple[e.BoundCte, _Scope] | None] = field(default_factory=dict)

    def inner(self, ctes: Sequence[e.BoundCte]) -> _Scope:
        defined = dict(self.ctes)
        for cte in ctes:  # in its own body, a name stands for rows that the body has produced
            defined[cte.name] = cte, _Scope(self.sources, {**defined, cte.name: None})
        return _Scope(self.sources.new_child(), defined)

    def resolve(self, node: ColumnRef) -> ColumnRef | None:
        rows = self.sources.get(node.source)
        return None if rows is None else rows.column(node)


class Analysis:
    """The references of one query.  is_pure: evaluating its expressions has no effects.

    named    by the statement's own aliases, the physical columns that it names; "" holds the unqualified ones
    skipping the statement's aliases that have the test of SKIP LOCKED
    ranked   the full-text indexes whose statistics it reads
    derived  the query of each derived table, and the names of its columns
    """

    def __init__(self, query: BoundQuery, *, is_pure: bool) -> None:
        self.is_pure: Final = is_pure
        self.references: Final[list[Reference]] = []
        self.named: Final[defaultdict[str, set[str]]] = defaultdict(set)
        self.skipping: Final[set[str]] = set()
        self.ranked: Final[set[str]] = set()
        self.derived: Final[dict[_Rows, tuple[BoundQuery, Sequence[str]]]] = {}
        self._sources_count = 0
        self.query(query, _Scope(), is_apart=True).visit(())

    def query(self, query: BoundQuery, scope: _Scope, *, is_apart: bool = False) -> _Select | _Opaque:
        inner = scope.inner(query.ctes)
        if isinstance(query, BoundSelect):
            return _Select(self, query, inner, is_apart=is_apart)
        values = [query.limit, query.offset, *[key.expr for key in query.order_by]]
        if isinstance(query, e.BoundValues):
            return _Opaque(self, inner, (), [*values, *[value for row in query.rows for value in row]])
        return _Opaque(self, inner, (query.left, query.right), values)

    def source(self, source: e.Source, scope: _Scope) -> _Rows:
        if isinstance(source, e.JoinSource):
            return _Join(self, source, scope)
        self._sources_count += 1
        if self._sources_count > _SOURCES_MAX:
            raise NotUnderstood
        rows = scope.sources[source.alias] = self._single(source, scope)
        return rows

    def _single(self, source: e.Source, scope: _Scope) -> _Rows:
        match source:
            case TableSource(past=None):
                self.references.append(Reference(source, f"s{len(self.references)}"))
                return self.references[-1]
            case e.DerivedSource(query=query, unpacked=0):
                outer = _Scope(scope.sources.parents, scope.ctes)
                return self._derived(query, outer, [o.alias for o in query.outputs], is_apart=source.materialized)
            case e.DerivedSource(query=query):
                return _Opaque(self, scope, (query,))
            case e.CteSource(cte=name) if (defined := scope.ctes.get(name)) is not None:
                return self._derived(defined[0].query, defined[1], defined[0].columns)
        return _Opaque(self, scope, ())

    def _derived(self, query: BoundQuery, scope: _Scope, names: Sequence[str], *, is_apart: bool = False) -> _Rows:
        rows = self.query(query, scope, is_apart=is_apart)
        self.derived[rows] = query, names
        if isinstance(rows, _Select):
            rows.columns.update(zip(names, rows.outputs, strict=False))
        return rows

    def aliases_since(self, count: int) -> frozenset[str]:
        return frozenset([each.alias for each in self.references[count:]])

    def read(self, nodes: Iterable[Typed | None], scope: _Scope, known: Known) -> None:
        """Record what expressions read.  known: what holds for the rows on which they are evaluated."""
        pending = list(nodes)[::-1]
        while pending:
            match pending.pop():
                case ColumnRef() as node:
                    self.named[node.source].add(node.physical)
                case Op(operation=operation, args=args):
                    if isinstance(operation, o.Free):
                        self.skipping.update([each.source for each in columns_in(args[0])])
                    elif isinstance(operation, o.FullTextRelevance) and operation.index and not operation.tests:
                        self.ranked.add(operation.index)
                    pending += reversed(args)
                case e.AggregateOp() as node:
                    pending += [*node.args, *[key.expr for key in node.order_by]]
                case e.WindowOp() as node:
                    pending += [node.function, *node.partition_by, *[key.expr for key in node.order_by]]
                case QueryOp() as node:
                    pending += node.args
                    self.query(node.query, scope).visit(known)
                case None | e.Const() | e.Slot() | e.SessionValue() | e.ValueList():
                    pass
                case _:
                    raise NotUnderstood


def _all(*parts: Known) -> Known:
    return list(dict.fromkeys([term for part in parts for term in part]))


def _without(known: Known, aliases: frozenset[str]) -> Known:
    return [term for term in known if term.aliases.isdisjoint(aliases)]


def _constants(query: BoundQuery, place: int) -> list[Typed]:
    """Return the values that a query without tables can have in one column; none for any other query."""
    values, pending = list[Typed](), [query]
    while pending:
        match pending.pop():
            case e.BoundSetOperation(left=left, right=right):
                pending += left, right
            case e.BoundValues(rows=rows):
                values += [row[place] for row in rows]
            case BoundSelect(source=None, outputs=outputs, rollup=False):
                values.append(outputs[place].expr)
            case _:
                return []
    return [] if any(any(columns_in(value)) for value in values) else values


def _tables(source: e.Source | None, *, optional_too: bool) -> list[e.Source | None]:
    """Return the sources in FROM; unless `optional_too`, only those that no outer join extends with NULLs."""
    if not isinstance(source, e.JoinSource):
        return [source]
    sides = [side for side, kind in ((source.left, "RIGHT"), (source.right, "LEFT")) if optional_too or source.kind != kind]
    return [each for side in sides for each in _tables(side, optional_too=optional_too)]


class _Opaque:
    """Rows that cannot be traced to rows of tables.  They are computed from `queries` and `values`."""

    aliases: Final[frozenset[str]] = frozenset()

    def __init__(self, analysis: Analysis, scope: _Scope, queries: Sequence[BoundQuery], values: Sequence[Typed | None] = ()):
        self._analysis, self._scope, self._values = analysis, scope, values
        self._parts = [analysis.query(query, scope) for query in queries]

    def column(self, node: ColumnRef) -> ColumnRef | None:
        return None

    def facts(self, known: Known) -> Known:
        return ()

    def visit(self, known: Known) -> None:
        for part in self._parts:
            part.visit(known)
        self._analysis.read(self._values, self._scope, known)


class _Condition:
    """A WHERE or ON.  A conjunct that needs a row of a subquery, as IN and EXISTS do, counts as a join with it."""

    def __init__(self, analysis: Analysis, condition: Typed | None, scope: _Scope) -> None:
        self._analysis, self._scope = analysis, scope
        self.terms: Final[list[Term]] = []
        self._expressions: Final[list[Typed]] = []
        self._joined: Final[list[tuple[_Select, bool]]] = []  # with whether only its joining rows matter
        for node in implied_by(condition):
            if not self._joins(node):
                self._expressions.append(node)
                self._add(self._listed(node) or node, scope.resolve)

    def _add(self, node: Typed, resolve: Resolve) -> None:
        if (term := term_of(node, resolve)) is not None:
            self.terms.append(term)

    def _listed(self, node: Typed) -> Typed | None:
        """Return an equality with a column of a derived table that has only constants as IN with a list of them."""
        match node:
            case Op(operation=o.Comparison("=", collation), args=(ColumnRef() as left, ColumnRef() as right)):
                for column, other in (left, right), (right, left):
                    rows = self._scope.sources.get(other.source)
                    query, names = self._analysis.derived.get(rows, (None, ())) if rows is not None else (None, ())
                    if query is not None and other.physical in names:
                        values = _constants(query, names.index(other.physical))
                        if values and all(storage_class(each.type) == storage_class(other.type) for each in values):
                            return Op(BOOL_TYPE, True, "IN", (column, *values), o.Among((collation,)))
        return None

    def _joins(self, node: Typed) -> bool:
        operands: Sequence[Typed]
        collations: Sequence[str]
        match node:
            case QueryOp(operation=o.Exists(), query=query):
                operands, collations, filters = (), (), True
            case QueryOp(operation=o.InSubquery(o.Among(collations, False), ""), query=query, args=operands):
                filters = True
            case Op(
                operation=o.Comparison("=", collation), args=(left, QueryOp(operation=o.OneValue() | o.OnlyValue(), query=query))
            ):
                operands, collations, filters = (left,), (collation,), False  # any second row is an error
            case _:
                return False
        if not isinstance(query, BoundSelect):
            return False
        rows = _Select(self._analysis, query, self._scope.inner(query.ctes))
        self._joined.append((rows, filters))
        self._expressions.extend(operands)
        self.terms.extend(rows.facts(()))
        for operand, collation, inner in zip(operands, collations, rows.outputs, strict=False):
            outer = self._scope.resolve(operand) if isinstance(operand, ColumnRef) else None
            if outer is not None and inner is not None and not is_decrypted(operand):
                self._add(Op(BOOL_TYPE, True, "=", (outer, inner), o.Comparison("=", collation)), lambda column: column)
        return True

    def visit(self, known: Known) -> None:
        for rows, filters in self._joined:
            rows.visit(known if filters else _without(known, rows.aliases))
        self._analysis.read(self._expressions, self._scope, known)


class _Join:
    def __init__(self, analysis: Analysis, join: e.JoinSource, scope: _Scope) -> None:
        count = len(analysis.references)
        left, right = analysis.source(join.left, scope), analysis.source(join.right, scope)
        self._kept, self._optional = (right, left) if join.kind == "RIGHT" else (left, right)
        self._is_outer = join.kind != "INNER"
        self._on = _Condition(analysis, join.on, scope)
        self.aliases: Final = analysis.aliases_since(count)

    def _needs_both(self, known: Known) -> bool:
        return not self._is_outer or any(not term.required.isdisjoint(self._optional.aliases) for term in known)

    def column(self, node: ColumnRef) -> ColumnRef | None:
        return None

    def facts(self, known: Known) -> Known:
        if not self._needs_both(known):
            return self._kept.facts(known)
        known = _all(known, self._on.terms)
        return _all(self._on.terms, self._kept.facts(known), self._optional.facts(known))

    def visit(self, known: Known) -> None:
        if self._needs_both(known):
            known = matched = _all(known, self.facts(known))
        else:
            known = _without(known, self._optional.aliases)
            matched = _all(known, self._on.terms)
            matched = _all(matched, self._kept.facts(matched))
        self._kept.visit(known)
        self._optional.visit(matched)
        self._on.visit(matched)


def _extreme_column(select: BoundSelect) -> Typed | None:
    """Return the column whose MIN or MAX is the query's only value. That is NULL, or the value of one of its rows."""
    match select:
        case BoundSelect(outputs=(e.OutputColumn(expr=e.AggregateOp(operation=o.Extreme(), args=(column,))),), group_by=()):
            return column
    return None


class _Select:
    """A SELECT.  outputs: for each output, the column of a reference that it is, if any; columns: the same by name."""

    def __init__(self, analysis: Analysis, select: BoundSelect, scope: _Scope, *, is_apart: bool = False) -> None:
        count = len(analysis.references)
        self._analysis, self._select, self._scope = analysis, select, scope
        self._rows = _Opaque(analysis, scope, ()) if select.source is None else analysis.source(select.source, scope)
        if select.limit is not None or select.aggregate:
            self._note_tables(is_apart)
        self._where = _Condition(analysis, select.where, scope)
        self.aliases: Final = analysis.aliases_since(count)
        self.outputs: Final = [self._plain(_extreme_column(select) or output.expr) for output in select.outputs]
        self.columns: Final[dict[str, ColumnRef | None]] = {}
        self._is_grouped = select.aggregate or bool(select.group_by) or select.having is not None
        self._has_totals = self._is_grouped and (select.rollup or not select.group_by)

    def _note_tables(self, is_apart: bool) -> None:
        select = self._select
        tables = _tables(select.source, optional_too=True)
        found = [self._scope.sources[each.alias] for each in tables if isinstance(each, TableSource)]
        peers = {each.source.alias: each for each in found if isinstance(each, Reference)}
        for each in _tables(select.source, optional_too=False) if len(peers) == len(tables) else ():
            assert isinstance(each, TableSource)
            reference = peers[each.alias]
            reference.select, reference.peers, reference.is_apart = select, peers, is_apart and len(peers) == 1

    def _plain(self, node: Typed | None) -> ColumnRef | None:
        """Return the column of one of the query's own references that an expression is."""
        found = self._scope.resolve(node) if isinstance(node, ColumnRef) and not is_decrypted(node) else None
        return found if found is not None and found.source in self.aliases else None

    def column(self, node: ColumnRef) -> ColumnRef | None:
        return self.columns.get(node.physical)

    def facts(self, known: Known) -> Known:
        return () if self._has_totals else _all(self._where.terms, self._rows.facts(self._where.terms))

    def visit(self, known: Known) -> None:
        select = self._select
        passes = self._analysis.is_pure and select.limit is None and not self._has_totals and not e.has_window(select)
        known = [term for term in known if self._filters_rows(term)] if passes else _without(known, self.aliases)
        known = _all(known, self._where.terms)
        self._rows.visit(known)
        known = _all(known, self._rows.facts(known))
        self._where.visit(known)
        keys = [key.expr for key in (*select.group_by, *select.order_by)]
        values = [*[output.expr for output in select.outputs], select.having, *keys, select.limit, select.offset]
        self._analysis.read(values, self._scope, known)

    def _filters_rows(self, term: Term) -> bool:
        """Tell whether a term on the result can be applied before rows are grouped, because it treats a group's rows alike."""
        if not self._is_grouped and not self._select.distinct:
            return True
        keys = [self._plain(key.expr) for key in self._select.group_by] if self._is_grouped else self.outputs
        names = {(key.source, key.physical) for key in keys if key is not None}
        return all(
            (each.source, each.physical) in names and (term.equal is not None or domain(each.column) == NUMBERS)
            for each in columns_in(term.node)
            if each.source in self.aliases
        )
