"""Row policies for data that bypasses the binder: change streams, row history and FLASHBACK."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.access.history_privileges import required_for_history
from fauna.access.privileges import GrantedPrivileges
from fauna.access.subjects import Subject
from fauna.catalog.lineage import Fate, present_table
from fauna.catalog.schema import Table
from fauna.changes import event as events
from fauna.changes.later_secrets import masked_since, with_masks
from fauna.changes.transaction_events import PendingEvent
from fauna.errors import CONDITIONS, SqlError, error
from fauna.plan.query import QueryPlan
from fauna.session import run_plans
from fauna.session.binding import bind_context
from fauna.session.privileges.check import must_hold
from fauna.session.system_time import dropped_with_policies, fate_of
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.row_visibility import visibility_plan
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_POLICY_INVALID: Final = CONDITIONS["POLICY_INVALID"][0]


class _Visible(NamedTuple):
    """A session's visibility of an earlier version of a table.

    plan    selects the visible rows; None means all
    masked  the columns that were plain then and are secret now, and that the session may not decrypt
    """

    table: Table
    is_granted: bool
    plan: QueryPlan | None
    masked: frozenset[str]


class RowVisibility:
    """The row filter of one session, used in its thread.  It applies the current privileges, policies and masks."""

    def __init__(self, session: State) -> None:
        self._session = session
        self._scope = -1
        self._granted_privileges: GrantedPrivileges | None = None
        self._tables: dict[int, _Visible] = {}  # by the id of a table, which the entry keeps alive

    def sees(self, table: Table, row: Mapping[str, Stored]) -> bool:
        """Return whether the session may see `row`, which is keyed by physical names."""
        visible = self._visible(table)
        plan = visible.plan
        if plan is None:
            return visible.is_granted
        diagnostics = self._session.diagnostics
        found_rows = diagnostics.found_rows  # FOUND_ROWS() must not reveal that a hidden row was checked
        with self._in_this_thread():
            ((seen,),) = run_plans.query(self._session, plan, [row.get(column.physical) for column in table.columns]).rows
        diagnostics.found_rows = found_rows
        return seen == 1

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
        delete.
        """
        visible, shape = self._visible(event.table), event.shape
        if not visible.is_granted:
            return None
        if shape is None or not (event.before or event.after):
            return event
        event = with_masks(event, visible.masked)
        if visible.plan is None:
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

    def _visible(self, table: Table) -> _Visible:
        session = self._session
        key, granted_privileges = session.current_scope().key, session.security.granted_privileges
        if key != self._scope or granted_privileges is not self._granted_privileges:
            self._scope, self._granted_privileges, self._tables = key, granted_privileges, {}
        found = self._tables.get(id(table))
        if found is None:
            found = (
                _Visible(table, True, None, frozenset())
                if granted_privileges is None
                else self._restricted(table, granted_privileges)
            )
            self._tables[id(table)] = found
        return found

    def _restricted(self, table: Table, granted_privileges: GrantedPrivileges) -> _Visible:
        session = self._session
        with self._in_this_thread():
            fate = fate_of(session, table, session.scope.catalog)
        masked = masked_since(table, fate.granted, session.security.may_decrypt)
        try:
            plan = visibility_plan(bind_context(session, SlotTypes()), table, fate.table)
        except SqlError as problem:
            if problem.errno != _POLICY_INVALID or present_table(session.scope.catalog, table) is not None:
                raise
            return _Visible(table, False, None, masked)  # nobody can repair a dropped table's policy, and the stream must go on
        return _Visible(table, not granted_privileges.lacks(required_for_history(fate)), plan, masked)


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
