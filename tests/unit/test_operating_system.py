"""The database runs without Linux's own calls, and syncs as macOS requires."""

from __future__ import annotations

import asyncio
import fcntl
import os
import resource
import socket
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
import uvloop

from fauna import operating_system
from fauna.cli import main
from fauna.directories import open_private
from fauna.errors import StartError
from fauna.scheduler.ports import Port
from tests.harness import faunadb

# F_FULLFSYNC is 51 on macOS.  tests/native/test_portable.py tests the C extension without its Linux parts.
LIKE_MACOS = """
import fcntl, os, socket, sys, time
for module, names in ((os, "fdatasync sched_getaffinity pidfd_open eventfd memfd_create pipe2 posix_fallocate posix_fadvise"),
                      (socket, "TCP_KEEPIDLE TCP_USER_TIMEOUT"), (time, "CLOCK_BOOTTIME")):
    for name in names.split():
        vars(module).pop(name, None)
synced, real = [], fcntl.fcntl
fcntl.F_FULLFSYNC = 51
fcntl.fcntl = lambda file, what, *more: synced.append(os.fstat(file).st_ino) if what == 51 else real(file, what, *more)
"""


def run_like_macos(code, *arguments):
    command = [sys.executable, "-c", LIKE_MACOS + code, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, env=faunadb.environment(), timeout=280)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_new_directory_is_synced_with_f_fullfsync(tmp_path):
    run_like_macos(
        """
from fauna import database
with database.connect(path=sys.argv[1] + "/data", database="d") as db:
    assert os.stat(sys.argv[1]).st_ino in synced, "the new directory's name"
    db.execute("CREATE TABLE t (id INT PRIMARY KEY, s TEXT)")
    db.execute("INSERT INTO t VALUES (1, 'a')")
    db.execute("CREATE INDEX s ON t (s(5))")
""",
        tmp_path,
    )


def test_the_server_runs_without_linux_calls(tmp_path):
    (tmp_path / "sitecustomize.py").write_text(LIKE_MACOS)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(tmp_path))
        with faunadb.start("--shards", "2") as server:
            for sql in ("CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY, n INT)", "INSERT INTO d.t VALUES (1, 2)"):
                server.query(sql)
            server.query("CREATE INDEX n ON d.t (n)")
            assert [*server.query("SELECT id FROM d.t WHERE n = 2")] == [(1,)]


def test_cluster_commands_are_linux_only(monkeypatch, capsys, tmp_path):
    monkeypatch.setattr(sys, "platform", "darwin")
    assert main(["cluster", "status", "--data", str(tmp_path)]) == 1
    assert "runs only on Linux" in capsys.readouterr().err


def test_a_descriptor_beyond_1024_can_be_waited_for():
    operating_system.raise_open_files_limit()
    if resource.getrlimit(resource.RLIMIT_NOFILE)[0] <= 2000:
        pytest.skip("the system allows too few open files")
    one, other = socket.socketpair()
    with one, other, socket.socket(fileno=fcntl.fcntl(one, fcntl.F_DUPFD, 1500)) as high:
        assert operating_system.readable([high.fileno()], 0) == []
        other.send(b"x")
        assert operating_system.readable([high.fileno()], 10) == [high.fileno()]


def test_an_exit_is_awaited_without_pidfd(monkeypatch):
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        assert not operating_system.wait_for_exit(process.pid, lambda: process.poll() is None, 0)
        process.stdin.close()
        assert operating_system.wait_for_exit(process.pid, lambda: process.poll() is None, 60)


def test_mysqldump_8_finds_no_histograms(faunadb_server):
    sql = """SELECT COLUMN_NAME, JSON_EXTRACT(HISTOGRAM, '$."number-of-buckets-specified"')
             FROM information_schema.COLUMN_STATISTICS WHERE SCHEMA_NAME = 'd' AND TABLE_NAME = 't'"""
    assert not faunadb_server.query(sql)


def test_a_private_file_is_a_new_one(tmp_path: Path) -> None:
    """In a directory that others may write to, the file's name may already be taken."""
    other, link, readable = tmp_path / "other", tmp_path / "link", tmp_path / "readable"
    other.write_text("theirs")
    link.symlink_to(other)
    readable.touch(mode=0o644)
    for path in link, readable:
        with open_private(path) as file:
            file.write(b"ours")
        assert path.read_text() == "ours" and path.lstat().st_mode & 0o777 == 0o600
    assert other.read_text() == "theirs"


def test_of_two_servers_that_start_together_only_one_listens():
    """The ports of a server."""

    async def start_both():
        with closing(Port("127.0.0.1", 0)) as first, closing(Port("127.0.0.1", first.number)) as second:
            await first.listen(asyncio.Protocol, 1)
            with pytest.raises(StartError, match="Address already in use"):
                await second.listen(asyncio.Protocol, 1)

    uvloop.run(start_both())
