"""Backups of a cluster."""

import random
import struct
from contextlib import closing
from dataclasses import replace

import pytest

from fauna.backup.cluster.create import Backup
from fauna.backup.cluster.manifest import CHANGES, FULL, File, GroupBackup, History, RestorePoint, Taken, write
from fauna.backup.cluster.periods import periods
from fauna.backup.cluster.upkeep import is_copy_due, without_expired
from fauna.backup.errors import BackupError
from fauna.cluster.mariadb.xbstream import RepeatedFiles
from fauna.cluster.topology import GROUP, Group
from fauna.coordinator.local import LocalCoordinator


# The restorable periods of a cluster backup, and the binlogs that continue its copies of ledgers.
def taken(number: int, at_us: int, since: int, end: int, group: str = "") -> Taken:
    files, kind = (File(str(number), 1, "", 1),), CHANGES if since else FULL
    return Taken(number, kind, at_us, "a", 1, f"0-1-{since}" if since else "", f"0-1-{end}", "", "", files, group)


def shown(backup: GroupBackup) -> list[tuple]:
    return [(*each[:4], "".join([file.file for file in each.files])) for each in periods(backup)]


_RUNS = (taken(1, 10, 0, 5), taken(2, 20, 5, 9), taken(3, 30, 0, 14), taken(4, 31, 9, 15), taken(5, 50, 0, 40))
_HISTORY = History(1, 1, "", "id", "0-1-1", "0-1-3", "0-1-6", (File("L", 1, "", 1), File("B", 1, "", 1)))


def test_a_copy_covers_earlier_times_only_with_the_changes_up_to_it():
    assert shown(GroupBackup("id", None, _RUNS, histories=(_HISTORY,))) == [
        (1, FULL, 10, 10, "1LB"), (2, CHANGES, 10, 20, "2"), (4, FULL, 20, 31, "34"), (5, FULL, 50, 50, "5"),
    ]  # fmt: skip


def test_runs_expire_before_a_whole_copy_that_has_its_ledger():
    def kept(retention_us: int, *histories: History, lost: str = "") -> list[int]:
        sizes = dict.fromkeys(set("12345LB") - {lost}, 1)
        return [
            run.number for run in without_expired(GroupBackup("id", None, _RUNS, histories=histories), retention_us, sizes).taken
        ]

    assert kept(19) == kept(19, _HISTORY, replace(_HISTORY, number=2, run=4)) == [3, 4, 5]
    assert kept(20) == kept(19, _HISTORY) == kept(19, lost="3") == [1, 2, 3, 4, 5]
    assert [is_copy_due(GroupBackup("id", None, _RUNS[:2]), each) for each in (0, 9, 10)] == [False, True, False]


def test_times_between_restore_points_need_the_chain_and_an_earlier_copy():
    runs = (
        taken(1, 8, 0, 5, "a"), taken(2, 9, 0, 5, "b"), taken(3, 11, 5, 7, "a"), taken(4, 12, 5, 7, "b"),
        taken(5, 21, 7, 9, "a"), taken(6, 22, 7, 9, "b"),
        taken(7, 27, 0, 12, "a"), taken(8, 28, 0, 12, "b"), taken(9, 31, 12, 14, "a"), taken(10, 32, 12, 14, "b"),
    )  # fmt: skip
    backup = GroupBackup("id", None, runs, tuple(RestorePoint(at_us, ("a", "b"), ("", "")) for at_us in (10, 20, 30)), True)
    assert shown(backup) == [(4, FULL, 10, 10, "1234"), (6, CHANGES, 10, 20, "56"), (10, FULL, 28, 30, "78910")]
    assert [each[2:4] for each in shown(replace(backup, keeps_chain=False))] == [(10, 10), (20, 20), (30, 30)]


def test_a_ledger_is_continued_only_by_binlogs_without_a_hole():
    backup = GroupBackup("id", None, _RUNS, keeps_chain=True, histories=(_HISTORY,))
    found = ["".join([file.file for file in backup.binlogs_after(_HISTORY, position)]) for position in (4, 8, 15, 16)]
    assert found == ["B", "B2", "B24", ""]
    assert backup.history_of("") is None and "no ledger of shard 0" in backup.warning
    assert replace(backup, taken=_RUNS[:4]).history_of("") == _HISTORY
    assert replace(backup, taken=_RUNS[:4]).warning == replace(backup, keeps_chain=False).warning == ""


def test_a_single_shard_run_is_refused_after_a_restore_point(tmp_path):
    """A backup directory whose cluster has returned to one shard, as it does when an unused second group is removed."""
    target, copy = tmp_path / "backup", Taken(1, FULL, 1, "a", 1, "", "0-1-5", "", "", (), "0:")
    target.mkdir()
    write(target, GroupBackup("id", None, (copy,), (RestorePoint(1, ("0:", "1:x"), ("0-1-5", "1-2-5")),)), None)
    with closing(LocalCoordinator(tmp_path)) as coordinator:
        coordinator.compare_and_set(GROUP, None, Group("id").to_json())
        with pytest.raises(BackupError, match="use a new directory"):
            Backup(coordinator, None, target, lambda step: None).add(None, full=False)


def chunk(path, payload=None):
    head = struct.pack("<8sBcI", b"XBSTCK01", 0, b"E" if payload is None else b"P", len(path)) + path
    return head if payload is None else head + struct.pack("<QQI", len(payload), 0, 0) + payload


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize("repeated", ["", "a.ibd"])
def test_a_repeated_file(seed, repeated):
    """A copy that holds a file twice is recognized, however the stream is cut into pieces."""
    dice = random.Random(seed)
    lookalike = chunk(b"b.ibd") * dice.randrange(9)  # a table's rows may hold anything
    stream = chunk(b"a.ibd", lookalike) + chunk(b"b.ibd", b"x" * 99) + chunk(b"a.ibd") + chunk(b"b.ibd", b"") + chunk(b"b.ibd")
    stream += chunk(repeated.encode() or b"c.ibd", b"y")
    files, size = RepeatedFiles(), dice.randrange(1, 200)
    assert next(filter(None, (files.find(stream[at : at + size]) for at in range(0, len(stream), size))), "") == repeated
