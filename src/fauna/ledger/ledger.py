"""The ledger's thread: it connects, applies the binlog, copies what is stale, reconnects, and promotes."""

from __future__ import annotations

import logging
import math
import re
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import Final

from fauna.binlog.events import Begin, Event, Heartbeat
from fauna.binlog.gtid import Gtid, Position
from fauna.catalog.schema import Catalog, Table
from fauna.errors import FaunaError, StartError
from fauna.follow.source import shown
from fauna.follow.status import CONNECTING, COPYING, FOLLOWING, STOPPED, ShardStatus, Status
from fauna.importing.server.system_zone import is_same_zone, zone_here
from fauna.ledger.applier import Applier, fingerprint
from fauna.ledger.drift import differing
from fauna.ledger.errors import CannotFollow, ChangesLost, Closing, OtherGeneratedValue, RowsRefused
from fauna.ledger.generated_columns import promotion_obstacle, stored_generated
from fauna.ledger.preflight import (
    LOSES_CHANGES,
    UNLOGGED_REPLICA,
    hidden_notes,
    program_notes,
    reserved_databases,
    server_problems,
)
from fauna.ledger.programs import definers_in, disable_finished_events, has_enabled_events, provide_definers
from fauna.ledger.refresh import Refresh, copy_counter
from fauna.ledger.source import Source, is_transient
from fauna.ledger.state import Name, State, listed, load_state
from fauna.ledger.target import Target
from fauna.link.address import Address
from fauna.link.exceptions import Error
from fauna.session.instance.instance import Instance

log = logging.getLogger(__name__)
_RETRY_MIN_S, _RETRY_MAX_S = 0.1, 30.0
_POLL_S: Final = 1.0
_SILENT_S: Final = 3.0  # without a heartbeat, after which the lag counts as unknown
_CATCH_UP_MAX_S: Final = 5.0  # of a round, after which the source's snapshot would have to wait too long
_CATCH_UP_ROUNDS_MAX: Final = 5
_REFUSALS_MAX: Final = 3
_VERIFY_PAUSE_MIN_S: Final = 1.0
_VERIFY_PAUSE_FACTOR: Final = 20  # times the last comparison's duration, which limits the load on the source
_DEFERRALS_MAX: Final = 5  # of a copy that would drop a table
_CANNOT_SEND, _UNKNOWN_ERROR = 1236, 1105
_PURGED: Final = re.compile(r"purged|too old")
_ADVICE: Final = "after removing the cause, restart the ledger; --recopy continues from the source's current data"


@dataclass(frozen=True, slots=True)
class Options:
    """The choices of one run.

    ignored  see `State`; None keeps the stored patterns
    recopy   copy everything again, and skip the binlog up to now
    promote  become an independent database once the source is read-only and has been applied completely
    """

    ignored: tuple[str, ...] | None = None
    recopy: bool = False
    promote: bool = False


