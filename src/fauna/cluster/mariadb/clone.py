"""A new copy of the primary's server: taken with `mariadb-backup`, sent through the door, put in the place of what was here.

The line carries pieces, each behind its length in four bytes; an empty one says that the copy is whole.
"""

from __future__ import annotations

import shutil
import struct
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, Final

from fauna.cluster.failover.gtid import furthest
from fauna.cluster.mariadb.process import ServerProcess
from fauna.cluster.mariadb.run_as import client_environment
from fauna.errors import FaunaError

_PIECE_BYTES: Final = 256 * 1024
_LENGTH: Final = struct.Struct("<I")
_INFO: Final = ("mariadb_backup_binlog_info", "xtrabackup_binlog_info")
WHOLE: Final = _LENGTH.pack(0)
PIECE_BYTES_MAX: Final = 1 << 20
# In a new server's directory: the position that its copy was taken at, until replication knows it.
POSITION_FILE: Final = "copied-position"

# In a node's directory that was made from a backup, until it has made a group: no copy of another one is to take its place.
RESTORED: Final = "restored"


class CopyFailed(FaunaError):
    """There is no whole copy; what was here before is gone."""


def take(process: ServerProcess, admit: Callable[[], None]) -> Iterator[bytes]:
    """Pieces of the running server, as the line carries them.  Writes go on meanwhile.

    admit  makes the account by which the copy will follow.  It runs when no copy is taken: MariaDB's own tables of accounts are
           not whole in a copy during which they were written.
    """
    with process.copying:
        admit()
        yield from stream(process)


def stream(process: ServerProcess, *options: str) -> Iterator[bytes]:
    """options: more of mariadb-backup's own.  Whoever calls has `process.copying`."""
    data = process.run_as.seen(process.place.data)
    with (process.place.directory / "backup.log").open("ab") as log:
        backup = subprocess.Popen(
            process.run_as.command("mariadb-backup", "--no-defaults", "--backup", "--stream=xbstream", f"--datadir={data}",
                                   "--socket=socket", "--user=root", f"--target-dir={data}", *options),
            cwd=process.place.data, stdout=subprocess.PIPE, stderr=log, stdin=subprocess.DEVNULL, env=client_environment(),
        )  # fmt: skip
        try:
            assert backup.stdout is not None
            while piece := backup.stdout.read(_PIECE_BYTES):
                yield packed(piece)
            if backup.wait():
                raise CopyFailed("mariadb-backup has failed: backup.log in this node's directory says why")
            yield WHOLE
        finally:
            backup.kill()
            backup.wait()


def packed(piece: bytes) -> bytes:
    return _LENGTH.pack(len(piece)) + piece


def pieces(line: IO[bytes]) -> Iterator[bytes]:
    """What `take` has sent; CopyFailed when it ends too early."""
    while True:
        head = line.read(_LENGTH.size)
        if len(head) < _LENGTH.size:
            raise CopyFailed("the copy broke off: the node that it comes from says why in its backup.log")
        (length,) = _LENGTH.unpack(head)
        if not length:
            return
        if length > PIECE_BYTES_MAX:
            raise CopyFailed("what comes is no copy of a server")
        piece = line.read(length)
        if len(piece) < length:
            raise CopyFailed("the copy broke off in the middle of a piece")
        yield piece


def replace_with(process: ServerProcess, copy: Iterator[bytes]) -> None:
    """The server here is ended and its files go; those of the copy take their place.  A crash meanwhile leaves no server."""
    data = process.place.data
    process.kill()
    if data.exists():
        (data / "incomplete").touch()
        shutil.rmtree(data)
    data.mkdir(mode=0o700, parents=True)
    (data / "incomplete").touch()
    process.run_as.own(data)
    seen = process.run_as.seen(data)
    with (process.place.directory / "copy.log").open("wb") as log:
        unpack = subprocess.Popen(
            process.run_as.command("mbstream", "-x", "-C", seen), cwd=data, stdin=subprocess.PIPE, stdout=log, stderr=log
        )
        assert unpack.stdin is not None
        try:
            for piece in copy:
                unpack.stdin.write(piece)
        finally:
            unpack.stdin.close()
            unpack.wait()
        prepare = process.run_as.command("mariadb-backup", "--no-defaults", "--prepare", f"--target-dir={seen}")
        if unpack.returncode or subprocess.run(prepare, cwd=data, stdout=log, stderr=log, check=False).returncode:
            said = (process.place.directory / "copy.log").read_text("utf-8", "replace")[-300:].strip()
            raise CopyFailed(f"the copy cannot be made a server: {said}")
    (data / POSITION_FILE).write_text(copied_position(data))
    (data / "incomplete").unlink()


def copied_position(data: Path) -> str:
    """At which GTID the copy was taken that a server began with."""
    for name in _INFO:
        if (data / name).exists():
            words = (data / name).read_text().split()
            return furthest(words[2] if len(words) > 2 else "")
    raise CopyFailed("the copy does not say at which GTID it was taken")
