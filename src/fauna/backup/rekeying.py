"""Offline key rotation: rewriting a data directory's files to add, change or remove its encryption key.

After a crash or a full disk the directory still opens: with the old key until all files are written, and with the new key
from then on. Nothing is derived from the old key, so it cannot decrypt new data even with an old copy of `encryption.json`.

Every file exists twice until the end. Unencrypted files are deleted, but not wiped from the disk.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

import apsw
from cryptography.hazmat.primitives import serialization

from fauna.backup.repair import KEPT_SUFFIX
from fauna.directories import write_private
from fauna.encryption import directory_key, keyring, private_keys, rekeyed
from fauna.encryption.directory_key import DirectoryKey
from fauna.encryption.key_source import KeySource
from fauna.errors import StartError
from fauna.execute.engine import apply_commit_log, configure, open_directory
from fauna.operating_system import sync_file
from fauna.shard.sqlite.copying import rewrite_file
from fauna.shard.sqlite_files import connect
from fauna.verification.files import register

ProgressCallback = Callable[[float, str], None]
"""A callback that receives the progress, from 0 to 1, and the name of what is being written. It may raise."""
_LEFT_BY_OTHERS: Final = ("backup-copy-*", "follower-copy-*", "*.copying", "*.image", "*.new", "*repaired-*.db*")
_ROOM_BYTES: Final = 64 << 20


def rekey(data: Path, now: KeySource, new: KeySource, on_progress: ProgressCallback) -> int:
    """Change the directory's key from `now` to `new`, which may be none, and return the number of files written.

    Raise StartError, leaving the directory unchanged, if it cannot be opened, lacks space or the disk fails.
    """
    if not (data / "shard-0.db").exists() and not rekeyed.is_rekey_interrupted(data):
        raise StartError(f"'{data}' is not a data directory: it has no shard-0.db")
    keyring.refuse_key_inside_directory(data, new)
    given = new.read() if new else b""
    directory = open_directory(data, now)
    try:
        _remove_left(data)
        apply_commit_log(directory)  # it has the old key
        _must_have_room(data)
        return _write_all(data, given, on_progress)
    except apsw.Error as failed:
        raise StartError(f"cannot rewrite a file: {failed}", "the directory is unchanged") from None
    except OSError as failed:
        raise StartError(f"cannot write to '{data}': {failed.strerror}", "the directory is unchanged") from None
    finally:
        keyring.forget(data / rekeyed.UNFINISHED)
        shutil.rmtree(data / rekeyed.UNFINISHED, ignore_errors=True)
        directory.close()


def _remove_left(data: Path) -> None:
    """Remove the copies that a killed process left. No server has the directory open."""
    for kept in data.glob(f"*{KEPT_SUFFIX}"):
        raise StartError(f"'{kept}', which faunadb repair has kept, would not get the new key", "delete it, or move it away")
    for pattern in _LEFT_BY_OTHERS:
        for path in data.glob(pattern):
            path.unlink(missing_ok=True)


def _must_have_room(data: Path) -> None:
    needed = sum(path.stat().st_size for path in data.iterdir() if path.is_file()) + _ROOM_BYTES
    free = shutil.disk_usage(data).free
    if free < needed:
        raise StartError(
            f"'{data}' has {free >> 20:,} MiB free, but {needed >> 20:,} MiB are needed",
            "changing the key needs space for a second copy of every file",
        )


def _write_all(data: Path, given: bytes, on_progress: ProgressCallback) -> int:
    place = rekeyed.begin(data)
    key: DirectoryKey | None = None
    if given:
        key, document = directory_key.new_key(given)
        write_private(place / directory_key.FILE, document)
        keyring.use(place, key)
    else:
        write_private(place / rekeyed.PLAIN, b"")
    databases = sorted(data.glob("*.db"))
    total = sum(map(_size, databases)) or 1
    done = 0
    for path in databases:
        size = _size(path)

        def report(written: int, of: int, done: int = done, size: int = size, name: str = path.name) -> None:
            on_progress((done + size * written / max(of, 1)) / total, name)

        _write_database(path, place / path.name, report)
        done += size
    keys = list(_private_keys(data))
    for path in keys:
        loaded = serialization.load_pem_private_key(path.read_bytes(), private_keys.password_of(path))
        write_private(place / path.name, private_keys.encoded(loaded, key))
    rekeyed.commit(data)
    return len(databases) + len(keys)


def _size(path: Path) -> int:
    log = Path(f"{path}-wal")
    return path.stat().st_size + (log.stat().st_size if log.exists() else 0)


def _write_database(path: Path, new: Path, on_progress: Callable[[int, int], None]) -> None:
    with closing(connect(path, flags=apsw.SQLITE_OPEN_READWRITE)) as connection:
        register(connection, configure)
        connection.execute("PRAGMA temp_store = FILE")
        rewrite_file(connection, new, on_progress)
    with closing(connect(new)) as connection:
        connection.execute("PRAGMA journal_mode = WAL")  # as before, so that the first reader does not block writers
    descriptor = os.open(new, os.O_RDWR | os.O_CLOEXEC)
    try:
        os.fchmod(descriptor, path.stat().st_mode & 0o777)
        sync_file(descriptor)
    finally:
        os.close(descriptor)


def _private_keys(data: Path) -> Iterator[Path]:
    for path in sorted(data.glob("*.pem")):
        if b"PRIVATE KEY-----" in path.read_bytes():
            yield path
