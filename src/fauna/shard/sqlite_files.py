"""What whoever writes a file of SQLite's has to see to, be it a shard's or a small one of its own."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final
from urllib.parse import quote

import apsw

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
"""AEGIS-256, authenticated.  Measured: the only one of SQLite3 Multiple Ciphers' that costs a read from disk next to nothing."""
_VFS: Final = "multipleciphers-unix"


def connect(path: Path | str, *, flags: int = WRITING, options: str = "", statements: int = 100) -> apsw.Connection:
    """A connection to a file of SQLite's, with the key of the directory that it is in, if that is encrypted.

    options: of a URI, as `mode=ro`; statements: so many are kept prepared."""
    name = f"file:{quote(str(path))}?{options}" if options else str(path)
    flags |= apsw.SQLITE_OPEN_URI
    if sealed_images.is_image(path):
        image = apsw.Connection(name, flags=flags, vfs=sealed_images.vfs(), statementcachesize=statements)
        image.execute("PRAGMA locking_mode = EXCLUSIVE")  # or it could not have a log, which the shard's file has
        return image
    if flags & apsw.SQLITE_OPEN_CREATE and not options:
        _keep_from_others(path)
    connection = apsw.Connection(name, flags=flags, statementcachesize=statements)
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
    """A new file is its owner's alone, and so are the logs that SQLite makes beside it; by itself it lets everybody read them."""
    with suppress(OSError):  # it is there, or cannot be made, of which SQLite tells
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600))


def uri_to_make(path: Path) -> str:
    """As VACUUM INTO takes it: a new file, with the key of its directory, or an image, if `path` is one."""
    name = f"file:{quote(str(path))}?"
    if sealed_images.is_image(path):
        return f"{name}vfs={sealed_images.vfs()}&key="
    _keep_from_others(path)
    key = keyring.key_of(path)
    return f"{name}vfs={_VFS}&" + (f"cipher={_CIPHER}&key={key.of_databases}" if key is not None else "key=")


def connect_to_scratch() -> apsw.Connection:
    """A connection without a file, whose TEMP tables and sorts are in memory as far as its cache goes, and then in files without
    a name."""
    connection = apsw.Connection("", flags=WRITING | apsw.SQLITE_OPEN_URI)
    spill_to_files(connection)
    return connection


def spill_to_files(connection: apsw.Connection) -> None:
    """Have what a connection sorts go to files when it is long, which are encrypted when `keyring.is_sealing`.  It must take
    URIs."""
    if keyring.is_sealing():
        # SQLite encrypts its temporary files when one of the databases of a connection is: this one, which is empty.  It cannot
        # change, so that no transaction has to lock it.
        connection.execute(f"PRAGMA cipher = {_CIPHER}")
        connection.execute("ATTACH 'file:/dev/null?immutable=1' AS fauna_sealed KEY ?", (f"raw:{os.urandom(32).hex()}",))
    connection.execute("PRAGMA temp_store = FILE")


@contextmanager
def engine_transaction(connection: apsw.Connection) -> Iterator[None]:
    """All or nothing of what is done inside, and other threads are not kept waiting.

    apsw's own `with connection` has the interpreter to itself while the COMMIT writes and syncs: a third of a second for 30 MB,
    in which nobody is answered.  A COMMIT that is executed has not."""
    connection.execute("BEGIN")
    try:
        yield
        connection.execute("COMMIT")
    except BaseException:
        if connection.in_transaction:
            connection.execute("ROLLBACK")
        raise
