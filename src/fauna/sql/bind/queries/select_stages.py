"""The choice of the stages that a SELECT is computed in (see `stages`).  Most need none."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fauna.errors import unsupported
from fauna.ir.expressions import BoundSelect, ColumnRef, DerivedSource, Typed, all_of
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.grouping import needs_finished_totals
from fauna.sql.bind.queries.rownum import OF_RESULT, OF_ROW, numbered
from fauna.sql.bind.queries.stages import (
    Stage,
    repeated_arguments,
    reused_group_columns,
    reused_random_columns,
    split_after_groups,
    split_after_where,
)
from fauna.sql.bind.scope import Scope


def in_stages(
    context: BindContext, select: BoundSelect, scope: Scope, finish_first: Callable[[BoundSelect], BoundSelect]
) -> BoundSelect | None:
    """Return `select` in stages, or None if it needs none.  finish_first: is applied to the stage that reads FROM."""
    state = scope.select
    assert state is not None
    once = _evaluated_first(select)
    is_grouped, rownum = select.aggregate, state.rownum
    groups = state.groups
    if groups is None and is_grouped and (rownum or _needs_finished_groups(select)):
        groups = Stage(context.new_alias())
    if not once and not rownum and groups is None:
        return None
    own, depth = scope.aliases() | {state.anchor} - {""}, 0
    if rownum:
        if any((p.source, p.physical) == (rownum, OF_RESULT) for p in everything(select.group_by) if isinstance(p, ColumnRef)):
            raise unsupported("GROUP BY a result column that contains ROWNUM(); group by ROWNUM() itself")
        parts = everything((select, tuple(groups.outputs) if groups is not None else ()))
        if not is_grouped or any(isinstance(p, ColumnRef) and (p.source, p.physical) == (rownum, OF_ROW) for p in parts):
            stage = Stage(context.new_alias())
            select = numbered(stage, select, own, rownum, (OF_ROW,) if is_grouped else (OF_ROW, OF_RESULT), groups)
            own, depth, once = {stage.alias}, depth + 1, _evaluated_first(select)
    if once:
        stage = Stage(context.new_alias())
        select = split_after_where(stage, select, own, once, groups)
        own, depth = {stage.alias}, depth + 1
    if groups is not None:
        select, depth = split_after_groups(groups, select, own), depth + 1
        if rownum:
            select = replace(select, where=None, having=select.where)
            select, depth = numbered(Stage(context.new_alias()), select, {groups.alias}, rownum, (OF_RESULT,), None), depth + 1
    if not select.aggregate and select.having is not None:
        select = replace(select, where=all_of([each for each in (select.where, select.having) if each is not None]), having=None)
    return _with_first(select, depth, finish_first)


def _evaluated_first(select: BoundSelect) -> list[Typed]:
    return [*reused_random_columns(select), *repeated_arguments(select)]


def _needs_finished_groups(select: BoundSelect) -> bool:
    return select.rollup and needs_finished_totals(select) or bool(reused_group_columns(select, None))


def _with_first(select: BoundSelect, depth: int, change: Callable[[BoundSelect], BoundSelect]) -> BoundSelect:
    if not depth:
        return change(select)
    source = select.source
    assert isinstance(source, DerivedSource) and isinstance(source.query, BoundSelect)
    return replace(select, source=replace(source, query=_with_first(source.query, depth - 1, change)))
