"""WAL preallocation: the unused end of the log file is never read as pages."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import apsw
import pytest

from fauna.shard.shard import locked
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.wal import preallocate
from fauna.shard.sqlite.wal.preallocate import WalPreallocator
from tests.compliance.engine.conftest import OpenShard

PAGE_BYTES = 4096 + 24


def rows_after_a_crash(path: Path, into: Path) -> list[int]:
    """Return the rows that another SQLite connection finds in a copy of the current files."""
    into.mkdir()
    for end in ("", "-wal"):
        shutil.copy(f"{path}{end}", into / f"copy.db{end}")
    with apsw.Connection(str(into / "copy.db")) as connection:
        assert connection.execute("PRAGMA integrity_check").get == "ok"
        return [number for (number,) in connection.execute("SELECT a FROM t ORDER BY a")]


def test_longer_than_what_is_in_it(open_shard: OpenShard, tmp_path: Path) -> None:
    shard = open_shard(EngineSettings(restart_pages=60, checkpoint_pages=20))
    log = Path(f"{shard.path}-wal")
    with apsw.Connection(str(shard.path)) as reader:
        for number in range(150):
            branch = locked(shard)
            if number:
                branch.statements.write("INSERT INTO t VALUES (?)", (number,))
            else:
                branch.statements.execute_ddl([("CREATE TABLE t (a INTEGER PRIMARY KEY)", ())], ())
            branch.commit().wait()
            if number in (1, 40, 149):
                assert rows_after_a_crash(shard.path, tmp_path / str(number)) == list(range(1, number + 1))
        assert log.stat().st_size > 32 * PAGE_BYTES
        assert reader.execute("SELECT count(*) FROM t").get == 149


def test_room_grows_with_the_log(tmp_path: Path) -> None:
    log = tmp_path / "log"
    log.write_bytes(b"x" * 10 * PAGE_BYTES)
    room = WalPreallocator(log)
    sizes = []
    for pages in (10, 42, 84, 1000):
        room.extend(pages)
        assert room.pages > pages
        sizes.append(log.stat().st_size // PAGE_BYTES)
    assert sizes == [42, 84, 168, 1256]
    assert log.read_bytes()[: 10 * PAGE_BYTES] == b"x" * 10 * PAGE_BYTES
    room.close()


def test_a_full_disk_is_left_to_the_commits(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    log = tmp_path / "log"
    log.write_bytes(b"x" * PAGE_BYTES)

    def full(descriptor: int, data: bytes, offset: int) -> int:
        os.lseek(descriptor, offset, os.SEEK_SET)
        os.write(descriptor, data[:100])
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(preallocate.os, "pwrite", full)
    room = WalPreallocator(log)
    room.extend(1)
    room.close()
    assert log.read_bytes() == b"x" * PAGE_BYTES
