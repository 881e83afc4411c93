"""The decisions of a cluster's archiving: when to copy again, what expires and which files to delete. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from fauna.backup.cluster.manifest import CHANGES, FULL, HISTORY, LEDGER, GroupBackup
from fauna.backup.cluster.periods import periods
from fauna.backup.target import kind_and_number

_REPLAYED_BYTES_MIN: Final = 256 << 20  # of binlog, which a restore applies in about a minute
_RUNS_MAX: Final = 1440  # a restore starts mariadb-binlog for each


def is_copy_due(backup: GroupBackup, retention_us: int) -> bool:
    """Return whether a restore would be slow without a new full copy, or nothing could expire."""
    for group in backup.groups:
        runs = backup.runs_of(group)
        copy = next(run for run in reversed(runs) if run.kind == FULL)
        later = [run for run in runs if run.number > copy.number]
        replayed = sum(file.content for run in later for file in run.files)
        if replayed > max(_REPLAYED_BYTES_MIN, copy.files[0].content // 2) or len(later) > _RUNS_MAX:
            return True
        if 0 < retention_us < runs[-1].at_us - copy.at_us:
            return True
    return False


def without_expired(backup: GroupBackup, retention_us: int, sizes: Mapping[str, int]) -> GroupBackup:
    """Return the backup from the latest period before the retention period that has whole copies of all shards and ledgers."""
    found, limit_us = periods(backup), backup.taken[-1].at_us - retention_us
    for before, period in reversed(list(zip(found, found[1:], strict=False))):
        if period.kind != FULL or period.until_us > limit_us or any(sizes.get(each.file) != each.size for each in period.files):
            continue
        shortened = replace(
            backup,
            taken=tuple([run for run in backup.taken if run.number > before.number]),
            points=tuple([point for point in backup.points if point.at_us >= period.until_us]),
            histories=tuple([history for history in backup.histories if history.run > before.number]),
        )
        groups = {run.group for run in shortened.taken}
        with_history = {each.group for each in shortened.histories if each.run <= period.number}
        own = {run.group for run in shortened.taken if run.number <= period.number}
        if all(shortened.runs_of(group)[0].kind == FULL for group in groups) and (not backup.histories or own <= with_history):
            return shortened
    return backup


def files_to_delete(backup: GroupBackup, found: Mapping[str, int]) -> list[str]:
    """Return the files that have expired or were left by a failed run.

    The caller has written this manifest. A file that another writer may yet list has a later number.
    """
    run, ledger = backup.taken[-1].number, max([each.number for each in backup.histories], default=0)
    last, listed = {FULL: run, CHANGES: run, LEDGER: ledger, HISTORY: ledger}, backup.files
    return [
        name for name in found if name not in listed and (named := kind_and_number(name)) and named[1] <= last.get(named[0], 0)
    ]
