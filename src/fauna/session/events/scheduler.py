"""The event scheduler, which runs each event in its own session and thread.

The scheduler sleeps until the next event is due or events change; its thread starts only when event_scheduler is ON.  Runs
missed while it is off are skipped, except that a one-time event runs late.  Failures are logged.
"""

from __future__ import annotations

import itertools
import logging
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.charsets import charset_of
from fauna.catalog.events import Event
from fauna.catalog.secret_names import secret_names
from fauna.encryption import keyring
from fauna.errors import FaunaError, SqlError, error
from fauna.parser import ast, parse_body, parse_flags_of
from fauna.parser.ast.events import AlterEvent, DropEvent
from fauna.session.events.timetable import Entry, Timetable, key_of
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.session.statement import Statement
from fauna.sqltypes import MustWait

if TYPE_CHECKING:
    from fauna.session.routines.linked import Linked

RUNNING_MAX: Final = 16
"""The maximum number of concurrent events; further ones wait."""
_FORM: Final = "%Y-%m-%d %H:%M:%S"
_QUOTES_NO_VALUE: Final = frozenset({
    1044, 1048, 1049, 1054, 1136, 1142, 1143, 1146, 1172, 1205, 1213, 1227, 1242, 1305, 1317, 1356, 1364, 1370, 1406, 1449, 1451,
    1452, 1969, 3185, 4025,
})  # fmt: skip
"""Errors whose messages name only objects and accounts."""
_LOG: Final = logging.getLogger(__name__)
_connection_ids: Final = itertools.count(1 << 31)


