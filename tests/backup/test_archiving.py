"""Archiving keeps every moment of its retention period restorable while it merges, copies and deletes."""

from __future__ import annotations

import json
import random
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import closing
from functools import cache
from pathlib import Path

import pytest

from fauna import database
from fauna.backup import manifest as manifests
from fauna.backup import run_index, upkeep
from fauna.backup.archive import Archive
from fauna.backup.create import Completed, take
from fauna.backup.progress import Step
from fauna.backup.restorable import covers
from fauna.backup.restore import AtTime, restore
from fauna.backup.secrets import Secret
from fauna.backup.verify import verify
from fauna.database import Database
from fauna.errors import StartError
from fauna.execute.engine import configure
from fauna.server.first_restore import restore_if_empty
from fauna.settings import Settings
from fauna.stores.folder import Folder
from tests.backup.workload import Workload, content, differences, heads, opened, restored
from tests.unit.changes.streams import node_of

KEY = Secret(bytes(range(32)), from_file=True)


@pytest.fixture
def db(tmp_path: Path) -> Iterator[Database]:
    settings = Settings(data=tmp_path / "data", master_key="ab" * 32)
    with database.connect(path=tmp_path / "data", database="shop", settings=settings) as db:
        db.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT)")
        yield db


def archive_of(db: Database, target: Path, retention_s: float = 0) -> Archive:
    return Archive(node_of(db).backups.source, Folder(target), None, retention_s)


def grow(db: Database, archive: Archive, runs: int) -> Completed:
    for _ in range(runs):
        db.execute("INSERT INTO t (v) VALUES ('x')")
        completed = archive.add()
        archive.wait()
    return completed


