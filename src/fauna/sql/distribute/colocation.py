"""Co-location: which joins, groups and subqueries each shard can compute from its own rows.  Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog
from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    ColumnRef,
    CteSource,
    DerivedSource,
    GatheredSource,
    InfoSource,
    JoinSource,
    Op,
    QueryOp,
    Source,
    TableSource,
    Typed,
    conjuncts,
    has_window,
)
from fauna.ir.operations import EQUAL, Comparison, InSubquery
from fauna.nodes import immutable
from fauna.sql.bind.bound_trees import everything, expressions_of, nodes_of
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.distribute.conditions import varies
from fauna.sql.distribute.partial_aggregates import can_be_merged, has_bare_columns, shows_only_groups
from fauna.sql.distribute.query_parts import column_of, is_closed, sources_in
from fauna.sql.distribute.shard_pruning import equal_columns
from fauna.sqltypes import BIGINT_TYPE

_MOVED: Final = -1  # matches no version of a slot map
Key = tuple[ColumnRef, ...]


@immutable
class Local:
    """A row source whose rows each shard can produce alone.

    keys   column lists, each equal to the shard key; empty if every shard produces the same rows
    slots  the version of the slot map that places the rows; sources with different versions are never co-located
    """

    keys: tuple[Key, ...]
    slots: int = _MOVED

    def meets(self, other: Local, terms: Sequence[Typed]) -> bool:
        """Return whether rows that are joined by `terms` are on the same shard."""
        return self.slots == other.slots != _MOVED and _meet(self.keys, other.keys, terms)

    def joined(self, other: Local, terms: Sequence[Typed]) -> Local | None:
        """Return the inner join of both by `terms`, or None if it joins rows of different shards."""
        if not self.keys or not other.keys:
            return self if self.keys else other
        return Local(self.keys + other.keys, self.slots) if self.meets(other, terms) else None

    def has_whole_groups(self, select: BoundSelect) -> bool:
        """Return whether each row of the SELECT comes from one shard: it has no groups, or they are by the shard key."""
        if not select.group_by:
            return not select.aggregate and select.having is None
        grouped = {_place(key.expr) for key in select.group_by if isinstance(key.expr, ColumnRef)}
        return any(all(_place(column) in grouped for column in key) for key in self.keys)


def local_of(catalog: Catalog, source: Source | None, where: Sequence[Typed]) -> Local | None:
    """Return how the rows of `source` that pass `where` are placed, or None if no shard can produce them alone."""
    if isinstance(source, TableSource):
        return _of_table(catalog, source)
    if isinstance(source, DerivedSource):
        return _of_derived(catalog, source)
    if not isinstance(source, JoinSource):
        return None
    on = conjuncts(source.on)
    # Below an outer join's other side, WHERE says nothing about which rows find a partner.
    terms = [*where, *on]
    for_left = {"INNER": terms, "LEFT": where, "RIGHT": on}[source.kind]
    for_right = {"INNER": terms, "LEFT": on, "RIGHT": where}[source.kind]
    left, right = local_of(catalog, source.left, for_left), local_of(catalog, source.right, for_right)
    if left is None or right is None:
        return None
    if any(isinstance(node, QueryOp) or varies(node) for node in nodes_of(source.on)):
        return None
    if source.kind == "INNER" or not left.keys and not right.keys:
        return left.joined(right, terms)
    kept, other = (left, right) if source.kind == "LEFT" else (right, left)
    if not kept.keys:
        return None  # each shard would emit the same unmatched rows
    return kept if not other.keys or kept.meets(other, on) else None


def _of_table(catalog: Catalog, source: TableSource) -> Local | None:
    placement = placement_of(source.table)
    if source.table.temporary or placement.kind == "SINGLE":
        return None
    slots = catalog.slots if source.past is None else source.past.slots
    if placement.kind == "BROADCAST":
        return Local(()) if _is_on_all(catalog, source) else None
    if slots is None:  # a row may have been on one shard first and then on another
        return _without_key(source.alias)
    columns = [replace(column_of(source, each), table=source.table, column=each) for each in placement.columns]
    return Local((tuple(columns or [rowid_of(source.alias)]),), slots.version)


def _without_key(alias: str) -> Local:
    return Local(((ColumnRef(BIGINT_TYPE, True, alias, "", ""),),))


def _of_derived(catalog: Catalog, source: DerivedSource) -> Local | None:
    query = source.query
    if source.unpacked or not isinstance(query, BoundSelect) or query.limit is not None or query.distinct:
        return None
    local = _of_rows(catalog, query)
    if local is None or not local.keys or not local.has_whole_groups(query) or not is_closed(query):
        return None
    if not _is_computable_on_shard(catalog, query, local):
        return None
    names = {_place(each.expr): each.alias for each in query.outputs if isinstance(each.expr, ColumnRef)}
    keys = [
        tuple([replace(column, source=source.alias, physical=names[_place(column)]) for column in key])
        for key in local.keys
        if all(_place(column) in names for column in key)
    ]
    return Local(tuple(keys), local.slots) if keys else _without_key(source.alias)


def _of_rows(catalog: Catalog, select: BoundSelect) -> Local | None:
    """Return the placement of a SELECT's rows before grouping, unless a later step needs the rows of all shards."""
    if select.ctes or select.rollup or has_window(select):
        return None
    return local_of(catalog, select.source, conjuncts(select.where))


