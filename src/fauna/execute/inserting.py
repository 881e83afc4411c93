"""Execution of INSERT plans in a transaction."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from itertools import islice, takewhile
from typing import Any, Final

from fauna.access.secrets.hashes import Hashes
from fauna.catalog.placement import SINGLE_SHARD
from fauna.errors import SqlError
from fauna.execute.auto_increment import CounterExhausted
from fauna.execute.bulk_insert import BulkRows, FileRows
from fauna.execute.engine import COMPILER
from fauna.execute.references import hold_parents
from fauna.execute.row_buffer import RowBuffer
from fauna.execute.row_numbering import BEFORE_NUMBERING, RowNumbering
from fauna.execute.row_queries import OutsideView, must_be_in_view, query_row
from fauna.execute.run import Args, Counts, Run, find_row, replaced, upsert_affected, whole_row
from fauna.execute.triggers import has_any
from fauna.execute.unique_keys import Taken, as_stored, claim, first_conflicting_shard, probe_batch
from fauna.execute.writing import delete_row, depends_on_row, is_ignorable, update_row
from fauna.ir.row_statements import DeleteRow
from fauna.plan.context import IGNORING
from fauna.plan.parameters import ConstantRefused, assignments
from fauna.plan.placement import CrossShardKey
from fauna.plan.references import ParentCheck
from fauna.plan.writing import InsertPlan, KeyLookup, Replacement, RowProgram, RowQuery, TargetDelete, Upsert, UpsertByRow
from fauna.shard.engine_errors import (
    CheckViolation,
    EngineError,
    NoSuchObject,
    RaisedByTrigger,
    UniqueViolation,
)
from fauna.shard.shard import Lookup, MatchCheck, Rows, Statements, Written
from fauna.sql.runtime.narrow import NarrowOverflow
from fauna.sqltypes import UINT64_MAX, MustMove, MustWait, Row, Stored, from_unsigned

BATCH_ROWS: Final = 256
_NUMBERED_IN_TURN_MAX: Final = 16
_NEW_ROWS_MIN: Final = 8  # consecutive rows without a duplicate, after which the next ones are expected to have none
_OF_LOCKS: Final = frozenset({1205, 1213})
_FIRST: Final = (SINGLE_SHARD,)


def _rows(run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]]) -> Iterator[Sequence[Stored]]:
    """Yield the rows to insert, keeping context.row correct even while a file's arguments are read."""
    context, supply = run.context, run.supply
    context.row = 1
    for plan, arg_rows in plans:
        programs = [(p.values.build if p.values is not None else None, p) for p in plan.rows]
        for args in arg_rows:
            for build, program in programs:
                yield build(args, supply) if build is not None else _evaluated(run, program, args)
                context.row += 1
                if not context.row % BATCH_ROWS:
                    _check_cancelled(run)


def _check_cancelled(run: Run) -> None:
    """Check for cancellation.  Each row is a short engine statement, which never reaches the progress handler."""
    reason = run.stop_reason() if run.stop_reason is not None else None
    if reason is not None:
        raise reason


def _evaluated(run: Run, program: RowProgram, args: Args) -> Row:
    assert program.evaluate is not None
    if run.inline and program.assigns:
        raise MustMove  # a move after the assignment would repeat it
    return list(run.read(program.evaluate, program.distribution, args, False, run.inline))[0]


def _queried(run: Run, plan: InsertPlan, args: Args, opened: list[Rows]) -> Iterator[Row]:
    from fauna.execute.source_rows import selected_rows

    assert plan.selected is not None
    context = run.context
    for number, row in enumerate(selected_rows(run, plan, plan.selected, args, opened), 1):
        computed, context.row = context.row, number  # the query may be ahead of the writes
        yield row[1:]
        context.row = computed


_Placed = tuple[int, int, Sequence[Stored]]
"""A row of a batch: its position in the batch, its number in the statement, and its values."""