def merge_everything(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let all runs so far be in one finished hour, and delete what is merged at once."""
    monkeypatch.setattr(upkeep, "_HOUR_US", time.time_ns() // 1000)
    monkeypatch.setattr(upkeep, "_KEPT_FOR_READERS_US", 0)
    monkeypatch.setattr("fauna.backup.archive._LISTING_US", 0)


@pytest.fixture(autouse=True)
def no_minute_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(upkeep, "MINUTE_US", 1 << 62)
    monkeypatch.setattr(upkeep, "_HOUR_US", 1 << 62)


def count_in(data: Path, table: str = "t") -> int:
    with database.connect(path=data, database="shop", settings=Settings(data=data, master_key="ab" * 32)) as db:
        return sum(1 for (value,) in db.query(f"SELECT v FROM {table}") if value == "x")


@pytest.mark.parametrize("seed", [1, *[pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 5)]])
def test_random_archives(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    """Minutes and hours pass in milliseconds. Requested backups and restarts come between the runs."""
    dice, target, secret = random.Random(seed), tmp_path / "archive", KEY if seed % 2 else None
    monkeypatch.setattr(upkeep, "MINUTE_US", 100_000)
    monkeypatch.setattr(upkeep, "_HOUR_US", 600_000)
    monkeypatch.setattr(upkeep, "_KEPT_FOR_READERS_US", 0)
    monkeypatch.setattr("fauna.backup.archive._LISTING_US", 300_000)
    notes, retention_s = [], 0.5
    with closing(Workload(tmp_path / "data", 2, seed)) as workload:
        if seed == 1:
            workload.stop()
        source = workload.instance.backups.source
        archive = Archive(source, Folder(target), secret, retention_s)
        while len(notes) < 30 or manifests.read(target, secret)[0].taken[0].number == 1:
            if len(notes) == 10:  # with concurrent clients, every full copy would take longer than the last
                workload.stop()
            workload.commit(dice, dice.randrange(1, 4))
            notes.append(workload.note())
            if dice.random() < 0.05:
                take(source, target, secret)
            elif dice.random() < 0.05:
                archive.close()
                archive = Archive(source, Folder(target), secret, retention_s)
            completed = archive.add()
            assert not completed.warning and not archive.problem
            if dice.random() < 0.7:
                with workload.paused():
                    archive.wait()
        archive.close()
    verified = verify(target, configure, secret)
    assert verified.problems == [] and verified.restorable == completed.restorable
    assert covers(verified.restorable, notes[0].time_us, notes[-1].time_us), "a full copy has all of the history"
    for number, note in enumerate([notes[0], dice.choice(notes), notes[-1]]):
        restored(target, tmp_path / f"restored{number}", AtTime(note.time_us), secret=secret)
        with opened(tmp_path / f"restored{number}") as node:
            assert differences(content(node), note.content) == [] and heads(node) == note.heads


def test_the_manifest_stays_small(db: Database, tmp_path: Path) -> None:
    with closing(archive_of(db, target := tmp_path / "archive")) as archive:
        grow(db, archive, 40)
    stored = manifests.load(Folder(target), None)
    assert len(stored.manifest.taken) == 40 and len(stored.index) <= 4
    assert len(json.loads((target / "manifest.json").read_bytes())["taken"]) <= 3
    index = target / stored.index[0].file
    index.write_bytes((target / stored.index[-1].file).read_bytes())
    assert verify(target, configure).problems == [f"'{index}' has been altered since it was written"]


def test_index_files_are_few_and_seldom_rewritten() -> None:
    files: list[run_index.IndexFile] = []
    written = 0
    for total in range(1, 3000):
        files, grows = run_index.planned(files, total - 1, total, may_grow=True)
        if grows:
            files.append(run_index.IndexFile("", "", total - 1 - sum(each.runs for each in files)))
            written += files[-1].runs
        assert len(files) <= total.bit_length()
    assert written < 3000 * 12


def test_merged_keys_and_deleted_files(db: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    db.execute("ALTER TABLE t MODIFY v TEXT ENCRYPTED")
    with closing(archive_of(db, target := tmp_path / "archive")) as archive:
        grow(db, archive, 10)
        merge_everything(monkeypatch)
        grow(db, archive, 3)
    assert [run.number for run in manifests.read(target, None)[0].taken] == [1, 10, 11, 12, 13]
    assert not list(target.glob("*-5-*")) and verify(target, configure).problems == []
    restore(target, Settings(data=tmp_path / "restored"), lambda directory: None)
    assert count_in(tmp_path / "restored") == 13


def test_a_restore_while_its_files_are_merged(db: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def merge_once(step: Step) -> None:
        if step.what.startswith("applying") and list(target.glob("blocks-5-*")):
            merge_everything(monkeypatch)
            grow(db, archive, 3)

    with closing(archive_of(db, target := tmp_path / "archive")) as archive:
        grow(db, archive, 8)
        restored(target, tmp_path / "restored", watcher=merge_once)
    assert not list(target.glob("blocks-5-*")) and count_in(tmp_path / "restored") == 8


def test_a_copy_when_a_restore_would_be_slow(db: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(upkeep, "_REPLAY_S_MAX", 0.001)
    monkeypatch.setattr("fauna.backup.archive._LISTING_US", 0)  # as with rare runs
    with closing(archive_of(db, target := tmp_path / "archive")) as archive:
        assert grow(db, archive, 8).taken.kind == "blocks", "the increments are small beside the copy"
        db.execute("INSERT INTO t (v) VALUES (%s)", (random.Random(1).randbytes(30_000).hex(),))
        assert [grow(db, archive, 1).taken.kind for _ in range(3)] == ["blocks", "full", "blocks"]
    assert restored(target, tmp_path / "restored").changes == 4, "two inserts, each with its AUTO_INCREMENT counter"


def test_a_damaged_increment_is_not_merged(db: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(archive_of(db, target := tmp_path / "archive")) as archive:
        grow(db, archive, 5)
        (file,) = target.glob("blocks-3-*")
        file.write_bytes(file.read_bytes()[:-1] + bytes([file.read_bytes()[-1] ^ 1]))
        merge_everything(monkeypatch)
        assert grow(db, archive, 2).taken.kind == "full" and file.name in archive.problem
    restored(target, tmp_path / "restored")
    assert count_in(tmp_path / "restored") == 7


def test_retention_waits_for_the_archive(tmp_path: Path) -> None:
    """A short retention on one table leaves every moment restorable for all tables."""
    data, target = tmp_path / "data", tmp_path / "archive"
    settings = Settings(data=data, archive_target=str(target), archive_interval=3600)
    with database.connect(path=data, database="shop", settings=settings) as db:
        while not node_of(db).backups.archived_us:
            time.sleep(0.01)
        db.execute("CREATE TABLE sessions (id INT PRIMARY KEY, v TEXT) SYSTEM_VERSIONING_RETENTION = '1 second'")
        db.execute("CREATE TABLE orders (id INT PRIMARY KEY, v TEXT)")
        for table in ("sessions", "orders"):
            db.execute(f"INSERT INTO {table} VALUES (1, 'x'), (2, 'x')")
        noted_us = node_of(db).storage.clock.next_us()
        time.sleep(1.1)
        assert list(db.query("CALL fauna.prune()")) == []
        db.execute("DELETE FROM orders")
    with database.connect(path=data, database="shop", settings=settings) as db:
        while not node_of(db).backups.archived_us:
            time.sleep(0.01)
        assert [row.changes for row in db.query("CALL fauna.prune()")] == [2]
    restored(target, tmp_path / "restored", AtTime(noted_us))
    assert (count_in(tmp_path / "restored", "orders"), count_in(tmp_path / "restored", "sessions")) == (2, 2)


@pytest.mark.parametrize("is_pruned", [False, True])
def test_default_expiry_loses_nothing(db: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_pruned: bool) -> None:
    monkeypatch.setattr(upkeep, "_KEPT_IF_REPLACED_US", 0)
    with closing(archive_of(db, target := tmp_path / "archive", Settings().archive_retention)) as archive:
        first = grow(db, archive, 1).taken
        db.execute("DELETE FROM t")
        archive.add()
        if is_pruned:
            db.execute("ALTER TABLE t SYSTEM_VERSIONING_RETENTION = '1 second'")
            time.sleep(1.1)
            assert list(db.query("CALL fauna.prune()"))
        monkeypatch.setattr(upkeep, "is_copy_due", lambda manifest, retention_us: True)
        grow(db, archive, 4)
    assert (manifests.read(target, None)[0].taken[0].number == 1) == is_pruned
    restored(target, tmp_path / "restored", AtTime(first.at_us))
    assert count_in(tmp_path / "restored") == 1


def test_expiry_removes_pruned_values(db: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    db.execute("ALTER TABLE t SYSTEM_VERSIONING_RETENTION = '1 second'")
    with closing(archive_of(db, target := tmp_path / "archive", 1e-6)) as archive:
        first = grow(db, archive, 1).taken
        db.execute("DELETE FROM t")
        archive.add()
        time.sleep(1.1)
        db.query("CALL fauna.prune()")
        merge_everything(monkeypatch)
        monkeypatch.setattr("fauna.backup.archive._LISTING_US", 1 << 62)
        last = grow(db, archive, 6)
    take(node_of(db).backups.source, target)
    assert not (target / first.elements[0].file).exists() and verify(target, configure).problems == []
    assert restored(target, tmp_path / "first", AtTime(first.at_us)).inexact and count_in(tmp_path / "first") == 0
    restored(target, tmp_path / "restored", AtTime(last.taken.at_us))
    assert count_in(tmp_path / "restored") == 6


def test_a_program_that_archives_takes_over_from_one_that_does_not(tmp_path: Path) -> None:
    data = tmp_path / "data"
    script = (
        "import sys, fauna.database as d; db = d.connect(path=sys.argv[1]); print(flush=True); input(); db.execute(sys.argv[2])"
    )
    insert = "INSERT INTO shop.t VALUES ('x')"
    with subprocess.Popen([sys.executable, "-c", script, data, insert], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        shell.stdout.readline()
        with database.connect(path=data, database="shop", settings=Settings(archive_target=str(tmp_path / "backup"))) as db:
            db.execute("CREATE TABLE t (v TEXT)")
            db.execute(insert)
            shell.communicate(b"\n", timeout=60)
    restore(tmp_path / "backup", Settings(data=tmp_path / "restored"), lambda _: None)
    assert count_in(tmp_path / "restored") == 2


def test_a_restore_at_start_refuses_an_archive_that_still_grows(db: Database, tmp_path: Path) -> None:
    settings = Settings(data=tmp_path / "new", archive_target=str(tmp_path / "backup"), restore_if_empty=True)
    with closing(archive_of(db, tmp_path / "backup")) as archive:
        grow(db, archive, 1)
        once = cache(lambda: grow(db, archive, 1))
        with pytest.raises(StartError, match="still archiving"):
            restore_if_empty(settings, lambda _: once() and None)
    with pytest.raises(StartError, match="only to faunadb serve"):
        database.connect(path=tmp_path / "program", settings=settings)
    restore_if_empty(settings, lambda _: None)
    assert count_in(settings.data) == 2


def test_a_target_that_does_not_answer_cannot_hold_up_a_shutdown(
    db: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    asked, answered, backups = threading.Event(), threading.Event(), node_of(db).backups
    monkeypatch.setattr("fauna.backup.runner._STOPPING_S", 0.1)
    monkeypatch.setattr(Folder, "sizes", lambda _: (asked.set(), answered.wait(), {})[2])
    backups.archive(Folder(tmp_path / "backup"), 1, 0, None)
    assert asked.wait(30)
    backups.close(0)
    assert "does not answer" in caplog.text
    answered.set()
    backups._archiver.join()
