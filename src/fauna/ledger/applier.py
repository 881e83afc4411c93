"""The applier, which turns each event group into one local transaction that also stores the position."""

from __future__ import annotations

import logging
import pickle
import re
from dataclasses import dataclass, field
from typing import Final

from fauna.binlog.events import Begin, Commit, Event, Heartbeat, Prepare, Rows
from fauna.binlog.gtid import Position
from fauna.binlog.query import Query
from fauna.binlog.rows import LayoutMismatch
from fauna.catalog.schema import Catalog, Sequence, Table
from fauna.ledger.errors import CannotFollow, Mismatch, OtherGeneratedValue
from fauna.ledger.inner_statements import SETS_SAVEPOINT, SWITCHES_CHECKS
from fauna.ledger.source import Source
from fauna.ledger.state import Name, listed
from fauna.ledger.statements import StatementApplier
from fauna.ledger.table_writer import TableWriter, apply_to_sequence
from fauna.ledger.target import Target
from fauna.session.transactions import savepoint_key
from fauna.shard.engine_errors import EngineError
from fauna.shard.shard import Statements
from fauna.shard.spool import Spool

log = logging.getLogger(__name__)
_PREPARED_MAX: Final = 1000  # each has an open file
_UNSAVED_MAX: Final = 1000  # groups that changed nothing here
_CONTROL: Final = re.compile(rb"(BEGIN$|COMMIT$|ROLLBACK$|SAVEPOINT|ROLLBACK TO|XA (?:START|END|COMMIT|ROLLBACK)) ?(.*)", re.S)


@dataclass(slots=True)
class _Xa:
    """The events of an undecided XA transaction, and the position from which they can be read again."""

    start: Position
    events: Spool = field(default_factory=Spool)
    xid: bytes = b""