class Inserter:
    """The writer of the rows of one INSERT, REPLACE or LOAD DATA.

    names      the row's column names, where they are needed
    in_turn    a row may read earlier ones, so rows are not batched
    tail       the arguments of the rest of the statement
    only_row   VALUES has a single row: as in MariaDB, IGNORE does not exempt it from a CHECK
    row_id     the hidden row id of the current row
    ready      as in `FileRows`, if they can be inserted in runs
    updates    precomputed ON DUPLICATE KEY UPDATE values for the remaining rows
    """

    def __init__(self, run: Run, plan: InsertPlan, counts: Counts, rows_known: int, tail: Args) -> None:
        """Set up the inserter.  rows_known: the number of rows, or 0 if unknown."""
        self.run = run
        self.plan = plan
        self.counts = counts
        self.rows_known = rows_known
        self.only_row = rows_known == 1
        self.tail = tail
        self.in_turn = False
        self.last_writer: Statements | None = None
        self.numbering = RowNumbering(run, plan, counts, rows_known)
        self.row_id = 0
        self.ready: list[Any] = []
        self.updates: deque[Sequence[Stored]] = deque()
        named = plan.spread_keys or plan.parents or plan.upsert is not None or plan.replacement is not None
        self.names = [column.name.lower() for column in plan.columns] if named else []
        self.parents = plan.parents if run.context.foreign_key_checks else ()
        self.children = plan.children if run.context.foreign_key_checks else ()

    def insert_all(self, rows: Iterator[Sequence[Stored]]) -> None:
        plan, numbering = self.plan, self.numbering
        home = self.run.transaction.writer(SINGLE_SHARD) if plan.place is None else None
        changing = plan.replacement is not None or plan.upsert is not None
        follows_write = changing and self.children or plan.late_keys or plan.reads_back or plan.view_check is not None
        each = self.parents or follows_write
        each = each or changing
        placed = plan.place is not None and not plan.place.everywhere
        claims = plan.spread_keys and self.run.unique_probes is None
        sees_earlier_rows = claims or self.in_turn or any(check.physical == plan.table.physical for check in self.parents)
        if placed and not (follows_write or changing or plan.ignore or sees_earlier_rows):
            self._by_shard(rows)
            return
        # LOAD DATA does not count a row that breaks a CHECK: whether it does is known before the next one is read.
        checked = plan.table.checks or any(column.declared_json for column in plan.table.columns)
        reserves = plan.auto >= 0 and not self.run.counts_ids(plan.table)  # a retried batch could not take its ids again
        if home is None or each or plan.ignore and (self.rows_known or checked or reserves or self.in_turn):
            for row in rows:
                self._number_and_write(row)
            return
        if plan.ignore:
            self._by_batches(home, rows)
            return
        try:
            written = self._write_many(home, map(self._numbered, rows) if plan.echoed else numbering.each(rows))
        except EngineError as problem:
            self.run.context.row = problem.row or self.run.context.row  # later rows may have been computed
            if problem.row == 1:
                numbering.refused(problem)
            raise self.run.explain(problem, plan.table, problem.values or numbering.last, plan.columns) from None
        self.counts.records += written.changes
        self.counts.affected += written.changes
        if written.changes:
            self.counts.insert_id = numbering.own_id

    @property
    def inserts_runs(self) -> bool:
        """Return whether a row that has no duplicate needs nothing but a plain INSERT."""
        plan = self.plan
        if plan.place is not None or self.run.reserve_ids is not None or not plan.has_independent_rows:
            return False
        return not (plan.triggered or plan.sequences or plan.returning or plan.view_check or plan.policy_check or self.parents)

    def insert_mostly_new(self, bulk: BulkRows) -> None:
        """Write rows that may have duplicates one by one, but insert each run of new rows at once."""
        run, context, counts, streak = self.run, self.run.context, self.counts, 0
        least = needed = 0 if self.plan.is_plain else _NEW_ROWS_MIN
        context.row = 1
        for rows, leftovers in bulk.parsed(run.supply):
            at = 0
            while at < len(rows):
                row = rows[at]
                if streak >= needed and type(row) is tuple:
                    complete = list(takewhile(lambda each: type(each) is tuple, rows[at:])) if bulk.has_gaps else rows[at:]
                    done = self._insert_run(complete)
                    at, context.row = at + done, context.row + done
                    streak, needed = (streak, least) if done else (0, 2 * needed + 1)
                    continue
                if type(row) is list:
                    bulk.fill(run, row, leftovers[at])
                before = counts.duplicates, context.warnings_count, counts.affected + 1  # an upsert's constants may warn
                self._number_and_write(row)
                streak = streak + 1 if before == (counts.duplicates, context.warnings_count, counts.affected) else 0
                at, context.row = at + 1, context.row + 1

    def _insert_run(self, rows: list[Any]) -> int:
        """Insert the first rows, up to one that has a duplicate or needs anything else, and return their count."""
        done = self.run.transaction.writer(SINGLE_SHARD).insert_new(self.plan.insert, self.numbering.ahead(rows)).changes
        self.numbering.all_inserted(rows[:done])
        self.counts.records += done
        self.counts.affected += done
        return done

    def _write_many(self, writer: Statements, rows: Iterable[Sequence[Stored]]) -> Written:
        if self.run.inline and self.plan.has_unbounded_cost:
            raise MustMove  # a batch cannot leave the event loop once it has begun
        # A short statement that fails leaves the counter where MariaDB does, which numbering its rows ahead would not.
        plan, is_short = self.plan, 0 < self.rows_known <= _NUMBERED_IN_TURN_MAX
        independent = plan.has_independent_rows and not self.in_turn and not (is_short and plan.auto >= 0)
        return writer.write_many(plan.insert, rows, independent=independent, renumbers=not plan.numbers_rows)

    def hashed(self, rows: Iterator[Sequence[Stored]], hashes: Hashes) -> Iterator[Sequence[Stored]]:
        """Compute the hashes of all rows, and of their ON DUPLICATE KEY UPDATE values, before the first write."""
        upsert = self.plan.upsert
        with hashes.ahead():
            kept = RowBuffer(lambda count: [tuple(row) for row in islice(rows, count)])
            if upsert is not None:
                for row in kept:
                    self.run.context.row_values = row
                    self.updates.append(assignments(upsert.params, self.tail, self.run.supply))
        for number, row in enumerate(kept, 1):
            self.run.context.row = number
            yield row

    def insert_one(self, row: Sequence[Stored]) -> None:
        """Insert a single row of VALUES with one atomic write.  The counter is saved first, so nothing is left half done; an
        unused value becomes a gap, as in InnoDB.
        """
        plan, run, counts, numbering = self.plan, self.run, self.counts, self.numbering
        if plan.auto >= 0:
            row = numbering.numbered(row)
        shards = self._shards(row)
        self.last_writer = run.transaction.writer(shards[0])  # the counter goes where the row goes: one shard is cheaper than two
        if plan.auto >= 0:
            self.save_counter()
        try:
            taken = self._taken(row, shards) if plan.spread_keys else None
            if taken is not None:
                self._check_unwritten(row, taken.shard)
                raise taken.problem(plan.table)
            written = self._write(plan.insert, row, shards, inline=run.inline)
        except MustMove, MustWait, NoSuchObject:
            numbering.take_back()
            raise
        except EngineError as problem:
            numbering.refused(problem)
            raise run.explain(problem, plan.table, row, plan.columns) from None
        counts.records = counts.affected = written.changes
        counts.insert_id = counts.generated_id or numbering.own_id

    def _shards(self, row: Sequence[Stored]) -> Sequence[int]:
        """Return the shards that the row goes to."""
        place = self.plan.place
        if place is None:
            return _FIRST
        if self.plan.numbers_rows:
            self.row_id = (self.run.next_row_id or self.run.row_ids.next)(self.plan.table)
        if place.everywhere:
            return range(self.run.shards)
        return (place.shard_of([row[position] for position in place.positions] or [self.row_id]),)

    def _named(self, row: Sequence[Stored]) -> dict[str, Stored]:
        """Return a new row by lower-case column name, with its generated columns if a key needs them."""
        named, query, context = dict(zip(self.names, row, strict=False)), self.plan.generated, self.run.context
        if query is not None:
            muted, context.muted = context.muted, True  # writing the row warns of its values
            try:
                (values,) = query_row(self.run, query, (), row)
            finally:
                context.muted = muted
            named.update(zip([each.name.lower() for each in self.plan.table.columns if each.generated], values, strict=True))
        return named

    def _taken(self, row: Sequence[Stored], shards: Sequence[int]) -> Taken | None:
        """Return the conflict if a row on another shard already has one of this row's unique keys."""
        keys: Sequence[CrossShardKey] = self.plan.spread_keys
        # No other row has been given this number.  On a cluster, another query node may be inserting it explicitly.
        if self.numbering.generated and self.run.counts_ids(self.plan.table):
            auto = self.names[self.plan.auto : self.plan.auto + 1]
            keys = [key for key in keys if [*key.columns] != auto]
        if not keys:
            return None
        run, named = self.run, self._named(row)
        return claim(run, self.plan.table, keys, named, shards[0], inline=run.inline, updates=self.plan.upsert is not None)

    def _write(
        self, sql: str, row: Sequence[Stored], shards: Sequence[int], extra: Sequence[Stored] = (), *, inline: bool = False
    ) -> Written:
        """Write a row with `sql`, whose parameters are its values, its hidden row id if the plan wants it, and `extra`."""
        values = [*row, self.row_id, *extra] if self.plan.numbers_rows else [*row, *extra] if extra else row
        self.last_writer = self.run.transaction.writer(shards[0])
        written = self.last_writer.write(sql, values, inline=inline, renumbers=not self.plan.numbers_rows)
        for shard in shards[1:]:
            matched, changed = self.run.context.matched, self.run.context.changed
            self.run.transaction.writer(shard).write(sql, values)
            self.run.context.matched, self.run.context.changed = matched, changed
        return written

    def _by_shard(self, rows: Iterator[Sequence[Stored]]) -> None:
        """Insert rows that each concern only one shard, in batches with one write per shard."""
        batch: list[Sequence[Stored]] = []
        parts: dict[int, list[_Placed]] = {}  # by shard
        numbers_rows, context = self.plan.numbers_rows, self.run.context
        while True:
            refused: SqlError | None = None
            held: set[tuple[Stored, ...]] = set()
            try:
                for row in islice(rows, BATCH_ROWS):
                    numbered = self._numbered(row)
                    (shard,) = self._shards(numbered)
                    written = [*numbered, self.row_id] if numbers_rows else numbered
                    parts.setdefault(shard, []).append((len(batch), context.row, written))
                    batch.append(numbered)
                    if self.parents:
                        self._hold_new_parents(numbered, held)
            except SqlError as problem:
                if problem.errno in _OF_LOCKS or not self.run.transaction.is_open:
                    raise
                refused = problem  # a row before it may be refused for another reason
            number = context.row
            if batch and self.plan.spread_keys:
                self._write_unique(batch, parts)
            elif batch:
                self._write_parts(batch, parts)
            context.row = number
            if refused is not None:
                raise refused
            if len(batch) < BATCH_ROWS:
                return
            batch.clear()
            parts.clear()

    def _hold_new_parents(self, row: Sequence[Stored], held: set[tuple[Stored, ...]]) -> None:
        """Lock those parents of a row that are not in `held` yet, and add them to it."""
        values = self._referring(row, self.parents)
        for number, check in enumerate(self.parents):
            key = (number, *[values[name] for name in check.columns])
            if key not in held:
                try:
                    hold_parents(self.run, (check,), values)
                except RaisedByTrigger as problem:
                    raise self.run.explain(problem, self.plan.table, row, self.plan.columns) from None
                held.add(key)

    def _write_unique(self, batch: Sequence[Sequence[Stored]], parts: Mapping[int, Sequence[_Placed]]) -> None:
        """Write a batch whose unique keys span the shards.  If a value may be taken, write row by row to find the first error."""
        run, plan = self.run, self.plan
        assert run.unique_probes is not None
        placed = sorted([(at, number, shard) for shard, part in parts.items() for at, number, _ in part])
        probes = probe_batch(run, plan.table, plan.spread_keys, [(shard, self._named(batch[at])) for at, _, shard in placed])
        if probes is None:
            for at, number, _ in placed:
                run.context.row = number
                self._one(batch[at])
            return
        self._write_parts(batch, parts)
        for shard, sql, params in probes:
            run.unique_probes.check_again(shard, sql, params)

    def _write_parts(self, batch: Sequence[Sequence[Stored]], parts: Mapping[int, Sequence[_Placed]]) -> None:
        plan, counts = self.plan, self.counts
        first: tuple[int, EngineError] | None = None
        for shard, part in parts.items():
            self.last_writer = self.run.transaction.writer(shard)
            try:
                counts.affected += self._write_many(self.last_writer, self._in_turn(part)).changes
            except NoSuchObject:
                raise
            except EngineError as problem:
                place = part[problem.row - 1][0]
                if first is None or place < first[0]:
                    first = place, problem
        if first is not None:  # the first refused row overall, as with one shard
            if not first[0] and not counts.records:
                self.numbering.refused(first[1])
            raise self.run.explain(first[1], plan.table, batch[first[0]], plan.columns) from None
        counts.records += len(batch)
        counts.insert_id = self.numbering.own_id

    def _in_turn(self, part: Sequence[_Placed]) -> Iterator[Sequence[Stored]]:
        for _, self.run.context.row, row in part:  # so that errors name the right row
            yield row

    def _by_batches(self, home: Statements, rows: Iterator[Sequence[Stored]]) -> None:
        """Insert in batches, skipping duplicates; a batch that contains one is retried row by row."""
        context, numbering = self.run.context, self.numbering
        ready, expects_run = self.ready, True
        while True:
            if ready:
                del ready[: (done := self._insert_run(ready))]
                context.row, expects_run = context.row + done, done >= _NEW_ROWS_MIN
            batch: list[tuple[Sequence[Stored], int]] = []
            numbered: list[Sequence[Stored]] = []
            begin, first = len(context.warnings), 0
            before = numbering.mark()
            try:
                for row in islice(rows, BATCH_ROWS):
                    batch.append((row, len(context.warnings)))
                    if before is not None:  # it has an AUTO_INCREMENT column
                        numbering.generated = 0
                        row = numbering.numbered(row)
                        numbering.settle()
                        first = first or numbering.generated
                    numbered.append(row)
                    if expects_run and len(ready) >= _NEW_ROWS_MIN:
                        break
                if not batch:
                    return
                written = self._write_many(home, numbered)
            except NoSuchObject:
                raise
            except EngineError, CounterExhausted:
                numbering.rewind_to(before)
                self._row_by_row(batch, begin)
                continue
            self.counts.records += len(batch)
            self.counts.affected += written.changes
            numbering.generated = first
            numbering.inserted()

    def _row_by_row(self, batch: Sequence[tuple[Sequence[Stored], int]], begin: int) -> None:
        """Insert rows whose conversion warnings were already issued, merging new warnings in order.  Each row comes with the
        warning count after it; begin: the count before the first.
        """
        context = self.run.context
        earlier_warnings = context.warnings
        context.warnings = earlier_warnings[:begin]
        for row, end in batch:
            context.warnings += earlier_warnings[begin:end]
            begin = end
            self.numbering.generated = 0
            self._number_and_write(row)
        context.warnings += earlier_warnings[begin:]
        del context.warnings[context.warnings_max :]

    def _numbered(self, row: Sequence[Stored]) -> Sequence[Stored]:
        """Return the row with its AUTO_INCREMENT value, and keep the values that RETURNING echoes."""
        numbered = self.numbering.numbered(row)
        if self.plan.echoed:
            self.counts.rows.append(self.plan.echo(numbered))
        return numbered

    def _numbered_or_skipped(self, row: Sequence[Stored]) -> Sequence[Stored] | None:
        """Return the row with its AUTO_INCREMENT value, or None if no value is left and IGNORE skips the row."""
        try:
            return self._numbered(row)
        except CounterExhausted as problem:
            if not self.plan.ignore:
                raise
            self.counts.records += 1
            self.counts.duplicates += 1
            self.run.context.warn_error(problem)
            return None

    def _number_and_write(self, row: Sequence[Stored]) -> None:
        numbered = self._numbered_or_skipped(row)
        if numbered is not None:
            self._one(numbered)

    def _one(self, row: Sequence[Stored]) -> None:
        plan, counts = self.plan, self.counts
        counts.records += 1
        self.run.context.matched = 0
        number = self.run.context.row
        try:
            if self._inserted_as_new(row):
                pass
            elif plan.replacement is not None:
                self._replace(plan.replacement, row)
            else:
                self._insert_or_update(row)
        except EngineError as problem:
            found = self.run.explain(problem, plan.table, row, plan.columns)
            if plan.triggered and counts.records == 1:
                self.numbering.refused(problem)
            if not plan.ignore or not is_ignorable(problem):
                raise found from None
            if isinstance(problem, (CheckViolation, OutsideView)):
                if self.only_row and isinstance(problem, CheckViolation) and not self.run.context.matched:
                    raise found from None
                counts.records -= 1
                self.run.context.left_out += 1
            else:
                counts.duplicates += 1
            self.run.context.warn_error(found)
            self.numbering.left()
        self.run.context.row = number  # an update sets it to its own count of rows

    def _inserted_as_new(self, row: Sequence[Stored]) -> bool:
        """Try to insert the row of an upsert or a REPLACE before searching for conflicts, where that search would lock gaps."""
        plan, locking = self.plan, self.run.locking_duplicates
        if locking is None or plan.table.temporary or plan.replacement is None and plan.upsert is None:
            return False
        self.run.context.row_values = row
        try:
            self._insert(row[: len(plan.columns)], _FIRST, locking)
        except UniqueViolation:
            return False
        return True

    def _replace(self, replacement: Replacement, row: Sequence[Stored]) -> None:
        """Delete the conflicting rows and insert. Without gap locks, a cluster's other clients can take each key in between."""
        plan = self.plan
        retries = 0 if plan.late_keys else len(plan.table.indexes)  # a late key is checked after the row is written
        while True:
            gone = self._delete(replacement, row)
            self.counts.duplicates += gone
            self.counts.affected += gone
            try:
                self._insert_or_update(row)
                return
            except UniqueViolation:
                if not retries:
                    raise
                retries -= 1

    def _insert_or_update(self, row: Sequence[Stored]) -> None:
        plan = self.plan
        shards = self._shards(row)
        taken = self._taken(row, shards) if plan.spread_keys else None
        upsert = plan.upsert
        if upsert is not None:
            if taken is not None:
                shards = (self._updated_on(upsert, row, taken),)
            self.run.context.row_values = row
            if upsert.by_row is None:
                self._upsert(upsert, row[: len(plan.columns)], shards)
            else:
                self._upsert_by_row(upsert.by_row, row, shards)
        elif taken is not None:
            self._check_unwritten(row, taken.shard)
            raise taken.problem(plan.table)
        else:
            self._insert(row, shards)

    def _insert(
        self, row: Sequence[Stored], shards: Sequence[int], writing: Callable[[], AbstractContextManager[None]] = nullcontext
    ) -> None:
        plan, transaction = self.plan, self.run.transaction
        # A row that can be refused after it is written is a nested statement, which is undone on every shard.
        nested = plan.ignore and bool(self.parents or plan.late_keys or plan.view_check is not None)
        if nested:
            transaction.begin_statement()
        kept = False
        try:
            with writing():
                written = self._write(plan.insert, row, shards, inline=self.run.inline)
            self._check_inserted(row, shards[0], written.last_rowid)
            kept = True
        finally:
            if nested:
                transaction.end_statement(keep=kept)
        if not plan.returns_last:
            self._return(written.rows, written.last_rowid)
        self._after_insert(shards[0], written.last_rowid)
        if plan.returns_last:
            self._return(written.rows, written.last_rowid)
        self.counts.affected += written.changes
        self.numbering.inserted()

    def _check_inserted(self, row: Sequence[Stored], shard: int, rowid: int) -> None:
        """Check what the shard could not: computed keys on other shards, parents, and WITH CHECK OPTION."""
        plan, run = self.plan, self.run
        if plan.view_check is not None:
            must_be_in_view(run, plan.view_check, rowid)
        if plan.late_keys:
            taken = claim(run, plan.table, plan.late_keys, whole_row(run.transaction.writer(shard), plan.table, rowid), shard)
            if taken is not None:
                raise taken.problem(plan.table)
        if self.parents:
            hold_parents(run, self.parents, self._referring(row, self.parents))

    def _after_insert(self, shard: int, rowid: int) -> None:
        """Do nothing; subclasses run AFTER INSERT triggers here."""

    def _return(self, rows: Sequence[Row], new_rowid: int | None = None) -> None:
        """Keep the rows of RETURNING, given what the engine has returned.  A new row may have been renumbered since."""
        query = self.plan.returned
        if query is None:
            self.counts.rows.extend(rows)
            return
        for row in rows:
            self.counts.rows.extend(query_row(self.run, query, self.tail, row if new_rowid is None else (new_rowid,)))

    def _delete(self, replacement: Replacement, row: Sequence[Stored]) -> int:
        """Delete the conflicting rows for REPLACE, on any shard.  Return their count, excluding one identical to the new row."""
        run, table, place = self.run, self.plan.table, self.plan.place
        everywhere = place is not None and place.everywhere
        triggered = self.plan.triggered and has_any(table, "DELETE")
        if replacement.delete and not self.children and not triggered:
            if replacement.policy_check is not None and not list(self._conflicts(replacement, row)):
                return 0
            values = [row[position] for position in replacement.positions]
            writers = [run.transaction.writer(shard) for shard in (_FIRST if place is None else range(run.shards))]
            counts = [_replace_on(writer, replacement, values, inline=run.inline) for writer in writers]
            return counts[0] if everywhere else sum(counts)
        target = TargetDelete(table, COMPILER.row_statement(DeleteRow(table)), 0, None, tuple(self.children), triggered)
        gone = 0
        for shard, rowid in self._conflicts(replacement, row):
            gone += delete_row(run, target, range(run.shards) if everywhere else (shard,), rowid)
        return gone

    def _conflicts(self, replacement: Replacement, row: Sequence[Stored]) -> Iterator[tuple[int, Stored]]:
        """Lock the rows that share a unique key with the new one, key by key, and yield their shards and rowids."""
        run, place, named = self.run, self.plan.place, self._named(row)
        for lookup in replacement.finds:
            key = [named[name] for name in lookup.columns]
            for shard in _FIRST if place is None or place.everywhere else range(run.shards):
                for found in _lock_key(run.transaction.writer(shard), lookup, key):
                    if replacement.policy_check is not None:
                        query_row(run, replacement.policy_check, (), row)
                    yield shard, found[0]

    def _referring(self, row: Sequence[Stored], parents: Sequence[ParentCheck]) -> dict[str, Stored]:
        """Return a new row by column name, with its foreign key values in stored form."""
        values = dict(zip(self.names, row, strict=False))
        for name in {name for check in parents for name in check.columns}:
            values[name] = as_stored(self.run, self.plan.table, name, values[name])
        return values

    def _updated_on(self, upsert: Upsert, row: Sequence[Stored], taken: Taken) -> int:
        """Return the shard of the row that ON DUPLICATE KEY UPDATE changes; `taken` may not be the only conflict."""
        shard = first_conflicting_shard(self.run, self.plan.table, upsert.order, self._named(row), inline=self.run.inline)
        return taken.shard if shard is None else shard

    def _upsert(self, upsert: Upsert, row: Sequence[Stored], shards: Sequence[int]) -> None:
        """Insert or update the row with one statement of the engine."""
        run, context, counts, plan = self.run, self.run.context, self.counts, self.plan
        args = self.updates.popleft() if self.updates else assignments(upsert.params, self.tail, run.supply)
        context.matched = context.changed = 0
        nested = plan.ignore and bool(self.parents or plan.late_keys or upsert.keys)
        if nested:
            run.transaction.begin_statement()
        kept = False
        try:
            if searches := upsert.searches() if run.reserve_ids is None else ():
                run.transaction.writer(shards[0]).lock_searches(searches, args, inline=run.inline)
            written = self._write(upsert.sql, row, shards, args, inline=run.inline)
            rows: Sequence[Row] = written.rows
            if (upsert.keys or upsert.parents) and rows:
                if context.changed:
                    self._claim_updated(upsert, shards[0], rows[0][-1])
                rows = [each[:-1] for each in rows]
            if not context.matched:
                self._check_inserted(row, shards[0], written.last_rowid)
            elif len(upsert.finds) > 1 + bool(self.numbering.generated):  # a rollback may bring back a row that comes first
                self._await_keys(row, shards[0])
            kept = True
        except (EngineError, SqlError) as problem:
            if depends_on_row(problem) and run.transaction.is_open:
                self._await_keys(row, shards[0])  # the row may be uncommitted
            raise
        finally:
            if nested:
                run.transaction.end_statement(keep=kept)
        if plan.auto >= 0 and rows:  # its last column is the AUTO_INCREMENT column
            self.numbering.own_id = number_of(rows[0][-1])
            rows = [each[:-1] for each in rows]
        if plan.returning is not None:
            self._return(rows, None if context.matched else written.last_rowid)
        if context.matched:
            self._count_update(context.changed)
            return
        counts.affected += 1
        self.numbering.inserted()

    def _await_keys(self, row: Sequence[Stored], shard: int) -> None:
        """Wait for uncommitted changes to an upsert's keys, up to the first key that a row has."""
        run = self.run
        for _, lookup, key in self._keys(dict(zip(self.names, row, strict=False))) if run.reserve_ids is None else ():
            if run.transaction.writer(shard).finds(Lookup(lookup.sql, lookup.search), key, inline=run.inline):
                return

    def _count_update(self, changed: int | None) -> None:
        """Count one upsert update.  changed: None if IGNORE has skipped it."""
        self.counts.duplicates += 1
        self.counts.matched += 1
        self.counts.changed += bool(changed)
        self.numbering.left()
        self.counts.affected += upsert_affected(changed, found_rows=self.run.found_rows)
        if changed and self.plan.selected is None:
            self.counts.insert_id = self.numbering.own_id
            self.numbering.seen()

    def _upsert_by_row(self, by_row: UpsertByRow, given: Sequence[Stored], shards: Sequence[int]) -> None:
        """Look for a conflicting row, then either update it or insert the new row."""
        plan, run, target = self.plan, self.run, by_row.target
        row = given[: len(plan.columns)]
        rowid = self._lock_conflicting_row(by_row, row, shards[0])
        if rowid is None:
            try:
                self._insert(row, shards)
                return
            except UniqueViolation as problem:  # without gap locks, another transaction may have added the row meanwhile
                rowid = self._lock_conflicting_row(by_row, row, shards[0])
                if rowid is None:  # IGNORE must not hide that the update is lost
                    raise run.explain(problem, plan.table, row, plan.columns) from None
        self._check_unwritten(row, shards[0])
        run.context.matched, run.context.row_values = 1, given
        if isinstance(by_row.values, RowQuery):
            (new,) = query_row(run, by_row.values, self.tail, [*given, rowid])
        else:
            params = [*row, *([self.row_id] if plan.numbers_rows else []), rowid]
            writer, args = run.transaction.writer(shards[0]), assignments(by_row.values.params, self.tail, run.supply)
            if plan.upsert is not None and run.reserve_ids is None and (searches := plan.upsert.searches()):
                writer.lock_searches(searches, assignments(plan.upsert.params, self.tail, run.supply))
            (new,) = writer.lookup(by_row.values.sql, [*params, *args])
        rows: list[Row] = []

        def read_back(rowid: Stored) -> None:
            for shard in shards[:1] if target.move is None else range(run.shards):
                writer = run.transaction.writer(shard)
                now = find_row(writer, plan.table, rowid) if by_row.returned or plan.auto >= 0 else None
                if now is not None and plan.auto >= 0:
                    self.numbering.own_id = number_of(now[plan.columns[plan.auto].name.lower()])
                if now is not None and by_row.returned:
                    rows.extend(writer.lookup(by_row.returned, (rowid,)))
            if not plan.returns_last:
                self._return(rows)

        changed = update_row(run, target, shards, (rowid, *new), ignore=plan.ignore, upserted=read_back)
        if plan.returns_last:
            self._return(rows)
        self._count_update(changed)

    def _check_unwritten(self, row: Sequence[Stored], shard: int) -> None:
        """Apply CHECK to a row that has a duplicate on `shard`.  The engine tests CHECK before unique keys."""
        if self.plan.table.checks:
            with suppress(UniqueViolation):
                self._write(self.plan.insert, row, (shard,))

    def _lock_conflicting_row(self, by_row: UpsertByRow, row: Sequence[Stored], shard: int) -> Stored:
        """Lock the row that conflicts on the first violated unique key, and return its rowid."""
        given = self._named(row)
        writer = self.run.transaction.writer(shard)
        for place, lookup, key in self._keys(given):
            for found in _lock_key(writer, lookup, key):
                parents = [check for check in by_row.parents[place] if not check.refers_to_itself(given)]
                if parents and self.run.context.foreign_key_checks:
                    hold_parents(self.run, parents, self._referring(row, parents))
                return found[0]
        return None

    def _keys(self, given: Mapping[str, Stored]) -> Iterator[tuple[int, KeyLookup, list[Stored]]]:
        """Yield the position of each unique key for which an upsert's row has a value, its lookup, and that value."""
        assert self.plan.upsert is not None
        keys = list(enumerate(self.plan.upsert.finds))
        if self.run.locking_duplicates is not None and self.numbering.generated:  # a search for a new id locks the table's end
            keys.sort(key=lambda key: self.names[self.plan.auto] in key[1].columns)
        for place, lookup in keys:
            values = [given.get(name) for name in lookup.columns]
            if None not in values:
                yield place, lookup, values

    def _claim_updated(self, upsert: Upsert, shard: int, rowid: Stored) -> None:
        """Check that the keys changed by ON DUPLICATE KEY UPDATE are free on the other shards."""
        plan, run = self.plan, self.run
        row = whole_row(run.transaction.writer(shard), plan.table, rowid)
        taken = claim(run, plan.table, upsert.keys, row, shard)
        if taken is not None:
            raise taken.problem(plan.table)
        if self.parents:
            hold_parents(run, upsert.parents, row)

    def finish(self) -> None:
        self.save_counter()
        if self.counts.generated_id:
            self.counts.insert_id = self.counts.generated_id

    def save_counter(self) -> None:
        if self.numbering.moved:
            self.numbering.save(self.last_writer or self.run.transaction.writer(SINGLE_SHARD))


