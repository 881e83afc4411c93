"""Lateral row sources, which name the sources before them in FROM: LATERAL derived tables and JSON_TABLE.

Each is a derived table whose query gives all its rows as one value, see `sql.runtime.packed_rows`.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.errors import error, unsupported
from fauna.ir.expressions import (
    UNPACKED_WIDTHS,
    AggregateOp,
    BoundQuery,
    BoundSelect,
    ColumnRef,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    QueryOp,
    Source,
    Typed,
    all_of,
    has_lateral,
    is_associative,
)
from fauna.ir.operations import Case, LibraryAggregate, OneValue
from fauna.parser import ast
from fauna.sql.bind.bound_trees import sources_read
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.security.barrier import allowed_or_none
from fauna.sqltypes import BYTES_MAX, Kind, SqlType

PACKED_TYPE: Final = SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB], collation="binary")


def is_lateral(ref: ast.TableRef) -> bool:
    """Tell whether the item of FROM is a lateral source, or a join with one."""
    if isinstance(ref, ast.Join):
        return is_lateral(ref.left) or is_lateral(ref.right)
    return isinstance(ref, ast.JsonTable) or isinstance(ref, ast.DerivedTable) and ref.lateral


def lateral_scope(scope: Scope, clause: str) -> Scope:
    """Return the names that the next item of FROM may use if it is lateral."""
    return Scope(list(scope.sources), scope.parent, clause=clause)


def packed_rows(context: BindContext, query: BoundQuery) -> Typed:
    """Return the expression whose value is all rows of the query."""
    alias = context.new_alias()
    columns = tuple([ColumnRef(each.expr.type, True, alias, each.alias, each.name) for each in query.outputs])
    packed = AggregateOp(PACKED_TYPE, False, "PACK", columns, LibraryAggregate("PACK_ROWS"))
    select = BoundSelect((OutputColumn("", "k1", packed),), DerivedSource(query, alias), aggregate=True)
    return QueryOp(PACKED_TYPE, True, "SUBQUERY", (), OneValue(), select)


def lateral_source(scope: Scope, packed: Typed, width: int, alias: str) -> Source:
    """Return the row source of packed rows, whose columns are the last that were added to `scope`.

    The rows are not computed for rows that a row policy hides, because an error or a warning could quote their values."""
    if width > UNPACKED_WIDTHS[-1]:
        raise error("TOO_MANY_FIELDS")
    read = sources_read(packed)
    guards = [allowed_or_none(each) for each in (*scope.pending, *scope.allowed) if each.alias in read]
    if guards:
        packed = Op(PACKED_TYPE, True, "CASE", (all_of(guards), packed), Case(is_barrier=True))
    source = DerivedSource(BoundSelect((OutputColumn("", "k1", packed),)), alias, materialized=True, unpacked=width)
    if not read.isdisjoint(scope.aliases() - {alias}):
        return source
    # The same rows for every row of the join: they are stored once, and SQLite may index them.
    columns = [(name, node) for name, node in scope.sources[-1].columns if isinstance(node, ColumnRef)]
    inner = f"{alias}u"
    outputs = tuple([OutputColumn(name, node.physical, replace(node, source=inner)) for name, node in columns])
    return DerivedSource(BoundSelect(outputs, replace(source, alias=inner)), alias, materialized=True)


def by_position(outputs: tuple[OutputColumn, ...]) -> tuple[OutputColumn, ...]:
    """Return the columns under the SQL names that unpacked rows have."""
    return tuple([replace(each, alias=f"k{number}") for number, each in enumerate(outputs, 1)])


def check_reach(join: JoinSource, earlier: set[str]) -> None:
    """Refuse a nested outer join with a lateral source that names one of the `earlier` sources, which are outside the nest."""
    nest = join.right
    if not isinstance(nest, JoinSource) or not has_lateral(nest) or join.kind == "INNER" and is_associative(nest):
        return
    if not earlier.isdisjoint(sources_read(nest)):
        raise unsupported("LATERAL or JSON_TABLE in a nested outer join that refers to a table outside that join")