class Applier:
    """The applier of one connection's events, which start at `read`. After an exception, `state` must be loaded again.

    read       the position of the groups read so far; it is behind the state's while undecided XA transactions are read again
    group      the start of the open group
    changed, defined  the objects of row events and of DDL since the caller emptied these sets
    overdue    the tables with generated values that the source has not logged, which should be compared soon
    unchecked  see `TableWriter`
    """

    def __init__(self, source: Source, target: Target) -> None:
        state = target.state
        self._source, self._target, self._state = source, target, state
        has_accents = source.is_mariadb and source.version_number >= 110500  # which then tell savepoint names apart
        self._savepoint_key = str.lower if has_accents else savepoint_key
        self._statements = StatementApplier(source, target, self._doubt, self._mark_stale)
        self.changed, self.defined, self.overdue, self.unchecked = set[Name](), set[Name](), set[Name](), set[Name]()
        self.read = state.resume or state.position
        self.group: Begin | None = None
        self._is_applied = False  # the open group is being read again
        self._xa: _Xa | None = None
        self._prepared: dict[bytes, _Xa] = {}
        self._unsaved = 0
        self._written: set[Name] = set()  # by the open group
        self._writer: TableWriter | None = None
        self._misfits: dict[Name, object] = {}  # the definitions that have not matched the binlog's

    def apply(self, event: Event) -> None:
        if isinstance(event, Heartbeat):
            if self.group is None and self._unsaved:
                self._commit()
        elif isinstance(event, Begin):
            self._begin(event)
        elif self.group is None:
            raise CannotFollow("the binlog has an event without a GTID")
        elif isinstance(event, Rows):
            self._change(event)
        elif isinstance(event, Commit):
            self._end()
        elif isinstance(event, Prepare):
            self._prepare(event)
        elif isinstance(event, Query):
            self._query(event, self.group)

    def close(self) -> None:
        self._discard_group()
        for each in self._prepared.values():
            each.events.close()

    # ── groups ──

    def _begin(self, event: Begin) -> None:
        self._discard_group()  # a crash of the source leaves a group without an end
        if event.gtid in self.read:
            raise CannotFollow(f"the GTID {event.gtid} is out of order; set gtid_strict_mode = ON and run FLUSH BINARY LOGS")
        self.group, self._is_applied = event, event.gtid in self._state.position
        self._target.dating.date(event, self._source.now_us())
        self._xa, self._written = _Xa(self.read) if event.is_xa else None, set()

    def _discard_group(self) -> None:
        self._target.rollback()
        if self._xa is not None:
            self._xa.events.close()
            self._xa = None

    def _advance(self) -> None:
        """Move the position past the open group."""
        group, state = self.group, self._state
        assert group is not None
        self.read, self.group = self.read.after(group.gtid), None
        if not self._is_applied:
            state.previous, state.position, state.last = state.position, state.position.after(group.gtid), fingerprint(group)
            state.resume = next((each.start for each in self._prepared.values()), None)
            if state.horizon is not None and not state.position.lacks(state.horizon):
                state.horizon = None
            self._unsaved += 1

    def _end(self) -> None:
        if self._xa is not None:
            self._replay(self._xa)
        self._advance()
        if self._target.in_transaction or self._unsaved >= _UNSAVED_MAX:
            self._commit()

    def _commit(self) -> None:
        self._target.commit_state()
        self._unsaved = 0

    def _record_ddl(self, writer: Statements, catalog: Catalog) -> None:
        """Store the position with a DDL statement. One that rows follow is repeated after a crash, fails, and causes a copy."""
        if self.group is not None and self.group.standalone:
            self._advance()
        self._target.save(writer, catalog)
        self._unsaved = 0

    def _query(self, query: Query, group: Begin) -> None:
        found = _CONTROL.match(query.text)
        verb, argument = found.groups() if found else (b"", b"")
        if verb in (b"BEGIN", b"XA START"):
            group.standalone = False
            if verb == b"XA START" and self._xa is None:
                self._xa = _Xa(self.read)
        elif verb == b"XA END":
            if self._xa is not None:
                self._xa.xid = argument
        elif verb in (b"XA COMMIT", b"XA ROLLBACK"):
            self._decide(argument, commits=verb == b"XA COMMIT")
        elif verb in (b"COMMIT", b"ROLLBACK"):
            if verb == b"ROLLBACK":
                self._discard_group()
            self._end()
        else:
            if group.standalone:
                self._target.dating.date(group, self._source.now_us(), query.duration_s)
            self._change(query)
            if group.standalone and self.group is not None:
                self._end()

    # ── XA ──

    def _prepare(self, event: Prepare) -> None:
        if self._xa is None or not self._xa.xid:
            raise CannotFollow("the binlog has XA PREPARE outside an XA transaction")
        if not event.one_phase:
            if len(self._prepared) >= _PREPARED_MAX:
                raise CannotFollow(f"the source has more than {_PREPARED_MAX} prepared XA transactions")
            self._prepared[self._xa.xid], self._xa = self._xa, None
        self._end()

    def _decide(self, xid: bytes, *, commits: bool) -> None:
        self._xa = self._prepared.pop(xid, self._xa)
        if not commits:
            self._discard_group()
        elif self._xa is None and not self._is_applied:
            names = {(table.schema, table.name) for table in self._target.catalog.tables()}
            self._mark_stale(names, "an XA transaction was prepared before the copy and committed after it")
        self._end()

    def _replay(self, xa: _Xa) -> None:
        self._xa = None
        try:
            for event in xa.events:
                self._change(pickle.loads(event))  # from this process's own unnamed file
        finally:
            xa.events.close()

    # ── changes ──

    def _change(self, event: Rows | Query) -> None:
        if self._xa is not None:
            self._xa.events.add(pickle.dumps(event))
        elif self._is_applied:
            return
        elif isinstance(event, Rows):
            self._write(event)
        elif found := _CONTROL.match(event.text):
            self._savepoint(self._savepoint_key(_unquoted(found[2].decode(errors="replace"))), sets=found[1] == b"SAVEPOINT")
        elif event.has_effect:
            in_group = self.group is not None and not self.group.standalone
            self.defined |= self._statements.apply(event, self._record_ddl, in_group=in_group)

    def _savepoint(self, name: str, *, sets: bool) -> None:
        branch = self._target.writer.branch
        if sets:
            branch.savepoint(name)
            return
        branch.rollback_to(name)
        if SETS_SAVEPOINT in self._statements.programs.words:
            self._doubt(self._written, "a savepoint of a trigger or a function may hide one with the same name")

    def _write(self, event: Rows) -> None:
        name, target = (event.table.database, event.table.name), self._target
        if name in self._state.stale or not self._state.follows(name):
            return
        self._written.add(name)
        self.changed.add(name)
        if self._writer is None or self._writer.catalog is not target.catalog:
            self._writer = TableWriter(
                target, self._doubt, lambda: SWITCHES_CHECKS in self._statements.programs.words, self.unchecked
            )
        relation = target.catalog.relation(*name)
        try:
            if isinstance(relation, Sequence):
                apply_to_sequence(target.writer, relation, event)
            elif not isinstance(relation, Table):
                raise Mismatch("the table does not exist in the ledger")
            elif self._writer.apply(relation, event, may_be_reordered=not self._source.is_mariadb and len(self._written) > 1):
                self.overdue.add(name)
        except (Mismatch, LayoutMismatch) as problem:
            if isinstance(problem, LayoutMismatch) and self._state.horizon is None:
                if self._misfits.get(name) is relation:  # a copy has confirmed this definition
                    raise CannotFollow(f"the table {listed([name])} cannot be followed: {problem}") from None
                self._misfits[name] = relation
            if name in self.overdue or not isinstance(problem, OtherGeneratedValue):
                target.mark_differing({name})
            self._mark_stale({name}, str(problem))
        except EngineError as problem:
            raise CannotFollow(f"a row of {listed([name])} cannot be stored: {target.explained(problem)}") from None

    def _doubt(self, names: set[Name], reason: str) -> None:
        if added := names - self._state.unverified - self._state.stale:
            self._state.mark(added, self._target.catalog, stale=False)
            self._unsaved = _UNSAVED_MAX  # the gap must begin with this group
            log.info("%s will be compared after the position '%s': %s", listed(added), self.read, reason)

    def _mark_stale(self, names: set[Name], reason: str) -> None:
        self._state.mark(names, self._target.catalog, stale=True)
        self._unsaved = _UNSAVED_MAX
        log.warning("%s will be copied again after the position '%s': %s", listed(names), self.read, reason)


def _unquoted(name: str) -> str:
    quote = name[:1]
    return name[1:-1].replace(quote * 2, quote) if quote in ("`", '"') else name


def fingerprint(group: Begin) -> str:
    """Return a text that tells a transaction from one with the same GTID on an unrelated server."""
    return f"{group.gtid} {group.time_s}"
