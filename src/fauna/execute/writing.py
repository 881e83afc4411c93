"""UPDATE and DELETE plans in a transaction."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import closing, nullcontext
from dataclasses import replace
from functools import partial
from itertools import batched, islice
from typing import Final

from fauna.catalog.placement import SINGLE_SHARD, spread_unique_keys
from fauna.catalog.schema import Index, Table
from fauna.errors import STOPPED, SqlError, error
from fauna.execute.engine import COMPILER
from fauna.execute.references import apply_on_delete, hold_parents, parents_changed
from fauna.execute.row_buffer import RowBuffer
from fauna.execute.row_moves import move_row
from fauna.execute.row_queries import OutsideView, Turns, must_be_in_view, query_row
from fauna.execute.run import Args, Counts, Run, check, find_row, shard_after_move, update_counts, whole_row
from fauna.execute.semi_consistent import locked_rows, passes_others
from fauna.execute.triggers import has_after, settle_nulls
from fauna.execute.unique_keys import claim
from fauna.ir.row_statements import ReadOther, ReadRow
from fauna.plan.context import IGNORING
from fauna.plan.parameters import assignments
from fauna.plan.placement import RowPlace
from fauna.plan.steps import WriteOnShards
from fauna.plan.writing import (
    DeletePlan,
    RowwiseDeletePlan,
    RowwisePlan,
    RowwiseUpdatePlan,
    TargetDelete,
    TargetUpdate,
    UpdatePlan,
)
from fauna.shard.engine_errors import (
    CheckViolation,
    EngineError,
    NoSuchObject,
    NotNullViolation,
    RaisedByTrigger,
    UniqueViolation,
)
from fauna.shard.shard import LATEST, Params, Statements, Written
from fauna.sqltypes import MustMove, Row, Stored

BATCH_ROWS: Final = 512
_LOCKED_AHEAD_MAX: Final = 1_000
_INLINE_ROWS_MAX: Final = 16
_FIRST: Final = (SINGLE_SHARD,)


def _on_shards(run: Run, step: WriteOnShards, write: Callable[[int], None]) -> None:
    """Run `write` on each shard as one statement, counting the copies of a broadcast table once."""
    transaction, shards = run.transaction, step.shards
    if len(shards) == 1:
        write(shards[0])
        return
    transaction.begin_statement()
    kept = False
    try:
        for shard in shards:
            before = run.context.matched, run.context.changed
            write(shard)
            if shard and step.copies:
                run.context.matched, run.context.changed = before
        kept = True
    finally:
        transaction.end_statement(keep=kept)


def update(run: Run, plan: UpdatePlan, args: Args, step: WriteOnShards) -> Counts:
    context = run.context
    context.matched = context.changed = 0
    statement = plan.statement
    params = assignments(statement.params, args, run.supply)

    def write(shard: int) -> None:
        writer = run.transaction.writer(shard)
        try:
            rowids = _committed_rowids(run, plan, args, shard) if run.semi_consistent and _stays(plan.table, step) else None
            if rowids is None:
                _write_matching(run, writer, plan, args, params)
            else:
                _write_in_batches(run, writer, plan, args, rowids)
        except UniqueViolation as problem:
            raise _duplicate(run, writer, plan, args, problem) from None
        except EngineError as problem:
            raise run.explain(problem, plan.table, None, ()) from None

    _on_shards(run, step, write)
    if plan.auto >= 0 and context.changed and run.counts_ids(plan.table):
        run.autos.updated(plan.table, run.transaction, run.shards)
    return update_counts(context, found_rows=run.found_rows)


def _stays(table: Table, step: WriteOnShards) -> bool:
    """Tell whether the shards can be read in turn without locks: no row has copies, or moves and keeps its primary key."""
    key = table.clustered_key
    return len(step.shards) == 1 or not step.copies and key is not None and key not in spread_unique_keys(table)


def _committed_rowids(run: Run, plan: UpdatePlan, args: Args, shard: int) -> RowBuffer | None:
    """Lock and return the rowids of a semi-consistent read, or None if the statement needs none."""
    params = check(run, plan.match, args, plan.table.physical).params
    if not passes_others(run, plan.table, plan.match, params, (shard,)):
        return None
    read = partial(run.transaction.writer(shard).query, plan.match, params, inline=False)
    return locked_rows(run, plan.table, read, 0, lambda row: (shard,))


def _write_matching(run: Run, writer: Statements, plan: UpdatePlan | DeletePlan, args: Args, params: Params) -> Written:
    """Run an UPDATE or DELETE as one statement of the engine or, so that others can write in between, in batches of rows."""
    statement, match = plan.statement, plan.match
    searches = statement.searches() if run.reserve_ids is None else ()  # on a cluster, MariaDB takes the locks
    if searches and not (len(searches) == 1 and searches[0].is_unique) and match.is_pure and not match.calls:
        rowids = _many_rowids(run, writer, plan, args)
        if rowids is not None:
            writer.lock_searches(searches, params)  # those of the assignments' subqueries too
            return _write_in_batches(run, writer, plan, args, rowids)
    return writer.write(statement.sql, params, reads=statement, inline=run.inline)


def _many_rowids(run: Run, writer: Statements, plan: UpdatePlan | DeletePlan, args: Args) -> RowBuffer | None:
    """Lock a statement's searches and return its rowids, if they are many or slow to find and the search gives no warning."""
    context, match = run.context, check(run, plan.match, args, plan.table.physical)
    warnings = context.warnings_count
    is_short = writer.has_few(match, inline=run.inline)
    context.discard_warnings(warnings)
    if is_short or isinstance(plan, DeletePlan) and plan.returning is not None:
        return None
    if run.inline:
        raise MustMove
    with closing(writer.lock_query(plan.match, match.params, match=LATEST, inline=False)) as rows:
        rowids = RowBuffer(rows.fetch)
    if context.warnings_count == warnings:
        return rowids
    context.discard_warnings(warnings)  # the statement gives them in their order
    return None


