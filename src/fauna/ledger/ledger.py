"""The ledger's thread: it connects, applies the binlog, copies what is stale, reconnects, and promotes."""

from __future__ import annotations

import logging
import math
import re
import threading
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import Final

from fauna.binlog.events import Begin, Event, Heartbeat
from fauna.binlog.gtid import Gtid, Position
from fauna.errors import FaunaError, StartError
from fauna.follow.source import shown
from fauna.follow.status import CONNECTING, COPYING, FOLLOWING, STOPPED, ShardStatus, Status
from fauna.importing.server.system_zone import is_same_zone, zone_here
from fauna.ledger import preflight
from fauna.ledger.applier import Applier
from fauna.ledger.comparison import Comparison
from fauna.ledger.errors import CannotFollow, ChangesLost, OtherGeneratedValue, RowsRefused
from fauna.ledger.programs import has_enabled_events
from fauna.ledger.refresh import Refresh, copy_counter
from fauna.ledger.source import Source, is_transient
from fauna.ledger.state import Name, State, listed, load_state
from fauna.ledger.target import Target
from fauna.link.address import Address
from fauna.link.exceptions import Error

log = logging.getLogger(__name__)
_RETRY_MIN_S, _RETRY_MAX_S = 0.1, 30.0
_POLL_S: Final = 0.2
_SILENT_S: Final = 3.0  # without a heartbeat, after which the lag counts as unknown
_REFUSALS_MAX: Final = 3
_DEFERRALS_MAX: Final = 5  # of a copy that would drop a table
_UNKNOWN_ERROR: Final = 1105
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

    def __init__(self, target: Target, address: Address, options: Options) -> None:
        self._address, self._options, self._target, state = address, options, target, target.state
        ignored = state.ignored if options.ignored is None else options.ignored
        if options.recopy or ignored != state.ignored:
            state.ignored, state.uncomputed = ignored, {} if options.recopy else state.uncomputed
            self._start_over()
        target.shard.enforce_checks(False)  # the source has decided which rows are valid
        self._source: Source | None = None
        self._phase = CONNECTING
        self._error = (0, "")
        self._position = self._head = state.position  # the committed one, and the source's
        self._polled_s = 0.0
        self._unreached: tuple[int, Position] | None = None  # a time, and the source's position at that time
        self._overdue: set[Name] = set()
        self._retry_s = _RETRY_MIN_S
        self._waiting_since_s = math.inf
        self._gtid: Gtid | None = None  # of the latest group that has begun
        self._copies = self._deferrals = self._refusals = 0
        self._is_promoted = False
        self._closing, self._readable = threading.Event(), threading.Event()
        self._thread = threading.Thread(target=self._run, name="fauna-ledger", daemon=True)

    @property
    def _state(self) -> State:
        return self._target.state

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
        now_us = source.now_us() if source is not None else time.time_ns() // 1000
        stale = "*" if state.copies_all else listed(state.stale | state.unverified | self._overdue.copy())
        errors = ((0, ""), self._error) if phase == STOPPED else (self._error, (0, ""))
        return Status(
            phase, self._address, (ShardStatus(0, height, shard.time_us, height + behind),),
            self._target.dating.known_us, now_us, *errors,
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
        self._target.state = load_state(self._target.shard)
        self._position, errno = self._state.position, getattr(problem, "errno", 0) or _UNKNOWN_ERROR
        if errno == preflight.CANNOT_SEND and _PURGED.search(str(problem)):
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
        self._state.copies_all, self._target.dating.wanted_us = True, 0  # the gap begins after the last known moment
        self._target.commit_state()

    def _stop_computing(self, name: Name) -> None:
        log.warning("%s: its STORED generated columns become ordinary columns that hold the source's values", listed([name]))
        self._state.uncomputed[name] = []  # the copy names the columns
        self._state.mark({name}, self._target.catalog, stale=True)
        self._target.commit_state()

    def _follow(self, source: Source) -> None:
        state, target = self._state, self._target
        self._must_be_followable(source)
        if not state.is_incomplete:  # the first start has logged the preflight check's notes
            self._warn_of_reserved(source)
        if state.copies_all:
            self._phase, self._unreached = COPYING, None
            target.dating.wanted_us = preflight.take_position(source, state)
            self._refresh(source)
        preflight.must_be_same_source(source, state)
        self._polled_s = 0.0
        if self._options.promote:
            self._warn_of_differences(source)
            state.unverified |= {(name, "") for name in source.databases(state)}  # to log again what is left out
        with closing(Applier(source, target)) as applier, closing(source.events(applier.read)) as events:

            def catch_up(position: Position) -> None:
                while state.position.lacks(position):
                    self._apply_group(source, applier, events)

            comparison, self._overdue = Comparison(source, target, applier, catch_up), applier.overdue
            while not self._is_promoted:
                if state.stale or state.unverified:
                    self._settle_doubts(source, comparison)
                elif not self._apply_group(source, applier, events) and self._is_finished(source):
                    self._promote(source, comparison)
                elif source.now_us() - target.dating.checked_us < _SILENT_S * 1e6:  # it is not catching up
                    comparison.step()

    def _must_be_followable(self, source: Source) -> None:
        if problems := list(preflight.server_problems(source, self._state, promotes=self._options.promote)):
            raise (CannotFollow if preflight.LOSES_CHANGES.isdisjoint(problems) else ChangesLost)("; ".join(problems))

    def _warn_of_reserved(self, source: Source) -> None:
        for note in preflight.reserved_databases(source, self._state):
            log.warning("%s", note)

    # ── applying and copying ──

    def _apply_group(self, source: Source, applier: Applier, events: Iterator[Event]) -> bool:
        """Apply one group and return True, or return False if the source is idle."""
        while True:
            self._waiting_since_s = time.monotonic()
            event = next(events)
            self._waiting_since_s = math.inf
            if self._closing.is_set():
                raise CannotFollow("the ledger is being closed")
            if isinstance(event, Begin):
                self._gtid = event.gtid
            if time.monotonic() - self._polled_s >= _POLL_S:
                (time_us, self._head), self._polled_s = source.timed_position(), time.monotonic()
                self._unreached = self._unreached or (time_us, self._head)
                self._target.sync()
                if not source.logs_replicated and source.is_replicating():
                    raise ChangesLost(preflight.UNLOGGED_REPLICA)
            applier.apply(event)
            if applier.group is None:
                if self._unreached is not None and not self._state.position.lacks(self._unreached[1]):
                    self._target.dating.reach(self._unreached[0])
                    self._unreached = None
                self._publish()
                if isinstance(event, Heartbeat):
                    if self._position.lacks(self._head) and source.has_purged_after(self._position):
                        raise Error(preflight.CANNOT_SEND, "the source has purged transactions that it has not sent")
                    self._gtid = None
                return not isinstance(event, Heartbeat)

    def _publish(self) -> None:
        """Update the status between two groups."""
        state = self._state
        self._phase = FOLLOWING if state.is_consistent else COPYING
        obstacle = state.promotion_obstacle if self._options.promote else ""
        if obstacle and obstacle != self._error[1]:
            log.error("%s", obstacle)
        self._position, self._error = state.position, (_UNKNOWN_ERROR if obstacle else 0, obstacle)
        if state.is_consistent:
            self._retry_s = _RETRY_MIN_S
        if not state.is_incomplete and not self._readable.is_set():
            self._readable.set()

    def _settle_doubts(self, source: Source, comparison: Comparison) -> None:
        """Copy the stale objects from a snapshot at whose position the others stand, or compare the unverified ones."""
        state, self._phase = self._state, COPYING
        doubts = state.stale, state.unverified, state.position
        if not state.stale:
            comparison.compare(state.unverified)
        elif comparison.reach_snapshot(state.stale):
            self._refresh(source)
            state.mark(state.stale, self._target.catalog, stale=True)  # a table that was not copied now misses changes
        self._publish()
        if state.stale & doubts[0] or doubts == (state.stale, state.unverified, state.position):
            self._pause()

    def _refresh(self, source: Source) -> None:
        note = log.debug if self._state.is_incomplete else log.warning  # the preflight check has shown those
        if Refresh(source, self._target, note).run(is_patient=not self._state.copies_all and self._deferrals < _DEFERRALS_MAX):
            self._copies, self._deferrals, self._refusals = self._copies + 1, 0, 0
        else:
            self._deferrals += 1
        self._publish()

    # ── promotion ──

    def _warn_of_differences(self, source: Source) -> None:
        """Log what may give the application other results after the promotion."""
        if self._state.ignored:
            log.warning("left out: the tables that match --ignore %s", ", ".join(self._state.ignored))
        theirs = source.value("SELECT @@global.time_zone")
        if not is_same_zone(source.link, theirs, str(self._target.instance.variables.values["time_zone"])):
            wanted = zone_here(source.link, theirs)
            log.warning("the source's sessions start in another time_zone; before the promotion, set it to '%s' here", wanted)

    def _is_finished(self, source: Source) -> bool:
        """Tell whether a promotion is wanted, and the source is read-only and has been applied completely."""
        state = self._state
        if not (self._options.promote and state.is_consistent) or state.uncomputed:
            return False
        if source.value("SELECT @@global.read_only") in ("0", "OFF") or source.rows("XA RECOVER") or source.is_replicating():
            return False
        return not state.position.lacks(source.position())

    def _promote(self, source: Source, comparison: Comparison) -> None:
        """Compare everything, and copy what differs and what the binlog lacks. Promote if the source has stayed unchanged."""
        state, target, position, began_us = self._state, self._target, self._state.position, source.now_us()
        self._must_be_followable(source)
        databases = {(name, "") for name in (*source.databases(state), *target.catalog.databases) if state.follows((name, ""))}
        comparison.compare([*databases, *comparison.all_tables()])
        state.stale |= {name for name in databases if name[0] not in source.databases(state)}
        while state.stale or state.unverified:
            self._settle_doubts(source, comparison)
        for table in target.catalog.tables():
            copy_counter(source, target, table)
        target.commit_state()
        tables = filter(state.follows, [(table.schema, table.name) for table in target.catalog.tables()])
        is_compared = all(target.verified_us.get(name, 0) >= began_us for name in tables)
        if not is_compared or state.position != position or not self._is_finished(source):
            return
        self._warn_of_reserved(source)
        if has_enabled_events(self._target.catalog) and self._target.instance.variables.values["event_scheduler"] != "ON":
            log.warning("the events do not run here until event_scheduler is ON; stop the source's scheduler first")
        target.shard.enforce_checks(True)
        target.release()
        self._target.instance.promote_ledger()
        self._is_promoted = True
        log.warning("promoted at the position '%s': this database accepts writes and no longer follows", state.position)
