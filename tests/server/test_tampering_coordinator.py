"""Tamper detection for coordinator.db: its tables and rows must be unchanged."""

from __future__ import annotations

import random
import shutil
import threading
from dataclasses import dataclass
from pathlib import Path

import pytest

from fauna.client.embedded_link import open_link
from fauna.coordinator import local_rows
from fauna.coordinator.local import FILE_NAME, LocalCoordinator
from fauna.database import Database
from fauna.errors import StartError
from fauna.execute.engine import configure
from fauna.session.instance.instance import Instance
from fauna.settings import Settings
from fauna.verification.verify import verify
from tests.extent import extent
from tests.server.stored_files import assert_clean, flip, opened


@pytest.fixture(scope="module")
def stored(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("coordinator") / "data"
    open_database(directory).close()
    coordinator = LocalCoordinator(directory)
    coordinator.compare_and_set("goal", None, b"somewhere")
    assert coordinator.acquire_lease("mover", "me", 10.0) is not None
    coordinator.close()
    assert_clean(verify(directory, configure))
    return directory


@pytest.fixture
def copy(stored: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(stored, tmp_path / "copy"))


def open_database(directory: Path) -> Database:
    return Database(open_link(directory, "shop", Settings(data=directory, shards=2)))


# ── edits ──


@dataclass(frozen=True)
class Edit:
    """refused: the server does not start with it."""

    name: str
    sql: str
    expected: str
    refused: bool = True


EDITS = (
    Edit("a decision", f"{local_rows.CREATE_DECISIONS}; INSERT INTO decisions VALUES ('g', 'commit', '0 1', '')", "checksum mismatch"),
    Edit("a value", "UPDATE entries SET value = x'00'", "checksum mismatch"),
    Edit("an epoch", "UPDATE leases SET epoch = 1 - epoch", "checksum mismatch"),
    Edit("a table is gone", "DROP TABLE leases", "leases has changed: expected", refused=False),
    Edit("a trigger", "CREATE TRIGGER t AFTER INSERT ON entries BEGIN DELETE FROM entries; END", "t has changed: expected", refused=False),
    Edit("the format", "UPDATE coordinator_meta SET value = 9", "the file's metadata is"),
)  # fmt: skip


@pytest.mark.parametrize("edit", EDITS, ids=lambda edit: edit.name)
def test_an_edit_is_found_and_named(copy: Path, edit: Edit) -> None:
    connection = opened(copy / FILE_NAME)
    connection.execute(edit.sql)
    connection.close()
    said = [str(finding) for finding in verify(copy, configure).findings if finding.table == FILE_NAME]
    assert any(edit.expected in line for line in said), said
    if edit.refused:
        with pytest.raises(StartError):
            Instance.open(copy, Settings(data=copy))


def test_no_database(copy: Path) -> None:
    (copy / FILE_NAME).write_bytes(b"this is not a database" * 1000)
    assert any("cannot be read" in finding.what for finding in verify(copy, configure).findings)
    with pytest.raises(StartError):
        Instance.open(copy, Settings(data=copy))


def test_a_flipped_byte_is_found_or_changes_nothing(copy: Path, tmp_path: Path) -> None:
    dice = random.Random(4)
    stored = (copy / FILE_NAME).read_bytes()
    known = contents(copy / FILE_NAME)
    found = 0
    for place in dice.sample([i for i, byte in enumerate(stored) if byte], extent(40, 120)):
        (copy / FILE_NAME).write_bytes(stored)
        flip(copy / FILE_NAME, place, dice)
        if verify(copy, configure).findings:
            found += 1
        else:
            assert contents(copy / FILE_NAME) == known, place
    assert found >= extent(20, 60)


def contents(path: Path) -> dict[str, list[str]]:
    connection = opened(path)
    tables = ("sqlite_schema", *local_rows.TABLES)
    found = {table: sorted(map(repr, connection.execute(f"SELECT * FROM {table}"))) for table in tables}
    connection.close()
    return found


def test_a_byte_of_its_log_is_found(copy: Path) -> None:
    coordinator = LocalCoordinator(copy)
    for i in range(5):
        coordinator.compare_and_set(f"g{i}", None, b"1")
    logged = (copy / f"{FILE_NAME}-wal").read_bytes()
    coordinator.close()
    (copy / f"{FILE_NAME}-wal").write_bytes(logged)
    flip(copy / f"{FILE_NAME}-wal", len(logged) // 2, random.Random(1))
    assert any("write-ahead log" in finding.what for finding in verify(copy, configure).findings)


# ── no false alarm ──


def test_no_false_alarm_while_transactions_commit_over_shards(tmp_path: Path) -> None:
    directory = tmp_path / "data"
    database = open_database(directory)
    database.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
    database.execute("INSERT INTO t VALUES " + ", ".join(f"({i}, 0)" for i in range(40)))
    stop = threading.Event()
    committed: list[int] = []

    def write(place: int) -> None:
        other = open_database(directory)
        while not stop.is_set():
            committed.append(other.execute(f"UPDATE t SET n = n + 1 WHERE id BETWEEN {place} AND {place + 9}"))
        other.close()

    writers = [threading.Thread(target=write, args=(place,)) for place in (0, 10, 20)]
    for writer in writers:
        writer.start()
    try:
        verified = 0
        while verified < extent(4, 10) or len(committed) < 50:
            assert_clean(verify(directory, configure, at_rest=False))
            verified += 1
    finally:
        stop.set()
        for writer in writers:
            writer.join()
    database.close()
    assert_clean(verify(directory, configure))


def test_a_file_of_format_1_gets_digests(copy: Path) -> None:
    connection = opened(copy / FILE_NAME)
    for table in (local_rows.ENTRIES, local_rows.LEASES):
        connection.execute(f"ALTER TABLE {table} DROP COLUMN digest")
    connection.execute("UPDATE coordinator_meta SET value = 1")
    connection.close()
    assert [finding.what for finding in verify(copy, configure).findings if "format 1" in finding.what]
    coordinator = LocalCoordinator(copy)
    assert coordinator.read("goal") is not None
    coordinator.close()
    assert_clean(verify(copy, configure))
