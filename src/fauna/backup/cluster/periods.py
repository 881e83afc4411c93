"""A cluster backup as its user sees it: one period for each time that it was added to, over all shards."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from fauna.backup.cluster.manifest import CHANGES, FULL, File, GroupBackup, Taken
from fauna.backup.manifest import problem_of_file
from fauna.backup.restorable import Span, merged
from fauna.cluster.failover.gtid import position_of


class Period(NamedTuple):
    """The times that became restorable, and the files that were added. `number` is that of the last run."""

    number: int
    kind: str
    since_us: int
    until_us: int
    files: tuple[File, ...]


def periods(backup: GroupBackup) -> list[Period]:
    """Return the periods, oldest first. One that does not begin where the last ended follows times that cannot be restored."""
    added: dict[int, tuple[File, ...]] = {}
    for history in backup.histories:
        added[history.run] = added.get(history.run, ()) + history.files
    return [
        each._replace(files=each.files + added.get(each.number, ())) for each in (*_of_one_shard(backup), *_of_points(backup))
    ]


def restorable(backup: GroupBackup, sizes: Mapping[str, int]) -> list[Span]:
    """Return the times that the files with these sizes can restore. A missing file spoils all up to the next full copy."""
    found: list[Span] = []
    is_unbroken = False
    for each in periods(backup):
        is_whole = not any(problem_of_file(sizes, file.file, file.size) for file in each.files)
        if is_whole and (is_unbroken or each.kind == FULL):
            found.append(Span(each.since_us if is_unbroken else each.until_us, each.until_us))
        is_unbroken = is_whole and (is_unbroken or each.kind == FULL)
    return merged(found)


def _period(runs: Sequence[Taken], since_us: int, until_us: int) -> Period:
    kind = FULL if any(run.kind == FULL for run in runs) else CHANGES
    return Period(runs[-1].number, kind, min(since_us, until_us), until_us, tuple(file for run in runs for file in run.files))


def _of_one_shard(backup: GroupBackup) -> list[Period]:
    found: list[Period] = []
    runs = backup.runs_of("")
    for place, run in enumerate(runs):
        before = runs[place - 1]
        if run.kind == FULL:
            found.append(_period([run], run.at_us, run.at_us))
        elif place > 1 and before.kind == FULL and position_of(run.since) < position_of(before.gtid):
            found[-1] = _period([before, run], found[-2].until_us, run.at_us)  # the changes up to a later copy
        else:
            found.append(_period([run], found[-1].until_us, run.at_us))
    return found


def _of_points(backup: GroupBackup) -> list[Period]:
    found: list[Period] = []
    runs = iter([run for run in backup.taken if run.group])
    for place, point in enumerate(backup.points):
        own: list[Taken] = []
        for run in runs:  # a point's runs end with the changes of its last shard
            own.append(run)
            if (run.kind, run.group) == (CHANGES, point.groups[-1]) and run.at_us >= point.at_us:
                break
        earlier, since_us = backup.points[place - 1], point.at_us
        if place and earlier.groups == point.groups and backup.keeps_chain:
            since_us = max([earlier.at_us, *[run.at_us for run in own if run.kind == FULL]])
        found += [_period(own, since_us, point.at_us)] if own else []
    return found
