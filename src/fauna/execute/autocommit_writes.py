"""The fast path for autocommit writes that are one statement of the engine, on any table of a single shard.

It serves an INSERT of one row, and an UPDATE or DELETE without effects other than on rows.  The engine enforces keys, CHECK and
foreign keys as usual.  A statement that fails or would have to wait is undone, and the general path runs it again.
"""

from __future__ import annotations

from collections.abc import Sequence

from fauna.errors import STOPPED, SqlError
from fauna.execute.point_writes import RowRun, lacks_value
from fauna.execute.run import Args, Counts, assignments, update_counts, upsert_affected
from fauna.plan.writing import ChangePlan, DeletePlan, InsertPlan, UpdatePlan
from fauna.shard.engine_errors import EngineError, NoSuchObject, Overflow
from fauna.shard.interrupt import Watch
from fauna.shard.shard import AutocommitWrites, Counted, Params, Written
from fauna.sqltypes import Stored


def is_one_statement(plan: InsertPlan | ChangePlan) -> bool:
    """Tell whether the plan qualifies.  An INSERT must also have the arguments of just one row."""
    if plan.sequences or plan.locks or plan.requirements.calls or plan.requirements.hashes or plan.ignore:
        return False
    if isinstance(plan, UpdatePlan):
        return plan.is_row_local and plan.auto < 0
    if isinstance(plan, DeletePlan):
        return plan.is_row_local and not plan.reads_others
    if not isinstance(plan, InsertPlan) or plan.selected is not None or plan.rows[0].values is None:
        return False
    if plan.triggered or plan.parents or plan.late_keys or plan.spread_keys or plan.place is not None or plan.numbers_rows:
        return False
    if plan.replacement is not None or plan.view_check is not None or plan.returned is not None:
        return False
    upsert = plan.upsert
    return upsert is None or upsert.by_row is None and plan.auto < 0 and not (upsert.keys or upsert.parents)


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

    def run(self, shard: AutocommitWrites, plan: InsertPlan | UpdatePlan | DeletePlan, args: Args) -> Counts | None:
        """Run and commit the plan.  Return None, having changed nothing but the context, if it needs the general path."""
        if not shard.begin(plan.table.physical):
            return None
        try:
            self._run.must_be_current()
            if isinstance(plan, InsertPlan):
                return self._insert(shard, plan, args)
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

    def _insert(self, shard: AutocommitWrites, plan: InsertPlan, args: Args) -> Counts | None:
        run, program, at = self._run, plan.rows[0].values, plan.auto
        assert program is not None
        row = program.build(args, run.supply)
        if at < 0:
            return self._insert_row(shard, plan, args, row, None)
        given = row[at]
        if given is not None and (given != 0 or self.zero_is_value):
            if type(given) is not int or not run.autos.is_behind(plan.table, given):
                return None
            counts = self._insert_row(shard, plan, args, row, None)
            if counts is not None:
                counts.insert_id = given
            return counts
        number = run.autos.take_alone(plan.table) if self.steps_by_one else 0
        if not number:
            return None
        counts = None
        try:
            numbered = [*row[:at], number, *row[at + 1 :]]
            counts = self._insert_row(shard, plan, args, numbered, run.autos.kept_with(plan.table, number))
        finally:
            if counts is None:
                run.autos.give_back(plan.table, number)
        if counts is not None:
            counts.insert_id = counts.generated_id = number
        return counts

    def _insert_row(
        self, shard: AutocommitWrites, plan: InsertPlan, args: Args, row: Sequence[Stored], counter: Counted | None
    ) -> Counts | None:
        run, point, upsert, counts = self._run, plan.point, plan.upsert, Counts(affected=1, records=1)
        if point is not None and counter is None and plan.returning is None and not run.context.warnings_count:
            rowid = point.rowid(args, run.supply)
            if type(rowid) is int and not lacks_value(row, point):  # the row needs no change capture
                counts.durable = shard.commit_row(rowid, point.write, row, self._user, None)
                return counts if counts.durable is not None else None
        if upsert is None:
            written = self._write(shard, plan.insert, row)
        else:
            run.context.row_values = row
            values = [*row[: len(plan.columns)], *assignments(upsert.params, args, run.supply)]
            written = self._write(shard, upsert.sql, values)
            if run.context.matched:
                counts.duplicates, counts.affected = 1, upsert_affected(run.context.changed, found_rows=run.found_rows)
        if written is None:
            return None
        counts.rows += [plan.echo(row)] if plan.echoed else written.rows
        return self._commit(shard, counts, counter)

    def _write(self, shard: AutocommitWrites, sql: str, params: Params) -> Written | None:
        try:
            written = shard.write(sql, params, self._watch, inline=self._run.inline)
        except (NoSuchObject, Overflow):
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
