"""The embedded link: a connection to a session in this process, without a server or a protocol.

Only one process at a time can open a directory; a second gets a StartError. Within a process, the connections to one
directory share one instance, which closes with the last of them (or when Python exits). A connection that was
garbage-collected without being closed is closed when another one is opened.
"""

from __future__ import annotations

import atexit
import contextlib
import itertools
import os
import shlex
import threading
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from fauna.client.memory import NAME, MemoryDirectory, is_memory, new_name
from fauna.errors import InUse, SqlError, StartError
from fauna.link.exceptions import Error, InterfaceError, OperationalError, from_sql_error
from fauna.link.interface import Answer
from fauna.settings import Settings

if TYPE_CHECKING:
    from fauna.client.embedded_statements import EmbeddedStatements
    from fauna.session.instance.instance import Instance

IN_TRANSACTION: Final = 1  # SERVER_STATUS_IN_TRANS
UNKNOWN_DATABASE: Final = 1049


@dataclass(slots=True)
class _Shared:
    """An instance shared by connections. `memory` is the directory of an in-memory database, removed with the instance."""

    instance: Instance
    memory: MemoryDirectory | None
    users: int = 0


_nodes: dict[Path, _Shared] = {}
_lock = threading.Lock()
_connection_ids = itertools.count(1)
_links: weakref.WeakSet[EmbeddedLink] = weakref.WeakSet()
_lost: deque[EmbeddedLink] = deque()


def _acquire(path: Path, settings: Settings) -> Instance:
    _close_lost()
    with _lock:
        shared = _nodes.get(path)
        if shared is None:
            shared = _nodes[path] = _open(path, settings)
        shared.users += 1
        return shared.instance


def _close_lost() -> None:
    with contextlib.suppress(IndexError):  # another thread has taken the last one
        while _lost:
            _lost.popleft().close()


def _open(path: Path, settings: Settings) -> _Shared:
    from fauna.session.events.scheduler import EventScheduler
    from fauna.session.instance.instance import Instance

    if not is_memory(path):
        try:
            instance = Instance.open(path, settings)
            EventScheduler(instance)
            return _Shared(instance, None)
        except InUse as problem:
            raise _shared_by_a_server(path, problem) from None
    memory = MemoryDirectory()
    try:
        return _Shared(Instance.open(memory.path, settings), memory)
    except BaseException:
        memory.remove()
        raise


def _shared_by_a_server(path: Path, problem: InUse) -> StartError:
    """Return the error for a directory in use, with advice for programs that run twice or in several worker processes."""
    return StartError(
        problem.message,
        "only one process at a time can open a data directory; if that process is a server, connect to it; "
        f"otherwise stop it, run faunadb serve --data {shlex.quote(str(path))} instead, and connect every program to "
        "faunadb://root:PASSWORD@127.0.0.1:3306/DATABASE",
    )


def _close(shared: _Shared) -> None:
    shared.instance.close()
    if shared.memory is not None:
        shared.memory.remove()


def _release(path: Path) -> None:
    with _lock:
        shared = _nodes.get(path)
        if shared is None:
            return
        shared.users -= 1
        if shared.users == 0:
            del _nodes[path]
            _close(shared)


def close_directory(path: Path) -> None:
    """Close all connections of this process to the database in `path`."""
    key = _key_of(path)
    for link in [*_links, *_lost]:
        if link.key == key:
            link.close()


@atexit.register
def _close_all() -> None:
    for link in [*_links, *_lost]:
        link.close()


def _forget_in_child() -> None:
    # SQLite's files must not be used on both sides of a fork: the child's connections are abandoned, the parent's continue.
    for shared in _nodes.values():
        if shared.memory is not None:
            shared.memory.remove()
    _nodes.clear()
    for link in [*_links, *_lost]:
        link.abandon()


os.register_at_fork(after_in_child=_forget_in_child)


