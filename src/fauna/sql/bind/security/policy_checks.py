"""Row policy checks that run for each row: after BEFORE triggers, and after REPLACE has locked a conflicting row."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import BoundSelect, Const, OutputColumn, TableSource
from fauna.plan.plan import Plan
from fauna.plan.writing import InsertPlan, RowQuery, RowwiseUpdatePlan, TargetUpdate
from fauna.sql.bind.context import BindContext, DeferredCheck
from fauna.sql.bind.security.new_rows import new_row_condition, refusing, with_new_values, with_row_check
from fauna.sql.bind.writes.row_queries import row_query, row_value
from fauna.sql.distribute.query import distribute
from fauna.sqltypes import BIGINT_TYPE


def with_deferred_checks(context: BindContext, plan: Plan) -> Plan:
    """Add to a plan the checks that binding has deferred."""
    if isinstance(plan, RowwiseUpdatePlan):
        return replace(plan, targets=tuple([_checked_update(context, target) for target in plan.targets]))
    assert isinstance(plan, InsertPlan)
    upsert = plan.upsert
    if upsert is not None and upsert.by_row is not None:
        upsert = replace(upsert, by_row=replace(upsert.by_row, target=_checked_update(context, upsert.by_row.target)))
    checks = [_of_new_row(context, plan.table, plan.columns, each) for each in _deferred(context, plan.table, "INSERT")[:1]]
    check, replacement = checks[0] if checks else None, plan.replacement
    if replacement is not None and check is not None:
        # One DELETE for several keys could also find a row that is not locked and checked.
        replacement = replace(replacement, policy_check=check, delete=replacement.delete if len(replacement.finds) == 1 else "")
    return replace(plan, upsert=upsert, replacement=replacement, policy_check=check)


def _deferred(context: BindContext, table: Table, command: str) -> list[DeferredCheck]:
    return [each for each in context.deferred_checks if (each.table_id, each.command) == (table.id, command)]


def _of_new_row(context: BindContext, table: Table, written: Sequence[Column], check: DeferredCheck) -> RowQuery | None:
    """Plan the check of a row that is about to be inserted, and of those that REPLACE would delete for it."""
    writer = replace(context, needed=check.needed, policies=check.policies)
    row = BoundSelect(tuple([OutputColumn("", f"k{i}", row_value(column.sql_type, i)) for i, column in enumerate(written)]))
    checked = with_row_check(writer, table, written, row, first=0, seen=check.seen, replaces=check.replaces)
    context.alias_count, context.volatile = writer.alias_count, writer.volatile
    return None if checked is row else RowQuery(context.compiler.statement(checked), distribute(context, checked))


def _checked_update(context: BindContext, target: TargetUpdate) -> TargetUpdate:
    queries = []
    for check in _deferred(context, target.table, "UPDATE"):
        writer = replace(context, needed=check.needed, policies=check.policies)
        row = TableSource(target.table, writer.new_alias(), target.table.name)
        asked = new_row_condition(writer, target.table, with_new_values(row, ()), "UPDATE", seen=check.seen)
        context.alias_count, context.volatile = writer.alias_count, writer.volatile
        if asked is not None:
            queries.append(row_query(context, row, [refusing(asked, Const(BIGINT_TYPE, False, 1), target.table)]))
    return replace(target, policy_checks=tuple(queries))