def _write_in_batches(run: Run, writer: Statements, plan: UpdatePlan | DeletePlan, args: Args, rowids: RowBuffer) -> Written:
    sql, params = f"DELETE FROM {plan.table.physical} WHERE _rowid_ IN (SELECT value FROM json_each(?))", ()
    if isinstance(plan, UpdatePlan):
        assert plan.among_rowids is not None
        batch = check(run, plan.among_rowids(), args, plan.table.physical)
        sql, params = batch.sql, tuple(batch.params)
    total, kept = Written(0, 0), False
    run.transaction.begin_statement()
    try:
        for rows in batched(rowids, BATCH_ROWS, strict=False):
            if run.stop_reason is not None and (reason := run.stop_reason()) is not None:
                raise reason
            total.changes += writer.write(sql, (*params, json.dumps([row[0] for row in rows]))).changes
        kept = True
    finally:
        run.transaction.end_statement(keep=kept)
    return total


def depends_on_row(problem: EngineError | SqlError) -> bool:
    """Tell whether a write's failure may be due to the old values of a row."""
    return problem.errno not in STOPPED if isinstance(problem, SqlError) else not isinstance(problem, NoSuchObject)


def _duplicate(run: Run, writer: Statements, plan: UpdatePlan, args: Args, problem: UniqueViolation) -> SqlError:
    """Return error 1062 with the duplicate entry, found by recomputing the rows' new keys in order."""
    preview, names = plan.preview, plan.preview_columns
    broken = next((i for i in plan.table.indexes if i.unique and _is(plan.table, i, problem)), None)
    if preview is None or broken is None:
        return run.explain(problem, plan.table, None, ())
    parts = [p.column.lower() for p in broken.parts]
    run.context.muted = True
    rows = list(writer.lookup(preview.sql, preview.params.build(args, run.supply)))
    others = COMPILER.row_statement(ReadOther(plan.table, tuple([plan.table.by_name[name] for name in parts])))
    taken: set[tuple[Stored, ...]] = set()
    for rowid, *values in rows:
        given = dict(zip(names, values, strict=False))
        key = tuple(given[name] for name in parts)
        if None in key:
            continue
        if len(rows) == 1 or key in taken or list(writer.lookup(others, (rowid, *key))):
            return run.explain(problem, plan.table, values, names)
        taken.add(key)
    return run.explain(problem, plan.table, None, ())


