"""Backup errors."""

from __future__ import annotations

from fauna.errors import FaunaError


class BackupError(FaunaError):
    """A refused or failed backup operation. The message says why and what was expected; nothing has been changed."""


class Damaged(BackupError):
    """A backup file that differs from what was written. The message names the file."""


class Busy(BackupError):
    """A refusal because another process is writing to the backup directory."""


class Stopped(BackupError):
    """A cancellation requested by the user."""


class CannotWrite(BackupError):
    """A failure of the disk or bucket that is to receive the backup."""


class Missing(Damaged):
    """A listed file that the backup does not have."""


class NoBackup(BackupError):
    """A directory or bucket that was read, and has no manifest."""
