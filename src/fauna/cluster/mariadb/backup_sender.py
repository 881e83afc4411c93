"""The sending side of a cluster backup: a copy of this member's server, or its binlog files since the last backup.

The stream consists of pieces framed as in `clone`: a JSON object that describes the contents, then each file with an end
marker, then a JSON object with the position reached.
"""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from fauna.cluster.failover.gtid import position_of
from fauna.cluster.mariadb.clone import WHOLE, CopyFailed, copied_position, packed, stream
from fauna.cluster.mariadb.server import Server
from fauna.errors import FaunaError
from fauna.settings import VERSION

SERVER: Final = "server"
BEGINS_LATER: Final = "its binlog begins after"
_NOTES: Final = "backup-notes"
_PIECE_BYTES: Final = 256 * 1024
_ACKNOWLEDGED_S_MAX: Final = 10.0
_BEHIND_S_MAX: Final = 20.0
_GTID: Final = re.compile(r"GTID of the last change '([^']*)'")


class BackupUnavailable(FaunaError):
    """An error meaning that this member cannot supply the backup, though another one may."""


def send(server: Server, since: str, has: str) -> Iterator[bytes]:
    """Return the backup stream.

    since  the GTID at which the existing backup ends; "" for a copy of the whole server
    has    the primary's position at the time of the request, which this member reaches before it starts
    """
    if not server.process.running:
        raise BackupUnavailable("the node's MariaDB server is not running")
    if not server.sql.wait_for(position_of(has), _BEHIND_S_MAX):
        raise BackupUnavailable("the node is too far behind the primary")
    sent = _with_copy_lock(server, _changes(server, since) if since else _copy(server))
    return _begun(next(sent), sent)  # fail now, while the error can still be sent as a reply


def _begun(first: bytes, rest: Iterator[bytes]) -> Iterator[bytes]:
    yield first
    yield from rest


def _with_copy_lock(server: Server, sent: Iterator[bytes]) -> Iterator[bytes]:
    """Hold the copy lock while yielding `sent`. MariaDB allows one copy at a time, so a joining node waits."""
    if not server.process.copying.acquire(blocking=False):
        raise BackupUnavailable("the node is already sending another copy of its data")
    try:
        yield from sent
    finally:
        server.process.copying.release()


def _head(server: Server, files: list[str]) -> bytes:
    version = server.sql.run("SELECT VERSION() AS version")[0]["version"]
    return packed(json.dumps({"files": files, "mariadb": version, "faunadb": VERSION}).encode())


def _copy(server: Server) -> Iterator[bytes]:
    process = server.process
    server.sql.run("FLUSH LOCAL BINARY LOGS")  # the next incremental backup begins here
    notes = process.place.directory / _NOTES
    shutil.rmtree(notes, ignore_errors=True)
    notes.mkdir(mode=0o700)
    process.run_as.own(notes)
    try:
        yield _head(server, [SERVER])
        yield from stream(process, server.sql, f"--extra-lsndir={process.run_as.seen(notes)}")
        info = "".join(file.read_text("utf-8", "replace") for file in notes.iterdir() if file.name.endswith("_info"))
        if (found := _GTID.search(info)) is None:
            raise CopyFailed("the copy of the data directory does not record its GTID position")
        yield packed(json.dumps({"gtid": found[1]}).encode())
    finally:
        shutil.rmtree(notes, ignore_errors=True)


def _changes(server: Server, since: str) -> Iterator[bytes]:
    """Yield the closed binlog files, which are no longer written to."""
    sql, data = server.sql, server.process.place.data
    sql.run("FLUSH LOCAL BINARY LOGS")
    if server.writable:
        sql.commit_pulse(_ACKNOWLEDGED_S_MAX)  # ensures that a replica has all earlier commits
    names = [str(row["Log_name"]) for row in sql.run("SHOW BINARY LOGS")]
    begins = [str(sql.run(f"SELECT BINLOG_GTID_POS('{name}', 4) AS gtid")[0]["gtid"] or "") for name in names]
    begins[0] = begins[0] or _began(data)
    wanted = [number for number, gtid in enumerate(begins[:-1]) if position_of(gtid) <= position_of(since)]
    if not wanted:
        raise BackupUnavailable(f"{BEGINS_LATER} {since}")
    files = names[wanted[-1] : -1]
    yield _head(server, files)
    for name in files:
        with (data / name).open("rb") as file:
            while piece := file.read(_PIECE_BYTES):
                yield packed(piece)
        yield WHOLE
    yield packed(json.dumps({"gtid": begins[-1]}).encode())


def _began(data: Path) -> str:
    """Return the GTID at which this server was cloned, or "". Its binlog has only later changes."""
    try:
        return copied_position(data)
    except CopyFailed:
        return ""
