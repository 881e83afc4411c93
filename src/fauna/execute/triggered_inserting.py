"""INSERT and REPLACE into a table with triggers: row by row."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from fauna.answer import Row, Stored
from fauna.execute import inserting
from fauna.execute.engine import COMPILER
from fauna.execute.inserting import Inserter, number_of
from fauna.execute.references import hold_parents
from fauna.execute.run import Args, Counts, Run, whole_row
from fauna.execute.triggers import has_after, has_any, settle_nulls
from fauna.execute.writing import delete_row, update_row
from fauna.plan.writing import InsertPlan, Replacement, TargetDelete, Upsert, UpsertByRow
from fauna.shard.row_statements import DeleteRow

_FIRST = (0,)


def insert(run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts:
    """As `inserting.insert`."""
    return inserting.insert(run, plans, tail, TriggeredInserter)


class TriggeredInserter(Inserter):
    """A row's number is given out between its BEFORE triggers, which find 0 in its place, and the row's being written."""

    def insert_all(self, rows: Iterator[Sequence[Stored]]) -> None:
        for row in rows:
            self._one(self.numbering.numbered(self._before(row)))

    def _before(self, row: Sequence[Stored]) -> Sequence[Stored]:
        plan, run, width = self.plan, self.run, len(self.plan.columns)
        names = [column.name.lower() for column in plan.columns]
        new = dict(zip(names, row, strict=False))
        auto = names[plan.auto] if plan.auto >= 0 and names[plan.auto] in plan.undefaulted and row[plan.auto] is None else ""
        if auto:
            new[auto] = 0
        run.fire(plan.table, "BEFORE", "INSERT", None, new)
        if auto and new[auto] == 0:
            new[auto] = None
        settle_nulls(run.context, plan.table, new, names, plan.undefaulted)
        return [*[new[name] for name in names], *row[width:]]

    def _is_written(self, shard: int, rowid: int) -> None:
        super()._is_written(shard, rowid)
        run, table = self.run, self.plan.table
        if has_after(table, "INSERT"):
            run.fire(table, "AFTER", "INSERT", None, whole_row(run.transaction.writer(shard), table, rowid))

    # ── REPLACE ──

    def _delete(self, replacement: Replacement, values: Sequence[Stored]) -> int:
        run, table, place = self.run, self.plan.table, self.plan.place
        if not has_any(table, "DELETE"):
            return super()._delete(replacement, values)
        everywhere = place is not None and place.everywhere
        target = TargetDelete(table, COMPILER.row_statement(DeleteRow(table)), 0, None, tuple(self.children), triggered=True)
        gone = 0
        for shard in _FIRST if place is None or everywhere else range(run.shards):
            found = list(run.transaction.writer(shard).query(replacement.select, values, (), inline=False))
            for rowid, *_ in found:
                gone += delete_row(run, target, range(run.shards) if everywhere else (shard,), rowid)
        return gone

    # ── ON DUPLICATE KEY UPDATE ──

    def _upsert(self, upsert: Upsert, row: Sequence[Stored], shards: Sequence[int]) -> None:
        plan, run, counts, by_row = self.plan, self.run, self.counts, upsert.by_row
        assert by_row is not None
        width = len(plan.columns)
        row, self.extras = row[:width], row[width:]
        rowid = self._in_the_way(by_row, row, shards[0])
        if rowid is None:
            written = self._write(plan.insert, row, shards)
            counts.rows.extend(written.rows)
            self._is_written(shards[0], written.last_rowid)
            if self.parents:
                hold_parents(run.transaction, run.shards, self.parents, self._referring(row))
            counts.affected += 1
            self.numbering.inserted()
            return
        given = [*row, self.row_id] if plan.numbers_rows else row
        params = [*given, rowid, *by_row.values.params.build(self.tail, self._supply)]
        (values,) = run.transaction.writer(shards[0]).query(by_row.values.sql, params, (), inline=False)
        changed = update_row(run, by_row.target, shards, (rowid, *values), ignore=plan.ignore)
        if by_row.returned:
            counts.rows.extend(self._returned(by_row, shards[0], rowid, values))
        counts.duplicates += 1
        self.numbering.left()
        counts.affected += 2 if changed else 1 if run.found_rows else 0
        if changed and plan.selected is None and plan.auto >= 0:
            counts.insert_id = self.numbering.own_id = self._number_now(by_row, shards[0], rowid, values)
            self.numbering.seen()

    def _returned(self, by_row: UpsertByRow, shard: int, rowid: Stored, values: Sequence[Stored]) -> list[Row]:
        """Of a row that has been updated, perhaps in its number too."""
        number, changed = self.plan.table.rowid_column, by_row.target.columns
        if number is not None and number.name.lower() in changed:
            rowid = values[changed.index(number.name.lower())]
        return list(self.run.transaction.writer(shard).query(by_row.returned, (rowid,), (), inline=False))

    def _number_now(self, by_row: UpsertByRow, shard: int, rowid: Stored, values: Sequence[Stored]) -> int:
        """The AUTO_INCREMENT column's, of a row that has been changed."""
        name, changed = self.plan.columns[self.plan.auto].name.lower(), by_row.target.columns
        if name in changed:
            return number_of(values[changed.index(name)])
        return number_of(whole_row(self.run.transaction.writer(shard), self.plan.table, rowid)[name])

    def _in_the_way(self, by_row: UpsertByRow, row: Sequence[Stored], shard: int) -> Stored:
        """The number of the row that has the first of the unique keys which any row has."""
        given = {column.name.lower(): value for column, value in zip(self.plan.columns, row, strict=True)}
        for names, find in by_row.finds:
            values = [given[name] for name in names]
            if None not in values:
                for (rowid,) in list(self.run.transaction.writer(shard).query(find, values, (), inline=False)):
                    return rowid
        return None
