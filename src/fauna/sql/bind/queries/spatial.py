"""Use of SPATIAL keys: geometries can intersect only if their bounding boxes do."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from fauna.ir.expressions import BoundSelect, ColumnRef, Op, Typed, all_of, conjuncts, is_constant
from fauna.ir.operations import Near, NotZero, Same
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.candidates import may_match, may_meet
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE

_MEETING: Final = frozenset(
    """ST_CONTAINS ST_WITHIN ST_INTERSECTS ST_EQUALS ST_TOUCHES ST_OVERLAPS ST_CROSSES MBRCONTAINS MBRWITHIN MBRINTERSECTS
    MBREQUAL MBRTOUCHES MBROVERLAPS""".split()
)


def nearby(context: BindContext, select: BoundSelect) -> BoundSelect:
    """Add an index condition for each term that compares a SPATIAL key's column with a constant; on a cluster, `candidates`."""
    if select.where is None:
        return select
    terms = conjuncts(select.where)
    found = [near for term in terms for near in _near(term, is_remote=context.remote)]
    if context.remote:
        found += [each for term in terms for each in may_match(term)]
    return replace(select, where=all_of([*found, *terms])) if found else select


def _near(term: Typed, *, is_remote: bool) -> Iterator[Typed]:
    while isinstance(term, Op) and isinstance(term.operation, (NotZero, Same)):
        term = term.args[0]  # strip the conversion to a truth value
    if not isinstance(term, Op) or term.name not in _MEETING:
        return
    one, other = term.args[:2]
    for column, shape in ((one, other), (other, one)):
        index = _key_of(column)
        if isinstance(column, ColumnRef) and index and is_constant(shape):
            yield may_meet(column, shape) if is_remote else Op(BOOL_TYPE, False, "NEAR", (shape, _rowid(column)), Near(index))
            return


def _rowid(column: ColumnRef) -> Typed:
    return ColumnRef(BIGINT_TYPE, False, column.source, "_rowid_", "_rowid_")


def _key_of(node: Typed) -> str:
    if not isinstance(node, ColumnRef) or node.table is None or node.outer:
        return ""
    keys = [index for index in node.table.indexes if index.kind == "SPATIAL" and not index.ignored]
    return next((index.physical for index in keys if index.parts[0].column.lower() == node.name.lower()), "")
