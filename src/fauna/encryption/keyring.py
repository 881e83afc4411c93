"""The keys of the data directories that this process has open.

Whoever opens or writes a file asks here with its path alone.  So whoever names files need not know that there is encryption.
"""

from __future__ import annotations

import os
import tempfile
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
    """What a file is encrypted with, going by the directory that it is in; None: nothing."""
    return _keys.get(os.path.realpath(os.path.dirname(file))) if _keys else None


def is_sealing() -> bool:
    """Whether what this process puts aside on disk is to be encrypted: a directory that it has opened is, or columns are."""
    return bool(_keys or _with_secrets)


def have_secrets(directory: Path) -> None:
    """This process decrypts columns of a database there, whose values may be among what it puts aside."""
    _with_secrets.add(directory)


def have_no_secrets(directory: Path) -> None:
    """That database is closed."""
    _with_secrets.discard(directory)


def unlock(directory: Path, source: KeySource) -> None:
    """Have the key of a directory, which is this process's alone; a new one is encrypted from now on when a key is given.

    StartError, with nothing changed, when the key is missing, wrong, or given for a directory that is not encrypted."""
    rekeyed.finish(directory)
    if (directory / directory_key.FILE).exists() or not source:
        unlock_to_read(directory, source)
        return
    if any(directory.glob("*.db")):
        raise _not_encrypted(directory)
    must_be_apart(directory, source)
    key, document = directory_key.new_key(source.read())
    write_private(directory / directory_key.FILE, document)
    sync_directory(directory)  # before anything is encrypted with it
    _keys[os.path.realpath(directory)] = key


def must_be_apart(directory: Path, source: KeySource) -> None:
    """StartError when a key file is in the directory that it is to lock: who has one has the other."""
    if source.file and Path(source.file).expanduser().resolve().is_relative_to(directory.resolve()):
        raise StartError(f"key file '{source.file}' is in the data directory", "keep it elsewhere, best on another disk")


def unlock_to_read(directory: Path, source: KeySource) -> None:
    """The same for who changes nothing in a directory, which others may have open."""
    name = os.path.realpath(directory)
    _keys.pop(name, None)
    if rekeyed.is_cut_short(directory):
        raise StartError(f"a change of the key of '{directory}' was cut short", "start a server on it once, which completes it")
    if not (directory / directory_key.FILE).exists():
        if source:
            raise _not_encrypted(directory)
        return
    if not source:
        raise StartError(f"'{directory}' is encrypted", HOW_TO_GIVE)
    _keys[name] = directory_key.read_key(directory, source.read())


def use(directory: Path, key: DirectoryKey) -> None:
    """For a directory that is being made."""
    _keys[os.path.realpath(directory)] = key


def forget(directory: Path) -> None:
    """The directory is closed, or about to go elsewhere."""
    _keys.pop(os.path.realpath(directory), None)


def _not_encrypted(directory: Path) -> StartError:
    return StartError(
        f"a key was given, and '{directory}' is not encrypted",
        f"leave the key out, or encrypt what is there: faunadb encrypt --data {directory}",
    )


@contextmanager
def scratch_directory(prefix: str, within: Path | None = None) -> Iterator[Path]:
    """A temporary directory whose databases are encrypted with a key that nobody else has and nothing keeps."""
    with tempfile.TemporaryDirectory(prefix=prefix, dir=within) as name:
        place = os.path.realpath(name)
        _keys[place] = DirectoryKey(os.urandom(32), b"")
        try:
            yield Path(name)
        finally:
            _keys.pop(place, None)


def hand_over() -> dict[str, DirectoryKey]:
    """All keys, for a process that this one has started, by a pipe."""
    return dict(_keys)


def take_over(keys: dict[str, DirectoryKey]) -> None:
    """What `hand_over` gave."""
    _keys.update(keys)
