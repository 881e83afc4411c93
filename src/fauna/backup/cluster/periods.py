"""A cluster backup as its user sees it: one period for each time that it was added to, over all shards. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from fauna.backup.cluster.manifest import CHANGES, FULL, File, GroupBackup, Taken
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
