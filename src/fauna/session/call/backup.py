"""CALL fauna.backup, backup_status, backup_stop, backup_runs, backup_periods and archive_status.  Paths are the server's."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import fields
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.access.privileges import RequiredPrivilege
from fauna.backup import manifest
from fauna.backup.create import directory_secret, must_be_of
from fauna.backup.errors import BackupError
from fauna.backup.restorable import INEXACT, Span, covers, restorable
from fauna.backup.risks import backup_warnings
from fauna.backup.runner import Progress, server_store
from fauna.backup.secrets import Secret, secret_of
from fauna.clock import shown
from fauna.errors import error
from fauna.result import Result
from fauna.session.privileges.check import must_hold
from fauna.sqltypes import BIGINT_TYPE, Kind, ResultColumn, SqlType, datetime_type, varchar
from fauna.stores.store import Store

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
        session.instance.backups.start(store := _store(session, target), secret, full=bool(full))
    except BackupError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    result = status(session)
    for warning in backup_warnings(store, settings.data if session.instance.node is None else None):
        session.diagnostics.context.warn("UNKNOWN_ERROR", warning)
    result.warnings = session.diagnostics.context.warnings_count
    return result


def status(session: State) -> Result:
    """Return the progress of the most recently requested backup."""
    return _row(session, session.instance.backups.progress())


def archive_status(session: State) -> Result:
    """Return the progress of the server's automatic backup."""
    return _row(session, session.instance.backups.archive_progress())


class _Listing(NamedTuple):
    """A backup's runs, its restorable periods, those that are exact for all tables, and the sizes of the files that are there."""

    runs: Sequence[_Run]
    restorable: Sequence[Span]
    exact: Sequence[Span]
    sizes: dict[str, int]


def runs(session: State, target: str) -> Result:
    """List the runs of the backup in directory `target`, each with the span of time that it adds.  Files are not read."""
    found = _listing(session, target)
    rows = []
    for number, kind, since_us, until_us, files in found.runs:
        problems = [manifest.problem_of_file(found.sizes, each.file, each.size) for each in files]
        first_us = since_us + 1 if since_us < until_us else since_us
        if not covers(found.restorable, first_us, until_us):
            problems.append("a part of this period cannot be restored; see CALL fauna.backup_periods")
        elif not covers(found.exact, first_us, until_us):
            problems.append(f"for a part of this period, {INEXACT}")
        size = sum([each.size for each in files])
        rows.append((number, kind, shown(since_us), shown(until_us), size, next(filter(None, problems), "")))
    return Result(_RUN_COLUMNS, iter(rows), status=session.status, ready=True)


def periods(session: State, target: str) -> Result:
    """List the periods that the backup in directory `target` can restore, oldest first.  Files are not read."""
    rows = [(shown(each.since_us), shown(each.until_us)) for each in _listing(session, target).restorable]
    return Result(_RUN_COLUMNS[2:4], iter(rows), status=session.status, ready=True)


def _store(session: State, target: str) -> Store:
    """Return the store that a client names. Choosing a bucket needs SUPER, because it sends data and credentials to any host."""
    store = server_store(target)
    if store.directory is None and target != session.instance.settings.archive_target:
        must_hold(session, (RequiredPrivilege("SUPER"),))
    return store


def _listing(session: State, target: str) -> _Listing:
    instance = session.instance
    try:
        directory = _store(session, target)
        secret = secret_of("", "", instance.settings.backup_passphrase, instance.settings.backup_key_file)
        secret = secret or directory_secret(instance.storage.directory.path)
        if instance.node is None:
            return _listing_of_server(directory, secret, instance.storage.database)
        return _listing_of_cluster(directory, secret, instance.node.cluster_id())
    except (BackupError, ValueError) as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None


def _listing_of_server(directory: Store, secret: Secret | None, database: str) -> _Listing:
    found, _ = manifest.read(directory, secret)
    must_be_of(database, found, directory)
    starts = [found.oldest_us, *[each.at_us for each in found.taken]]
    listed = [(run.number, run.kind, start, run.at_us, run.elements) for start, run in zip(starts, found.taken, strict=False)]
    sizes = manifest.sizes_in(directory)
    spans = [restorable(found, lambda each: sizes.get(each.file) == each.size, exact=exact) for exact in (False, True)]
    return _Listing(listed, spans[0], spans[1], sizes)


def _listing_of_cluster(directory: Store, secret: Secret | None, cluster: str) -> _Listing:
    from fauna.backup.cluster import periods  # a standalone server does not load the cluster's modules
    from fauna.backup.cluster.manifest import read

    found, _ = read(directory, secret)
    found.must_be_of(cluster, directory)
    sizes = manifest.sizes_in(directory)
    spans = periods.restorable(found, sizes)
    return _Listing(periods.periods(found), spans, spans, sizes)


def _row(session: State, progress: Progress) -> Result:
    row = tuple([getattr(progress, column.name) for column in STATUS_COLUMNS])
    return Result(STATUS_COLUMNS, iter([row]), status=session.status, ready=True)


def stop(session: State) -> Result:
    session.instance.backups.stop()
    return status(session)
