"""CALL fauna.backup, backup_status, backup_stop, backup_runs and archive_status.  Paths refer to the server's disk."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import fields
from pathlib import Path
from typing import TYPE_CHECKING, Final

from fauna.backup import manifest
from fauna.backup.create import directory_secret
from fauna.backup.errors import BackupError
from fauna.backup.risks import backup_warnings
from fauna.backup.runner import Progress
from fauna.backup.secrets import Secret, secret_of
from fauna.clock import shown
from fauna.errors import error
from fauna.result import Result
from fauna.sqltypes import BIGINT_TYPE, Kind, ResultColumn, SqlType, datetime_type, varchar

if TYPE_CHECKING:
    from fauna.backup.cluster.manifest import File
    from fauna.session.state import State

    _Run = tuple[int, str, int, int, Sequence[manifest.Element | File]]

_TYPES: Final[dict[str, SqlType]] = {"str": varchar(1024), "int": BIGINT_TYPE, "float": SqlType(Kind.DOUBLE, 22, 31)}
STATUS_COLUMNS: Final = tuple([ResultColumn(each.name, _TYPES[str(each.type)], False) for each in fields(Progress)])
_RUN_COLUMNS: Final = (
    ResultColumn("number", BIGINT_TYPE, False),
    ResultColumn("kind", varchar(7), False),
    ResultColumn("since", datetime_type(6), False),  # UTC
    ResultColumn("until", datetime_type(6), False),
    ResultColumn("bytes", BIGINT_TYPE, False),
    ResultColumn("problem", varchar(1024), False),
)


def start(session: State, target: str, full: int | None, passphrase_file: str | None, key_file: str | None) -> Result:
    """Start adding to the backup in directory `target`; a nonzero `full` copies the files again.  Raise error 1105 on failure."""
    settings = session.instance.settings
    try:
        secret = secret_of(passphrase_file or "", key_file or "", settings.backup_passphrase, settings.backup_key_file)
        session.instance.backups.start(Path(target), secret, full=bool(full))
    except BackupError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    result = status(session)
    for warning in backup_warnings(Path(target), settings.data if session.instance.node is None else None):
        session.diagnostics.context.warn("UNKNOWN_ERROR", warning)
    result.warnings = session.diagnostics.context.warnings_count
    return result


def status(session: State) -> Result:
    """Return the progress of the most recently requested backup."""
    return _row(session, session.instance.backups.progress())


def archive_status(session: State) -> Result:
    """Return the progress of the server's automatic backup."""
    return _row(session, session.instance.backups.archive_progress())


def runs(session: State, target: str) -> Result:
    """List the runs of the backup in directory `target`, each with the span of time that it adds.  Files are not read."""
    settings, directory = session.instance.settings, Path(target)
    try:
        if not directory.is_absolute():
            raise BackupError(f"'{target}' is relative: give an absolute path on the server's disk, beginning with /")
        secret = secret_of("", "", settings.backup_passphrase, settings.backup_key_file)
        secret = secret or directory_secret(session.instance.storage.directory.path)
        found = (_runs_of_server if session.instance.node is None else _runs_of_cluster)(directory, secret)
    except (BackupError, ValueError) as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    rows = [
        (number, kind, shown(since_us), shown(until_us), sum([each.size for each in files]), _missing(directory, files))
        for number, kind, since_us, until_us, files in found
    ]
    return Result(_RUN_COLUMNS, iter(rows), status=session.status, ready=True)


def _runs_of_server(directory: Path, secret: Secret | None) -> Sequence[_Run]:
    found, _ = manifest.read(directory, secret)
    starts = [found.oldest_us, *[each.at_us for each in found.taken]]
    return [(run.number, run.kind, start, run.at_us, run.elements) for start, run in zip(starts, found.taken, strict=False)]


def _runs_of_cluster(directory: Path, secret: Secret | None) -> Sequence[_Run]:
    from fauna.backup.cluster.manifest import read  # a standalone server does not load the cluster's modules
    from fauna.backup.cluster.periods import periods

    return periods(read(directory, secret)[0])


def _missing(directory: Path, files: Sequence[manifest.Element | File]) -> str:
    for each in files:
        try:
            if (directory / each.file).stat().st_size != each.size:
                return f"{each.file} has the wrong size"
        except OSError as failed:
            return f"{each.file}: {failed.strerror}"
    return ""


def _row(session: State, progress: Progress) -> Result:
    row = tuple([getattr(progress, column.name) for column in STATUS_COLUMNS])
    return Result(STATUS_COLUMNS, iter([row]), status=session.status, ready=True)


def stop(session: State) -> Result:
    session.instance.backups.stop()
    return status(session)
