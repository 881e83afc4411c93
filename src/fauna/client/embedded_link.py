"""The embedded link: a connection to a data directory, without a server.

Its session runs in the process that owns the directory, and follows the directory to the next owner; see `sharing`. A
connection that was garbage-collected without being closed is closed when another one is opened.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final, NoReturn

from fauna.client.memory import NAME, is_memory, new_name
from fauna.client.plain_values import from_arrays
from fauna.client.sharing import directory as directories
from fauna.client.sharing.directory import NO_FUNCTIONS, Directory, Place
from fauna.client.sharing.messages import Options
from fauna.client.sharing.moves import IMMOVABLE, IN_TRANSACTION, Moved, Remains, Repeat, after_move, unknown_outcome
from fauna.client.sharing.turns import TIMEOUT_S
from fauna.directories import MYSQL_SOCKET
from fauna.errors import StartError
from fauna.link.declarations import declared
from fauna.link.exceptions import Error, InterfaceError, OperationalError
from fauna.link.interface import Answer
from fauna.settings import Settings

_CANNOT_CONNECT: Final = 2002
_READ_ONLY_TRANSACTION: Final = 1792


_links: weakref.WeakSet[EmbeddedLink] = weakref.WeakSet()
_lost: deque[EmbeddedLink] = deque()


def _close_lost() -> None:
    with contextlib.suppress(IndexError):  # another thread has taken the last one
        while _lost:
            _lost.popleft().close()


def close_directory(path: Path) -> None:
    """Close all connections of this process to the database in `path`."""
    key = _key_of(path)
    for link in [*_links, *_lost]:
        if link.key == key:
            link.close()


def _close_all() -> None:
    with directories.exiting():
        for link in [*_links, *_lost]:
            link.close()


@cache
def _close_all_at_exit(pid: int) -> None:
    """Register once in each process, because a child of `multiprocessing` drops the handlers of its parent."""
    atexit.register(_close_all)


def _forget_in_child() -> None:
    directories.forget_in_child()
    for link in [*_links, *_lost]:
        link.after_fork()


os.register_at_fork(after_in_child=_forget_in_child)


class _Inherited:
    """The `Place` of a connection in a forked child. The session stays with the parent, and the child gets a copy."""

    def __init__(self, place: Place) -> None:
        self.remains = place.remains

    def run(self, *_: Any) -> NoReturn:
        has_work = self.remains().flags & (IN_TRANSACTION | IMMOVABLE)
        cause = "The session has stayed with the parent of this forked process" if has_work else ""
        raise Moved(may_have_run=False, cause=cause)

    call = run

    @property
    def in_transaction(self) -> bool:
        return bool(self.remains().flags & IN_TRANSACTION)

    def interrupt(self) -> None: ...
    def close(self) -> None: ...


class EmbeddedLink:
    """A link to one session of an embedded database."""

    open = False  # a default, because `__del__` also runs after a failed `__init__`

    def __init__(self, path: Path, settings: Settings, options: Options, timeout_s: float) -> None:
        self.key = _key_of(path)
        self._settings, self._options, self._timeout_s = settings, options, timeout_s
        self._directory: Directory | None = None
        self._place: Place | None = None  # None between two owners
        self._remains: Remains | None = None
        self._declared = NO_FUNCTIONS  # those that the session has
        _close_lost()
        self.open = True
        try:
            self._attach()
            _links.add(self)
        except BaseException:
            self.close()
            raise

    # ── calls ──

    def run(self, sql: str, params: Any = None, *, stream: bool = False, as_text: bool = False) -> Answer:
        place, directory = self._place, self._directory
        moved = None
        if place is not None and directory is not None and self._declared is directory.functions:
            try:
                return place.run(sql, params, stream, as_text)
            except Moved as problem:
                moved = problem
        return self._call("run", (sql, params, stream, as_text), sql, moved)  # type: ignore[no-any-return]

    def run_bytes(self, sql: bytes, *, stream: bool = False, as_text: bool = False) -> Answer:
        return self._call("run_bytes", (sql, None, stream, as_text), sql)  # type: ignore[no-any-return]

    def _call(self, name: str, args: tuple[Any, ...] = (), sql: str | bytes | None = None, moved: Moved | None = None) -> Any:
        """Make a call, in the next owner if this one has gone. `moved` is the failure of a first attempt."""
        while True:
            if moved is not None and self._detach(moved, sql) is Repeat.READ_ONLY:
                if name == "run_bytes":
                    raise unknown_outcome()
                name = "run_read_only"
            try:
                place = self._ready()
            except Moved as problem:
                moved = Moved(may_have_run=False, cause=problem.cause)
                continue
            try:
                return place.call(name, *args)
            except Moved as problem:
                moved = problem
            except Error as problem:
                if name == "run_read_only" and problem.errno == _READ_ONLY_TRANSACTION:
                    raise unknown_outcome() from None
                raise

    def _detach(self, moved: Moved, sql: str | bytes | None) -> Repeat:
        """Keep what remains of the session. Return how to repeat the call, or raise its error."""
        place, self._place = self._place, None
        if place is None:
            raise InterfaceError(0, "the connection is closed")
        place.close()
        self._remains = place.remains()
        if isinstance(sql, bytes):
            sql = sql.decode("latin-1")  # only its ASCII keywords matter
        is_script = self._options.multi_statements and sql is not None and ";" in sql.rstrip("; \n")
        verdict = after_move(moved, self._remains.flags, sql, is_script=is_script)
        if isinstance(verdict, Error):
            raise verdict from None
        return verdict

    def _ready(self) -> Place:
        """Return the session, with the functions of this process."""
        if not self.open:
            raise InterfaceError(0, "the connection is closed")
        try:
            place = self._place or self._attach()
        except StartError as problem:
            raise OperationalError(_CANNOT_CONNECT, str(problem)) from None
        wanted = self._directory.functions if self._directory is not None else self._declared
        for name in {**self._declared, **wanted}:
            if self._declared.get(name) is not wanted.get(name):
                place.call("declare", name, *wanted.get(name, (None, None)))
        self._declared = wanted
        return place

    def _attach(self) -> Place:
        _close_all_at_exit(os.getpid())
        self._directory = self._directory or directories.acquire(self.key)
        options = self._options._replace(pid=os.getpid())
        try:
            self._place = self._directory.place(self._settings, options, self._remains, self._timeout_s)
        except OSError as problem:
            raise OperationalError(0, f"{self.key}: {problem.strerror or problem}") from None
        self._declared = NO_FUNCTIONS
        return self._place

    def text_rules(self) -> tuple[str, bool]:
        return self._call("text_rules")  # type: ignore[no-any-return]

    def create_function(
        self, name: str, call: Callable[..., Any] | None, arguments: Sequence[object] | None, returns: object
    ) -> None:
        """Register a function for all connections of this process to the directory, or remove it if `call` is None."""
        from fauna.parser.ast import call_name

        entry = None if call is None else (declared(name, call, arguments, returns), lambda *given: from_arrays(call(*given)))
        self._call("declare", (name, *(entry or (None, None))))
        directory = self._directory
        assert directory is not None
        with directory.declaring:
            others = {other: each for other, each in directory.functions.items() if call_name(other) != call_name(name)}
            directory.functions = others if entry is None else {**others, name: entry}

    def connection_options(self) -> dict[str, Any]:
        """Return the arguments with which a MySQL driver reaches this database."""
        from fauna.client.sharing.sockets import lasting_address_of

        directory, password = self._call("mysql_login")
        assert self._directory is not None
        self._directory.watch_owner(self._settings, self._options._replace(pid=os.getpid()), self._timeout_s)
        address = lasting_address_of((Path(directory) if is_memory(self.key) else self.key) / MYSQL_SOCKET)
        database = next(iter(self.run("SELECT DATABASE() LIMIT 1").rows))[0]
        return {"unix_socket": address, "user": "root", "password": password} | ({"database": database} if database else {})

    def start_backup(self, target: str, secret: tuple[bytes, bool] | None, *, full: bool) -> None:
        """Do `CALL fauna.backup` with a secret that this process has read, as the fields of `backup.secrets.Secret`."""
        self._call("start_backup", (target, secret, full))

    @property
    def in_transaction(self) -> bool:
        place = self._place
        return place is not None and place.in_transaction

    def interrupt(self) -> None:
        place = self._place
        if place is not None:
            place.interrupt()

    def reset(self) -> None:
        try:
            self._ready().call("reset")
        except Moved:  # a new session is all that is wanted
            with contextlib.suppress(Error):
                self._detach(Moved(may_have_run=False), None)
            self._call("reset")

    def ping(self) -> None:
        self._call("ping")

    # ── its end ──

    def after_fork(self) -> None:
        """In the child, leave the session to the parent. A database in memory cannot be shared."""
        self._directory = None
        self.open = self.open and not is_memory(self.key)
        self._place = _Inherited(self._place) if self.open and self._place is not None else None

    def close(self) -> None:
        """Roll back any open transaction and release the directory. Repeated calls do nothing.

        A procedure whose rows are being read runs to its end first.
        """
        place, directory = self._place, self._directory
        self.open, self._place, self._directory = False, None, None
        _links.discard(self)
        try:
            if place is not None:
                place.close()
        finally:
            if directory is not None:
                directory.release()

    def __del__(self) -> None:
        # Close nothing here: the interpreter may call this at any point, even inside code that closing would wait for.
        if self.open:
            _lost.append(self)


def _key_of(path: Path) -> Path:
    """Return the key under which connections to the same database share an instance."""
    if is_memory(path):
        return Path(new_name()) if str(path) == NAME else path
    return path.expanduser().resolve()


def open_link(
    path: Path, database: str | None, settings: Settings, *, local_infile: bool = False, multi_statements: bool = False,
    found_rows: bool = False, connect_timeout: float = TIMEOUT_S,
) -> EmbeddedLink:  # fmt: skip
    """Open a link to the embedded database in `path`; raise StartError if it cannot be opened."""
    options = Options(
        database and str.__str__(database), bool(local_infile), bool(multi_statements), bool(found_rows), os.getpid()
    )
    return EmbeddedLink(path, settings, options, connect_timeout)
