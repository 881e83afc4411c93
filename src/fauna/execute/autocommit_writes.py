"""The fast path for autocommit writes that need only the engine, on any table of a single shard.

It serves an INSERT of a few rows, and an UPDATE or DELETE without effects other than on rows.  The engine enforces keys, CHECK
and foreign keys as usual.  A statement that fails or would have to wait is undone, and the general path runs it again, which
also skips the refused rows of INSERT IGNORE.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from fauna.errors import STOPPED, SqlError
from fauna.execute.bulk_insert import BulkRows
from fauna.execute.point_writes import RowRun
from fauna.execute.run import Args, Counts, assignments, update_counts, upsert_affected
from fauna.plan.parameters import ConstantRefused
from fauna.plan.writing import ChangePlan, DeletePlan, InsertPlan, UpdatePlan
from fauna.shard.engine_errors import EngineError, NoSuchObject, Overflow
from fauna.shard.interrupt import Watch
from fauna.shard.shard import AutocommitWrites, Counted, Params, Written

ROWS_MAX: Final = 100
_INSERTED: Final = Written(0, 0)


def _only_writes_rows(plan: InsertPlan | ChangePlan) -> bool:
    return not (plan.sequences or plan.locks or plan.requirements.calls or plan.requirements.hashes)


def is_one_statement(plan: UpdatePlan | DeletePlan) -> bool:
    """Tell whether an UPDATE or DELETE qualifies."""
    if plan.ignore or not plan.is_row_local or not _only_writes_rows(plan):
        return False
    return plan.auto < 0 if isinstance(plan, UpdatePlan) else not plan.reads_others


def is_few_rows(plans: Sequence[tuple[InsertPlan, Iterable[Args]]], count: int) -> bool:
    """Tell whether an INSERT with `count` rows of VALUES qualifies; 0 stands for rows from elsewhere."""
    plan, first = plans[0]
    if not 0 < count <= ROWS_MAX or plan.replacement is not None or plan.view_check is not None or plan.returned is not None:
        return False
    if plan.triggered or plan.parents or plan.late_keys or plan.spread_keys or plan.place is not None or plan.numbers_rows:
        return False
    if isinstance(first, BulkRows) and first.has_gaps:
        return False
    for each, _ in plans:
        if not _only_writes_rows(each):
            return False
        for row in each.rows:
            if row.values is None:
                return False
    upsert = plan.upsert
    if count > 1:  # the engine must not warn, because all rows are converted before the first is written
        return plan.only_stores_values and not plan.has_unbounded_cost
    return upsert is None or upsert.by_row is None and plan.auto < 0 and not (plan.ignore or upsert.keys or upsert.parents)


class AutocommitWriter:
    """The autocommit writes of one session.

    steps_by_one   auto_increment_increment is 1
    zero_is_value  as in `Run`
    """

    __slots__ = ("_run", "_user", "_watch", "steps_by_one", "zero_is_value")

    def __init__(self, run: RowRun, watch: Watch, user: str) -> None:
        self._run = run
        self._watch = watch
        self._user = user
        self.steps_by_one = True
        self.zero_is_value = False

    def change(self, shard: AutocommitWrites, plan: UpdatePlan | DeletePlan, args: Args) -> Counts | None:
        """Run and commit the plan.  Return None, having changed nothing but the context, if it needs the general path."""
        if not shard.begin(plan.table.physical):
            return None
        try:
            self._run.must_be_current()
            return self._update(shard, plan, args) if isinstance(plan, UpdatePlan) else self._delete(shard, plan, args)
        finally:
            shard.end()

    def _update(self, shard: AutocommitWrites, plan: UpdatePlan, args: Args) -> Counts | None:
        run = self._run
        if self._write(shard, plan.statement.sql, assignments(plan.statement.params, args, run.supply)) is None:
            return None
        return self._commit(shard, update_counts(run.context, found_rows=run.found_rows), None)

    def _delete(self, shard: AutocommitWrites, plan: DeletePlan, args: Args) -> Counts | None:
        written = self._write(shard, plan.statement.sql, plan.statement.params.build(args, self._run.supply))
        return None if written is None else self._commit(shard, Counts(written.changes), None)

    def insert(self, shard: AutocommitWrites, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts | None:
        """Run and commit an INSERT that `is_few_rows` accepts.  `tail` is as for `Executor.insert`, and None as for `change`."""
        plan = plans[0][0]
        if not shard.begin(plan.table.physical):
            return None
        try:
            self._run.must_be_current()
            try:
                rows = self._rows(plans)
            except SqlError, ConstantRefused:
                if self._run.context.row == 1:
                    raise
                return None  # an earlier row may fail in the engine, and uses up AUTO_INCREMENT values if it does not
            return self._insert_rows(shard, plan, tail, rows, None) if plan.auto < 0 else self._number(shard, plan, tail, rows)
        finally:
            shard.end()

    def _rows(self, plans: Sequence[tuple[InsertPlan, Iterable[Args]]]) -> list[Params]:
        """Convert the values of all rows."""
        context, supply, first = self._run.context, self._run.supply, plans[0][1]
        if isinstance(first, BulkRows):
            return first.complete(supply)
        rows: list[Params] = []
        for plan, arg_rows in plans:
            for args in arg_rows:
                for program in plan.rows:
                    assert program.values is not None
                    context.row = len(rows) + 1
                    rows.append(program.values.build(args, supply))
        return rows

    def _number(self, shard: AutocommitWrites, plan: InsertPlan, tail: Args, rows: list[Params]) -> Counts | None:
        """Insert rows that all need an AUTO_INCREMENT value, or all have one that leaves the counter unchanged."""
        autos, table, at, count = self._run.autos, plan.table, plan.auto, len(rows)
        missing = behind = last = 0
        for row in rows:
            given = row[at]
            if given is None or given == 0 and not self.zero_is_value:
                missing += 1
            elif type(given) is int and autos.is_behind(table, given):
                behind, last = behind + 1, given
        if behind == count:
            counts = self._insert_rows(shard, plan, tail, rows, None)
            if counts is not None:
                counts.insert_id = last
            return counts
        first = autos.take_alone(table, count) if missing == count and self.steps_by_one else 0
        if not first:
            return None
        counts = None
        try:
            for index in range(count):
                numbered = list(rows[index])
                numbered[at] = first + index
                rows[index] = numbered
            counts = self._insert_rows(shard, plan, tail, rows, autos.kept_with(table, first + count - 1))
        finally:
            if counts is None:
                autos.give_back(table, first, count)
        if counts is not None:
            counts.insert_id = counts.generated_id = first
        return counts

    def _insert_rows(
        self, shard: AutocommitWrites, plan: InsertPlan, tail: Args, rows: list[Params], counter: Counted | None
    ) -> Counts | None:
        run, upsert, counts = self._run, plan.upsert, Counts(len(rows), 0, 0, len(rows))
        if plan.only_stores_values:
            if self._write(shard, plan.insert, (), rows) is None:
                return None
        else:
            sql, values = plan.insert, rows[0]
            if upsert is not None:
                run.context.row_values = values
                sql, values = upsert.sql, [*values[: len(plan.columns)], *assignments(upsert.params, tail, run.supply)]
            written = self._write(shard, sql, values)
            if written is None:
                return None
            if upsert is not None and run.context.matched:
                counts.duplicates, counts.affected = 1, upsert_affected(run.context.changed, found_rows=run.found_rows)
            counts.rows += written.rows
        if plan.echoed:
            counts.rows = [plan.echo(row) for row in rows]
        return self._commit(shard, counts, counter)

    def _write(self, shard: AutocommitWrites, sql: str, params: Params, rows: list[Params] | None = None) -> Written | None:
        """Run a statement with `params`, or else an INSERT for each of `rows`."""
        try:
            if rows is None:
                written = shard.write(sql, params, self._watch, inline=self._run.inline)
            else:
                written = _INSERTED if shard.insert(sql, rows, self._watch, inline=self._run.inline) else None
        except NoSuchObject, Overflow:
            raise
        except EngineError:
            written = None
        except SqlError as problem:
            if problem.errno in STOPPED:
                raise
            written = None
        if written is None:
            self._watch.stats = None
        return written

    def _commit(self, shard: AutocommitWrites, counts: Counts, counter: Counted | None) -> Counts | None:
        counts.durable = shard.commit(self._user, counter)
        return counts if counts.durable is not None else None