def _is(table: Table, index: Index, problem: UniqueViolation) -> bool:
    if problem.index:
        return index.physical == problem.index
    columns = tuple(c.physical for p in index.parts if (c := table.column(p.column)) is not None)
    return columns == problem.columns


def update_rowwise(run: Run, plan: RowwiseUpdatePlan, args: Args) -> Counts:
    muted, run.context.muted = run.context.muted, True
    try:
        params = assignments(plan.select.params, args, run.supply)  # the read builds them again, with their warnings
    finally:
        run.context.muted = muted
    rows: Iterable[Row] | None = _committed_rows(run, plan, args, params) if run.semi_consistent else None
    if rows is None:
        rows = _rows_of(run, plan, args)
    matched = changed = 0
    may_have_moved = _moves_other_rows(run, plan)
    run.transaction.begin_statement()
    kept = False
    try:
        for target in plan.targets:
            seen: set[Stored] = set()
            turns = None if target.in_turn is None else Turns(run, target.in_turn, args, latest=not run.semi_consistent)
            for row in rows:
                values = row[target.first : target.first + target.width]
                if values[0] is None or values[0] in seen:
                    continue
                shards = _shards_now(run, target, row, may_have_moved)
                if turns is not None:
                    run.context.row = matched + 1
                    computed = None if _is_gone(run, target, shards[0], row) else turns.values(row)
                    if computed is None:
                        continue
                    values = (values[0], *computed)
                seen.add(values[0])
                outcome = update_row(run, target, shards, values, ignore=plan.ignore, found=row)
                if outcome == 0 and changed and target is not plan.targets[0]:
                    _must_still_exist(run, target, shards[0], values[0])
                if outcome is not None:
                    matched += 1
                    changed += outcome
            auto = target.table.auto_column
            if auto is not None and auto.name.lower() in target.columns and changed and run.counts_ids(target.table):
                run.autos.updated(target.table, run.transaction, run.shards)
        kept = True
    finally:
        run.transaction.end_statement(keep=kept)
    return Counts(matched if run.found_rows else changed, matched, changed)


def _committed_rows(run: Run, plan: RowwiseUpdatePlan, args: Args, params: Params) -> RowBuffer | None:
    """Do what `_rows_of` does with a semi-consistent read, or return None if the statement needs none."""
    target = plan.targets[0]
    if plan.requirements.hashes or not passes_others(run, target.table, plan.select, params, range(run.shards)):
        return None
    if plan.ignore:
        run.context.scratch[IGNORING] = None
    read = partial(run.read, plan.select, plan.distribution, args, False)
    return locked_rows(run, target.table, read, target.first, partial(_shards_of_found, run, target.place))


def _is_gone(run: Run, target: TargetUpdate | TargetDelete, shard: int, row: Row) -> bool:
    """Tell whether a cascade from an earlier row, or from what its triggers or functions wrote, has removed a found row."""
    if not target.table.foreign_keys:
        return False
    return find_row(run.transaction.writer(shard), target.table, row[_rowid_at(target)], inline=run.inline) is None


def _must_still_exist(run: Run, target: TargetUpdate, shard: int, rowid: Stored) -> None:
    """Raise error 1032 if an earlier target's cascade or trigger has renumbered a found row, whose assignments would be lost."""
    if find_row(run.transaction.writer(shard), target.table, rowid, inline=run.inline) is None:
        raise error("KEY_NOT_FOUND", target.table.name)


def _rows_of(run: Run, plan: RowwisePlan, args: Args) -> Iterable[Row]:
    """Return all rows that a rowwise plan finds, with the hashes that it stores in HASHED columns.

    The first of them are locked before any trigger runs, and the others as they are written."""
    if plan.ignore:
        run.context.scratch[IGNORING] = None
    rows: Iterable[Row]
    if run.inline:
        rows = _few_rows(run, plan, args)
    else:
        hashes = run.context.session.hashes if plan.requirements.hashes else None
        with hashes.ahead() if hashes is not None else nullcontext():
            rows = RowBuffer(run.read(plan.select, plan.distribution, args, True).fetch)
    for target in plan.targets:
        at, keys = _rowid_at(target), dict[int, list[Stored]]()
        for row in islice(rows, _LOCKED_AHEAD_MAX):
            for shard in _shards_of_found(run, target.place, row) if row[at] is not None else ():
                keys.setdefault(shard, []).append(row[at])
        for shard in sorted(keys):
            run.transaction.writer(shard).claim(target.table.physical, keys[shard], inline=run.inline)
    return rows


