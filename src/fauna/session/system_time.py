"""Historical queries in a session: the times that a statement names, and whether their data is readable yet."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from fauna.catalog.lineage import Fate, dropped, present_table
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite.row_versions import CURRENT, Layout
from fauna.clock import shown
from fauna.errors import error
from fauna.plan.plan import CachedPlan, Moment, Plan
from fauna.session.as_of import local_time, microseconds
from fauna.session.long_planning import own_context
from fauna.shard.supervisor import shielded
from fauna.sqltypes import MustMove, Stored
from fauna.txn.clock_readings import ambiguous
from fauna.txn.history import Past, last_commit_us

if TYPE_CHECKING:
    from fauna.session.state import State


class SessionPastReader:
    """The `bind.times.PastReader` for an execution with these arguments.

    `args` is None during PREPARE; then every time is the present, and nothing is waited for.
    """

    __slots__ = ("_args", "_past", "_present", "_session", "times")

    def __init__(self, session: State, past: Past, present: Catalog, args: Sequence[Stored] | None) -> None:
        self._session = session
        self._past = past
        self._args = args
        self._present = present
        self.times: list[int | None] = []

    @shielded
    def resolve(self, moment: Moment) -> tuple[int, Catalog]:
        if self._args is None:
            return self._past.now_us(), self._present
        return _reached(self._session, self._past, moment, self._taken(moment, self._args))

    @shielded
    def start(self, moment: Moment) -> None:
        if self._args is not None:
            self._taken(moment, self._args)

    def _taken(self, moment: Moment, args: Sequence[Stored]) -> int | None:
        self._session.statement.times = self.times
        us = _time(self._session, moment, args)
        self.times.append(us)
        return us

    @shielded
    def catalog_at(self, us: int) -> Catalog:
        return self._past.catalog_at(us)

    @shielded
    def fate(self, then: Table) -> Fate:
        return fate_of(self._session, then, self._present)

    @shielded
    def dropped_with_policies(self) -> Sequence[Table]:
        return dropped_with_policies(self._session)

    @shielded
    def was_database_dropped(self, schema: str, us: int) -> bool:
        if self._session.statement.inline:
            raise MustMove
        return self._past.was_database_dropped(schema, us)

    @shielded
    def layouts(self, table_id: int) -> Sequence[Layout]:
        return self._past.layouts(table_id)

    @shielded
    def check_kept(self, table_id: int, us: int) -> None:
        if self._args is not None:
            _admit(self._session, self._past, table_id, us)
            self._session.statement.past_states.append((table_id, us))

    @shielded
    def secured_since(self, lineage: Sequence[Table]) -> int:
        return self._past.secured_since(lineage)

    @shielded
    def note_ranges(self, moments: Sequence[Moment]) -> None:
        if self._args is not None:
            self._session.statement.past_ranges = _ranges(self._session, self._past, moments, self.times)


def dropped_with_policies(session: State) -> Sequence[Table]:
    """Return the dropped tables whose row policies still protect their history.  MustMove on the event loop."""
    past = session.instance.past
    if past is None:
        return ()
    if session.statement.inline:
        raise MustMove
    present, last = session.storage.catalog, []
    for table in past.dropped_once_secured(present):
        if (stopped := session.watch.stop_reason()) is not None:
            raise stopped
        last.append(fate_of(session, table, present).table)
    return [table for table in last if table.row_security.enabled]


def fate_of(session: State, then: Table, present: Catalog) -> Fate:
    """Find what has become of a table of the past.  MustMove if it was dropped, and the statement runs on the event loop."""
    now, past = present_table(present, then), session.instance.past
    if now is not None or past is None:
        return Fate(now or then)
    if session.statement.inline:
        raise MustMove
    fate = past.fate(then)
    # For example by a view
    is_reused = not isinstance(present.relation(fate.table.schema, fate.table.name), (Table, type(None)))
    return dropped(fate.table, fate.level or "DATABASE") if is_reused else fate


def cached_plan(session: State, kept: Sequence[CachedPlan], args: Sequence[Stored], text: str = "") -> Plan | None:
    """Return the cached plan that was built for the catalogs of the times given by the arguments."""
    past = session.instance.past
    if past is None:
        return None
    for cached in kept:
        if cached.serves(args, text):
            times = resolved_times(session, past, cached.moments, args)
            if times is not None:
                session.statement.times = times
                session.statement.past_states += _states(cached.moments, times)
                session.statement.past_ranges = _ranges(session, past, cached.moments, times)
                return cached.plan
    return None


def _states(moments: Sequence[Moment], times: Sequence[int | None]) -> list[tuple[int, int]]:
    """Return the tables that are read as of a point in time, each with that time."""
    return [(table, us) for moment, us in zip(moments, times, strict=True) if us is not None for table in moment.tables]


def _admit(session: State, past: Past, table_id: int, us: int) -> None:
    """Check that a table's rows of that time are kept.  Those of a dropped table are in no table that could be rewound."""
    past.check_kept(table_id, us)
    if session.storage.catalog.table_by_id(table_id) is None:
        _index(session, past, table_id)


