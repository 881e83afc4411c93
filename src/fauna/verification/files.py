"""Read-only access to the files of a data directory, with or without a running server."""

from __future__ import annotations

import fcntl
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

import apsw

from fauna.directories import LOCK_FILE
from fauna.shard.sqlite.connection import Configure, Guard
from fauna.shard.sqlite_files import connect
from fauna.verification.findings import CannotVerify, Stop, Stopped, never

_BUSY_TIMEOUT_MS: Final = 10_000
_STEPS_PER_CHECK: Final = 10_000  # steps of SQLite's virtual machine: about a millisecond
_CACHE_KIB: Final = 4 * 1024
_SHARD_FILE: Final = re.compile(r"shard-(\d+)\.db")


def log_of(path: Path) -> Path:
    """Return the path of a file's write-ahead log."""
    return Path(f"{path}-wal")


def shard_files(directory: Path) -> dict[int, Path]:
    """Return the shard files by number. Raise CannotVerify if there is no database."""
    try:
        found = [(name, _SHARD_FILE.fullmatch(name)) for name in os.listdir(directory)]
    except OSError as problem:
        raise CannotVerify(f"'{directory}' cannot be read: {problem.strerror}") from None
    files = {int(match[1]): directory / name for name, match in found if match}
    if not files:
        raise CannotVerify(f"there is no database in '{directory}'")
    return files


@contextmanager
def hold_offline(directory: Path) -> Iterator[bool]:
    """Yield whether no process has the directory open. If so, none can open it until the block ends."""
    try:
        descriptor = os.open(directory / LOCK_FILE, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        yield True
        return
    except OSError as problem:
        raise CannotVerify(f"'{directory / LOCK_FILE}' cannot be read: {problem.strerror}") from None
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except OSError:
            yield False
        else:
            yield True
    finally:
        os.close(descriptor)


def open_to_read(path: Path, configure: Configure, *, at_rest: bool, stop: Stop = never) -> apsw.Connection:
    """Open a read-only connection, whose statements raise Stopped once `stop` returns true.

    `at_rest` means that no other process has the file open or will open it. SQLite then creates no files beside it, unless
    there is a log to read.
    """
    log = log_of(path)
    alone = at_rest and not (log.exists() and log.stat().st_size)
    connection = connect(path, flags=apsw.SQLITE_OPEN_READONLY, options="mode=ro" + ("&immutable=1" if alone else ""))
    try:
        connection.config(apsw.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1)
        connection.set_busy_timeout(_BUSY_TIMEOUT_MS)
        connection.execute("PRAGMA query_only = ON")
        connection.execute("PRAGMA cell_size_check = ON")
        connection.execute("PRAGMA temp_store = FILE")
        connection.execute(f"PRAGMA cache_size = -{_CACHE_KIB}")
        register(connection, configure)
        connection.execute("SELECT 1 FROM sqlite_schema").fetchall()
        if stop is not never:
            connection.set_progress_handler(partial(_check_stop, stop), _STEPS_PER_CHECK)
        return connection
    except BaseException:
        connection.close(True)
        raise


def _check_stop(stop: Stop) -> bool:
    if stop():
        raise Stopped
    return False


def register(connection: apsw.Connection, configure: Configure) -> None:
    """Register the functions and collations that definitions may use: those of `configure` and the engine's own."""
    guard = Guard()
    connection.create_scalar_function("fauna_tick", guard.tick, 0)
    configure(connection)