def _is_on_all(catalog: Catalog, source: TableSource) -> bool:
    """Return whether every shard has a copy of the BROADCAST table; a shard added later lacks its history."""
    return source.past is None or source.past.slots is not None and source.past.slots.shards == catalog.slots.shards


def pushed_down(catalog: Catalog, select: BoundSelect) -> Local | None:
    """Return the placement of a SELECT that each shard can run on its own rows, with a gain; None for any other."""
    if select.source is None or select.having is not None and not select.group_by:
        return None
    # The rows of a derived table have no numbers, by which they could be put into the order of a single shard.
    if any(isinstance(each, DerivedSource) for each in sources_in(select.source)):
        is_page = select.order_by and select.limit is not None and not (select.aggregate or select.group_by or select.distinct)
        if not is_page and not shows_only_groups(select):
            return None
    local = _of_rows(catalog, select)
    if local is None or not local.keys:
        return None
    if local.has_whole_groups(select):
        return local if _is_computable_on_shard(catalog, select, local) else None
    if not can_be_merged(select) or not select.group_by and has_bare_columns(select):
        return None
    of_groups = expressions_of(replace(select, where=None))
    if not all(can_evaluate(catalog, Local(()), each) for each in of_groups):
        return None
    return local if all(can_evaluate(catalog, local, term, is_term=True) for term in conjuncts(select.where)) else None


def _is_computable_on_shard(catalog: Catalog, select: BoundSelect, local: Local) -> bool:
    """Return whether the expressions of `select` have the same values on the shard of a row as anywhere else."""
    if not all(can_evaluate(catalog, local, term, is_term=True) for term in conjuncts(select.where)):
        return False
    return all(can_evaluate(catalog, local, each) for each in expressions_of(replace(select, where=None)))


def can_evaluate(catalog: Catalog, local: Local, expr: Typed, *, is_term: bool = False) -> bool:
    """Return whether the shard of a row of `local` can evaluate an expression for it.

    is_term: the expression is a term of WHERE or ON, for which false and NULL are equivalent.
    """
    for node in nodes_of(expr):
        if varies(node):
            return False
        if isinstance(node, QueryOp) and not _is_beside(catalog, local, node, is_term=is_term and node is expr):
            if not reads_copies_only(catalog, node.query):
                return False
    return True


def _is_beside(catalog: Catalog, local: Local, test: QueryOp, *, is_term: bool) -> bool:
    """Return whether all rows that a subquery needs for a row of `local` are on that row's shard."""
    query = test.query
    if not local.keys or not isinstance(query, BoundSelect) or query.ctes:
        return False
    terms = conjuncts(query.where)
    there = local_of(catalog, query.source, terms)
    if there is None or not there.keys:
        return False
    if not local.meets(there, terms):
        if not is_term or test.name != "IN" or not len(test.args) == len(query.outputs) == 1:
            return False
        if query.limit is not None or query.rollup or has_window(query) or not there.has_whole_groups(query):
            return False
        if not local.meets(there, [*terms, *equalities_of(test)]):
            return False
    return _is_computable_on_shard(catalog, query, Local(local.keys + there.keys, local.slots))


def equalities_of(test: QueryOp) -> list[Op]:
    """Return the equalities between the operands of IN and its subquery's outputs, where these are compared unconverted."""
    operation, query = test.operation, test.query
    if not isinstance(operation, InSubquery) or operation.alias or operation.among.negated:
        return []
    return [
        Op(BIGINT_TYPE, True, "=", (operand, output.expr), EQUAL)
        for operand, output, collation in zip(test.args, query.outputs, operation.among.collations, strict=True)
        if collation in ("", operand.type.collation)
    ]


def reads_copies_only(catalog: Catalog, query: BoundQuery) -> bool:
    """Return whether a subquery reads only data that is complete on every shard."""
    for part in everything(query):
        if isinstance(part, (InfoSource, CteSource, GatheredSource)) or varies(part):
            return False
        if isinstance(part, TableSource) and _of_table(catalog, part) != Local(()):
            return False
    return True


def _meet(here: Sequence[Key], there: Sequence[Key], terms: Sequence[Typed]) -> bool:
    """Return whether `terms` equate the two shard keys, column by column."""
    # A key of a derived table knows its base column, which decides how it is hashed.
    known = {_place(column): column for key in (*here, *there) for column in key}
    equal = set()
    for term in terms:
        if isinstance(term, Op) and term.name == "=" and all(isinstance(arg, ColumnRef) for arg in term.args):
            args = tuple([known.get(_place(arg), arg) for arg in term.args if isinstance(arg, ColumnRef)])
            is_plain = term.operation in (EQUAL, Comparison("=", args[0].type.collation))
            if is_plain and (columns := equal_columns(replace(term, args=args, operation=EQUAL))) is not None:
                equal.add(frozenset(map(_place, columns)))
    return any(
        len(one) == len(other) and all(frozenset([_place(a), _place(b)]) in equal for a, b in zip(one, other, strict=True))
        for one in here
        for other in there
    )


def _place(column: ColumnRef) -> tuple[str, str]:
    return column.source, column.physical
