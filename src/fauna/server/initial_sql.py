"""Initial SQL: the scripts in the directory `init_sql`, which run once, before a new database accepts clients.

A mark is set before root's account exists and removed after the last script. If a script fails or the process is told to stop,
the databases and accounts that the scripts made are dropped, and the next start runs them all again. After a crash the mark is
found together with databases; the start is then refused, because somebody may have used them since. For the same
reason, a query node drops nothing if another one has served clients or has taken over the scripts.
"""

from __future__ import annotations

import asyncio
import logging
import re
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Protocol

from fauna import background
from fauna.backup.risks import INITIAL_SQL_MARK
from fauna.directories import sync_directory, write_private
from fauna.errors import FaunaError, SqlError, StartError, unsupported
from fauna.parser.deparse import quote_name
from fauna.result import LocalInfile
from fauna.session.charset import UTF8MB4, charset_named
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.system_tables import SYSTEM_SCHEMAS

if TYPE_CHECKING:
    from fauna.client.statements import Piece, Splitter
    from fauna.web.query import Session

log = logging.getLogger("fauna")
_SUFFIXES: Final = (".sql", ".sql.gz", ".sql.bz2", ".sql.xz", ".sql.zst")
# The query that follows a match resets ROW_COUNT() and FOUND_ROWS(), so the SET clause of a write must not match.
_CHANGES_PARSING: Final = re.compile(
    rb"(?is)(?:\s|(?:--|#)[^\n]*|/\*M?!\d*|/\*.*?\*/|\*/)*+(?>SET|EXECUTE\b.*?\bSET)\b"
    rb".*(?<![^@]@)\b(?:NAMES|CHAR(?:ACTER)?\s*SET|CHARACTER_SET_CLIENT|SQL_MODE)\b"
)
_INTERRUPT_INTERVAL_S: Final = 0.05


class Mark(Protocol):
    """The durable record that the scripts have yet to complete."""

    def set(self) -> None: ...
    def is_set(self) -> bool: ...
    def clear(self) -> None: ...

    def confirm(self) -> None:
        """Raise a FaunaError unless this process still has the sole right to run the scripts."""

    def serving_nodes(self) -> list[str]:
        """Return the other processes through which clients can write, or could since the mark was set."""

    def record_serving(self) -> None:
        """Record that this process is about to serve clients, whether or not the scripts have completed."""


class FileMark:
    """The mark of a standalone server: a file in its data directory."""

    def __init__(self, directory: Path) -> None:
        self._file = directory / INITIAL_SQL_MARK

    def set(self) -> None:
        write_private(self._file, b"")

    def is_set(self) -> bool:
        return self._file.exists()

    def clear(self) -> None:
        self._file.unlink()
        sync_directory(self._file.parent)

    def confirm(self) -> None:
        """Do nothing, because the data directory is locked for the life of the process."""

    def serving_nodes(self) -> list[str]:
        return []

    def record_serving(self) -> None:
        """Do nothing, because no other process can be running the scripts."""


def scripts_in(directory: str) -> list[Path]:
    """Return the scripts in the order in which they run; raise StartError if the directory cannot be read."""
    try:
        found = sorted(Path(directory).expanduser().iterdir()) if directory else []
        files = [path for path in found if not path.name.startswith(".") and not path.is_dir()]
    except OSError as problem:
        raise StartError(f"init_sql: cannot read the directory '{directory}': {problem.strerror}") from None
    for path in files:
        if not path.name.lower().endswith(_SUFFIXES):
            log.warning("init_sql: ignoring '%s', whose name does not end with %s", path, ", ".join(_SUFFIXES))
    return [path for path in files if path.name.lower().endswith(_SUFFIXES)]


