"""The search for lookup joins: which fragments need only the rows that match keys of another fragment.  Pure.

An equality holds for a table if no row of the table that fails it can change the result, whatever the other tables contain.  So
any number of lookups can be applied in any order, also in a cycle.  The equalities of WHERE hold for all tables, and those of an
outer join for its optional side.  They hold inside correlated subqueries, and inside a derived table for the outputs that it
passes through.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from fauna.ir.expressions import (
    BoundCte,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    CteSource,
    DerivedSource,
    GatheredSource,
    JoinSource,
    Op,
    QueryOp,
    Source,
    Typed,
    conjuncts,
)
from fauna.ir.operations import Among, Between, Comparison
from fauna.sql.bind.bound_trees import everything, expressions_of, nodes_of
from fauna.sql.distribute.colocation import equalities_of
from fauna.sql.distribute.conditions import aliases_in, equated, is_stable, stored_form
from fauna.sql.distribute.fragments import Fragment, is_passed_through
from fauna.sql.distribute.query_parts import sources_in


class Edge(NamedTuple):
    """A possible lookup: `column` of a fragment must equal a value of `key` in the fragment `source`."""

    column: str
    source: str
    key: str


class _Place(NamedTuple):
    """A column with its stored form.  With `any_row`, it stands for the column's value in some row, not in the current one."""

    source: str
    physical: str
    form: tuple[str, str]
    any_row: int = 0


_Pair = tuple[_Place, _Place]


def edges_of(query: BoundQuery, fragments: Mapping[str, Fragment]) -> dict[str, set[Edge]]:
    """Return the possible lookups of each fragment, by its name, for a query over the scratch tables."""
    search = _Search(query, fragments)
    search.query(query, [])
    return search.edges


def _place(column: ColumnRef) -> _Place:
    return _Place(column.source, column.physical, stored_form(column.type))


def _pairs(terms: Sequence[Typed]) -> list[_Pair]:
    return [(_place(pair[0]), _place(pair[1])) for term in terms if (pair := equated(term)) is not None]


class _Search:
    def __init__(self, query: BoundQuery, fragments: Mapping[str, Fragment]) -> None:
        self.edges: dict[str, set[Edge]] = {}
        self._fragments = fragments
        self._tests = 0
        parts = list(everything(query))
        ctes = {part.name: part for part in parts if isinstance(part, BoundCte)}
        self._tables: dict[str, set[str]] = {}  # by SQL alias; a subquery that is written twice may have two fragments
        self._copies: dict[tuple[str, str], ColumnRef] = {}  # the columns that derived tables and CTEs return unchanged
        for part in parts:
            if isinstance(part, GatheredSource):
                self._tables.setdefault(part.alias, set()).add(part.table)
            elif isinstance(part, DerivedSource) and not part.unpacked:
                self._note_copies(part.alias, part.query, [output.alias for output in part.query.outputs])
            elif isinstance(part, CteSource) and part.cte in ctes:
                self._note_copies(part.alias, ctes[part.cte].query, ctes[part.cte].columns)

    def _note_copies(self, alias: str, query: BoundQuery, names: Sequence[str]) -> None:
        for name, output in zip(names, query.outputs, strict=False):
            if isinstance(query, BoundSelect) and isinstance(output.expr, ColumnRef):
                self._copies[alias, name] = output.expr

    def query(self, query: BoundQuery, outer: list[_Pair]) -> None:
        for cte in query.ctes:
            self.query(cte.query, [])
        if isinstance(query, BoundSetOperation):
            self.query(query.left, outer)
            self.query(query.right, outer)
            return
        if not isinstance(query, BoundSelect):
            self._subqueries([node for row in query.rows for node in row], outer)
            return
        terms = conjuncts(query.where)
        tests = [term for term in terms if isinstance(term, QueryOp)]
        pairs = [*outer, *_pairs(terms), *[pair for test in tests for pair in self._semi_join(test)]]
        if query.source is not None:
            self._source(query.source, pairs)
        for test in tests:
            self._subqueries(test.args, pairs)
            self.query(test.query, pairs + self._operands_inside(test))
        others = [term for term in terms if not isinstance(term, QueryOp)]
        self._subqueries([*others, *[each for each in expressions_of(query) if each is not query.where]], pairs)

    def _subqueries(self, expressions: Sequence[Typed], pairs: list[_Pair]) -> None:
        for node in [node for each in expressions for node in nodes_of(each)]:
            if isinstance(node, QueryOp):
                self.query(node.query, pairs)

    def _semi_join(self, test: QueryOp) -> Iterator[_Pair]:
        """Yield the equalities between the current row and some row of the subquery that EXISTS or IN requires."""
        query = test.query
        if not isinstance(query, BoundSelect) or query.source is None or test.name not in ("EXISTS", "IN"):
            return
        pairs = _pairs(equalities_of(test))
        if query.group_by or not (query.aggregate or query.having is not None):  # otherwise it has a row in any case
            pairs += _pairs(conjuncts(query.where))
        own = {part.alias for part in everything(query.source) if isinstance(part, (GatheredSource, DerivedSource, CteSource))}
        for one, other in pairs:
            if (one.source in own) != (other.source in own):
                inside, outside = (one, other) if one.source in own else (other, one)
                self._tests += 1
                yield outside, inside._replace(any_row=self._tests)

    def _operands_inside(self, test: QueryOp) -> list[_Pair]:
        """Return the equalities of an IN in WHERE that hold for the tables of its subquery."""
        query = test.query
        if not isinstance(query, BoundSelect) or not is_stable(query):
            return []
        return _pairs([term for term in equalities_of(test) if is_passed_through(query, term.args[1])])

    def _source(self, source: Source, pairs: list[_Pair]) -> None:
        if isinstance(source, JoinSource):
            on = _pairs(conjuncts(source.on))
            self._source(source.left, pairs if source.kind == "LEFT" else pairs + on)
            self._source(source.right, pairs if source.kind == "RIGHT" else pairs + on)
            self._subqueries(conjuncts(source.on), [])
        elif isinstance(source, DerivedSource):
            self.query(source.query, pairs + self._outputs_inside(source))
        elif isinstance(source, GatheredSource):
            found = self._edges(source, pairs)
            self.edges[source.table] = self.edges.get(source.table, found) & found  # it may be read in several places

    def _outputs_inside(self, source: DerivedSource) -> list[_Pair]:
        query = source.query
        if source.materialized or source.unpacked or not isinstance(query, BoundSelect) or not is_stable(query):
            return []
        return [
            (_Place(source.alias, output.alias, stored_form(output.expr.type)), _place(output.expr))
            for output in query.outputs
            if isinstance(output.expr, ColumnRef) and is_passed_through(query, output.expr)
        ]

    def _edges(self, source: GatheredSource, pairs: list[_Pair]) -> set[Edge]:
        equal: dict[_Place, set[_Place]] = {}
        for one, other in pairs:
            both = equal.get(one, {one}) | equal.get(other, {other})
            equal.update(dict.fromkeys(both, both))
        found = set()
        for place, others in equal.items():
            if place.source == source.alias and not place.any_row:
                origins = [origin for other in others if (origin := self._origin(other)) is not None]
                found |= {
                    Edge(place.physical, table, key)
                    for table, key in origins
                    if table != source.table and self._has_form(source.table, place)
                }
        return found

    def _origin(self, place: _Place) -> tuple[str, str] | None:
        """Return the fragment and its column that has all values of a column."""
        while (copied := self._copies.get((place.source, place.physical))) is not None:
            if stored_form(copied.type) != place.form:
                return None
            place = _place(copied)
        tables = self._tables.get(place.source, set())
        table = next(iter(tables)) if len(tables) == 1 else ""
        return (table, place.physical) if table and self._has_form(table, place) else None

    def _has_form(self, table: str, place: _Place) -> bool:
        """Return whether the scratch table's column is stored as the query compares it, and can be sent as a key."""
        fragment = self._fragments[table]
        stored = fragment.stored_column(place.physical)
        if stored is not None:
            return not stored[1].secret and place.form == stored_form(stored[1].sql_type) and place.form[0] != "REAL"
        return fragment.split is not None and place.form[0] == "INTEGER"


