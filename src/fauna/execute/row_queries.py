"""Queries about one row that is being written: subqueries of RETURNING and of upserts, and WITH CHECK OPTION."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.errors import SqlError, error
from fauna.execute.run import Args, Run
from fauna.plan.writing import InTurn, RowQuery, ViewCheck
from fauna.shard.engine_errors import EngineError
from fauna.sqltypes import Row, Stored


class OutsideView(EngineError):
    """A written row does not satisfy WITH CHECK OPTION."""

    def __init__(self, check: ViewCheck) -> None:
        super().__init__("the row is outside the view")
        self.check = check

    def sql_error(self) -> SqlError:
        return error("VIEW_CHECK_FAILED", self.check.schema, self.check.view)


def query_row(run: Run, query: RowQuery, args: Args, values: Sequence[Stored]) -> list[Row]:
    """Run `query` at the latest state.  The last of `values` is the rowid."""
    run.context.row_values = values
    return list(run.read(query.statement, query.distribution, args, True, run.inline))


class Turns:
    """The evaluation of `InTurn` for the found rows, in their order.  latest: subqueries read the latest rows."""

    def __init__(self, run: Run, step: InTurn, args: Args, *, latest: bool = True) -> None:
        self._run = run
        self._step = step
        self._args = args
        self._latest = latest
        self._passed = 0

    def values(self, found: Row) -> Row | None:
        """Return the values of the next row; None if it fails a condition or lies beyond LIMIT."""
        run, step = self._run, self._step
        if step.limit_at >= 0 and self._passed == found[step.limit_at]:
            return None
        run.context.row_values = found[step.first :]
        rows = list(run.read(step.query.statement, step.query.distribution, self._args, self._latest, run.inline))
        self._passed += len(rows)
        return rows[0] if rows else None


def must_be_in_view(run: Run, check: ViewCheck, rowid: Stored, found: Row = ()) -> None:
    """Raise `OutsideView` unless the view shows the row that has been written.  found: the row of an UPDATE's select."""
    if not query_row(run, check.query, (), (*[found[position] for position in check.joined], rowid)):
        raise OutsideView(check)
