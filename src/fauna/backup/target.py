"""The store that holds a backup: opening it, naming new files in it, and reporting its failures."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from fauna.access.secrets import shredded_keys
from fauna.backup.errors import BackupError, Busy, CannotWrite
from fauna.directories import LOCK_FILE
from fauna.stores.bucket_url import BadLocation
from fauna.stores.location import Location, store_at
from fauna.stores.store import Store

MANIFEST: Final = "manifest.json"
_NUMBERED: Final = re.compile(
    r"(full|blocks|row-keys|runs|changes|ledger|history)-(\d+)(?:-shard-\d+)?(-[0-9a-f]{8})?(?:(?:/[^/]+)?\.fbk(?:\.tmp)?)?"
)


def store_of(location: Location) -> Store:
    """Return the store at a path or URL; raise BackupError if there can be none."""
    try:
        return store_at(location)
    except BadLocation as problem:
        raise BackupError(str(problem)) from None


def new_tag() -> str:
    """Return an ending for a file's name that no other writer chooses. Files that are written without a lock need one."""
    return f"-{os.urandom(4).hex()}"


def kind_and_number(name: str) -> tuple[str, int] | None:
    """Return how the name of a backup's file or subdirectory begins, or None for any other name."""
    return (found[1], int(found[2])) if (found := _NUMBERED.fullmatch(name)) else None


def is_tagged(name: str) -> bool:
    return (found := _NUMBERED.fullmatch(name)) is not None and found[3] is not None


@contextlib.contextmanager
def reading(shown: object) -> Iterator[None]:
    """Report an OSError as a failure to read the named file or store."""
    try:
        yield
    except OSError as failed:
        raise BackupError(f"cannot read '{shown}': {failed.strerror}") from None


@contextlib.contextmanager
def writing(store: Store) -> Iterator[None]:
    """Report an OSError as a failure to add to the backup."""
    try:
        yield
    except OSError as failed:
        raise CannotWrite(f"cannot write to '{store}': {failed.strerror}; the earlier runs are intact") from None


@contextlib.contextmanager
def locked(store: Store) -> Iterator[None]:
    """Lock a directory, creating it if needed. In a bucket, only the conditional write of the manifest excludes others."""
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(store.locked())
        except BlockingIOError:
            raise Busy(f"another process is writing to '{store}'; wait until it has finished") from None
        except OSError as failed:
            raise BackupError(f"cannot write to '{store}': {failed.strerror}") from None
        yield


def must_be_outside(store: Store, data: Path) -> None:
    if store.directory is not None and store.directory.resolve().is_relative_to(data.resolve()):
        raise BackupError(f"'{store}' is in the data directory: put the backup elsewhere, preferably on another disk")


def must_be_free(store: Store) -> None:
    """Raise BackupError unless a new backup can begin in the store. Files of an interrupted first run may be there."""
    with writing(store):
        ours = (LOCK_FILE, MANIFEST, shredded_keys.FILE)
        if others := [name for name in store.entries() if not name.startswith(ours) and kind_and_number(name) is None]:
            raise BackupError(
                f"the destination '{store}' contains '{min(others)}' and is not a backup: use an empty or a new directory"
            )
        store.must_refuse_stale_writes()