def _few_rows(run: Run, plan: RowwisePlan, args: Args) -> list[Row]:
    """Find the rows of a rowwise plan on the event loop, or raise MustMove if writing them may take long."""
    if run.shards > 1 or run.reserve_ids is not None or plan.requirements.hashes or not plan.select.is_pure:
        raise MustMove
    rows = list(run.read(plan.select, plan.distribution, args, True, True))
    if len(rows) * len(plan.targets) > _INLINE_ROWS_MAX:
        raise MustMove
    return rows


def _rowid_at(target: TargetUpdate | TargetDelete) -> int:
    return target.first if isinstance(target, TargetUpdate) else target.position


def _shards_of_found(run: Run, place: RowPlace | None, row: Row) -> Sequence[int]:
    """Return the shards of a row that a rowwise plan has found; its shard key is at `place.positions`."""
    if place is None:
        return _FIRST
    if place.everywhere:
        return range(run.shards)
    return (place.shard_of([row[position] for position in place.positions]),)


def _moves_other_rows(run: Run, plan: RowwisePlan) -> bool:
    """Tell whether writing one row may move another that the statement has found, through a cascade, a trigger or an alias."""
    if run.shards == 1:
        return False
    return len(plan.targets) > 1 or plan.requirements.calls or any(each.triggered or each.children for each in plan.targets)


def _shards_now(run: Run, target: TargetUpdate | TargetDelete, row: Row, may_have_moved: bool) -> Sequence[int]:
    """Return the shards that a found row is on when its turn comes."""
    shards, rowid = _shards_of_found(run, target.place, row), row[_rowid_at(target)]
    if may_have_moved and len(shards) == 1 and find_row(run.transaction.writer(shards[0]), target.table, rowid) is None:
        moved = shard_after_move(run, target.table, rowid, shards[0])
        return shards if moved is None else (moved,)
    return shards


def update_row(
    run: Run, target: TargetUpdate, shards: Sequence[int], values: Row, *, ignore: bool, found: Row = (),
    upserted: Callable[[Stored], None] | None = None,
) -> int | None:  # fmt: skip
    """Update a row, of which each of `shards` has a copy.  values: its rowid, then those of the target's columns.
    found: the row of the statement's select that has matched it.
    upserted: for an upsert, a function that is called with the row's final rowid, before its AFTER triggers.

    Return 1 if the row has changed, 0 if not, and None if IGNORE has skipped it and its AFTER triggers.  As in MariaDB, a
    row that UPDATE IGNORE skips because of a key counts as unchanged."""

    def write(target: TargetUpdate, values: Row) -> int | None:
        changed = _update_row(run, target, shards, values, found, ignore=ignore, upsert=upserted is not None)
        if upserted is not None and changed is not None:
            upserted(_rowid_after(target, values))
        return changed

    if not target.triggered:
        return write(target, values)
    table, writer = target.table, run.transaction.writer(shards[0])
    if not target.needs_old_row:
        changed = write(target, values)
        if changed is not None and (written := find_row(writer, table, values[0], inline=run.inline)) is not None:
            run.fire(table, "AFTER", "UPDATE", None, written)
        return changed
    old = find_row(writer, table, values[0], inline=run.inline)
    if old is None:
        return 0  # a trigger for an earlier row has deleted it
    new = {name: value for name, value in old.items() if not table.by_name[name].generated}
    new.update(zip(target.columns, values[1:], strict=False))
    new.update({name: old[name] for name in target.carried})  # another alias or a cascade may have changed them since the select
    assigned = run.fire(table, "BEFORE", "UPDATE", old, new)
    if target.sql_if_assigned and any(table.by_name[name].on_update_now for name in assigned):
        target = replace(target, sql=target.sql_if_assigned)
    settle_nulls(run.context, run.supply, table, new, target.columns)
    values = (values[0], *[new[name] for name in target.columns])
    changed = write(target, values)
    if changed and has_after(table, "UPDATE"):
        writer = run.transaction.writer(_shard_now(target, new, shards[0]))
        new = whole_row(writer, table, _rowid_after(target, values), inline=run.inline)
    if changed is not None:
        run.fire(table, "AFTER", "UPDATE", old, new)
    return changed