class EventScheduler:
    """The event scheduler of an instance.  It is thread-safe."""

    def __init__(self, instance: Instance, new_connection_id: Callable[[], int] = lambda: next(_connection_ids)) -> None:
        self._instance = instance
        self._new_connection_id = new_connection_id
        self._changed = threading.Condition()
        self._thread: threading.Thread | None = None
        self._closing = False
        self._timetable = Timetable()
        self._running: dict[int, Session] = {}
        self._room = threading.Semaphore(RUNNING_MAX)
        instance.event_runs.changed, instance.event_runs.close = self.changed, self.close
        instance.event_runs.last_executed = self._timetable.last_executed
        self.changed()

    @property
    def _is_on(self) -> bool:
        return self._instance.variables.values["event_scheduler"] == "ON" and not self._instance.is_read_only

    def changed(self) -> None:
        """Wake the scheduler after events or event_scheduler have changed."""
        with self._changed:
            if self._thread is None and self._is_on and not self._closing:
                self._thread = threading.Thread(target=self._schedule, name="fauna-event-scheduler", daemon=True)
                self._thread.start()
            if self._thread is not None:
                self._next()  # the thread may not wake before the next change
            self._changed.notify_all()

    def close(self) -> None:
        """Stop scheduling, and interrupt and roll back running events."""
        with self._changed:
            self._closing = True
            self._changed.notify_all()
            running = list(self._running.values())
        for session in running:
            session.interrupt()
        if self._thread is not None:
            self._thread.join()
        for _ in range(RUNNING_MAX):
            self._room.acquire()

    # ── scheduling ──

    def _schedule(self) -> None:
        while True:
            with self._changed:
                entry = self._next()
                while not (self._closing or entry is not None and entry.due <= _now()):
                    self._changed.wait(_seconds_until(entry.due) if entry is not None else None)
                    entry = self._next()
                if self._closing:
                    return
                assert entry is not None
                event, due = entry.event, entry.due
                self._timetable.start(entry, _now())
            self._begin(entry, event, due)

    def _next(self) -> Entry | None:
        """Return the entry that is due next under the current catalog.  Requires the lock."""
        databases = self._instance.storage.catalog.databases.values()
        self._timetable.update([event for each in databases for event in each.events.values()], is_on=self._is_on, now=_now())
        return self._timetable.first()

    def _begin(self, entry: Entry, event: Event, due: str) -> None:
        self._room.acquire()
        if self._closing:
            self._room.release()
            return
        threading.Thread(target=self._run, args=(entry, event, due), name=f"fauna-event-{event.name}", daemon=True).start()

    def _reschedule_if_altered(self, entry: Entry, event: Event, due: str) -> None:
        """Repeat a refused claim for the new definition.  A renamed event may have run under its old name on another node."""
        with self._changed:
            self._next()
            if entry.event != event and key_of(entry.event) == key_of(event):
                self._timetable.cancel(entry, due)
                self._changed.notify_all()

    # ── execution ──

    def _run(self, entry: Entry, event: Event, due: str) -> None:
        from fauna.printable import printable

        try:
            if not self._instance.event_runs.claim(event, due):
                self._reschedule_if_altered(entry, event, due)
                return
            with self._session(event) as session, suppress(_Stopped):
                self._carry_out(session, event)
            if not self._closing:
                self._complete(entry, due)
        except SqlError as problem:
            self._log_failure(event, problem)
        except Exception:  # noqa: BLE001 (the thread has nobody to tell)
            _LOG.exception("event %s failed", printable(f"{event.schema}.{event.name}"))
        finally:
            self._room.release()

    @contextmanager
    def _session(self, event: Event) -> Iterator[Session]:
        """Provide a session of the event's definer.  Its end rolls back a transaction that the body has left open."""
        from fauna.session.client_info import ClientInfo

        number = self._new_connection_id()
        session = self._running[number] = Session(self._instance, ClientInfo(number, *_account(event), event.schema))
        try:
            yield session
        finally:
            del self._running[number]
            session.close()

    def _carry_out(self, session: Session, event: Event) -> None:
        from fauna.session.routines.frame import Frame
        from fauna.session.routines.interpreter import Running

        try:
            session.statement = Statement(event.body, (), False, self._instance.storage.clock.statement_s())
            whose = self._instance.accounts.acl.definer_privileges(event.definer)
            if whose is not None and whose.lacks(RequiredPrivilege("EVENT", event.schema)):
                raise error("DBACCESS_DENIED", *_account(event), event.schema)
            session.variables.set("time_zone", event.time_zone)
            session.scope_changed()
            running = Running(session, Frame(_linked(self._instance, event), []))
            while True:
                if self._closing:
                    raise _Stopped
                try:
                    result = running.run()
                except MustWait as waiting:
                    with suppress(FaunaError):
                        waiting.ticket.wait()
                    continue
                if result is None:
                    return
                result.close()
        except SqlError as problem:
            self._log_failure(event, problem)

    def _log_failure(self, event: Event, problem: SqlError) -> None:
        """Log the error.  The log is not encrypted, so a database with secrets logs no message that may quote a value."""
        from fauna.printable import printable

        message = problem.message
        if problem.errno not in _QUOTES_NO_VALUE and (
            keyring.encrypts_temporary_files() or secret_names(self._instance.storage.catalog)
        ):
            message = f"error {problem.errno} ({problem.sqlstate}); the message is withheld because it may quote a secret value"
        _LOG.warning("event %s failed: %s", printable(f"{event.schema}.{event.name}"), printable(message))

    def _complete(self, entry: Entry, due: str) -> None:
        """Drop an event after its last run, or disable it if it is preserved.

        This needs a new session: in the body's session, DDL would commit an open transaction and obey its settings and locks."""
        from fauna.sql.event_times import next_time

        with self._changed:
            self._next()
            event = entry.event
            is_over = entry.last == due and not entry.due and event.status == "ENABLED"
            is_over = is_over and next_time(event, _now()) in ("", due)  # a stopped scheduler has no due times either
        if not is_over or self._instance.storage.catalog.event(event.schema, event.name) != event:
            return
        name = ast.TableName(event.name, event.schema)
        statement = AlterEvent(name, status="DISABLED", definer=_account(event)) if event.preserve else DropEvent(name, True)
        with self._session(event) as session:
            while True:
                try:
                    session.run_statement(statement, (), False)
                    return
                except MustWait as waiting:
                    with suppress(FaunaError):
                        waiting.ticket.wait()


class _Stopped(Exception):
    """A signal that the server is shutting down."""


def _now() -> str:
    return datetime.now(UTC).strftime(_FORM)


def _seconds_until(moment: str) -> float:
    return (datetime.fromisoformat(moment).replace(tzinfo=UTC) - datetime.now(UTC)).total_seconds()


def _account(event: Event) -> tuple[str, str]:
    user, _, host = event.definer.rpartition("@")
    return user, host


def _linked(instance: Instance, event: Event) -> Linked:
    from fauna.session.routines.linked import Linked, RoutineEnvironment
    from fauna.sql.routines.allowed import Place
    from fauna.sql.routines.compiling import compile_body

    code = compile_body(parse_body(event.body, parse_flags_of(event.sql_mode)), Place("EVENT", event.name))
    connection = event.collation_connection
    settings = (event.sql_mode, event.character_set_client, charset_of(connection).name, connection)
    collation = event.database_collation or instance.storage.catalog.databases[event.schema].collation
    return Linked(code, RoutineEnvironment(event.schema, settings, event.definer, collation), event.name)
