"""Analysis of FROM for a SELECT that runs in the scratch database: filters by table, and co-located tables.  Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import permutations
from typing import NamedTuple

from fauna.catalog.schema import Catalog
from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    JoinSource,
    Source,
    TableSource,
    Typed,
    condition_of,
    conjuncts,
    has_lateral,
)
from fauna.sql.distribute.colocation import Local, local_of
from fauna.sql.distribute.conditions import equated
from fauna.sql.distribute.query_parts import sources_in, unique_keys


class Colocated(NamedTuple):
    """Tables that are joined on their shard keys.  Each row of the first joins at most one row of the others."""

    members: list[TableSource]
    local: Local


def filters_of(source: Source, terms: Sequence[Typed]) -> Iterator[tuple[Source, Sequence[Typed]]]:
    """Yield each joined source with the terms that may be applied to it before the joins, if they name no other source."""
    if not isinstance(source, JoinSource):
        yield source, terms
    else:
        on = conjuncts(source.on)
        inner = source.kind == "INNER"
        yield from filters_of(source.left, [*terms, *on] if inner else terms if source.kind == "LEFT" else on)
        yield from filters_of(source.right, [*terms, *on] if inner else terms if source.kind == "RIGHT" else on)


def required_sources(source: Source | None) -> list[Source]:
    """Return the sources of which every joined row has a row, and whose inner joins may be reordered, from left to right."""
    if not isinstance(source, JoinSource):
        return [] if source is None else [source]
    if source.kind == "RIGHT":
        return []
    return required_sources(source.left) + (required_sources(source.right) if _is_reordered(source) else [])


def required_terms(select: BoundSelect) -> list[Typed]:
    """Return the terms of WHERE, and those of the inner joins between the `required_sources`."""

    def of_joins(source: Source | None) -> list[Typed]:
        if not isinstance(source, JoinSource) or source.kind == "RIGHT":
            return []
        return of_joins(source.left) + (of_joins(source.right) + conjuncts(source.on) if _is_reordered(source) else [])

    return [*conjuncts(select.where), *of_joins(select.source)]


def _is_reordered(join: JoinSource) -> bool:
    joins = [each for each in sources_in(join.right) if isinstance(each, JoinSource)]
    return all(each.kind == "INNER" for each in (join, *joins))


def colocated_in(catalog: Catalog, select: BoundSelect) -> list[Colocated]:
    """Return the groups of several tables that each shard can join alone, without making more rows than the first has."""
    if has_lateral(select.source):
        return []
    terms, groups = required_terms(select), []
    for source in required_sources(select.source):
        # Decryption finds a row's primary key by the name of its column, which a joined row does not keep.
        if isinstance(source, TableSource) and not any(column.secret for column in source.table.columns):
            local = local_of(catalog, source, ())
            if local is not None and local.keys:
                groups.append(Colocated([source], local))
    pairs = [each for term in terms if (pair := equated(term)) is not None for each in (pair, pair[::-1])]
    while (merged := _two_merged(groups, terms, pairs)) is not None:
        groups = merged
    return [group for group in groups if len(group.members) > 1]


def _two_merged(groups: list[Colocated], terms: list[Typed], pairs: list[tuple[ColumnRef, ColumnRef]]) -> list[Colocated] | None:
    for one, other in permutations(groups, 2):
        aliases, root = {each.alias for each in one.members}, other.members[0]
        fixed = {own.physical for own, given in pairs if own.source == root.alias and given.source in aliases}
        if fixed and any(key <= fixed for key in unique_keys(root.table)):
            local = one.local.joined(other.local, terms)
            if local is not None:
                others = [group for group in groups if group is not one and group is not other]
                return [*others, Colocated(one.members + other.members, local)]
    return None


def with_sources(select: BoundSelect, sources: dict[str, Source | None]) -> BoundSelect:
    """Replace required tables by other sources, or remove them, and move all `required_terms` into WHERE."""

    def change(source: Source) -> Source | None:
        if isinstance(source, TableSource):
            return sources.get(source.alias, source)
        if not isinstance(source, JoinSource) or source.kind == "RIGHT":
            return source
        left = change(source.left)
        if not _is_reordered(source):
            assert left is not None  # the first of co-located tables stays
            return replace(source, left=left)
        right = change(source.right)
        return left or right if left is None or right is None else JoinSource(left, right, "INNER", None)

    assert select.source is not None
    return replace(select, source=change(select.source), where=condition_of(required_terms(select)))
