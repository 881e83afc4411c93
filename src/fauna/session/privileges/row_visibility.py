"""Row policies for data that bypasses the binder: change streams, row history and FLASHBACK."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from fauna.access.history_privileges import required_for_history
from fauna.access.privileges import GrantedPrivileges
from fauna.access.subjects import Subject
from fauna.catalog.lineage import Fate, present_table
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.changes import event as events
from fauna.changes.later_secrets import masked_since, with_masks
from fauna.changes.transaction_events import PendingEvent
from fauna.errors import CONDITIONS, SqlError, error
from fauna.plan.plan import Moment
from fauna.plan.query import QueryPlan
from fauna.session import run_plans
from fauna.session.binding import bind_context
from fauna.session.privileges.check import must_hold
from fauna.session.system_time import dropped_with_policies, fate_of, resolved_times
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.security.row_visibility import visibility_plan
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_POLICY_INVALID: Final = CONDITIONS["POLICY_INVALID"][0]
_NOT_FOLLOWED: Final = CONDITIONS["HISTORY_NOT_FOLLOWED"][0]
_Sight = Literal["VISIBLE", "WITHDRAWN", "HIDDEN"]
"""The visibility of a row version.  WITHDRAWN: the policies showed it, but do not allow what its row has become."""
_LATEST_FOR_US: Final = 100_000  # for how long the checks of earlier versions may share one reading of the latest commit's time


class _Visible(NamedTuple):
    """A session's visibility of an earlier version of a table.

    plan    see `visibility_plan`; None means that all rows are visible
    masked  see `masked_since`
    """

    table: Table
    is_granted: bool
    masked: frozenset[str]
    plan: QueryPlan | None = None
    moments: Sequence[Moment] = ()


class RowVisibility:
    """The row filter of one session, used in its thread.  It applies the current privileges, policies and masks."""

    def __init__(self, session: State) -> None:
        self._session = session
        self._scope = -1
        self._granted_privileges: GrantedPrivileges | None = None
        self._tables: dict[int, _Visible] = {}  # by the id of a table, which the entry keeps alive
        self._latest_us = 0

    def sees(self, table: Table, row: Mapping[str, Stored], time_us: int) -> bool:
        """Return whether the session may see the version that a row had at that time.  `row` is keyed by physical names."""
        return self._sight(table, row, time_us) == "VISIBLE"

    def _sight(self, table: Table, row: Mapping[str, Stored], time_us: int) -> _Sight:
        session, visible = self._session, self._visible(table)
        if visible.plan is None:
            return "VISIBLE" if visible.is_granted else "HIDDEN"
        past = session.instance.past
        assert past is not None
        found_rows = session.diagnostics.found_rows  # FOUND_ROWS() must not reveal that a hidden row was checked
        with self._in_this_thread():
            is_recent = max(time_us, past.now_us() - _LATEST_FOR_US) < self._latest_us
            if not is_recent or session.statement.times != [self._latest_us]:
                if (times := resolved_times(session, past, visible.moments, ())) is None:
                    session.scope_changed()
                    del self._tables[id(table)]
                    return self._sight(table, row, time_us)
                session.statement.times, self._latest_us = times, times[0] or 0
            row_id = row.get(ROWID if table.rowid_column is None else table.rowid_column.physical)
            args = [*[row.get(column.physical) for column in table.columns], row_id, time_us]
            ((is_allowed, is_withdrawn, was_secured),) = run_plans.query(session, visible.plan, args).rows
        session.diagnostics.found_rows = found_rows
        if is_allowed and not is_withdrawn:
            return "VISIBLE"
        return "WITHDRAWN" if is_allowed and was_secured else "HIDDEN"

    @contextmanager
    def _in_this_thread(self) -> Iterator[None]:
        """Prevent MustMove: an event is read only once."""
        statement = self._session.statement
        inline, statement.inline = statement.inline, False
        try:
            yield
        finally:
            statement.inline = inline

    def visible_part(self, event: PendingEvent) -> PendingEvent | None:
        """Return the visible part of an event: a row that becomes visible is an insert, and one that becomes hidden is a
        delete that has only the key.
        """
        visible, shape = self._visible(event.table), event.shape
        if not visible.is_granted:
            return None
        if shape is None or not (event.before or event.after):
            return event
        event = with_masks(event, visible.masked)
        if visible.plan is None:
            return event
        table, time_us = event.table, event.header.time_us
        before = self._sight(table, shape.stored(event.before), time_us - 1) if event.before else "HIDDEN"
        after = self._sight(table, shape.stored(event.after), time_us) if event.after else "HIDDEN"
        if after == "VISIBLE":
            return event if before == "VISIBLE" or not event.before else replace(event, op=events.CREATE, before=b"")
        if before == "VISIBLE":
            return replace(event, op=events.DELETE, after=b"")
        if before == "WITHDRAWN" and after == "HIDDEN":  # a consumer may have a copy of the row
            key = {column.name for column in key_columns(table)} - visible.masked
            return with_masks(replace(event, op=events.DELETE, after=b""), frozenset({each.name for each in table.columns} - key))
        return None

    def _visible(self, table: Table) -> _Visible:
        session = self._session
        key, granted_privileges = session.current_scope().key, session.security.granted_privileges
        if key != self._scope or granted_privileges is not self._granted_privileges:
            self._scope, self._granted_privileges, self._tables = key, granted_privileges, {}
        if id(table) not in self._tables:
            with self._in_this_thread():
                self._tables[id(table)] = self._planned(table, granted_privileges)
        return self._tables[id(table)]

    def _planned(self, table: Table, granted_privileges: GrantedPrivileges | None) -> _Visible:
        session = self._session
        fate = fate_of(session, table, session.scope.catalog)
        masked = masked_since(table, fate.granted, session.security.may_decrypt)
        if granted_privileges is None or granted_privileges.lacks(required_for_history(fate)):
            return _Visible(table, granted_privileges is None, masked)
        context = bind_context(session, SlotTypes())
        try:
            return _Visible(table, True, masked, visibility_plan(context, table, fate), context.times.moments)
        except SqlError as problem:
            is_lost = problem.errno == _POLICY_INVALID and present_table(session.scope.catalog, table) is None
            if not is_lost and problem.errno != _NOT_FOLLOWED:
                raise
            return _Visible(table, False, masked)  # nobody can repair that, and the stream must go on


def must_read_past(session: State, then: Table) -> Fate:
    """Raise error 1142 unless the session may read all columns of a table's past.  Return what has become of it."""
    fate = fate_of(session, then, session.storage.catalog)
    must_hold(session, (required_for_history(fate),))
    return fate


def is_held(subject: Subject, table: Table) -> bool:
    """Tell whether the table's row policies apply to the reader."""
    return table.row_security.enabled and not subject.bypasses_policies(table)


def must_see_all(session: State, tables: Iterable[Table], what: str) -> None:
    """Raise error 1142 for an operation on all rows if row policies apply to the session on any of the tables."""
    for table in tables:
        if is_held(session.security.subject(), table):
            raise error("POLICY_HOLDS", what, table.schema, table.name)


def must_see_whole_chain(session: State, what: str) -> None:
    """Raise error 1142 if row policies apply to the session on any table, including a dropped one."""
    must_see_all(session, session.catalog.secured_tables(), what)
    if not session.security.subject().holds_everything:
        must_see_all(session, dropped_with_policies(session), what)
