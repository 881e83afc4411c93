"""A backup directory whose cluster has returned to one shard, as it does when an unused second group is removed."""

from contextlib import closing

import pytest

from fauna.backup.cluster.create import Backup
from fauna.backup.cluster.manifest import FULL, GroupBackup, RestorePoint, Taken, write
from fauna.backup.errors import BackupError
from fauna.cluster.topology import GROUP, Group
from fauna.txn.decision_log.log import LocalCoordinator


def test_a_single_shard_run_is_refused_after_a_restore_point(tmp_path):
    target, copy = tmp_path / "backup", Taken(1, FULL, 1, "a", 1, "", "0-1-5", "", "", (), "0:")
    target.mkdir()
    write(target, GroupBackup("id", None, (copy,), (RestorePoint(1, ("0:", "1:x"), ("0-1-5", "1-2-5")),)), None)
    with closing(LocalCoordinator(tmp_path)) as coordinator:
        coordinator.compare_and_set(GROUP, None, Group("id").to_json())
        with pytest.raises(BackupError, match="use a new directory"):
            Backup(coordinator, None, target, lambda step: None).add(None, full=False)
