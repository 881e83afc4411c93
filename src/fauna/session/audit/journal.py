"""The queue of audit records that belong to no transaction, written in batches by a background thread."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Sequence
from typing import Final

from fauna.errors import FaunaError
from fauna.session.audit.rate_limit import RateLimiter
from fauna.session.audit.record import Record

TOGETHER_S: Final = 0.5
"""The delay before a batch is written.  Including the write, a crash loses less than a second of records."""
WAITING_MAX: Final = 10_000
CHARACTERS_MAX: Final = 16 << 20  # total text of queued records
COUNTED_MAX: Final = 1_000
_MAINTENANCE_S: Final = 600.0
_LOG: Final = logging.getLogger(__name__)


class Journal:
    """A thread-safe queue of audit records; adding never waits for the disk.

    Beyond WAITING_MAX records, similar ones are aggregated without their texts.
    """

    def __init__(self, write: Callable[[Sequence[Record]], None], tend: Callable[[], None]) -> None:
        """Create the queue.  `write` stores all records durably or raises; `tend` is called every ten minutes."""
        self._write = write
        self._maintain = tend
        self._changing = threading.Lock()
        self._waiting: list[Record] = []
        self._characters = 0
        self._counted: dict[tuple[str, ...], Record] = {}
        self._floods = RateLimiter()
        self._added = threading.Event()
        self._closing = threading.Event()
        self._writing = threading.Lock()
        self._runner: threading.Thread | None = None
        self._failed = False

    def start(self) -> None:
        """Start the writer thread unless it is running."""
        with self._changing:
            if self._runner is None and not self._closing.is_set():
                self._runner = threading.Thread(target=self._run, name="fauna-audit", daemon=True)
                self._runner.start()

    def add(self, record: Record, *, counted: bool = False) -> None:
        """Queue a record.  `counted` marks a failure that is aggregated with similar ones."""
        with self._changing:
            if counted:
                for each in self._floods.add(record, time.monotonic()):
                    self._put(each)
            else:
                self._put(record)
        self._added.set()

    def _put(self, record: Record) -> None:
        if len(self._waiting) < WAITING_MAX and self._characters < CHARACTERS_MAX:
            self._waiting.append(record)
            self._characters += len(record.statement)
            return
        key: tuple[str, ...] = (record.user, record.host, record.event, record.outcome)
        if key not in self._counted and len(self._counted) >= COUNTED_MAX:
            key, record = ("", "", record.event, ""), record._replace(user="", host="")
        before = self._counted.get(key)
        count = record.alike + (before.alike if before is not None else 0)
        self._counted[key] = record._replace(connection=0, object="", statement="", alike=count)

    def flush(self, *, all_counted: bool = False) -> None:
        """Write the queued records; an error leaves them queued.  `all_counted` includes this minute's aggregated failures."""
        with self._writing:
            with self._changing:
                for each in self._floods.due(time.monotonic(), at_once=all_counted):
                    self._put(each)
                batch = [*self._waiting, *self._counted.values()]
                self._waiting, self._counted, self._characters = [], {}, 0
            if not batch:
                return
            try:
                self._write(batch)
            except BaseException:
                with self._changing:
                    came, self._waiting, self._characters = self._waiting, [], 0
                    for each in [*batch, *came]:
                        self._put(each)
                raise

    def close(self) -> None:
        """Write the remaining records and stop."""
        if self._closing.is_set():
            return
        self._closing.set()
        self._added.set()
        if self._runner is not None:
            self._runner.join()
        self._try(lambda: self.flush(all_counted=True))

    def _run(self) -> None:
        tended_s = time.monotonic()
        while not self._closing.is_set():
            self._added.wait(self._rest_s(tended_s))
            self._added.clear()
            self._closing.wait(TOGETHER_S)
            self._try(self.flush)
            if time.monotonic() - tended_s >= _MAINTENANCE_S:
                tended_s = time.monotonic()
                self._try(self._maintain)

    def _rest_s(self, tended_s: float) -> float:
        due_s = self._floods.due_s
        until_s = tended_s + _MAINTENANCE_S if due_s is None else min(tended_s + _MAINTENANCE_S, due_s)
        if self._failed:
            return TOGETHER_S
        return max(until_s - time.monotonic(), 0.0)

    def _try(self, call: Callable[[], None]) -> None:
        """Run `call`, and log only the first of repeated failures; the work is retried later."""
        try:
            call()
        except FaunaError as problem:
            if not self._failed:
                _LOG.warning("cannot write the audit trail; retrying: %s", problem)
            self._failed = True
        except Exception:  # noqa: BLE001 (a bug must not end the trail)
            _LOG.exception("cannot write the audit trail")
            self._failed = True
        else:
            self._failed = False
