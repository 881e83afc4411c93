"""Backup errors."""

from __future__ import annotations

import os
from pathlib import Path

from fauna.errors import FaunaError


class BackupError(FaunaError):
    """A refused or failed backup operation. The message says why and what was expected; nothing has been changed."""


class Damaged(BackupError):
    """A backup file that differs from what was written. The message names the file."""


class Stopped(BackupError):
    """A cancellation requested by the user."""


def must_not_be_mounted(target: Path) -> None:
    """Refuse a mount point as the target of a restore, which renames its directory at the end."""
    if os.path.ismount(target):
        raise BackupError(f"'{target}' is a mount point: restore into a new directory in it, and move that one's files up")