def _index(session: State, past: Past, table_id: int) -> None:
    """Build a table's index of versions now, because the statement may keep writers waiting once it runs."""
    if session.statement.inline:
        raise MustMove
    past.index(table_id, session.watch if session.statement.runs else None)


def _ranges(
    session: State, past: Past, moments: Sequence[Moment], times: Sequence[int | None]
) -> tuple[tuple[int, int, int], ...]:
    """Return the tables that are read over a range, each with its start and end.  Raise error 1525 if versions would be missing.

    ALL stands for the versions that retention has kept."""
    found = []
    for place, moment in enumerate(moments):
        start = times[place - 1] if moment.kind == "END" else 0
        if start is not None and start < moment.earliest:
            raise error("RANGE_INCOMPLETE", shown(moment.earliest), "its rows had another placement; use AS OF for earlier times")
        for table in moment.ranged:
            if moment.kind == "END" and start is not None and start < (kept_us := past.kept_from(table)):
                raise error("RANGE_INCOMPLETE", shown(kept_us), "retention has removed the earlier versions")
            _index(session, past, table)
            found.append((table, start or 0, times[place] or CURRENT))
    return tuple(found)


def check_gaps(session: State) -> None:
    """Raise error 1525 if one of the `Statement.past_ranges` overlaps a ledger's gap, and warn of any other.

    ALL stands for the versions that are known, so it only warns. A cluster's version tables warn themselves."""
    past = session.instance.past
    for table, from_us, until_us in session.statement.past_ranges:
        assert past is not None
        if (gap := past.gaps.first(table, from_us, until_us)) is not None:
            if past.gaps.are_of_ledger and from_us:
                raise error("IN_HISTORY_GAP", f"{gap}; choose a range outside it")
            gap.warn()


def must_be_kept(session: State, states: Sequence[tuple[int, int]]) -> None:
    """Raise error 1525 if retention has removed any of the `Statement.past_states`.

    Call this after the rows are opened or read; success then proves that none was missing.
    """
    past = session.instance.past
    for table, us in states:
        assert past is not None
        past.check_kept(table, us)


def resolved_times(session: State, past: Past, moments: Sequence[Moment], args: Sequence[Stored]) -> list[int | None] | None:
    """Return the times of a plan's moments in this run; None if the plan was made for other catalogs."""
    times = []
    for moment in moments:
        us = _time(session, moment, args)
        if us is not None:
            for table_id in moment.tables:
                _admit(session, past, table_id, us)
        times.append(us)
        if moment.kind != "START" and _reached(session, past, moment, us)[1].version != moment.version:
            return None
    return times


def _reached(session: State, past: Past, moment: Moment, us: int | None) -> tuple[int, Catalog]:
    """Resolve a time (see `bind.times.PastReader.resolve`); raise MustMove on the event loop: reading the past may take long."""
    if session.statement.inline:
        raise MustMove
    if us is None or moment.kind != "POINT":
        now = past.now_us()
        us = now if us is None else min(us, now)
    if not past.is_ready(us):
        past.catch_up(us, session.watch.stop_reason if session.statement.runs else lambda: None)
    return us, past.catalog_at(us)


def _time(session: State, moment: Moment, args: Sequence[Stored]) -> int | None:
    """Return a time in microseconds, or None for NULL; raise error 1525 if the value is not a time."""
    if moment.kind == "NOW":
        return None
    if moment.kind == "LATEST":
        assert session.instance.past is not None
        return session.instance.past.now_us()
    if moment.make is not None:
        with own_context(session):
            text = moment.make(args, session.supply)
    else:
        assert moment.statement is not None
        session.new_context(storing=False)
        params = moment.statement.params.build(args, session.supply)
        shard, inline = session.storage.shards[0], session.statement.inline
        text = next(iter(shard.autocommit_query(moment.statement.sql, params, inline=inline, watch=session.watch)))[0]
    return None if text is None else named_time(session, str(text), moment.zone)


def named_time(session: State, text: str, zone: str) -> int:
    """Return the commit time that a statement names, in microseconds; raise error 1525 if it is none, or is ambiguous."""
    if (found := local_time(text, zone)) is None:
        raise error("WRONG_TEMPORAL_LITERAL", "DATETIME", text[:128])
    us, storage = microseconds(*found), session.storage
    if storage.readings is not None and session.remote is None:
        return storage.readings.commit_time(us, partial(last_commit_us, storage.shards))
    if storage.clock.is_out_of_order(us):  # the commits are dated on another machine
        raise ambiguous(us, storage.clock.now_us())
    return us
