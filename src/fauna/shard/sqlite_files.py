"""Helpers for opening and writing any SQLite file, whether a shard or a small auxiliary file."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final
from urllib.parse import quote

import apsw

from fauna.directories.displacement import must_be_in_place
from fauna.encryption import keyring
from fauna.shard import sealed_images

NO_SPACE: Final = frozenset({
    apsw.SQLITE_IOERR_WRITE, apsw.SQLITE_IOERR_FSYNC, apsw.SQLITE_IOERR_TRUNCATE, apsw.SQLITE_IOERR_SHMSIZE,
    apsw.SQLITE_IOERR_DIR_FSYNC,
})  # fmt: skip
"""Extended codes of errors that also mean a full disk, or one that does not take what is written: ENOSPC is SQLITE_FULL, EFBIG
and EIO are I/O errors."""
WRITING: Final = apsw.SQLITE_OPEN_READWRITE | apsw.SQLITE_OPEN_CREATE
_CIPHER: Final = "aegis"
"""The cipher: authenticated AEGIS-256. Measured: no other in SQLite3 Multiple Ciphers adds almost nothing to a disk read."""
_VFS: Final = "multipleciphers-unix"


def connect(path: Path | str, *, flags: int = WRITING, options: str = "", statements: int = 100) -> apsw.Connection:
    """Open a SQLite file, with the key of its directory if that is encrypted.

    `options` are URI parameters such as `mode=ro`; `statements` is the size of the statement cache.
    """
    must_be_in_place(path)
    name = f"file:{quote(str(path))}?{options}" if options else str(path)
    flags |= apsw.SQLITE_OPEN_URI
    if sealed_images.is_image(path):
        image = apsw.Connection(name, flags=flags, vfs=sealed_images.vfs(), statementcachesize=statements)
        image.execute("PRAGMA locking_mode = EXCLUSIVE")  # required for WAL mode, which shard files use
        return image
    if flags & apsw.SQLITE_OPEN_CREATE and not options:
        _keep_from_others(path)
    return _with_key(apsw.Connection(name, flags=flags, statementcachesize=statements), path)


def connect_to_view(path: Path, vfs: str, *, statements: int) -> apsw.Connection:
    """Open a private view of a file in WAL mode. `vfs` is that of `native/private_view.c`."""
    must_be_in_place(path)
    if _VFS in apsw.vfs_names():
        vfs = _VFS.replace("unix", vfs)  # the cipher wraps any VFS under this name
    name, flags = f"file:{quote(str(path))}?private_view=1", apsw.SQLITE_OPEN_READWRITE | apsw.SQLITE_OPEN_URI
    return _with_key(apsw.Connection(name, flags=flags, vfs=vfs, statementcachesize=statements), path)


def _with_key(connection: apsw.Connection, path: Path | str) -> apsw.Connection:
    key = keyring.key_of(path)
    if key is not None:
        try:
            connection.execute(f"PRAGMA cipher = {_CIPHER}")
            connection.execute(f"PRAGMA key = '{key.of_databases}'")
        except BaseException:
            connection.close(True)
            raise
    return connection


def _keep_from_others(path: Path | str) -> None:
    """Create a new file with owner-only access, which its logs inherit. SQLite's default is world-readable."""
    with suppress(OSError):  # the file exists, or SQLite reports why it cannot be created
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600))


def uri_to_make(path: Path) -> str:
    """Return the URI for VACUUM INTO: a new file with its directory's key, or an image if `path` is one."""
    name = f"file:{quote(str(path))}?"
    if sealed_images.is_image(path):
        return f"{name}vfs={sealed_images.vfs()}&key="
    _keep_from_others(path)
    key = keyring.key_of(path)
    return f"{name}vfs={_VFS}&" + (f"cipher={_CIPHER}&key={key.of_databases}" if key is not None else "key=")


def connect_to_scratch() -> apsw.Connection:
    """Open a connection without a file. Its TEMP tables and sorts spill from its cache into anonymous files."""
    connection = apsw.Connection("", flags=WRITING | apsw.SQLITE_OPEN_URI)
    spill_to_files(connection)
    return connection


def spill_to_files(connection: apsw.Connection) -> None:
    """Make large sorts spill to files, encrypted if `keyring.encrypts_temporary_files`. The connection must accept URIs."""
    if keyring.encrypts_temporary_files():
        # SQLite encrypts temporary files if any database of the connection is encrypted, so attach an empty one. It is
        # immutable, so that no transaction has to lock it.
        connection.execute(f"PRAGMA cipher = {_CIPHER}")
        connection.execute("ATTACH 'file:/dev/null?immutable=1' AS fauna_sealed KEY ?", (f"raw:{os.urandom(32).hex()}",))
    connection.execute("PRAGMA temp_store = FILE")


@contextmanager
def engine_transaction(connection: apsw.Connection) -> Iterator[None]:
    """Run the block in an engine transaction without blocking other threads.

    apsw's `with connection` holds the interpreter lock while COMMIT writes and syncs: a third of a second for 30 MB, in which
    no client is served. An executed COMMIT releases it.
    """
    connection.execute("BEGIN")
    try:
        yield
        connection.execute("COMMIT")
    except BaseException:
        if connection.in_transaction:
            connection.execute("ROLLBACK")
        raise
