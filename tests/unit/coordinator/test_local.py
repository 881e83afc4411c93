"""The local coordinator: its file, and disk failures."""

from __future__ import annotations

import os
import shutil
import threading
from collections.abc import Callable
from pathlib import Path

import apsw
import pytest

from fauna.coordinator.local import FILE_NAME, LocalCoordinator
from fauna.coordinator.protocol import CoordinatorClosed, OutcomeUnknown
from fauna.errors import SqlError, StartError


class Disk:
    """The sync that a coordinator is given: counted, and held up or failing when the test says so."""

    def __init__(self) -> None:
        self.syncs = 0
        self.failing = False
        self.proceed = threading.Event()
        self.proceed.set()
        self.reached = threading.Event()
        self.at_sync: Callable[[], None] = lambda: None

    def __call__(self, descriptor: int) -> None:
        self.reached.set()
        assert self.proceed.wait(60)
        self.at_sync()
        if self.failing:
            raise OSError(5, "Input/output error")
        os.fdatasync(descriptor)
        self.syncs += 1


@pytest.fixture
def disk() -> Disk:
    return Disk()


def test_nothing_can_be_read_before_it_is_durable(tmp_path: Path, disk: Disk) -> None:
    """A reader acts on a value, so a power failure must not undo it."""
    coordinator = LocalCoordinator(tmp_path, sync=disk)
    disk.proceed.clear()
    disk.reached.clear()
    writer = threading.Thread(target=coordinator.compare_and_set, args=("goal", None, b"1"))
    writer.start()
    assert disk.reached.wait(60)
    found: list[tuple[bool, bool]] = []
    reader = threading.Thread(target=lambda: found.append((coordinator.read("goal") is not None, disk.proceed.is_set())))
    reader.start()
    reader.join(0.05)
    assert found == []
    disk.proceed.set()
    reader.join()
    writer.join()
    assert found == [(True, True)]
    coordinator.close()


def test_what_a_killed_process_left_in_the_log_is_synced_before_it_is_read(tmp_path: Path, disk: Disk) -> None:
    crashed = tmp_path / "crashed"
    coordinator = LocalCoordinator(tmp_path, sync=disk)

    def crash() -> None:
        crashed.mkdir()
        for path in tmp_path.glob(FILE_NAME + "*"):
            shutil.copy(path, crashed)

    disk.at_sync = crash
    written = coordinator.compare_and_set("goal", None, b"1")
    coordinator.close()
    again = Disk()
    reopened = LocalCoordinator(crashed, sync=again)
    assert again.syncs >= 1
    assert reopened.read("goal") == written
    reopened.close()


def test_a_failed_sync_leaves_the_outcome_open_and_stops_everything(tmp_path: Path, disk: Disk) -> None:
    coordinator = LocalCoordinator(tmp_path, sync=disk)
    before = coordinator.compare_and_set("topology", None, b"1")
    disk.failing = True
    with pytest.raises(OutcomeUnknown) as raised:
        coordinator.compare_and_set("goal", None, b"1")
    assert raised.value.errno == 1180
    disk.failing = False
    for call in (lambda: coordinator.read("topology"),
                 lambda: coordinator.compare_and_set("topology", before, b"2"),
                 lambda: coordinator.acquire_lease("a", "b", 1)):  # fmt: skip
        with pytest.raises(OutcomeUnknown):
            call()
    coordinator.close()
    reopened = LocalCoordinator(tmp_path)
    assert reopened.read("topology") == before
    reopened.close()


def test_a_full_disk_writes_nothing_and_passes(tmp_path: Path) -> None:
    coordinator = LocalCoordinator(tmp_path)
    with coordinator.file.locked() as connection:
        pages = connection.execute("PRAGMA page_count").get
        connection.execute(f"PRAGMA max_page_count = {pages}")
    with pytest.raises(SqlError) as raised:
        coordinator.compare_and_set("goal", None, bytes(100_000))
    assert raised.value.errno == 1021 and not isinstance(raised.value, OutcomeUnknown)
    assert coordinator.read("goal") is None
    with coordinator.file.locked() as connection:
        connection.execute(f"PRAGMA max_page_count = {1 << 30}")
    assert coordinator.compare_and_set("goal", None, bytes(100_000))
    coordinator.close()


def test_closed_is_closed(tmp_path: Path) -> None:
    coordinator = LocalCoordinator(tmp_path)
    coordinator.close()
    for call in (lambda: coordinator.compare_and_set("goal", None, b"1"), lambda: coordinator.read("topology")):
        with pytest.raises(CoordinatorClosed):
            call()


def test_a_newer_file_is_refused_and_left_as_it_is(tmp_path: Path) -> None:
    LocalCoordinator(tmp_path).close()
    file = apsw.Connection(str(tmp_path / FILE_NAME))
    file.execute("UPDATE coordinator_meta SET value = 99")
    file.close()
    with pytest.raises(StartError, match="newer version"):
        LocalCoordinator(tmp_path)
    file = apsw.Connection(str(tmp_path / FILE_NAME))
    assert file.execute("SELECT value FROM coordinator_meta").get == 99
    file.close()


def test_a_damaged_file_is_refused_by_name(tmp_path: Path) -> None:
    (tmp_path / FILE_NAME).write_bytes(b"not a database" * 1000)
    with pytest.raises(StartError, match=FILE_NAME):
        LocalCoordinator(tmp_path)


def test_a_directory_that_is_not_there_is_refused_by_name(tmp_path: Path) -> None:
    with pytest.raises(StartError, match="cannot open"):
        LocalCoordinator(tmp_path / "nowhere")
