"""The audit trail of one database."""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final

from fauna.catalog.placement import SINGLE_SHARD
from fauna.errors import SqlError
from fauna.printable import printable_json
from fauna.session.audit import table
from fauna.session.audit.journal import Journal
from fauna.session.audit.record import CONNECT, DISCONNECT, FAILED_CONNECT, Record, failed_with
from fauna.session.audit.rules import NOTHING, Rules, rules_of
from fauna.sql import fauna_schema
from fauna.sqltypes import Stored
from fauna.txn.storage import Storage

_LOG: Final = logging.getLogger("fauna.audit")
_SOON_S: Final = 2.0
_LOCK_WAIT_TIMEOUT: Final = 1205  # a transaction that XA has prepared may keep everybody out until its client ends it
_NAMES: Final = [column.name for column in fauna_schema.COLUMNS[table.NAME]]


class Trail:
    """rules: what is recorded now."""

    def __init__(self, storage: Storage, retention: str, changed: Callable[[], None]) -> None:
        """changed: called when the rules are others."""
        self._storage = storage
        self._retention = retention
        self._changed = changed
        self.rules: Rules = NOTHING
        self._journal = Journal(self._write, self._tend)

    def follow(self, values: Mapping[str, Any]) -> None:
        """Record what the global variables say from now on.  Takes long when that is the first time."""
        rules = rules_of(values)
        if rules.on:
            if not self._storage.read_only:
                self._define()
            self._journal.start()
        self.rules = rules
        self._changed()

    def _define(self) -> None:
        """Have the table now, if it can be had soon; else records wait for it."""
        try:
            table.define(self._storage, self._retention, wait_s=_SOON_S)
        except SqlError as problem:
            if problem.errno != _LOCK_WAIT_TIMEOUT:
                raise
            _LOG.warning("others write, so the table fauna.audit is made later")

    def close(self) -> None:
        """Write what waits."""
        self._journal.close()

    # ── what happens ──

    def connected(self, user: str, host: str, connection: int) -> None:
        if self.rules.connections:
            self.add(self.record(user, host, connection, CONNECT))

    def disconnected(self, user: str, host: str, connection: int) -> None:
        if self.rules.connections:
            self.add(self.record(user, host, connection, DISCONNECT))

    def refused(self, user: str, host: str, errno: int) -> None:
        """Somebody could not log in."""
        if self.rules.connections:
            self.add(self.record(user, host, 0, FAILED_CONNECT, outcome=failed_with(errno)), counted=True)

    def record(self, user: str, host: str, connection: int, event: str, **more: str) -> Record:
        """Of now."""
        return Record(self._storage.clock.next_us(), user, host, connection, event, **more)  # type: ignore[arg-type]

    def add(self, record: Record, *, counted: bool = False) -> None:
        """To be written soon.  counted: those that are alike are counted together."""
        self._journal.add(record, counted=counted)

    # ── with the change that it is about ──

    def line(self, record: Record) -> tuple[str, tuple[Stored, ...]] | None:
        """What writes the record on the first shard, in any transaction; None: it has no table there yet."""
        found, placed = table.find(self._storage.catalog), self.placed(record.row(), (SINGLE_SHARD,))
        return (table.insertion(found), placed[1]) if found is not None and placed is not None else None

    def placed(self, row: table.Row, shards: Collection[int]) -> tuple[int, table.Row] | None:
        """On which of these shards the row of a record can be written, and what it is there."""
        return table.placed(self._storage, row, shards)

    def left(self, rows: Sequence[tuple[Any, ...]], outcome: str) -> None:
        """The transaction that was to write them did not, with this outcome."""
        for at_us, _, *values in rows:
            self.add(Record(at_us, *values)._replace(outcome=outcome))

    # ── writing ──

    def _write(self, records: Sequence[Record]) -> None:
        if self._storage.read_only:
            for record in records:
                line = json.dumps(dict(zip(_NAMES, record.row(), strict=True)), ensure_ascii=False)
                _LOG.warning("%s", printable_json(line))
            return
        table.define(self._storage, self._retention)
        table.write(self._storage, records)

    def _tend(self) -> None:
        if not self._storage.read_only:
            table.remove_old(self._storage, self._retention)
