"""Point writes: INSERT, UPDATE and DELETE of one row by key, inside a transaction.  The row is locked and read now but
written at commit, so the shard's write lock is not needed earlier.

Each function returns None if the statement needs the general path (`writing`); the row may then be locked, but nothing else
has been done.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from fauna.catalog.placement import SINGLE_SHARD
from fauna.execute.auto_increment import AutoIncrement
from fauna.execute.run import Args, Counts, assignments
from fauna.plan.context import StatementContext
from fauna.plan.parameters import Parameters, Supply
from fauna.plan.writing import DeletePlan, InsertPlan, KeyedInsert, PointWrite, UniqueUpdate, UpdatePlan
from fauna.shard.shard import Statements, Transaction
from fauna.sqltypes import INTEGERS, Row, Stored


class RowRun:
    """The execution context of point writes, created once per session and updated for each run.

    autos, must_be_current, found_rows   as in `Run`
    numbers_plainly                      no session variable changes the next AUTO_INCREMENT value
    """

    __slots__ = ("autos", "context", "found_rows", "inline", "must_be_current", "numbers_plainly", "supply", "transaction")

    def __init__(
        self, supply: Supply, autos: AutoIncrement, must_be_current: Callable[[], None], context: StatementContext, *,
        found_rows: bool,
    ) -> None:  # fmt: skip
        self.supply = supply
        self.autos = autos
        self.must_be_current = must_be_current
        self.found_rows = found_rows
        self.context = context
        self.transaction: Transaction
        self.inline = False
        self.numbers_plainly = False


def insert(run: RowRun, plan: InsertPlan, args: Args) -> Counts | None:
    point, keyed, program = plan.point, plan.keyed, plan.rows[0].values
    if program is None:
        return None
    rowid = point.rowid(args, run.supply) if point is not None else None
    if point is None or type(rowid) is not int:
        return _insert_with_keys(run, plan, keyed, program, args) if keyed is not None else None
    writer = _writer(run, point, rowid)
    if not _is_free(run, writer, plan, point, rowid):
        return None
    values = program.build(args, run.supply)
    return _inserted(writer, plan, point, rowid, values) if not lacks_value(values, point) else None


def update(run: RowRun, plan: UpdatePlan, args: Args) -> Counts | None:
    point, unique, warnings = plan.point, plan.unique, run.context.warnings_count
    counts, insert_id = None, run.context.insert_id
    if point is not None:
        counts = _update_by_rowid(run, point, args)
    elif unique is not None:
        counts = _update_by_unique_key(run, plan, unique, args)
    if counts is None:
        run.context.discard_warnings(warnings)
        run.context.insert_id = insert_id  # LAST_INSERT_ID(n) may have read another version of the row
    return counts


def delete(run: RowRun, plan: DeletePlan, args: Args) -> Counts | None:
    point = plan.point
    if point is None:
        return _delete_by_unique_key(run, plan, args) if plan.unique else None
    rowid = point.rowid(args, run.supply)
    return _delete(run, point, rowid, point.select.params.build(args, run.supply)) if type(rowid) is int else None


def _is_free(run: RowRun, writer: Statements, plan: InsertPlan, point: PointWrite, rowid: int) -> bool:
    """Lock the rowid and return whether it is unused.  If it is in use, the general path reports the duplicate key."""
    if plan.auto >= 0 and not run.autos.is_behind(plan.table, rowid):
        return False
    found = _row(run, writer, point, rowid, (rowid,))
    return found is not None and not found


def _inserted(writer: Statements, plan: InsertPlan, point: PointWrite, rowid: int, values: Sequence[Stored]) -> Counts:
    writer.write_row("INSERT", point.table, rowid, point.write, values)
    return _one_row(plan, rowid)


def _insert_with_keys(run: RowRun, plan: InsertPlan, keyed: KeyedInsert, program: Parameters, args: Args) -> Counts | None:
    writer, warnings = run.transaction.writer(SINGLE_SHARD), run.context.warnings_count
    if not writer.begin_insert():
        return None
    try:
        run.must_be_current()
        counts = _insert_numbered(run, writer, plan, keyed, list(program.build(args, run.supply)))
    finally:
        writer.end_insert()
    if counts is None:
        run.context.discard_warnings(warnings)
    return counts


def _insert_numbered(run: RowRun, writer: Statements, plan: InsertPlan, keyed: KeyedInsert, row: list[Stored]) -> Counts | None:
    """Give the row its AUTO_INCREMENT value, if it needs one, and defer it."""
    number, generated, done = 0, 0, False
    if plan.auto >= 0:
        given = row[plan.auto]
        if type(given) is int and run.autos.is_behind(plan.table, given):
            number = given
        elif given is None and run.numbers_plainly and plan.columns[plan.auto].sql_type.kind in INTEGERS:
            row[plan.auto] = number = generated = run.autos.take_alone(plan.table)
        if not number:
            return None
    counter = run.autos.kept_with(plan.table, generated) if generated else None
    try:
        if not lacks_value(row, keyed):
            done = writer.insert_row(keyed.row, row, counter, checks_parents=run.context.foreign_key_checks, inline=run.inline)
    finally:
        if generated and not done:
            run.autos.give_back(plan.table, generated)
    if not done:
        return None
    counts = _one_row(plan, number)
    counts.generated_id = generated
    if plan.echoed:
        counts.rows.append(plan.echo(row))
    return counts


def _one_row(plan: InsertPlan, rowid: int) -> Counts:
    return Counts(affected=1, records=1, insert_id=rowid if plan.auto >= 0 else 0)


def _update_by_rowid(run: RowRun, point: PointWrite, args: Args) -> Counts | None:
    rowid = point.rowid(args, run.supply)
    if type(rowid) is not int:
        return None
    warnings, writer = run.context.warnings_count, _writer(run, point, rowid)
    found = _row(run, writer, point, rowid, assignments(point.select.params, args, run.supply))
    if found is None or run.context.warnings_count != warnings:
        return None
    return _updated(run, writer, point, point.table, rowid, found[0][0], list(found[0][1:])) if found else Counts()


def _update_by_unique_key(run: RowRun, plan: UpdatePlan, unique: UniqueUpdate, args: Args) -> Counts | None:
    warnings, writer, table = run.context.warnings_count, run.transaction.writer(SINGLE_SHARD), plan.table.physical
    if not writer.defers_rows():
        return None
    row = writer.lock_unique_row(table, unique.select.sql, assignments(unique.select.params, args, run.supply), inline=run.inline)
    if row is None:
        return None
    rowid: int = row[-1]
    run.must_be_current()
    writer.check_locked_row(table, rowid)
    return (
        _updated(run, writer, unique, table, rowid, row[0], list(row[1:-1])) if run.context.warnings_count == warnings else None
    )


def _updated(
    run: RowRun,
    writer: Statements,
    plan: PointWrite | UniqueUpdate,
    table: str,
    rowid: int,
    changes: Stored,
    values: list[Stored],
) -> Counts | None:
    """Defer the UPDATE of a locked row to these values, if that `changes` it."""
    if not changes:
        return Counts(1 if run.found_rows else 0, 1, 0)
    if lacks_value(values, plan):
        return None
    values.append(rowid)
    writer.write_row("UPDATE", table, rowid, plan.write, values)
    return Counts(1, 1, 1)


def _delete(run: RowRun, point: PointWrite, rowid: int, params: Sequence[Stored]) -> Counts | None:
    writer = _writer(run, point, rowid)
    found = _row(run, writer, point, rowid, params)
    if found:
        writer.write_row("DELETE", point.table, rowid, point.write, (rowid,))
    return Counts(len(found)) if found is not None else None


def _delete_by_unique_key(run: RowRun, plan: DeletePlan, args: Args) -> Counts | None:
    warnings, writer, table = run.context.warnings_count, run.transaction.writer(SINGLE_SHARD), plan.table.physical
    if not writer.defers_rows():
        return None
    row = writer.lock_unique_row(table, plan.match.sql, plan.match.params.build(args, run.supply), inline=run.inline)
    if row is not None:
        rowid: int = row[-1]
        run.must_be_current()
        writer.check_locked_row(table, rowid)
        if run.context.warnings_count == warnings:
            writer.write_row("DELETE", table, rowid, plan.unique, (rowid,))
            return Counts(1)
    run.context.discard_warnings(warnings)
    return None


def _writer(run: RowRun, point: PointWrite, rowid: int) -> Statements:
    return run.transaction.writer(point.shard_of((rowid,)) if point.shard_of is not None else SINGLE_SHARD)


def _row(run: RowRun, writer: Statements, point: PointWrite, rowid: int, params: Sequence[Stored]) -> Sequence[Row] | None:
    found = writer.read_row(point.table, rowid, point.select.sql, params, inline=run.inline)
    run.must_be_current()  # the table's definition cannot change from here on
    return found


def lacks_value(values: Sequence[Stored], point: PointWrite | UniqueUpdate | KeyedInsert) -> bool:
    """Return whether a NOT NULL column would get NULL."""
    for i in point.required:  # noqa: SIM110 (a generator takes longer, and this is asked at every write)
        if values[i] is None:
            return True
    return False