def correlated_columns(query: BoundQuery) -> Iterator[tuple[str, str]]:
    """Yield the columns, as (SQL alias, physical name), that a subquery's WHERE equates with a value of an outer query.

    A column of a derived table or CTE that only passes on another column counts as that one."""
    passed = _passed_columns(query)
    for part in everything(query):
        for term in conjuncts(part.where) if isinstance(part, BoundSelect) else ():
            if isinstance(term, Op) and term.name == "=" and len(term.args) == 2:
                for column, value in (term.args, term.args[::-1]):
                    is_outer = [node.outer for node in nodes_of(value) if isinstance(node, ColumnRef)]
                    if isinstance(column, ColumnRef) and not column.outer and is_outer and all(is_outer):
                        found = column.source, column.physical
                        while found in passed:
                            found = passed[found]
                        yield found


def _passed_columns(query: BoundQuery) -> dict[tuple[str, str], tuple[str, str]]:
    """Map the columns of derived tables and CTEs that are bare columns of a SELECT to those columns."""
    parts = [part for part in everything(query) if isinstance(part, (BoundCte, DerivedSource, CteSource))]
    ctes = {part.name: part.query for part in parts if isinstance(part, BoundCte)}
    bodies = {part.alias: ctes.get(part.cte) for part in parts if isinstance(part, CteSource)}
    bodies |= {part.alias: part.query for part in parts if isinstance(part, DerivedSource)}
    return {
        (alias, output.alias): (output.expr.source, output.expr.physical)
        for alias, body in bodies.items()
        for output in (body.outputs if isinstance(body, BoundSelect) else ())
        if isinstance(output.expr, ColumnRef)
    }


def searched_columns(query: BoundQuery) -> Iterator[tuple[str, str]]:
    """Yield the columns that are compared with other sources in a way for which the engine makes no index by itself.

    These are ranges, the branches of an OR, a RIGHT JOIN, and the joins of a recursion, each step of which has a single row.
    """
    for part in everything(query):
        if not isinstance(part, BoundSelect) or part.source is None:
            continue
        sources = list(sources_in(part.source))
        joins = [each for each in sources if isinstance(each, JoinSource)]
        terms = [term for each in (part.where, *[join.on for join in joins]) for term in conjuncts(each)]
        if not any(isinstance(each, CteSource) for each in sources) and not any(join.kind == "RIGHT" for join in joins):
            terms = [term for term in terms if not (isinstance(term, Op) and term.name == "=")]
        for node in [node for term in terms for node in nodes_of(term)]:
            if (
                isinstance(node, Op)
                and isinstance(node.operation, (Comparison, Between, Among))
                and node.name != "<>"
                and len(aliases_in(node)) > 1
            ):
                yield from [(arg.source, arg.physical) for arg in node.args if isinstance(arg, ColumnRef) and not arg.outer]