def _rowid_after(target: TargetUpdate, values: Row) -> Stored:
    """Return the rowid that a row has once it is updated with `values`."""
    number = target.table.rowid_column
    if number is None or number.name.lower() not in target.columns:
        return values[0]
    return dict(zip(target.columns, values[1:], strict=False))[number.name.lower()]


def _shard_now(target: TargetUpdate, row: Mapping[str, Stored], shard: int) -> int:
    """Return the shard that a row from `shard` belongs on after its update."""
    move = target.move
    return shard if move is None else move.shard_of([row[move.columns[position]] for position in move.positions])


def _update_row(
    run: Run, target: TargetUpdate, shards: Sequence[int], values: Row, found: Row, *, ignore: bool, upsert: bool
) -> int | None:
    context, transaction, shard = run.context, run.transaction, shards[0]
    context.matched = context.changed = 0
    children = target.children if context.foreign_key_checks else ()
    settles = bool(target.move is not None or target.spread_keys or target.parents or children)
    # A row that can be refused after its first write is a nested statement, which is undone on every shard.
    nested = ignore and (settles or target.view_check is not None)
    if nested:
        transaction.begin_statement()
    kept = False
    old: dict[str, Stored] = {}
    try:
        if children or target.parents or target.move is not None:
            old = find_row(transaction.writer(shard), target.table, values[0]) or {}
        transaction.writer(shard).write(target.sql, values, inline=run.inline)
        matched, changed = context.matched, context.changed
        if changed:
            for copy in shards[1:]:
                transaction.writer(copy).write(target.sql, values)
            if settles:
                _settle(run, target, shard, _rowid_after(target, values), old)
        for query in target.policy_checks if matched else ():
            query_row(run, query, (), (_rowid_after(target, values),))
        if matched and target.view_check is not None:
            must_be_in_view(run, target.view_check, _rowid_after(target, values), found)
        kept = True
        return changed
    except EngineError as problem:
        known: dict[str, Stored] = {}
        if isinstance(problem, UniqueViolation) and (upsert or not ignore):
            known = {name: value for name, value in old.items() if not target.table.by_name[name].generated}
            known.update(_row_with(transaction.writer(shard), target, values))
        explained = run.explain(problem, target.table, list(known.values()), list(known))
        if not ignore or not is_ignorable(problem):
            raise explained from None
        if upsert or not isinstance(problem, UniqueViolation):  # MariaDB's UPDATE skips duplicates without a warning
            context.warn_error(explained)
        return None if upsert or isinstance(problem, (CheckViolation, OutsideView)) else 0
    finally:
        if nested:
            transaction.end_statement(keep=kept)


def is_ignorable(problem: EngineError) -> bool:
    """Return whether IGNORE skips a row that has this problem, rather than failing."""
    return isinstance(problem, (UniqueViolation, NotNullViolation, RaisedByTrigger, CheckViolation, OutsideView))


def _settle(run: Run, target: TargetUpdate, shard: int, rowid: Stored, old: Mapping[str, Stored]) -> None:
    """Apply the cross-shard effects of an updated row that is still on its old shard.  old: its former values, if referenced."""
    transaction, table = run.transaction, target.table
    row = whole_row(transaction.writer(shard), table, rowid)
    taken = claim(run, table, target.spread_keys, row, shard)
    if taken is not None:
        raise taken.problem(table)
    if target.move is not None:
        move_row(transaction, target.move, shard, rowid)
    if run.context.foreign_key_checks:
        # As in InnoDB, a row with a new primary key needs its parents even if its foreign keys are unchanged.
        key = [part.column.lower() for part in table.primary_key.parts] if table.primary_key is not None else []
        before, parents = old if all(old.get(name) == row[name] for name in key) else None, target.parents
        if before and run.reserve_ids is None and _shard_now(target, row, shard) == shard:  # a parent's DELETE will find it
            parents = tuple([each for each in parents if any(before[name] != row[name] for name in each.columns)])
        hold_parents(run, parents, row, before)
        parents_changed(run, target.children, old, row)