class Ledger:
    """A running ledger. `status` and `close` may be called from any thread."""

    def __init__(self, instance: Instance, address: Address, options: Options) -> None:
        self._address, self._options = address, options
        self._target = target = Target(instance)
        self._state = state = load_state(target.shard)
        target.gaps.create_table()
        ignored = state.ignored if options.ignored is None else options.ignored
        if options.recopy or ignored != state.ignored:
            state.ignored, state.uncomputed = ignored, {} if options.recopy else state.uncomputed
            self._start_over()
        target.enforce_checks(False)
        self._source: Source | None = None
        self._phase = CONNECTING
        self._error = (0, "")
        self._position = self._head = state.position  # the committed one, and the source's
        self._time_s = self._polled_s = 0.0
        self._retry_s = _RETRY_MIN_S
        self._waiting_since_s = math.inf
        self._gtid: Gtid | None = None  # of the latest group that has begun
        self._copies = self._deferrals = self._refusals = 0
        self._is_promoted = False
        self._verify_at_s = 0.0
        self._values_compared_at: Position | None = None  # of generated values that the source may not have logged
        self._compared: Catalog | None = None  # the catalog that has matched the source's definitions
        self._closing, self._readable = threading.Event(), threading.Event()
        self._thread = threading.Thread(target=self._run, name="fauna-ledger", daemon=True)

    def start(self) -> None:
        """Start following, and return once all tables are filled. Raise StartError if they cannot be."""
        if not self._state.is_incomplete:
            self._readable.set()
        self._thread.start()
        while not self._readable.wait(_RETRY_MIN_S):
            if not self._thread.is_alive() and not self._readable.is_set():
                raise StartError(f"cannot follow {shown(self._address)}: {self._error[1]}")

    def close(self) -> None:
        self._closing.set()
        while self._thread.is_alive():
            if (source := self._source) is not None:
                source.abandon()
            self._thread.join(_RETRY_MIN_S)

    def status(self) -> Status:
        position, state, shard, source = self._position, self._state, self._target.shard, self._source
        phase, height, gtid = self._phase, shard.height, self._gtid
        if phase == FOLLOWING and time.monotonic() - self._waiting_since_s > _SILENT_S:
            phase = CONNECTING
        behind = position.lacks(self._head) or int(gtid is not None and gtid not in position)
        now_s = time.time() + (source.clock_offset_s if source is not None else 0)
        stale = "*" if state.copies_all else listed(state.stale | state.unverified)
        errors = ((0, ""), self._error) if phase == STOPPED else (self._error, (0, ""))
        return Status(
            phase, self._address, (ShardStatus(0, height, shard.time_us, height + behind),),
            int(self._time_s * 1e6) or shard.time_us, int(now_s * 1e6), *errors,
            (("Follower_copies", str(self._copies)), ("Follower_position", str(position)), ("Follower_stale", stale)),
        )  # fmt: skip

    # ── connections ──

    def _run(self) -> None:
        with closing(self._target):
            while not (self._closing.is_set() or self._is_promoted or self._phase == STOPPED):
                try:
                    with closing(Source(self._address)) as self._source:
                        self._follow(self._source)
                except Exception as problem:  # noqa: BLE001 (the history stays readable, whatever stops the ledger)
                    self._target.rollback()
                    if not self._closing.is_set():
                        self._failed(problem)

    def _failed(self, problem: Exception) -> None:
        self._state = load_state(self._target.shard)
        self._position, errno = self._state.position, getattr(problem, "errno", 0) or _UNKNOWN_ERROR
        if errno == _CANNOT_SEND and _PURGED.search(str(problem)):
            log.warning("the source has purged binlogs that were not read yet; everything will be copied again")
            self._start_over()
        elif isinstance(problem, OtherGeneratedValue) and problem.name not in self._state.uncomputed:
            self._stop_computing(problem.name)
            return
        elif isinstance(problem, RowsRefused) and self._refusals < _REFUSALS_MAX and self._readable.is_set():
            self._refusals += 1
            log.warning("a copy failed; retrying: %s", problem)
        elif is_transient(problem):
            log.warning("following %s was interrupted; retrying: %s", shown(self._address), problem)
            self._error, self._phase = (errno, str(problem)), CONNECTING
        else:
            if isinstance(problem, ChangesLost):
                self._start_over()
            self._error, self._phase = (errno, f"{problem} ({_ADVICE})"), STOPPED
            is_bug = not isinstance(problem, FaunaError)
            log.error("the ledger stopped after the position '%s': %s", self._position, self._error[1], exc_info=is_bug)
            return
        self._pause()

    def _pause(self) -> None:
        self._closing.wait(self._retry_s)
        self._retry_s = min(self._retry_s * 2, _RETRY_MAX_S)

    def _start_over(self) -> None:
        self._state.copies_all = True
        self._target.commit_state(self._state)

    def _stop_computing(self, name: Name) -> None:
        log.warning("%s: its STORED generated columns become ordinary columns that hold the source's values", listed([name]))
        state, target, table = self._state, self._target, self._target.catalog.relation(*name)
        state.uncomputed[name] = []  # the copy names the columns
        state.mark_stale({name}, target.catalog)
        target.save(state, target.writer, target.catalog)
        if isinstance(table, Table) and table.id in state.unverified_since_us:  # any value since then may have been wrong
            target.gaps.extend(target.writer, table.id, state.unverified_since_us[table.id])
        target.commit()

    def _follow(self, source: Source) -> None:
        state = self._state
        self._must_be_followable(source)
        if not state.is_incomplete:  # the first start has logged the preflight check's notes
            self._warn_of_reserved(source)
        if state.copies_all:
            self._phase = COPYING
            state.position, state.resume, state.previous, state.last = self._begin_snapshot(source), None, None, ""
            state.compared, state.compared_at = frozenset(), None
            _must_be_resumable(source, state.position)
            _identify_source(source, state)
            self._refresh(source)
        _must_be_same_source(source, state)
        self._polled_s = 0.0
        with closing(Applier(source, self._target, state)) as applier, closing(source.events(applier.read)) as events:

            def catch_up(position: Position) -> None:
                while state.position.lacks(position):
                    self._apply_group(source, applier, events)

            while not self._is_promoted:
                if state.stale:
                    self._copy_stale(source, catch_up)
                elif state.unverified and time.monotonic() >= self._verify_at_s:
                    self._verify_generated_values(source, catch_up)
                elif self._options.promote and self._compared is None:  # early, so that corrections delay no writes
                    self._compare_definitions(source, catch_up)
                elif not self._apply_group(source, applier, events) and self._options.promote:
                    self._promote_if_finished(source)

    def _must_be_followable(self, source: Source) -> None:
        if problems := list(server_problems(source, self._state, promotes=self._options.promote)):
            raise (CannotFollow if LOSES_CHANGES.isdisjoint(problems) else ChangesLost)("; ".join(problems))

    def _warn_of_reserved(self, source: Source) -> None:
        for note in reserved_databases(source, self._state):
            log.warning("%s", note)

    # ── applying and copying ──

    def _apply_group(self, source: Source, applier: Applier, events: Iterator[Event]) -> bool:
        """Apply one group and return True, or return False if the source is idle."""
        while True:
            self._waiting_since_s = time.monotonic()
            event = next(events)
            self._waiting_since_s = math.inf
            if self._closing.is_set():
                raise Closing
            if isinstance(event, Begin):
                self._gtid, self._time_s = event.gtid, event.time_s
            if time.monotonic() - self._polled_s >= _POLL_S:
                self._head, self._polled_s = source.position(), time.monotonic()
                self._target.sync()
                if not source.logs_replicated and source.is_replicating():
                    raise ChangesLost(UNLOGGED_REPLICA)
            applier.apply(event)
            if applier.group is None:
                self._publish()
                if isinstance(event, Heartbeat):
                    if self._position.lacks(self._head) and source.has_purged_after(self._position):
                        raise Error(_CANNOT_SEND, "the source has purged transactions that it has not sent")
                    self._gtid, self._time_s = None, time.time() + source.clock_offset_s
                return not isinstance(event, Heartbeat)

    def _publish(self) -> None:
        """Update the status between two groups."""
        state = self._state
        self._phase = FOLLOWING if state.is_consistent else COPYING
        obstacle = promotion_obstacle(state.uncomputed) if self._options.promote and state.uncomputed else ""
        if obstacle and obstacle != self._error[1]:
            log.error("%s", obstacle)
        self._position, self._error = state.position, (_UNKNOWN_ERROR if obstacle else 0, obstacle)
        if not state.stale:
            self._retry_s = _RETRY_MIN_S
        if not state.is_incomplete and not self._readable.is_set():
            self._readable.set()

    def _copy_stale(self, source: Source, catch_up: Callable[[Position], None], also: frozenset[Name] = frozenset()) -> None:
        """Bring the other tables to the position of a new snapshot, and copy the stale ones from it.

        also  unverified tables to copy too; they are followed up to the snapshot, so that their history has no gap"""
        self._phase = COPYING
        for _ in range(_CATCH_UP_ROUNDS_MAX):
            began_s = time.monotonic()
            catch_up(source.position())
            if time.monotonic() - began_s < _CATCH_UP_MAX_S:
                break
        position = self._begin_snapshot(source, also)
        catch_up(position)
        if position.lacks(self._state.position):  # a server sends a transaction shortly before it is visible
            source.end_snapshot()
        else:
            self._state.stale |= also & self._state.unverified
            self._refresh(source)
            self._state.mark_stale(self._state.stale, self._target.catalog)  # a table that was not copied now misses changes
        if self._state.stale:
            self._pause()

    def _verify_generated_values(self, source: Source, catch_up: Callable[[Position], None]) -> None:
        began_s = time.monotonic()
        self._copy_stale(source, catch_up, self._state.unverified)
        ended_s = time.monotonic()
        self._verify_at_s = ended_s + max(_VERIFY_PAUSE_MIN_S, _VERIFY_PAUSE_FACTOR * (ended_s - began_s))

    def _begin_snapshot(self, source: Source, also: frozenset[Name] = frozenset()) -> Position:
        state, names = self._state, self._state.stale | also
        copied = [listing for name, listing in source.tables(state).items() if state.copies_all or name in names]
        return source.begin_snapshot(keep_lock=any(listing.needs_lock for listing in copied))

    def _refresh(self, source: Source) -> None:
        refresh = Refresh(source, self._target, self._state, has_readers=self._readable.is_set())
        if refresh.run(is_patient=not self._state.copies_all and self._deferrals < _DEFERRALS_MAX):
            self._copies, self._deferrals, self._refusals = self._copies + 1, 0, 0
        else:
            self._deferrals += 1
        self._publish()

    def _compare_definitions(self, source: Source, catch_up: Callable[[Position], None]) -> None:
        """Copy the objects whose definitions differ from the source's."""
        state = self._state
        catch_up(source.position())
        if found := differing(source, self._target, state) - state.stale:
            log.warning("%s will be copied again before the promotion: a definition differs from the source's", listed(found))
            state.mark_stale(found, self._target.catalog)
        if not self._copies:  # the account may have gained the privileges to see more programs
            state.stale |= {(database, "") for database in source.databases(state)}
        while state.stale:
            self._copy_stale(source, catch_up)
        self._compared = self._target.catalog
        self._warn_of_differences(source)

    def _warn_of_differences(self, source: Source) -> None:
        """Log what may give the application other results after the promotion."""
        for note in program_notes(source, self._target, self._state):
            log.warning("%s", note)
        if self._state.ignored:
            log.warning("left out: the tables that match --ignore %s", ", ".join(self._state.ignored))
        theirs = source.value("SELECT @@global.time_zone")
        if not is_same_zone(source.link, theirs, str(self._target.instance.variables.values["time_zone"])):
            wanted = zone_here(source.link, theirs)
            log.warning("the source's sessions start in another time_zone; before the promotion, set it to '%s' here", wanted)

    def _copy_unlogged(self, source: Source) -> None:
        """Copy the state that only a writable database needs, and that the binlog lacks."""
        target = self._target
        disable_finished_events(source, target)
        provide_definers(source, target, definers_in(target.catalog))
        for table in target.catalog.tables():
            copy_counter(source, target, table)
        target.commit_state(self._state)

    def _promote_if_finished(self, source: Source) -> None:
        state = self._state
        if self._compared is not self._target.catalog:
            self._compared = None
            return
        if not state.is_consistent or state.uncomputed or source.value("SELECT @@global.read_only") in ("0", "OFF"):
            return
        if source.rows("XA RECOVER") or source.is_replicating() or state.position.lacks(source.position()):
            return
        unlogged = [table for table in self._target.catalog.tables() if source.omits_generated_values and stored_generated(table)]
        if unlogged and self._values_compared_at != state.position:
            self._values_compared_at = state.position
            state.mark_stale([(table.schema, table.name) for table in unlogged], self._target.catalog)
            return
        self._must_be_followable(source)
        self._copy_unlogged(source)
        if state.position.lacks(source.position()):
            return
        self._warn_of_reserved(source)
        for note in hidden_notes(source, source.databases(state)):
            log.warning("%s", note)
        if has_enabled_events(self._target.catalog) and self._target.instance.variables.values["event_scheduler"] != "ON":
            log.warning("the events do not run here until event_scheduler is ON; stop the source's scheduler first")
        self._target.enforce_checks(True)
        self._target.instance.promote_ledger()
        self._is_promoted = True
        log.warning("promoted at the position '%s': this database accepts writes and no longer follows", state.position)