def _lock_key(writer: Statements, lookup: KeyLookup, key: Sequence[Stored]) -> list[Row]:
    match = MatchCheck(lookup.sql, key, lookup.search.table)
    return list(writer.lock_query(Lookup(lookup.sql, lookup.search), key, match=match, inline=False))


def _replace_on(writer: Statements, replacement: Replacement, values: Sequence[Stored], *, inline: bool) -> int:
    """Delete a shard's conflicting rows with one statement, and count them as `Inserter._delete` does."""
    if not replacement.identical:
        return replaced(writer.write(replacement.delete, values, reads=Lookup("", *replacement.searches), inline=inline))
    writer.lock_searches(replacement.searches, values)
    same = list(writer.lookup(replacement.identical, values))
    key = values[: len(set(replacement.finds[0].columns))]
    return replaced(Written(writer.write(replacement.delete, key).changes, 0, same)) if same else 0


def number_of(value: Stored) -> int:
    return from_unsigned(value) if isinstance(value, bytes) else int(value or 0) & UINT64_MAX


def insert(run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args, make: type[Inserter] = Inserter) -> Counts:
    """Insert the rows of `plans`, which differ only in the form of their rows; `tail` are the arguments of the rest of the
    statement (ON DUPLICATE KEY UPDATE, a SELECT).  make: the inserter class for such a plan.
    """
    plan, first = plans[0]
    if isinstance(first, BulkRows):
        tail = first.tail
    counts, rows_known = Counts(), rows_of_values(plans)
    is_one_write = rows_known == 1 and plan.is_plain and not plan.parents and not plan.late_keys
    rows = None
    if is_one_write and plan.place is None and not plan.requirements.hashes and run.numbers_plainly:
        row = next(_rows(run, plans))
        if _insert_at_home(run, plan, row, counts):
            return counts
        rows = iter((row,))
    inserter = make(run, plan, counts, rows_known, tail)
    if run.undos is not None:
        run.undos.append(inserter.numbering.take_back)
    hashes = run.context.session.hashes if plan.requirements.hashes else None
    if is_one_write:
        rows = rows or _rows(run, plans)
        inserter.insert_one(next(rows if hashes is None else inserter.hashed(rows, hashes)))
        return counts
    if plan.ignore and (plan.selected is not None or any(row.evaluate for each, _ in plans for row in each.rows)):
        run.context.scratch[IGNORING] = None
    if plan.place is not None or plan.selected is not None:
        inserter.in_turn = any(each.requirements.calls or any(row.reads_target for row in each.rows) for each, _ in plans)
    run.transaction.begin_statement()
    kept = False
    opened: list[Rows] = []
    try:
        if isinstance(first, BulkRows):
            rows = first.stored(run)
        else:
            rows = _queried(run, plan, tail, opened) if plan.selected is not None else _rows(run, plans)
        if hashes is not None and not hashes.alone:
            rows = inserter.hashed(rows, hashes)
        if isinstance(first, FileRows) and inserter.inserts_runs:
            inserter.ready = first.ready
        # `insert_all` computes the gaps and numbers of a plain INSERT's rows a batch ahead.
        if isinstance(first, BulkRows) and inserter.inserts_runs and not (plan.is_plain and (first.has_gaps or plan.auto >= 0)):
            inserter.insert_mostly_new(first)
        else:
            inserter.insert_all(rows)
        inserter.finish()
        kept = True
    except MustMove, MustWait, ConstantRefused, NarrowOverflow:  # the statement starts again
        inserter.numbering.take_back()
        raise
    finally:
        for source in opened:
            source.close()
        run.transaction.end_statement(keep=kept)
    return counts


