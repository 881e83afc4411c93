"""Files that were written anew with another key, and how they take the place of those before, at one moment.

    rekeying/   they are being written; those in use are as they were.  Who finds it there removes it
    rekeyed/    all are written and synced: from this rename on they are the directory's.  Who finds it there moves them to their
                places, which needs no key, before anything is opened

`PLAIN` among them says that the directory is not encrypted any more.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import Final

from fauna.directories import remove_database, sync_directory
from fauna.encryption import directory_key

UNFINISHED: Final = "rekeying"
FINISHED: Final = "rekeyed"
PLAIN: Final = "PLAIN"


def begin(directory: Path) -> Path:
    """Where the new files go, each under the name that it is to have."""
    place = directory / UNFINISHED
    shutil.rmtree(place, ignore_errors=True)
    place.mkdir(mode=0o700)
    return place


def commit(directory: Path) -> None:
    """What is in `rekeying`, on disk, is the directory's from now on, whatever happens."""
    sync_directory(directory / UNFINISHED)
    os.rename(directory / UNFINISHED, directory / FINISHED)
    sync_directory(directory)
    finish(directory)


def is_cut_short(directory: Path) -> bool:
    """Whether files are waiting to be moved to their places."""
    return (directory / FINISHED).exists()


def finish(directory: Path) -> None:
    """Complete what a process that was killed has left, or take it back.  The directory is this process's alone."""
    place = directory / FINISHED
    if place.exists():
        for new in sorted(place.iterdir()):
            if new.name != PLAIN:
                if new.suffix == ".db":
                    remove_database(directory / new.name)
                os.replace(new, directory / new.name)
        sync_directory(directory)
        if (place / PLAIN).exists():
            (directory / directory_key.FILE).unlink(missing_ok=True)
            sync_directory(directory)
        shutil.rmtree(place)
    shutil.rmtree(directory / UNFINISHED, ignore_errors=True)
