"""Reading the rows from which an INSERT takes its values, where they may depend on the table that it writes."""

from __future__ import annotations

from collections.abc import Iterable

from fauna.execute.row_buffer import RowBuffer
from fauna.execute.row_queries import Turns
from fauna.execute.run import Args, Run
from fauna.plan.writing import InsertPlan, SelectedRows
from fauna.shard.shard import Rows
from fauna.sqltypes import Row


def selected_rows(run: Run, plan: InsertPlan, selected: SelectedRows, args: Args, opened: list[Rows]) -> Iterable[Row]:
    """Return the rows of INSERT … SELECT, all read beforehand if writing them could disturb the query.

    A result that is still open is added to `opened`, for the caller to close."""
    run.context.row = 0  # tick() counts
    rows = run.read(selected.statement, selected.distribution, args, False)
    if selected.in_turn is not None:  # each row is computed only when it is requested, after the one before it is written
        turns = Turns(run, selected.in_turn, args, latest=False)
        return filter(None, map(turns.values, RowBuffer(rows.fetch)))
    buffered = selected.reads_target or plan.place or plan.upsert or plan.replacement or plan.ignore or plan.triggered
    if buffered:
        return RowBuffer(rows.fetch)
    opened.append(rows)
    return rows
