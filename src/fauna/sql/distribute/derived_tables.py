"""Rewrites that let conditions and lookups reach the tables inside views, derived tables and common table expressions.  Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    Const,
    CteSource,
    DerivedSource,
    JoinSource,
    Source,
    Typed,
    condition_of,
    conjuncts,
    has_varying_call,
)
from fauna.sql.bind.bound_trees import everything, nodes_of, rewritten, with_parts
from fauna.sql.bind.security.barrier import is_leakproof
from fauna.sql.distribute.conditions import aliases_in, is_silent, is_stable, repeated, stored_form
from fauna.sql.distribute.fragments import is_passed_through
from fauna.sql.distribute.from_clause import filters_of
from fauna.sql.distribute.query_parts import free_sources
from fauna.sqltypes import CHARS


def with_ctes_inlined(query: BoundQuery) -> BoundQuery:
    """Make a derived table of each common table expression that is read once, and drop those that are never read."""
    names = {cte.name for cte in query.ctes}
    for name in [cte.name for cte in reversed(query.ctes)]:
        cte = next(each for each in query.ctes if each.name == name)
        uses = [part for part in everything(query) if isinstance(part, CteSource) and part.cte == name]
        has_its_names = cte.columns == tuple([output.alias for output in cte.query.outputs])
        if len(uses) <= 1 and has_its_names and free_sources(cte.query) <= names - {name} and is_stable(cte.query):
            others = replace(query, ctes=tuple([each for each in query.ctes if each is not cte]))
            query = _with_source(others, uses[0], DerivedSource(cte.query, uses[0].alias)) if uses else others
    return query


def _with_source(query: BoundQuery, old: Source, new: Source) -> BoundQuery:
    found: BoundQuery = rewritten(query, lambda part: new if part is old else None)
    return found


def with_filters_inside(query: BoundQuery, *, guarded: bool) -> BoundQuery:
    """Repeat the conditions on a derived table's columns inside it.  guarded: row policies apply to the query."""

    def change(part: Any) -> Any:
        if isinstance(part, BoundSelect) and part.source is not None:
            narrowed = {
                source.alias: _narrowed(source, [term for term in terms if not guarded or is_leakproof(term)])
                for source, terms in filters_of(part.source, conjuncts(part.where))
                if isinstance(source, DerivedSource) and not source.materialized and not source.unpacked
            }
            if narrowed:
                part = replace(part, source=_with_derived(part.source, narrowed))
        return with_parts(part, change)

    found: BoundQuery = change(query)
    return found


def _with_derived(source: Source, derived: dict[str, DerivedSource]) -> Source:
    if isinstance(source, JoinSource):
        return replace(source, left=_with_derived(source.left, derived), right=_with_derived(source.right, derived))
    return derived.get(source.alias, source)


def _narrowed(source: DerivedSource, terms: Sequence[Typed]) -> DerivedSource:
    own = [term for term in terms if aliases_in(term) == {source.alias} and is_silent(term)]
    if not own or not is_stable(source.query):
        return source
    return replace(source, query=_with_terms(source.query, [output.alias for output in source.query.outputs], own))


def _with_terms(query: BoundQuery, names: Sequence[str], terms: Sequence[Typed]) -> BoundQuery:
    """Add to WHERE those of the terms that name only outputs which are passed through.  names: those of the outputs."""
    if isinstance(query, BoundSetOperation) and query.op == "UNION ALL" and query.limit is None:
        return replace(query, left=_with_terms(query.left, names, terms), right=_with_terms(query.right, names, terms))
    if not isinstance(query, BoundSelect):
        return query
    copied = {
        name: output.expr
        for name, output in zip(names, query.outputs, strict=True)
        # Texts that a group or DISTINCT takes for equal may differ for the condition.
        if is_passed_through(query, output.expr)
        and is_silent(output.expr)
        and not (output.expr.type.kind in CHARS and (query.group_by or query.distinct))
    }

    def is_copy(node: ColumnRef) -> bool:
        return node.physical in copied and stored_form(copied[node.physical].type) == stored_form(node.type)

    usable = [term for term in terms if all(is_copy(node) for node in nodes_of(term) if isinstance(node, ColumnRef))]
    inside = [rewritten(term, lambda part: copied[part.physical] if isinstance(part, ColumnRef) else None) for term in usable]
    return replace(query, where=condition_of([*conjuncts(query.where), *map(repeated, inside)])) if inside else query


def without_unused_outputs(query: BoundQuery) -> BoundQuery:
    """Replace the columns that a derived table or view copies and nothing reads by NULL, so that they are not fetched."""
    parts = list(everything(query))
    if not any(isinstance(part, DerivedSource) for part in parts):
        return query
    if any(isinstance(part, BoundSelect) and part.where is not None and has_varying_call(part.where) for part in parts):
        return query  # the engine ties such a condition to each row by naming all columns
    named = {(part.source, part.physical) for part in parts if isinstance(part, ColumnRef)}

    def change(part: Any) -> Any:
        select = part.query if isinstance(part, DerivedSource) and not part.unpacked else None
        if not isinstance(select, BoundSelect) or select.distinct or select.aggregate or select.group_by:
            return None
        positions = {key.position for key in select.order_by}
        unused = [
            isinstance(output.expr, ColumnRef) and position not in positions and (part.alias, output.alias) not in named
            for position, output in enumerate(select.outputs, 1)
        ]
        outputs = [
            replace(o, expr=Const(o.expr.type, True, None)) if drop else o for o, drop in zip(select.outputs, unused, strict=True)
        ]
        return replace(part, query=replace(select, outputs=tuple(outputs))) if any(unused) else None

    pruned: BoundQuery = rewritten(query, change)
    return pruned if pruned is query else without_unused_outputs(pruned)
