"""A session in the owner, as an embedded connection uses it."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final, Protocol

from fauna.client.embedded_statements import EmbeddedStatements
from fauna.client.sharing.channel import decoded, encoded
from fauna.client.sharing.gate import Gate, Work
from fauna.client.sharing.messages import Options
from fauna.client.sharing.moves import AUTOCOMMIT, IMMOVABLE, IN_TRANSACTION, Remains
from fauna.errors import SqlError, error
from fauna.link.declarations import Declaration
from fauna.link.exceptions import InterfaceError, from_sql_error
from fauna.link.interface import Answer
from fauna.plan.program_functions import ProgramFunctions
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.portable_state import PortableState, is_immovable
from fauna.session.session import Session

_UNKNOWN_DATABASE: Final = 1049


class Host(Protocol):
    """The owner, as its seats and sockets see it; see `owner.Owner`."""

    instance: Instance
    path: Path
    name: bytes
    gate: Gate
    step_down: Callable[[float], None] | None
    new_connection_id: Callable[[], int]

    def seat(
        self, options: Options, remains: Remains | None, read_file: Callable[[str], Iterator[bytes]],
        disconnect: Callable[[], None],
    ) -> Seat: ...  # fmt: skip
    def unseat(self, seat: Seat) -> None: ...
    def mysql_password(self) -> str: ...
    def mysql_login(self) -> tuple[str, str]: ...


class Seat:
    """Implementation of `Place` in the owner. Its calls raise the link's exceptions, and Moved once the owner has left.

    read_file   yields the content of a file of the connection's process, for LOAD DATA LOCAL
    disconnect  is called for KILL
    """

    CALLS: Final = frozenset(
        {"run", "run_bytes", "run_read_only", "text_rules", "declare", "reset", "ping", "mysql_login", "start_backup"}
    )

    def __init__(
        self, owner: Host, options: Options, read_file: Callable[[str], Iterator[bytes]], disconnect: Callable[[], None]
    ) -> None:
        self._owner, self._gate = owner, owner.gate
        self._options, self._read_file, self._disconnect = options, read_file, disconnect
        self._functions = ProgramFunctions()
        self._calls = 0
        self._closing = threading.Lock()
        self._final: Remains | None = None
        self._begin()

    def _begin(self) -> None:
        """Open a session without a current database."""
        options = self._options
        info = ClientInfo(
            connection_id=self._owner.new_connection_id(), user="root", host="localhost", database=None,
            local_infile=options.local_infile, found_rows=options.found_rows, disconnect=self._disconnect,
            attributes={"_client_name": "fauna", "_pid": str(options.pid)},
        )  # fmt: skip
        session = Session(self._owner.instance, info)
        session.functions = self._functions
        session.scope_changed()
        self._statements = EmbeddedStatements(
            session, read_file=self._read_file if options.local_infile else None, multi_statements=options.multi_statements
        )
        self.session, self._state, self._settings = session, PortableState(session), b""

    # ── calls ──

    def run(self, sql: str, params: Any, stream: bool, as_text: bool) -> Answer:
        self._calls += 1
        try:
            if not self._gate.is_open:
                self._gate.pass_through(self)
            return self._statements.run(sql, params, stream, as_text)
        finally:
            self._calls -= 1

    def call(self, name: str, *args: Any) -> Any:
        return self.run(*args) if name == "run" else self.within(getattr(self, f"_{name}"), *args)

    def within(self, work: Callable[..., Any], *args: Any) -> Any:
        """Do some work as a call of this session."""
        self._calls += 1
        try:
            if not self._gate.is_open:
                self._gate.pass_through(self)
            return work(*args)
        except SqlError as problem:
            raise from_sql_error(problem) from None
        finally:
            self._calls -= 1

    def _start(self, remains: Remains | None) -> int:
        """Continue a session of an earlier owner, or else select the database. Return the connection's id.

        A missing database is created, so that a program needs no setup step, as with SQLite's files. Existence is checked
        first, because creating a database waits for any DDL that another connection is running.
        """
        database = self._options.database
        if remains is not None:
            self._state.restore(decoded(remains.settings) if remains.settings else None, remains.results)
        elif database is not None:
            try:
                self.session.use(database)
            except SqlError as problem:
                if problem.errno != _UNKNOWN_DATABASE:
                    raise
                self._statements.execute(f"CREATE DATABASE IF NOT EXISTS `{database.replace('`', '``')}`")
                self.session.use(database)
        return self.session.client.connection_id

    def _run_bytes(self, sql: bytes, params: None, stream: bool, as_text: bool) -> Answer:
        from fauna.session.charset import LONG_BYTES, UTF8MB4, charset_named

        charset = charset_named(str(self.session.variable("character_set_client"))) or UTF8MB4
        text = self.session.read(sql, 0, charset) if len(sql) > LONG_BYTES else charset.decode(sql)
        return self._statements.run(text, params, stream, as_text)

    def _run_read_only(self, sql: str, params: Any, stream: bool, as_text: bool) -> Answer:
        following = self.session.transactions.next
        before, following.read_only = following.read_only, True
        try:
            return self._statements.run(sql, params, stream, as_text)
        finally:
            if following.read_only:  # the statement has not used it up
                following.read_only = before

    def _text_rules(self) -> tuple[str, bool]:
        variable = self.session.variable
        return str(variable("character_set_client")), "NO_BACKSLASH_ESCAPES" not in str(variable("sql_mode"))

    def _declare(self, name: str, declaration: Declaration | None, function: Callable[..., Any]) -> None:
        """Register or remove a Python function. The owner's own also serve its events and the clients of its MySQL socket."""
        from fauna.session.routines.python_functions import defined

        try:
            found = None if declaration is None else defined(self.session, name, declaration, function)
        except ValueError as problem:
            raise InterfaceError(0, str(problem)) from None
        self._functions.put(name, found)
        self.session.scope_changed()
        instance = self._owner.instance
        if self._options.pid == os.getpid() and instance.functions.put(name, found):
            instance.sessions.refresh_privileges()  # this also invalidates their plans

    def _reset(self) -> None:
        self._statements.end_stream()
        self.session.close()
        self._begin()
        if self._options.database is not None:
            self.session.use(self._options.database)

    def _ping(self) -> None: ...

    def _mysql_login(self) -> tuple[str, str]:
        return self._owner.mysql_login()

    def _start_backup(self, target: str, secret: tuple[bytes, bool] | None, full: bool) -> None:
        from fauna.backup.errors import BackupError
        from fauna.backup.secrets import Secret

        try:
            self._owner.instance.backups.start(target, secret and Secret(*secret), full=full)
        except BackupError as problem:
            raise error("UNKNOWN_ERROR", str(problem)) from None

    def interrupt(self) -> None:
        self.session.interrupt()

    # ── its state ──

    @property
    def in_transaction(self) -> bool:
        return self.session.transactions.explicit if self._final is None else bool(self._final.flags & IN_TRANSACTION)

    def work(self) -> Work:
        return Work.CALL if self._calls else self.open_work()

    def open_work(self) -> Work:
        if self.session.transactions.explicit or self._statements.is_streaming:
            return Work.TRANSACTION
        return Work.STATE if is_immovable(self.session) else Work.NONE

    def remains(self) -> Remains:
        if self._final is not None:
            return self._final
        session = self.session
        if (settings := self._state.changed_settings()) is not None:
            self._settings = encoded(settings)
        flags = (
            IN_TRANSACTION * session.transactions.explicit | AUTOCOMMIT * bool(session.variables.values["autocommit"])
            | IMMOVABLE * is_immovable(session)
        )  # fmt: skip
        return Remains(flags, self._state.results(), self._settings)

    def close(self) -> None:
        """Roll back any open transaction, after a procedure whose rows are being read has run to its end. Idempotent."""
        with self._closing:
            if self._final is not None:
                return
            self._calls += 1
            try:
                self._statements.end_stream()
            finally:
                self._final = self.remains()
                self.session.close()
                self._owner.unseat(self)
