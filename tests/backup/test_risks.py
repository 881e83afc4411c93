"""A backup in memory is reported."""

from pathlib import Path

import pytest

from fauna.backup.target import target_warnings

MEMORY = Path("/dev/shm")


@pytest.mark.skipif(not MEMORY.is_dir(), reason="there is no /dev/shm")
def test_a_target_that_is_less_durable_than_the_data():
    disk = Path("/proc")  # any other kind of file system will do
    assert "is in memory" in target_warnings(MEMORY / "new" / "backup", disk)[0]
    assert target_warnings(MEMORY / "backup", None)
    assert not target_warnings(MEMORY / "backup", MEMORY / "data") and not target_warnings(disk / "backup", None)
