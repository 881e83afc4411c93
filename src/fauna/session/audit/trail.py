"""The audit trail of one database."""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from fauna.catalog.placement import SINGLE_SHARD
from fauna.errors import FaunaError, SqlError
from fauna.session.audit import table
from fauna.session.audit.journal import Journal
from fauna.session.audit.record import CONNECT, DISCONNECT, FAILED_CONNECT, Record, failed_with
from fauna.session.audit.rules import NOTHING, Rules, rules_of
from fauna.sql import fauna_schema
from fauna.sqltypes import Stored
from fauna.txn.storage import Storage

_LOG: Final = logging.getLogger("fauna.audit")
_SOON_S: Final = 2.0
_LOCK_WAIT_TIMEOUT: Final = 1205  # a prepared XA transaction may block all writers until its client ends it
_NAMES: Final = [column.name for column in fauna_schema.COLUMNS[table.NAME]]


class Trail:
    """The audit trail of an instance.  `rules` holds the current rules.  A query node replaces `table`."""

    def __init__(self, storage: Storage, retention: str, changed: Callable[[], None]) -> None:
        """Create the trail.  `changed` is called when the rules change."""
        self._storage = storage
        self.table: table.AuditTable = table.LocalAuditTable(storage, retention)
        self._changed = changed
        self.rules: Rules = NOTHING
        self._journal = Journal(self._write, self._maintain)

    def follow(self, values: Mapping[str, Any]) -> None:
        """Apply the rules in the global variables.  The first activation is slow."""
        rules = rules_of(values)
        if rules.on and not self._storage.read_only:
            self._define()
        self.apply(rules)

    def apply(self, rules: Rules) -> None:
        """Apply rules without waiting.  Records are queued until the table exists."""
        if rules.on:
            self._journal.start()
        if rules != self.rules:
            self.rules = rules
            self._changed()

    def _define(self) -> None:
        """Create the table if that is possible soon; otherwise records stay queued until it exists."""
        try:
            self.table.define(_SOON_S)
        except SqlError as problem:
            if problem.errno != _LOCK_WAIT_TIMEOUT and not self._storage.catalog.on_cluster:
                raise
            _LOG.warning("creating the table fauna.audit is postponed: %s", problem.message)

    def close(self) -> None:
        """Write the queued records and stop."""
        self._journal.close()

    # ── events ──

    def connected(self, user: str, host: str, connection: int) -> None:
        if self.rules.connections:
            self.add(self.record(user, host, connection, CONNECT))

    def disconnected(self, user: str, host: str, connection: int) -> None:
        if self.rules.connections:
            self.add(self.record(user, host, connection, DISCONNECT))

    def refused(self, user: str, host: str, errno: int) -> None:
        """Record a failed login."""
        if self.rules.connections:
            self.add(self.record(user, host, 0, FAILED_CONNECT, outcome=failed_with(errno)), counted=True)

    def record(self, user: str, host: str, connection: int, event: str, **more: str) -> Record:
        """Return a record with the current time."""
        return Record(self._storage.clock.next_us(), user, host, connection, event, **more)  # type: ignore[arg-type]

    def add(self, record: Record, *, counted: bool = False) -> None:
        """Queue a record.  With `counted`, similar records are aggregated."""
        self._journal.add(record, counted=counted)

    def write_now(self, record: Record) -> None:
        """Write a record before returning.  If that fails, it stays queued."""
        self.add(record)
        with suppress(FaunaError):
            self._journal.flush()

    # ── records written with their transaction ──

    def line(self, record: Record) -> tuple[str, tuple[Stored, ...]] | None:
        """Return the SQL and arguments that insert the record on the first shard, or None if the table is not there yet."""
        found = table.find(self._storage.catalog)
        placed = table.placed(self._storage.catalog, record.row(), (SINGLE_SHARD,), self._storage.clock.next_us)
        return (table.insertion(found), placed[1]) if found is not None and placed is not None else None

    def left(self, rows: Sequence[tuple[Any, ...]], outcome: str) -> None:
        """Queue, with this outcome, the rows that their transaction did not write."""
        for at_us, _, *values in rows:
            self.add(Record(at_us, *values)._replace(outcome=outcome))

    # ── writing ──

    def _write(self, records: Sequence[Record]) -> None:
        from fauna.printable import printable_json

        if self._storage.read_only:
            for record in records:
                line = json.dumps(dict(zip(_NAMES, record.row(), strict=True)), ensure_ascii=False)
                _LOG.warning("%s", printable_json(line))
            return
        self.table.write(records)

    def _maintain(self) -> None:
        if not self._storage.read_only:
            self.table.remove_old()
