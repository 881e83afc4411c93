"""A backup in memory, or of incomplete initial SQL, is reported."""

from pathlib import Path

import pytest

import fauna
from fauna.backup.risks import backup_warnings
from fauna.cli import main
from fauna.server.initial_sql import FileMark

MEMORY = Path("/dev/shm")


@pytest.mark.skipif(not MEMORY.is_dir(), reason="there is no /dev/shm")
def test_a_target_that_is_less_durable_than_the_data():
    disk = Path("/proc")  # any other kind of file system will do
    assert "is in memory" in backup_warnings(MEMORY / "new" / "backup", disk)[0]
    assert backup_warnings(MEMORY / "backup", None)
    assert not backup_warnings(MEMORY / "backup", MEMORY / "data") and not backup_warnings(disk / "backup", None)


def test_a_backup_during_incomplete_initial_sql(tmp_path, capsys):
    fauna.connect(path=tmp_path / "data").close()
    backup = ["backup", str(tmp_path / "backup"), "--data", str(tmp_path / "data")]
    assert main(backup) == 0 and "warning" not in capsys.readouterr().err
    FileMark(tmp_path / "data").set()
    assert main(backup) == 0 and "warning: the initial SQL has not completed" in capsys.readouterr().err
