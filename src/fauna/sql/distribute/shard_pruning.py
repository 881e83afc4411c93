"""Shard pruning: from the conditions of a query to the shards that can have its rows.  Pure.

A shard key that is equal to constants, by `=` or IN, directly or through other equal columns, fixes the shard.  In any doubt
(a value of another type than the column's, a comparison by other rules) every shard may have the row.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from itertools import product
from typing import Final, NamedTuple

from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Catalog, Column, Table
from fauna.catalog.shard_slots import comparison_class, slot_function
from fauna.ir.expressions import (
    ColumnRef,
    Const,
    JoinSource,
    Op,
    ParamSource,
    SessionValue,
    Slot,
    Source,
    TableSource,
    Typed,
    conjuncts,
)
from fauna.ir.operations import AMONG, EQUAL
from fauna.plan.distribution import Route
from fauna.plan.parameters import BuildOne, Supply, value_of
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import CHARS, INTEGERS, Kind, Stored

KEYS_MAX: Final = 64
"""The maximum number of keys, as the product of IN lists, that are routed; more go to every shard."""

_FIRST: Final = frozenset({SINGLE_SHARD})
_NONE: Final[frozenset[int]] = frozenset()
Place = tuple[str, str]  # SQL alias, physical column


class IntegerKey(NamedTuple):
    """The rule of a route that depends on one argument alone: an integer's shard is the owner of its slot."""

    argument: int
    owners: Sequence[int]


def integer_key(route: Route) -> IntegerKey | None:
    """Return the route's rule, if it is of that kind."""
    return getattr(route, "integer_key", None)


