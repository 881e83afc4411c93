"""CALL fauna.backup, backup_status, backup_stop and archive_status.  Paths refer to the server's disk."""

from __future__ import annotations

from dataclasses import fields
from pathlib import Path
from typing import TYPE_CHECKING, Final

from fauna.backup.errors import BackupError
from fauna.backup.runner import Progress, secret_of
from fauna.errors import error
from fauna.result import Result
from fauna.sqltypes import BIGINT_TYPE, Kind, ResultColumn, SqlType, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_TYPES: Final[dict[str, SqlType]] = {"str": varchar(1024), "int": BIGINT_TYPE, "float": SqlType(Kind.DOUBLE, 22, 31)}
STATUS_COLUMNS: Final = tuple([ResultColumn(each.name, _TYPES[str(each.type)], False) for each in fields(Progress)])


def start(session: State, target: str, full: int | None, passphrase_file: str | None, key_file: str | None) -> Result:
    """Start adding to the backup in directory `target`; a nonzero `full` copies the files again.  Raise error 1105 on failure."""
    settings = session.instance.settings
    try:
        secret = secret_of(passphrase_file or "", key_file or "", settings.backup_passphrase, settings.backup_key_file)
        session.instance.backups.start(Path(target), secret, full=bool(full))
    except BackupError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    return status(session)


def status(session: State) -> Result:
    """Return the progress of the most recently requested backup."""
    return _row(session, session.instance.backups.progress())


def archive_status(session: State) -> Result:
    """Return the progress of the server's automatic backup."""
    return _row(session, session.instance.backups.archive_progress())


def _row(session: State, progress: Progress) -> Result:
    row = tuple([getattr(progress, column.name) for column in STATUS_COLUMNS])
    return Result(STATUS_COLUMNS, iter([row]), status=session.status, ready=True)


def stop(session: State) -> Result:
    session.instance.backups.stop()
    return status(session)