class EmbeddedLink:
    """A link to one session of an embedded database."""

    _held = False  # a default, because `__del__` also runs after a failed `__init__`

    def __init__(
        self, path: Path, database: str | None, settings: Settings, *,
        local_infile: bool = False, multi_statements: bool = False, found_rows: bool = False,
    ) -> None:  # fmt: skip
        self.key = _key_of(path)
        self._database = database
        self._local_infile, self._multi_statements, self._found_rows = local_infile, multi_statements, found_rows
        self._session: Any = None
        self._statements: EmbeddedStatements | None = None
        instance = _acquire(self.key, settings)
        self._held = True
        try:
            statements = self._begin(instance)
            _links.add(self)
            if database is not None:
                self._use(database, statements)
        except SqlError as problem:
            self.close()
            raise from_sql_error(problem) from None
        except BaseException:
            self.close()
            raise

    def _begin(self, instance: Instance) -> EmbeddedStatements:
        """Open a session without a current database."""
        from fauna.client.embedded_statements import EmbeddedStatements
        from fauna.session.client_info import ClientInfo
        from fauna.session.session import Session

        info = ClientInfo(
            connection_id=next(_connection_ids), user="root", host="localhost", database=None, local_infile=self._local_infile,
            found_rows=self._found_rows, attributes={"_client_name": "fauna", "_pid": str(os.getpid())},
        )  # fmt: skip
        self._session = Session(instance, info)
        self._statements = EmbeddedStatements(
            self._session, local_infile=self._local_infile, multi_statements=self._multi_statements
        )
        return self._statements

    def _use(self, database: str, statements: EmbeddedStatements) -> None:
        """Select the database, creating it if it does not exist.

        As with SQLite's files, an embedding program then needs no setup step. Existence is checked first, because creating a
        database waits for any DDL that another connection is running.
        """
        try:
            self._session.use(database)
        except SqlError as problem:
            if problem.errno != UNKNOWN_DATABASE:
                raise
            statements.execute(f"CREATE DATABASE IF NOT EXISTS `{database.replace('`', '``')}`")
            self._session.use(database)

    def run(self, sql: str, params: Any = None, *, stream: bool = False, as_text: bool = False) -> Answer:
        if self._session is None or self._statements is None:
            raise InterfaceError(0, "the connection is closed")
        return self._statements.run(sql, params, stream, as_text)

    def run_bytes(self, sql: bytes, *, stream: bool = False, as_text: bool = False) -> Answer:
        from fauna.session.charset import LONG_BYTES, UTF8MB4, charset_named

        session = self._session
        if session is None:
            raise InterfaceError(0, "the connection is closed")
        charset = charset_named(str(session.variable("character_set_client"))) or UTF8MB4
        text = session.read(sql, 0, charset) if len(sql) > LONG_BYTES else charset.decode(sql)
        return self.run(text, stream=stream, as_text=as_text)

    def text_rules(self) -> tuple[str, bool]:
        session = self._session
        if session is None:
            raise InterfaceError(0, "the connection is closed")
        return str(session.variable("character_set_client")), "NO_BACKSLASH_ESCAPES" not in str(session.variable("sql_mode"))

    def create_function(
        self, name: str, call: Callable[..., Any] | None, arguments: Sequence[object] | None, returns: object
    ) -> None:
        """Register a function for all connections to the directory, or remove it if `call` is None."""
        from fauna.session.routines.python_functions import defined

        session = self._session
        if session is None:
            raise InterfaceError(0, "the connection is closed")
        functions = session.instance.functions
        try:
            if call is None:
                functions.remove(name)
            else:
                functions.add(defined(session, name, call, arguments, returns))
        except SqlError as problem:
            raise from_sql_error(problem) from None
        except ValueError as problem:
            raise InterfaceError(0, str(problem)) from None
        session.instance.sessions.refresh_privileges()  # this also invalidates their plans

    @property
    def in_transaction(self) -> bool:
        return self._session is not None and bool(self._session.status & IN_TRANSACTION)

    @property
    def open(self) -> bool:
        return self._session is not None

    def interrupt(self) -> None:
        session = self._session
        if session is not None:
            session.interrupt()

    def reset(self) -> None:
        session = self._session
        if session is None or self._statements is None:
            raise InterfaceError(0, "the connection is closed")
        self._statements.end_stream()
        try:
            session.close()
            self._begin(session.instance)
            if self._database is not None:
                self._session.use(self._database)
        except SqlError as problem:
            raise from_sql_error(problem) from None

    def ping(self) -> None:
        if self._session is None:
            raise InterfaceError(0, "the connection is closed")

    def abandon(self) -> None:
        """Forget the session without touching its files (after a fork)."""
        self._session, self._statements, self._held = None, None, False

    def close(self) -> None:
        """Roll back any open transaction and release the directory. Repeated calls do nothing.

        A procedure whose rows are being read runs to its end first.
        """
        if self._statements is not None:
            self._statements.end_stream()
        session, self._session = self._session, None
        if session is not None:
            session.close()
        if self._held:
            self._held = False
            _links.discard(self)
            _release(self.key)

    def __del__(self) -> None:
        # Close nothing here: the interpreter may call this at any point, even inside code that closing would wait for.
        if self._held:
            _lost.append(self)


def _key_of(path: Path) -> Path:
    """Return the key under which connections to the same database share an instance."""
    if is_memory(path):
        return Path(new_name()) if str(path) == NAME else path
    return path.expanduser().resolve()


def open_link(
    path: Path, database: str | None, settings: Settings, *,
    local_infile: bool = False, multi_statements: bool = False, found_rows: bool = False,
) -> EmbeddedLink:  # fmt: skip
    """Open a link to the embedded database in `path`; raise StartError if it cannot be opened."""
    try:
        return EmbeddedLink(
            path, database, settings, local_infile=local_infile, multi_statements=multi_statements, found_rows=found_rows
        )
    except Error, StartError:
        raise
    except OSError as problem:
        raise OperationalError(0, f"{path}: {problem.strerror}") from None
