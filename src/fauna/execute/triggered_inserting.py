"""INSERT and REPLACE into a table with triggers: row by row."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from fauna.execute import inserting
from fauna.execute.inserting import Inserter
from fauna.execute.row_queries import query_row
from fauna.execute.run import Args, Counts, Run, whole_row
from fauna.execute.triggers import has_after, has_before, settle_nulls
from fauna.plan.writing import InsertPlan
from fauna.sqltypes import Stored


def insert(run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts:
    """Insert rows like `inserting.insert`, running triggers."""
    return inserting.insert(run, plans, tail, TriggeredInserter)


class TriggeredInserter(Inserter):
    """An inserter that runs triggers.  The AUTO_INCREMENT value is assigned after the BEFORE triggers, which see 0."""

    def insert_all(self, rows: Iterator[Sequence[Stored]]) -> None:
        for row in rows:
            numbered = self._numbered_or_skipped(self._before(row))
            if numbered is None:
                continue
            if self.plan.policy_check is not None:
                query_row(self.run, self.plan.policy_check, (), numbered)
            self._one(numbered)

    def _before(self, row: Sequence[Stored]) -> Sequence[Stored]:
        plan, run, width = self.plan, self.run, len(self.plan.columns)
        if not has_before(plan.table, "INSERT"):
            return row
        names = [column.name.lower() for column in plan.columns]
        new = dict(zip(names, row, strict=False))
        auto = names[plan.auto] if plan.auto >= 0 and names[plan.auto] in plan.undefaulted and row[plan.auto] is None else ""
        if auto:
            new[auto] = 0
        assigned = run.fire(plan.table, "BEFORE", "INSERT", None, new)
        if auto and new[auto] == 0:
            new[auto] = None
        required = [name for position, name in enumerate(names) if position != plan.auto]
        settle_nulls(run.context, run.supply, plan.table, new, required, plan.undefaulted - assigned)
        return [*[new[name] for name in names], *row[width:]]

    def _after_insert(self, shard: int, rowid: int) -> None:
        run, table = self.run, self.plan.table
        if has_after(table, "INSERT"):
            run.fire(table, "AFTER", "INSERT", None, whole_row(run.transaction.writer(shard), table, rowid, inline=run.inline))
