"""The flat path of INSERT … VALUES with several rows, computed values, IGNORE, RETURNING or ON DUPLICATE KEY UPDATE.

It handles only success. If a row fails, it has done nothing, and the general path runs the statement again and explains that.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from fauna.errors import SqlError
from fauna.execute.auto_increment import limit_of
from fauna.execute.run import Counts, upsert_affected
from fauna.plan.parameters import assignments
from fauna.plan.writing import InsertPlan
from fauna.result import Result
from fauna.result.packets import Replies
from fauna.session import run_plans
from fauna.session.fastpath.flat_path import FlatPath
from fauna.session.fastpath.write import writer_for
from fauna.shard.engine_errors import EngineError, UniqueViolation
from fauna.sqltypes import INT64_MAX, Stored

Plans = Sequence[tuple[InsertPlan, Sequence[Sequence[Stored]]]]
"""Plans that differ only in the digest of their rows, each with the arguments of its runs."""
_OF_LOCKS: Final = (1205, 1213)
_IN_TURN_MAX: Final = 2  # rows that are cheaper to write one by one than as a batch


def insert_any(flat: FlatPath, plan: InsertPlan, args: Sequence[Stored], replies: Replies | None) -> Result | None:
    """Run an INSERT that has one plan and one run."""
    return insert_rows(flat, plan, ((plan, (args,)),), replies)


def insert_rows(flat: FlatPath, plan: InsertPlan, plans: Plans, replies: Replies | None) -> Result | None:
    """Run an INSERT.  plan: the first of `plans`."""
    auto, counter, first, count = plan.auto, None, 0, 0
    for each, arguments in plans:
        count += len(each.rows) * len(arguments)
    if auto >= 0:
        counter = flat.session.instance.numbers.auto_increments.counters.get(plan.table.id)
        if counter is None or not flat.numbers_plainly:
            return None
    writer = writer_for(flat, plan) if count <= run_plans.INLINE_ROWS_MAX else None
    if writer is None:
        return None
    context = flat.context
    context.storing, context.strict = True, context.strict and not plan.ignore
    context.null_fails = context.strict or not (count > 1 or plan.ignore)
    try:
        rows = _rows(flat, plans)
        if context.warnings_count and count > 1:  # a write may warn too, and the order matters
            return None
        highest = 0
        if counter is not None:
            given = [row[auto] for row in rows]
            if given.count(None) < count or not (first := counter.take(count)):
                if not all(type(number) is int and 0 < number < INT64_MAX for number in given):
                    return None
                highest = max(given)
        if plan.upsert is not None and len(plan.upsert.finds) > 1 + bool(first):  # the key that decides may be uncommitted
            return None
        counts = Counts(0, 0, 0, count)
        if count <= _IN_TURN_MAX or plan.upsert or plan.ignore or not plan.has_independent_rows:
            highest = _in_turn(flat, writer, plan, rows, first, plans[0][1][0], counts)
        else:
            if first:
                rows = [(*row[:auto], number, *row[auto + 1 :]) for number, row in enumerate(rows, first)]
            writer.write_many(plan.insert, rows, independent=True, renumbers=True)
            counts.affected, counts.generated_id, counts.insert_id = count, first, first or highest and given[-1]
            counts.rows = [plan.echo(row) for row in rows] if plan.echoed else []
        is_moved, first = bool(first), 0
    except (EngineError, SqlError) as problem:
        from fauna.execute.writing import depends_on_row

        if not depends_on_row(problem) or isinstance(problem, SqlError) and problem.errno in _OF_LOCKS:
            raise
        return None
    finally:
        if counter is not None and first:
            counter.give_back(first, count)
    if counter is not None and (is_moved or highest >= counter.next):
        counter.seen(highest)
        writer.raise_counter(plan.table.id, min(counter.next, INT64_MAX))
    result = run_plans.inserted(flat.session, plan, context, counts, count > 1)
    context.strict, context.null_fails, context.row, context.matched, context.changed = flat.session.scope.strict, True, 1, 0, 0
    context.storing = context.row_muting = context.muted = False
    return result


def _rows(flat: FlatPath, plans: Plans) -> list[Sequence[Any]]:
    """Return the stored values of the rows."""
    rows: list[Sequence[Any]] = []
    session, context, supply = flat.session, flat.context, flat.supply
    for plan, arguments in plans:
        for args in arguments:
            for program in plan.rows:
                context.row = len(rows) + 1
                if program.values is not None:
                    rows.append(program.values.build(args, supply))
                elif (query := program.evaluate) is not None:
                    run, params = session.instance.means.without_tables.query, query.params.build(args, supply)
                    rows += run(query.sql, params, inline=flat.inline, watch=session.watch)
    return rows


def _in_turn(
    flat: FlatPath, writer: Any, plan: InsertPlan, rows: list[Sequence[Any]], number: int, args: Sequence[Stored], counts: Counts
) -> int:
    """Write all rows or none, one by one, and count them. Return the highest AUTO_INCREMENT value that was written.

    number: the value for the next row that is inserted, or 0 if the rows have their own."""
    context, transaction, upsert, auto = flat.context, writer.branch, plan.upsert, plan.auto
    sql, highest, kept = plan.insert if upsert is None else upsert.sql, 0, False
    transaction.upserts = upsert is not None
    transaction.begin_statement()
    try:
        for context.row, row in enumerate(rows, 1):
            values = context.row_values = (*row[:auto], number, *row[auto + 1 :]) if number else row
            context.matched = context.changed = 0
            params = values if upsert is None else [*values, *assignments(upsert.params, args, flat.supply)]
            try:
                returned = writer.write(sql, params, inline=flat.inline, renumbers=True).rows
            except UniqueViolation as problem:
                if not plan.ignore:
                    raise
                context.warn_error(run_plans.explain(flat.session, problem, plan.table, values, plan.columns))
                counts.duplicates += 1
                continue
            if context.matched:
                counts.duplicates = counts.matched = counts.matched + 1
                counts.changed += context.changed
                counts.affected += upsert_affected(context.changed, found_rows=flat.session.client.found_rows)
                from fauna.execute.inserting import number_of

                if context.changed and auto >= 0 and returned:
                    own = counts.insert_id = number_of(returned[0][-1])
                    highest = max(highest, own if own <= limit_of(plan.columns[auto]) else 0)
                continue
            counts.affected += 1
            if plan.returning is not None:
                counts.rows += [plan.echo(values)] if plan.echoed else returned
            if number:
                counts.generated_id, number = counts.generated_id or number, number + 1
            elif auto >= 0:
                counts.insert_id, highest = values[auto], max(highest, values[auto])
        kept = True
    finally:
        transaction.upserts = False
        transaction.end_statement(keep=kept)
    counts.insert_id = counts.generated_id or counts.insert_id
    return highest
