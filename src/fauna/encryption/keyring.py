"""The keyring: the keys of the data directories that this process has open.

Code that opens or writes a file looks up the key by the file's path, so callers that only name files need not know about
encryption.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from fauna.directories import sync_directory, write_private
from fauna.encryption import directory_key, rekeyed
from fauna.encryption.directory_key import DirectoryKey
from fauna.encryption.key_source import KeySource
from fauna.errors import StartError

HOW_TO_GIVE: Final = "give its key: --encrypt-key-file FILE, --encrypt-key-command COMMAND, or FAUNADB_ENCRYPT_KEY"
_keys: dict[str, DirectoryKey] = {}
_with_secrets: Final[set[Path]] = set()


def key_of(file: Path | str) -> DirectoryKey | None:
    """Return the key of the directory that contains `file`, or None if it is not encrypted."""
    return _keys.get(os.path.realpath(os.path.dirname(file))) if _keys else None


def encrypts_temporary_files() -> bool:
    """Return whether temporary files must be encrypted, because this process has an encrypted directory or columns open."""
    return bool(_keys or _with_secrets)


def register_encrypted_columns(directory: Path) -> None:
    """Record that this process decrypts columns of this database, so their values may reach temporary files."""
    _with_secrets.add(directory)


def unregister_encrypted_columns(directory: Path) -> None:
    """Record that this database is closed."""
    _with_secrets.discard(directory)


def unlock(directory: Path, source: KeySource) -> None:
    """Load the key of a directory that this process holds exclusively. A new directory becomes encrypted if a key is given.

    Raise StartError, changing nothing, if the key is missing or wrong, or is given for an unencrypted directory.
    """
    rekeyed.finish(directory)
    if (directory / directory_key.FILE).exists() or not source:
        unlock_to_read(directory, source)
        return
    if any(directory.glob("*.db")):
        raise _not_encrypted(directory)
    refuse_key_inside_directory(directory, source)
    key, document = directory_key.new_key(source.read())
    write_private(directory / directory_key.FILE, document)
    sync_directory(directory)  # before anything is encrypted with it
    _keys[os.path.realpath(directory)] = key


def refuse_key_inside_directory(directory: Path, source: KeySource) -> None:
    """Raise StartError if the key file is inside the directory that it protects, where stealing one would yield both."""
    if source.file and Path(source.file).expanduser().resolve().is_relative_to(directory.resolve()):
        raise StartError(f"key file '{source.file}' is in the data directory", "keep it elsewhere, preferably on another disk")


def unlock_to_read(directory: Path, source: KeySource) -> None:
    """Load the key of a directory for read-only use; other processes may have it open."""
    name = os.path.realpath(directory)
    _keys.pop(name, None)
    if (key := read(directory, source)) is not None:
        _keys[name] = key


def read(directory: Path, source: KeySource) -> DirectoryKey | None:
    """Return a directory's key, or None if it is not encrypted. Raise StartError as `unlock` does."""
    if rekeyed.is_rekey_interrupted(directory):
        raise StartError(
            f"a key change of '{directory}' was interrupted", "start a server on the directory once to complete the change"
        )
    if not (directory / directory_key.FILE).exists():
        if source:
            raise _not_encrypted(directory)
        return None
    if not source:
        raise StartError(f"'{directory}' is encrypted", HOW_TO_GIVE)
    return directory_key.read_key(directory, source.read())


def use(directory: Path, key: DirectoryKey) -> None:
    """Register the key of a directory that is being created."""
    _keys[os.path.realpath(directory)] = key


def forget(directory: Path) -> None:
    """Drop the key of a directory that is closed or about to be moved."""
    _keys.pop(os.path.realpath(directory), None)


def _not_encrypted(directory: Path) -> StartError:
    return StartError(
        f"a key was given, but '{directory}' is not encrypted",
        f"omit the key, or encrypt the directory first: faunadb encrypt --data {directory}",
    )


@contextmanager
def scratch_directory(prefix: str, within: Path | None = None) -> Iterator[Path]:
    """Yield a temporary directory whose databases are encrypted with a random key that is never stored."""
    import tempfile

    with tempfile.TemporaryDirectory(prefix=prefix, dir=within) as name:
        place = os.path.realpath(name)
        _keys[place] = DirectoryKey(os.urandom(32), b"")
        try:
            yield Path(name)
        finally:
            _keys.pop(place, None)


def hand_over() -> dict[str, DirectoryKey]:
    """Return all keys, to be sent to a child process through a pipe."""
    return dict(_keys)


def take_over(keys: dict[str, DirectoryKey]) -> None:
    """Register the keys that `hand_over` returned."""
    _keys.update(keys)
