"""Cloning: a copy of the primary is taken with `mariadb-backup`, sent through the proxy and installed on this node.

The stream consists of pieces, each preceded by a four-byte length. An empty piece marks the copy as complete.
"""

from __future__ import annotations

import logging
import re
import shutil
import struct
import subprocess
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import IO, Final

from fauna.cluster.failover.gtid import furthest
from fauna.cluster.mariadb.process import ServerProcess
from fauna.cluster.mariadb.run_as import client_environment
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql
from fauna.cluster.mariadb.xbstream import RepeatedFiles
from fauna.errors import FaunaError

log = logging.getLogger("fauna")
_NOT_COPIED: Final = re.compile(r"Tablespace \d+ was not found at (\S+) when restoring")
_PIECE_BYTES: Final = 256 * 1024
_LENGTH: Final = struct.Struct("<I")
_INFO: Final = ("mariadb_backup_binlog_info", "xtrabackup_binlog_info")
WHOLE: Final = _LENGTH.pack(0)
PIECE_BYTES_MAX: Final = 1 << 20
# A file in a cloned server's directory that holds the position of the copy until replication has it.
POSITION_FILE: Final = "copied-position"

# A marker in a directory restored from a backup. Until the node has bootstrapped a group, no clone may overwrite its data.
RESTORED: Final = "restored"


class CopyFailed(FaunaError):
    """An incomplete or unusable copy. The previous data may already be gone."""


def take(process: ServerProcess, sql: ServerSql, admit: Callable[[], None]) -> Iterator[bytes]:
    """Yield a copy of the running server as framed pieces, without blocking writes.

    `admit` creates the clone's replication account. It runs while no copy is in progress, because MariaDB's account tables
    are inconsistent in a copy during which they were written.
    """
    with process.copying:
        admit()
        yield from stream(process, sql)


def stream(process: ServerProcess, sql: ServerSql, *options: str) -> Iterator[bytes]:
    """Run mariadb-backup with extra `options` and yield its output. The caller holds `process.copying`."""
    data = process.run_as.seen(process.place.data)
    with (process.place.directory / "backup.log").open("ab") as output:
        backup = subprocess.Popen(
            process.run_as.command("mariadb-backup", "--no-defaults", "--backup", "--stream=xbstream", f"--datadir={data}",
                                   "--socket=socket", "--user=root", f"--target-dir={data}", f"--tmpdir={data}", *options),
            cwd=process.place.data, stdout=subprocess.PIPE, stderr=output, stdin=subprocess.DEVNULL, env=client_environment(),
        )  # fmt: skip
        try:
            assert backup.stdout is not None
            files = RepeatedFiles()
            while piece := backup.stdout.read(_PIECE_BYTES):
                if path := files.find(piece):
                    _forget_failed_ddl(sql)
                    raise CopyFailed(f"mariadb-backup copied '{path}' twice, so the copy could not be unpacked; try again")
                yield packed(piece)
            if backup.wait():
                raise CopyFailed("mariadb-backup failed: see backup.log in this node's directory")
            yield WHOLE
        finally:
            backup.kill()
            backup.wait()


def _forget_failed_ddl(sql: ServerSql) -> None:
    """Request an InnoDB checkpoint.

    mariadb-backup copies a table once for each TRUNCATE since the last checkpoint that was rolled back, as on a full disk.
    The request ends only when writes pause, and cannot be killed, so it is made only when needed."""
    with suppress(ServerFailed):
        sql.run("SET GLOBAL innodb_log_checkpoint_now = ON")


def packed(piece: bytes) -> bytes:
    return _LENGTH.pack(len(piece)) + piece


def pieces(line: IO[bytes]) -> Iterator[bytes]:
    """Yield the pieces that `take` sent; raise CopyFailed if the stream ends early."""
    while True:
        head = line.read(_LENGTH.size)
        if len(head) < _LENGTH.size:
            raise CopyFailed("the transfer of the copy was interrupted: see backup.log on the sending node")
        (length,) = _LENGTH.unpack(head)
        if not length:
            return
        if length > PIECE_BYTES_MAX:
            raise CopyFailed("the received data is not a copy of a MariaDB data directory")
        piece = line.read(length)
        if len(piece) < length:
            raise CopyFailed("the transfer of the copy was interrupted in the middle of a chunk")
        yield piece


def replace_with(process: ServerProcess, copy: Iterator[bytes], *, can_repeat: bool = False) -> None:
    """Kill the server and replace its files with the copy. A crash in between leaves no server.

    Nothing is deleted before the copy has begun to arrive: the source may be down for the same reason as this server.

    can_repeat: another copy can be taken, so one that lacks a table is refused instead of reported."""
    data, first = process.place.data, next(copy, None)
    if first is None:
        raise CopyFailed("the sending node's copy of its data directory is empty")
    process.kill()
    if data.exists():
        (data / "incomplete").touch()
        shutil.rmtree(data)
    data.mkdir(mode=0o700, parents=True)
    (data / "incomplete").touch()
    process.run_as.own(data)
    seen = process.run_as.seen(data)
    with (process.place.directory / "copy.log").open("wb") as output:
        unpack = subprocess.Popen(
            process.run_as.command("mbstream", "-x", "-C", seen), cwd=data, stdin=subprocess.PIPE, stdout=output, stderr=output
        )
        assert unpack.stdin is not None
        try:
            for piece in chain([first], copy):
                try:
                    unpack.stdin.write(piece)
                except BrokenPipeError:  # mbstream has failed; its log has the reason
                    break
        finally:
            with suppress(BrokenPipeError):
                unpack.stdin.close()
            unpack.wait()
        prepare = process.run_as.command(
            "mariadb-backup", "--no-defaults", "--prepare", f"--target-dir={seen}", f"--tmpdir={seen}"
        )
        failed = unpack.returncode or subprocess.run(prepare, cwd=data, stdout=output, stderr=output, check=False).returncode
    logged = (process.place.directory / "copy.log").read_text("utf-8", "replace")
    if failed:
        raise CopyFailed(f"cannot install the copy: {logged[-300:].strip()}")
    if missing := ", ".join(missing_tables(logged)):
        if can_repeat:
            raise CopyFailed(f"mariadb-backup did not copy {missing}, which was created during the copy")
        log.warning("The copy lacks %s, which was created while it was taken; that table may have to be created again.", missing)
    (data / POSITION_FILE).write_text(copied_position(data))
    (data / "incomplete").unlink()


def missing_tables(output: str) -> list[str]:
    """Return the table files that `mariadb-backup --prepare` has missed, other than those of unfinished DDL."""
    return [path for path in _NOT_COPIED.findall(output) if "/#sql" not in path]


def copied_position(data: Path) -> str:
    """Return the GTID of the copy from which a server was created."""
    for name in _INFO:
        if (data / name).exists():
            words = (data / name).read_text().split()
            return furthest(words[2] if len(words) > 2 else "")
    raise CopyFailed("the copy of the data directory does not record its GTID position")