def _row_with(writer: Statements, target: TargetUpdate, values: Row) -> dict[str, Stored]:
    """Return the row as it would be after the update, by lower-case column name."""
    columns = [c for c in target.table.columns if not c.generated]
    text = COMPILER.row_statement(ReadRow(target.table, tuple([column.physical for column in columns])))
    rows = list(writer.lookup(text, (values[0],)))
    known = dict(zip([c.name.lower() for c in columns], rows[0], strict=False)) if rows else {}
    known.update(zip(target.columns, values[1:], strict=False))
    return known


def delete(run: Run, plan: DeletePlan, args: Args, step: WriteOnShards) -> Counts:
    statement = plan.statement
    params = statement.params.build(args, run.supply)
    counts = Counts()

    def write(shard: int) -> None:
        try:
            written = _write_matching(run, run.transaction.writer(shard), plan, args, params)
        except EngineError as problem:
            raise run.explain(problem, plan.table, None, ()) from None
        if step.copies:
            counts.affected, counts.rows = written.changes, list(written.rows)
        else:
            counts.affected += written.changes
            counts.rows.extend(written.rows)

    _on_shards(run, step, write)
    return counts


def delete_rowwise(run: Run, plan: RowwiseDeletePlan, args: Args) -> Counts:
    rows = _rows_of(run, plan, args)
    counts, may_have_moved = Counts(), _moves_other_rows(run, plan)
    run.transaction.begin_statement()
    kept = False
    try:
        for target in plan.targets:
            seen: set[Stored] = set()
            turns = None if plan.in_turn is None else Turns(run, plan.in_turn, args)
            for row in rows:
                if plan.limit_at >= 0 and counts.affected == row[plan.limit_at]:
                    break
                rowid = row[target.position]
                if rowid is None or rowid in seen:
                    continue
                shards = _shards_now(run, target, row, may_have_moved)
                returned: Row | None = row[plan.returned_from :]
                if turns is not None:
                    returned = None if _is_gone(run, target, shards[0], row) else turns.values(row)
                if returned is None:
                    continue
                seen.add(rowid)
                try:
                    gone = delete_row(run, target, shards, rowid, ignore=plan.ignore)
                    counts.affected += gone
                    if gone and plan.returning is not None:
                        counts.rows.append(returned)
                except EngineError as problem:
                    found = run.explain(problem, target.table, None, ())
                    if not plan.ignore or not is_ignorable(problem):
                        raise found from None
                    run.context.warn_error(found)
        kept = True
    finally:
        run.transaction.end_statement(keep=kept)
    return counts


def delete_row(run: Run, target: TargetDelete, shards: Sequence[int], rowid: Stored, *, ignore: bool = False) -> int:
    """Delete a row, or its copy on each of `shards`, and return 1 or 0.  ignore: undo only this row if it is refused."""
    if target.triggered:
        row = find_row(run.transaction.writer(shards[0]), target.table, rowid, inline=run.inline)
        if row is None:
            return 0  # already deleted along with another row
        run.fire(target.table, "BEFORE", "DELETE", row, None)
        gone = _delete_plainly(run, target, shards, rowid, ignore)
        run.fire(target.table, "AFTER", "DELETE", row, None)
        return gone
    return _delete_plainly(run, target, shards, rowid, ignore)


def _delete_plainly(run: Run, target: TargetDelete, shards: Sequence[int], rowid: Stored, ignore: bool) -> int:
    transaction, children = run.transaction, target.children if run.context.foreign_key_checks else ()
    old: Mapping[str, Stored] = {}
    if children:
        names = list(dict.fromkeys(name for child in children for name in child.ref_columns + child.columns * child.is_own))
        columns = tuple([target.table.by_name[name].physical for name in names])
        text = COMPILER.row_statement(ReadRow(target.table, columns))
        rows = list(transaction.writer(shards[0]).lookup(text, (rowid,)))
        old = dict(zip(names, rows[0], strict=True)) if rows else {}
    nested = ignore and bool(old)
    if nested:
        transaction.begin_statement()
    kept = False
    try:
        gone = [transaction.writer(shard).write(target.sql, (rowid,), inline=run.inline).changes for shard in shards][0]
        if old and gone:
            apply_on_delete(run, children, old)
        kept = True
    finally:
        if nested:
            transaction.end_statement(keep=kept)
    return gone