def everywhere(args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
    """Route to all shards."""
    return None


def first(args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
    """Route to the first shard, for a table that is not sharded."""
    return _FIRST


def nowhere(args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
    """Route to no particular shard, for data that every shard has."""
    return _NONE


def route_of(catalog: Catalog, table: Table, alias: str, terms: Sequence[Typed]) -> Route:
    """Return the route to the rows of `table`, referenced as `alias`, for which all of `terms` hold."""
    placement = placement_of(table)
    if table.temporary or placement.kind == "SINGLE":
        return first
    if placement.kind == "BROADCAST":
        return nowhere
    if not placement.columns:
        return everywhere
    sources: list[Sequence[ParamSource]] = []
    for column in placement.columns:
        values = _values(terms, (alias, column.physical), column)
        if values is None:
            return everywhere
        sources.append(values)
    alternatives = [[value_of(value) for value in values] for values in sources]
    fits = [_fits(column) for column in placement.columns]
    owners, slot = catalog.slots.owners, slot_function(placement.columns, casefold_key)
    if all(len(values) == 1 for values in alternatives):
        route = _one_key([values[0] for values in alternatives], fits, owners, slot)
        only = sources[0][0]
        if len(sources) == 1 and placement.columns[0].sql_type.kind in INTEGERS and isinstance(only, Slot) and not only.convert:
            route.__dict__["integer_key"] = IntegerKey(only.index, owners)
        return route
    return _keys(alternatives, fits, owners, slot)


def route_of_source(catalog: Catalog, source: TableSource, terms: Sequence[Typed]) -> Route:
    """Return the route for a table reference; a historical one uses the slot map of that time."""
    past = source.past
    if past is None:
        return route_of(catalog, source.table, source.alias, terms)
    if past.slots is None:
        return {"SINGLE": first, "BROADCAST": nowhere}.get(placement_of(source.table).kind, everywhere)
    found = route_of(replace(catalog, slots=past.slots), source.table, source.alias, terms)
    if past.slots.shards == catalog.slots.shards:
        return found
    those = frozenset(range(past.slots.shards))

    def route(args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
        shards = found(args, supply)
        return those if shards is None else shards

    return route


def _one_key(
    makers: Sequence[BuildOne], fits: Sequence[Callable[[Stored], bool]], owners: Sequence[int],
    slot: Callable[[Sequence[Stored]], int],
) -> Route:  # fmt: skip
    shards = [frozenset({shard}) for shard in range(max(owners) + 1)]
    if len(makers) == 1:
        (make,), (fit,) = makers, fits

        def route_of_one(args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
            # `route` without its loops: this runs for every statement by key.
            value = make(args, supply)
            if value is None:
                return _NONE
            return shards[owners[slot((value,))]] if fit(value) else None

        return route_of_one

    def route(args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
        key = [make(args, supply) for make in makers]
        for value, fit in zip(key, fits, strict=True):
            if value is None:
                return _NONE
            if not fit(value):
                return None
        return shards[owners[slot(key)]]

    return route


def _keys(
    alternatives: Sequence[Sequence[BuildOne]], fits: Sequence[Callable[[Stored], bool]], owners: Sequence[int],
    slot: Callable[[Sequence[Stored]], int],
) -> Route:  # fmt: skip
    def route(args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
        columns = []
        count = 1
        for makers, fit in zip(alternatives, fits, strict=True):
            values = [value for make in makers if (value := make(args, supply)) is not None]
            if not all(fit(value) for value in values):
                return None
            columns.append(values)
            count *= len(values)
        if count > KEYS_MAX:
            return None
        return frozenset([owners[slot(key)] for key in product(*columns)])

    return route


def together(routes: Iterable[Route]) -> Route:
    """Return the union of the routes."""
    routes = tuple([route for route in routes if route is not nowhere]) or (nowhere,)
    if everywhere in routes:
        return everywhere
    key = integer_key(routes[0])
    if len(routes) == 1 or key is not None and all(integer_key(route) == key for route in routes):
        return routes[0]

    def route(args: Sequence[Stored], supply: Supply) -> frozenset[int] | None:
        shards: frozenset[int] = _NONE
        for each in routes:
            found = each(args, supply)
            if found is None:
                return None
            shards |= found
        return shards

    return route


# ── which constants a column is equal to ─────────────────────────────────────────────────────────────────────────


def _values(terms: Sequence[Typed], place: Place, column: Column) -> Sequence[ParamSource] | None:
    """Return the constants of which the column must equal one, or None."""
    best: Sequence[ParamSource] | None = None
    for same, sample in _equal_places(terms, place, column).items():
        for term in terms:
            found = _constants(term, same, sample)
            if found is not None and (best is None or len(found) < len(best)):
                best = found
    return best


def _equal_places(terms: Sequence[Typed], place: Place, column: Column) -> dict[Place, Column]:
    """Return the columns that are equal to this one, where equal values have equal hashes."""
    found = {place: column}
    again = True
    while again:
        again = False
        for term in terms:
            pair = equal_columns(term)
            if pair is None:
                continue
            for one, other in (pair, pair[::-1]):
                if _place(one) in found and _place(other) not in found:
                    assert other.column is not None
                    found[_place(other)] = other.column
                    again = True
    return found


def _place(ref: ColumnRef) -> Place:
    return ref.source, ref.physical


def equal_columns(term: Typed) -> tuple[ColumnRef, ColumnRef] | None:
    """Return the two table columns that `term` equates, if their equal values have equal hashes."""
    if not isinstance(term, Op) or term.operation != EQUAL:
        return None
    one, other = term.args
    if not isinstance(one, ColumnRef) or not isinstance(other, ColumnRef) or one.column is None or other.column is None:
        return None
    if one.table is None or other.table is None or comparison_class(one.column) != comparison_class(other.column):
        return None
    return (one, other) if _is_exact(one.column) and _is_exact(other.column) else None


def _is_exact(column: Column) -> bool:
    """Return whether the column's stored values are compared unconverted."""
    kind = column.sql_type.kind
    return not column.declared and (kind in INTEGERS or kind in (Kind.DATE, Kind.DATETIME, Kind.DECIMAL) or kind in CHARS)


def _constants(term: Typed, place: Place, column: Column) -> Sequence[ParamSource] | None:
    if not isinstance(term, Op) or not term.args:
        return None
    if term.operation == EQUAL:
        one, other = term.args
        if isinstance(one, ColumnRef) and _place(one) == place and _serves(other, column):
            return (other,)  # type: ignore[return-value]
        if isinstance(other, ColumnRef) and _place(other) == place and _serves(one, column):
            return (one,)  # type: ignore[return-value]
        return None
    if term.name == "IN":
        one, *others = term.args
        if term.operation == AMONG and isinstance(one, ColumnRef) and _place(one) == place:
            return tuple(others) if all(_serves(other, column) for other in others) else None  # type: ignore[arg-type]
        return None
    if term.name == "OR":
        found = [_constants(each, place, column) for arg in term.args for each in [arg]]
        return tuple([v for values in found for v in values]) if all(v is not None for v in found) else None  # type: ignore[union-attr]
    return None


def _serves(node: Typed, column: Column) -> bool:
    """Return whether the value of `node`, if it passes `_fits`, is in the column's stored form."""
    if not isinstance(node, (Slot, Const, SessionValue)) or column.declared:
        return False
    sql_type, kind = column.sql_type, column.sql_type.kind
    if kind in INTEGERS:
        return not sql_type.is_big_unsigned and node.type.kind in INTEGERS
    if kind is Kind.DECIMAL:
        return node.type.kind is Kind.DECIMAL and (node.type.scale, node.type.wide) == (sql_type.scale, sql_type.wide)
    if kind in (Kind.DATE, Kind.DATETIME):
        return node.type.kind is kind
    return kind in CHARS and kind not in (Kind.ENUM, Kind.SET) and node.type.kind in CHARS


def _fits(column: Column) -> Callable[[Stored], bool]:
    """Return a test of whether a value may be hashed as a value of the column."""
    kind = column.sql_type.kind
    if kind in INTEGERS:
        return lambda value: type(value) is int
    if kind is Kind.DECIMAL:
        return lambda value: type(value) is int or type(value) is bytes
    return lambda value: type(value) is str


# ── the terms that hold for a table reference ────────────────────────────────────────────────────────────────────


def terms_of(source: Source, outer: Sequence[Typed]) -> list[tuple[TableSource, list[Typed]]]:
    """Return the table references in `source`, each with the equalities that hold for all of its relevant rows.

    An unmatched row of an outer join fails the equalities of WHERE, so these hold on both sides.
    """
    if isinstance(source, TableSource):
        return [(source, list(outer))]
    if not isinstance(source, JoinSource):
        return []
    on = conjuncts(source.on) if source.on is not None else []
    left = [*outer, *on] if source.kind != "LEFT" else outer
    right = [*outer, *on] if source.kind != "RIGHT" else outer
    return terms_of(source.left, left) + terms_of(source.right, right)
