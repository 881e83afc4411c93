"""The Unix sockets in a data directory."""

from __future__ import annotations

import atexit
import contextlib
import os
import socket
import weakref
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Final

from fauna.directories import LOCK_FILE

_PATH_BYTES_MAX: Final = 103  # of a socket's address, on macOS; Linux allows 107
_BACKLOG: Final = 1024
_open: Final[weakref.WeakSet[socket.socket]] = weakref.WeakSet()


def not_inherited(sock: socket.socket) -> socket.socket:
    """Have a forked child close its copy of the socket, which would hide this process's end from the peer."""
    _open.add(sock)
    return sock


def _close_in_child() -> None:
    for sock in list(_open):
        sock.close()


os.register_at_fork(after_in_child=_close_in_child)


@contextlib.contextmanager
def address_of(path: Path) -> Iterator[str]:
    """Yield an address of the socket `path`: the path itself or, if that is too long, one through a temporary link."""
    if len(os.fsencode(path)) <= _PATH_BYTES_MAX:
        yield str(path)
        return
    import tempfile

    short = tempfile.mkdtemp(prefix="faunadb-", dir="/tmp")  # TMPDIR may be too long itself
    with contextlib.ExitStack() as undo:
        undo.callback(os.rmdir, short)
        os.symlink(path.parent.absolute(), f"{short}/data")
        undo.callback(os.unlink, f"{short}/data")
        yield f"{short}/data/{path.name}"


@cache
def lasting_address_of(path: Path) -> str:
    """Return an address of the socket `path` that is valid until this process exits."""
    kept, pid = contextlib.ExitStack(), os.getpid()

    @atexit.register
    def remove() -> None:
        if os.getpid() == pid:
            kept.close()

    return kept.enter_context(address_of(path))


def listen(path: Path) -> socket.socket:
    """Listen in a directory that this process owns, for the users who may write to its lock file."""
    lock = (path.parent / LOCK_FILE).stat()
    writers = lock.st_mode & 0o222
    path.unlink(missing_ok=True)
    with contextlib.ExitStack() as undo, address_of(path) as address:
        sock = undo.enter_context(not_inherited(socket.socket(socket.AF_UNIX)))
        sock.bind(address)
        os.chmod(path, writers | writers << 1)  # before `listen`, so nobody connects earlier
        for user in (-1, lock.st_uid):
            with contextlib.suppress(PermissionError):
                os.chown(path, user, lock.st_gid, follow_symlinks=False)
        sock.listen(_BACKLOG)
        sock.setblocking(False)
        undo.pop_all()
    return sock


def connect(path: Path) -> socket.socket | None:
    """Connect without waiting. Return None if nobody listens, or if the listener's queue is full."""
    sock = not_inherited(socket.socket(socket.AF_UNIX))
    try:
        sock.setblocking(False)
        with address_of(path) as address:
            sock.connect(address)
    except FileNotFoundError, ConnectionError, BlockingIOError, NotADirectoryError:
        sock.close()
        return None
    except BaseException:
        sock.close()
        raise
    return sock
