"""The event scheduler, which runs each event in its own session and thread.

The scheduler sleeps until the next event is due or events change; its thread starts only when event_scheduler is ON.  Runs
missed while it is off are skipped, except that a one-time event runs late.  Failures are logged.
"""

from __future__ import annotations

import itertools
import logging
import threading
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.charsets import charset_of
from fauna.catalog.events import Event
from fauna.catalog.secret_names import secret_names
from fauna.encryption import keyring
from fauna.errors import FaunaError, SqlError, error
from fauna.parser import ast, parse_body, parse_flags_of
from fauna.parser.ast.events import AlterEvent, DropEvent
from fauna.printable import printable
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.routines.frame import Frame
from fauna.session.routines.interpreter import Running
from fauna.session.routines.linked import Linked, RoutineEnvironment
from fauna.session.session import Session
from fauna.session.statement import Statement
from fauna.sql.event_times import next_time
from fauna.sql.routines.allowed import Place
from fauna.sql.routines.compiling import compile_body
from fauna.sqltypes import MustWait

RUNNING_MAX: Final = 16
"""The maximum number of concurrent events; further ones wait."""
_FORM: Final = "%Y-%m-%d %H:%M:%S"
_SECOND: Final = timedelta(seconds=1)
_QUOTES_NO_VALUE: Final = frozenset({
    1044, 1048, 1049, 1054, 1136, 1142, 1143, 1146, 1172, 1205, 1213, 1227, 1242, 1305, 1317, 1356, 1364, 1370, 1406, 1449, 1451,
    1452, 1969, 3185, 4025,
})  # fmt: skip
"""Errors whose messages name only objects and accounts."""
_LOG: Final = logging.getLogger(__name__)
_connection_ids: Final = itertools.count(1 << 31)

Key = tuple[str, str]


class EventScheduler:
    """The event scheduler of an instance.  It is thread-safe."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._changed = threading.Condition()
        self._thread: threading.Thread | None = None
        self._closing = False
        self._due: dict[Key, tuple[Event, str]] = {}
        self._running: dict[int, Session] = {}
        self._room = threading.Semaphore(RUNNING_MAX)
        instance.event_runs.changed, instance.event_runs.close = self.changed, self.close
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
        began = _now() - _SECOND
        while True:
            with self._changed:
                due = self._next(began)
                while not (self._closing or due is not None and due[1] <= _now()):
                    self._changed.wait((due[1] - _now()).total_seconds() if due is not None else None)
                    due = self._next(began)
                if self._closing:
                    return
                if not self._is_on:
                    began = _now()
            assert due is not None
            self._begin(due[0], due[1])

    def _next(self, began: datetime) -> tuple[Event, datetime] | None:
        """Return the next event that is due, and its time."""
        if not self._is_on:
            self._due = {}
            return None
        found: dict[Key, tuple[Event, str]] = {}
        for database in self._instance.storage.catalog.databases.values():
            for key, event in database.events.items():
                if event.status != "ENABLED":
                    continue
                known = self._due.get((database.name, key))
                if known is not None and known[0] is event:
                    found[database.name, key] = known
                    continue
                made = datetime.strptime(event.altered, _FORM) - _SECOND
                found[database.name, key] = event, next_time(event, max(made, began).strftime(_FORM))
        self._due = found
        waiting = [(moment, event) for event, moment in found.values() if moment]
        if not waiting:
            return None
        moment, event = min(waiting, key=lambda each: each[0])
        return event, datetime.strptime(moment, _FORM)

    def _begin(self, event: Event, moment: datetime) -> None:
        key, now = (event.schema, event.name.lower()), _now().strftime(_FORM)
        following = "" if event.execute_at else next_time(event, max(now, moment.strftime(_FORM)))
        self._due[key] = event, following
        self._instance.event_runs.last[key] = now
        self._room.acquire()
        if self._closing:
            self._room.release()
            return
        arguments = event, moment.strftime(_FORM), not following
        threading.Thread(target=self._run, args=arguments, name=f"fauna-event-{event.name}", daemon=True).start()

    # ── execution ──

    def _run(self, event: Event, due: str, is_last: bool) -> None:
        number = next(_connection_ids)
        user, _, host = event.definer.rpartition("@")
        try:
            if not self._instance.event_runs.claim(event, due):
                return
            session = Session(self._instance, ClientInfo(number, user, host, event.schema))
            self._running[number] = session
            try:
                with suppress(_Stopped):
                    self._carry_out(session, event)
                if is_last and not self._closing:
                    self._complete(session, event)
            finally:
                del self._running[number]
                session.close()
        except SqlError as problem:
            self._log_failure(event, problem)
        except Exception:  # noqa: BLE001 (the thread has nobody to tell)
            _LOG.exception("event %s failed", printable(f"{event.schema}.{event.name}"))
        finally:
            self._room.release()

    def _carry_out(self, session: Session, event: Event) -> None:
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
        message = problem.message
        if problem.errno not in _QUOTES_NO_VALUE and (
            keyring.encrypts_temporary_files() or secret_names(self._instance.storage.catalog)
        ):
            message = f"error {problem.errno} ({problem.sqlstate}); the message is withheld because it may quote a secret value"
        _LOG.warning("event %s failed: %s", printable(f"{event.schema}.{event.name}"), printable(message))

    def _complete(self, session: Session, event: Event) -> None:
        """Drop an event after its last run, or disable it if it is preserved."""
        if self._instance.storage.catalog.event(event.schema, event.name) is not event:
            return
        name = ast.TableName(event.name, event.schema)
        statement = AlterEvent(name, status="DISABLED", definer=_account(event)) if event.preserve else DropEvent(name, True)
        while True:
            try:
                session.run_statement(statement, (), False)
                return
            except MustWait as waiting:
                with suppress(FaunaError):
                    waiting.ticket.wait()


class _Stopped(Exception):
    """A signal that the server is shutting down."""


def _now() -> datetime:
    return datetime.now(UTC).replace(tzinfo=None)


def _account(event: Event) -> tuple[str, str]:
    user, _, host = event.definer.rpartition("@")
    return user, host


def _linked(instance: Instance, event: Event) -> Linked:
    code = compile_body(parse_body(event.body, parse_flags_of(event.sql_mode)), Place("EVENT", event.name))
    connection = event.collation_connection
    settings = (event.sql_mode, event.character_set_client, charset_of(connection).name, connection)
    collation = event.database_collation or instance.storage.catalog.databases[event.schema].collation
    return Linked(code, RoutineEnvironment(event.schema, settings, event.definer, collation), event.name)