class InitialSql:
    """The runner of the scripts. Create it before root's account. Its calls block."""

    def __init__(self, instance: Instance, scripts: list[Path], mark: Mark) -> None:
        self._instance = instance
        self._scripts = scripts
        self._mark = mark
        self._stopped = threading.Event()
        self._running: Session | None = None
        self._disconnected = threading.Event()  # by COMMIT RELEASE or KILL
        if scripts and not instance.accounts.names and not set(instance.storage.catalog.databases) - SYSTEM_SCHEMAS:
            mark.set()

    def run(self, open_session: Callable[[ClientInfo], Session], connection_id: int) -> None:
        """Run the scripts as root unless they have completed or the database is not new. Each has its own session.

        Raise StartError if one fails, and SystemExit after SIGTERM.
        """
        if not (self._scripts and self._mark.is_set()):
            self._mark.record_serving()
            return
        client = ClientInfo(connection_id, "root", "localhost", None, multi_statements=True, disconnect=self._disconnected.set)
        self._instance.accounts.change(lambda acl: acl)  # loads what another query node has changed while this one waited
        with closing(open_session(client)) as session:
            databases = _databases(session)
        if databases:
            raise StartError(
                f"the initial SQL has not completed, but there are databases: {', '.join(databases[:5])}",
                "start without init_sql to use these databases; "
                "to run the scripts again, drop them all and restart with init_sql",
            )
        acl = self._instance.accounts.acl
        background.STOP_HOOKS.append(self._stop)
        try:
            for script in self._scripts:
                log.info("running the initial SQL in '%s'", script)
                try:
                    session = open_session(client)
                except SqlError as refusal:
                    raise StartError(
                        f"the initial SQL in '{script}' cannot run as root: {refusal.message}",
                        "if an earlier script changes root's account, move that change to the last script",
                    ) from None
                with closing(session):
                    self._running = session
                    self._run_script(session, script)
            self._exit_if_stopped()  # an interrupted statement can end without an error, as SLEEP and a handler do
            self._mark.clear()
        except BaseException as problem:
            self._running = None
            self._mark.confirm()
            if serving := self._mark.serving_nodes():
                log.error("%s", "the initial SQL was stopped" if self._stopped.is_set() else problem)
                raise StartError(
                    f"the incomplete initial SQL was not undone, because query node {serving[0]} has served clients",
                    "drop the databases and accounts that the scripts have made",
                ) from None
            with suppress(SqlError), closing(open_session(client)) as session:  # prepared transactions would block the rest
                while (prepared := _execute(session, "XA RECOVER FORMAT = 'SQL'")) is not None:
                    _execute(session, f"XA ROLLBACK {prepared[3]}")
            self._instance.accounts.change(lambda _: acl)
            with closing(open_session(client)) as session:
                _execute(session, "SET foreign_key_checks = 0")
                _execute(session, "SET SESSION TRANSACTION READ WRITE")
                for name in _databases(session):
                    self._mark.confirm()
                    _execute(session, f"DROP DATABASE {quote_name(name)}")
            if not self._stopped.is_set():
                raise
        finally:
            self._running = None
            background.STOP_HOOKS.remove(self._stop)
        self._exit_if_stopped()

    async def run_in_thread(self, open_session: Callable[[ClientInfo], Session], connection_id: int) -> None:
        """Call `run` in a thread, for sessions that are opened on this event loop and depend on it."""
        loop = asyncio.get_running_loop()

        async def opened(client: ClientInfo) -> Session:
            return open_session(client)

        await asyncio.to_thread(
            self.run, lambda client: asyncio.run_coroutine_threadsafe(opened(client), loop).result(), connection_id
        )

    def _stop(self) -> None:
        self._stopped.set()
        threading.Thread(target=self._interrupt, daemon=True).start()  # the signalled thread may hold the session's locks

    def _interrupt(self) -> None:
        """Interrupt until the script ends, because a statement ignores an interrupt that arrives just before it starts."""
        while (session := self._running) is not None:
            session.interrupt()
            time.sleep(_INTERRUPT_INTERVAL_S)

    def _exit_if_stopped(self) -> None:
        if self._stopped.is_set():
            raise SystemExit(0)

    def _run_script(self, session: Session, script: Path) -> None:
        from fauna.client.statements import Splitter  # loaded on demand, to keep a server small

        splitter, where = Splitter(), f"'{script}'"
        splitter.backslash_escapes = "NO_BACKSLASH_ESCAPES" not in str(self._instance.variables.values["sql_mode"])
        self._disconnected.clear()
        try:
            for piece in _pieces(script, splitter):
                where = f"'{script}', line {piece.line}"
                self._exit_if_stopped()
                self._mark.confirm()
                if self._disconnected.is_set():
                    raise FaunaError("the previous statement has ended the session")
                _execute(session, (charset_named(splitter.charset) or UTF8MB4).decode(piece.sql))
                if _CHANGES_PARSING.match(piece.sql):
                    charset, mode = _execute(session, "SELECT @@character_set_client, @@sql_mode LIMIT 1")
                    splitter.charset, splitter.backslash_escapes = str(charset), "NO_BACKSLASH_ESCAPES" not in str(mode)
            if where == f"'{script}'":
                log.warning("init_sql: '%s' has no statements", script)
            if int(_execute(session, "SELECT @@in_transaction LIMIT 1")[0]):
                log.warning(
                    "init_sql: '%s' ends without COMMIT, so its open transaction is rolled back, unless XA has prepared it",
                    script,
                )
        except (FaunaError, OSError) as problem:
            details = f"ERROR {problem.errno}: {problem.message}" if isinstance(problem, SqlError) else str(problem)
            raise StartError(
                f"the initial SQL failed in {where}: {' '.join(details.split())}",
                "correct it; the next start runs all scripts again",
            ) from None


def _databases(session: Session) -> list[str]:
    """Return the users' databases. A statement reads them, because a query node's cached catalog can be stale."""
    result = session.execute("SHOW DATABASES", inline=False)
    assert not isinstance(result, LocalInfile)
    return sorted({str(row[0]) for row in result.rows} - SYSTEM_SCHEMAS)


def _pieces(script: Path, splitter: Splitter) -> Iterator[Piece]:
    from fauna.client.sql_lines import sql_lines

    with script.open("rb") as file:
        for line in sql_lines(file, script.name):
            yield from splitter.feed(line)
    if (last := splitter.finish()) is not None:
        yield last


def _execute(session: Session, text: str) -> Any:
    """Run a statement to the end of its last result, wait until its commit is durable, and return the last row."""
    from fauna.scheduler.blocking_calls import BlockingCalls  # loaded on demand, to keep a server small

    calls = BlockingCalls()
    result, last = calls.result(partial(session.execute, text, inline=False)), None
    while True:
        if isinstance(result, LocalInfile):
            raise unsupported("LOAD DATA LOCAL in initial SQL")
        for row in result.rows if result.columns is not None else ():
            last = row
        if result.then is None:
            return last
        result = calls.result(partial(result.then, inline=False))