def _insert_at_home(run: Run, plan: InsertPlan, row: Sequence[Stored], counts: Counts) -> bool:
    """Do `Inserter.insert_one` for a row of the first shard that takes the counter's next value, if any; else return False."""
    writer, counter, number = run.transaction.writer(SINGLE_SHARD), None, 0
    if plan.auto >= 0:
        counter = run.autos.counters.get(plan.table.id)
        if counter is None or row[plan.auto] is not None or not (number := counter.take()):
            return False
        row = [*row[: plan.auto], number, *row[plan.auto + 1 :]]
        run.autos.save(plan.table, counter, writer)
        if run.undos is not None:
            run.undos.append(partial(counter.give_back, number))
    try:
        counts.records = counts.affected = writer.write(plan.insert, row, inline=run.inline, renumbers=True).changes
    except (MustMove, MustWait, EngineError) as problem:
        if counter is not None and isinstance(problem, (MustMove, MustWait, NoSuchObject, *BEFORE_NUMBERING)):
            counter.give_back(number)
        if isinstance(problem, EngineError):
            raise run.explain(problem, plan.table, row, plan.columns) from None
        raise
    counts.insert_id = counts.generated_id = number
    return True


def rows_of_values(plans: Sequence[tuple[InsertPlan, Iterable[Args]]]) -> int:
    """Return the number of VALUES rows; 0 for a SELECT or a file."""
    total = 0
    for plan, args in plans:
        if plan.selected is not None or not isinstance(args, (list, tuple, BulkRows)):
            return 0
        total += len(plan.rows) * len(args)
    return total
