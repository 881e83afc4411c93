"""Atomic replacement of a directory's files by copies that were rewritten with another key.

    rekeying/   the new files while they are being written; the originals are unchanged. Recovery removes it
    rekeyed/    the same directory, renamed once all files are synced; this rename is the commit point. Recovery moves the
                files into place, which needs no key, before anything is opened

A `PLAIN` marker among the files means that the directory is no longer encrypted.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from fauna.directories import remove_database, sync_directory
from fauna.encryption import directory_key

UNFINISHED: Final = "rekeying"
FINISHED: Final = "rekeyed"
PLAIN: Final = "PLAIN"


def begin(directory: Path) -> Path:
    """Create and return the directory for the new files, which are written there under their final names."""
    import shutil

    place = directory / UNFINISHED
    shutil.rmtree(place, ignore_errors=True)
    place.mkdir(mode=0o700)
    return place


def commit(directory: Path) -> None:
    """Commit the synced files in `rekeying`, so that they replace the originals even after a crash."""
    sync_directory(directory / UNFINISHED)
    os.rename(directory / UNFINISHED, directory / FINISHED)
    sync_directory(directory)
    finish(directory)


def is_rekey_interrupted(directory: Path) -> bool:
    """Return whether committed files have yet to be moved into place."""
    return (directory / FINISHED).exists()


def finish(directory: Path) -> None:
    """Complete or roll back an interrupted key change. The caller must hold the directory exclusively."""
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
        import shutil

        shutil.rmtree(place)
    if (directory / UNFINISHED).exists():
        import shutil

        shutil.rmtree(directory / UNFINISHED, ignore_errors=True)
