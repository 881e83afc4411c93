"""What row policies let a session see of what does not pass the binder: change streams, histories, FLASHBACK."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from fauna.access.readers import Reader
from fauna.answer import Stored
from fauna.catalog.schema import Table
from fauna.changes import event as events
from fauna.changes.transaction_events import Told
from fauna.errors import error
from fauna.plan.query import QueryPlan
from fauna.session import run_plans
from fauna.session.binding import bind_context
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.row_sight import sight_plan

if TYPE_CHECKING:
    from fauna.session.state import State


class RowSight:
    """Of one session, in its own thread.  The policies are those that hold when it is asked."""

    def __init__(self, session: State) -> None:
        self._session = session
        self._scope = -1
        self._plans: dict[int, tuple[Table, QueryPlan | None]] = {}  # the table keeps its id its own

    def sees(self, table: Table, row: Mapping[str, Stored]) -> bool:
        """row: by physical names."""
        plan = self._plan(table)
        if plan is None:
            return True
        statement = self._session.statement
        inline, statement.inline = statement.inline, False  # it has no better thread to go to: what is told is told once
        try:
            result = run_plans.query(self._session, plan, [row.get(column.physical) for column in table.columns])
            return next(result.rows)[0] == 1
        finally:
            statement.inline = inline

    def told(self, event: Told) -> Told | None:
        """The event as far as its row is seen: one that comes into sight is new, one that leaves it is gone."""
        shape = event.shape
        if shape is None or not (event.before or event.after):
            return event
        before = bool(event.before) and self.sees(event.table, shape.stored(event.before))
        after = bool(event.after) and self.sees(event.table, shape.stored(event.after))
        if not before and not after:
            return None
        if before == bool(event.before) and after == bool(event.after):
            return event
        if after:
            return replace(event, op=events.CREATE, before=b"")
        return replace(event, op=events.DELETE, after=b"")

    def _plan(self, table: Table) -> QueryPlan | None:
        session = self._session
        key = session.current_scope().key
        if key != self._scope:
            self._scope, self._plans = key, {}
        found = self._plans.get(id(table))
        if found is None:
            found = self._plans[id(table)] = table, sight_plan(bind_context(session, SlotTypes()), table)
        return found[1]


def is_held(reader: Reader, table: Table) -> bool:
    """Tell whether the table's row policies apply to the reader."""
    return table.row_security.enabled and not reader.passes_by(table.schema, table.name, forced=table.row_security.forced)


def must_see_all(session: State, tables: Iterable[Table], what: str) -> None:
    """Error 1142 for whom row policies hold on one of the tables, of what works on all rows."""
    for table in tables:
        if is_held(session.security.reader(), table):
            raise error("POLICY_HOLDS", what, table.schema, table.name)