def _group_after(source: Source, position: Position) -> Begin | None:
    """Return the start of the transaction that follows a position, or None if the source's binlogs lack it."""
    try:
        with closing(source.events(position)) as events:
            return next(event for event in events if isinstance(event, Begin))
    except Error as problem:
        if problem.errno != _CANNOT_SEND:
            raise
        return None


def _must_be_resumable(source: Source, position: Position) -> None:
    """Refuse the position of a new snapshot if the source would send transactions that precede it.

    MariaDB resumes a domain at the first GTID in a binlog file that has at least the position's number. If that is an older
    transaction, the position's own GTID follows it, before the domain's latest one or as that one.
    """
    if not source.is_mariadb:
        return
    latest: Gtid | None = None
    with closing(source.events(position)) as events:
        for event in events:
            if isinstance(event, Heartbeat):
                return
            if not isinstance(event, Begin):
                continue
            if event.gtid in position:
                raise CannotFollow(
                    f"the GTID {event.gtid} is out of order, so the source would send old transactions again; "
                    "on the source, set gtid_strict_mode = ON and run FLUSH BINARY LOGS"
                )
            latest = latest or source.position().latest(event.gtid.origin)
            if event.gtid == latest:
                return


def _identify_source(source: Source, state: State) -> None:
    """Record a transaction of a new copy, as applying one does, for `_must_be_same_source`."""
    previous = state.position.without_latest() if state.position.ranges else None
    if previous is not None and (last := _group_after(source, previous)) is not None:
        state.previous, state.last = previous, fingerprint(last)


def _must_be_same_source(source: Source, state: State) -> None:
    """Refuse a server whose history is not the one that has been applied."""
    head = source.position()
    if head.lacks(state.position):
        raise CannotFollow(
            f"the source, at the position '{head}', lacks transactions that the ledger has applied; "
            "the source may have been restored or replaced"
        )
    first = _group_after(source, state.previous) if state.previous is not None else None
    if first is not None and state.last.startswith(f"{first.gtid} ") and fingerprint(first) != state.last:
        raise CannotFollow(
            f"the source's transaction {first.gtid} is not the one that the ledger has applied; "
            "the source may have been restored or replaced"
        )
