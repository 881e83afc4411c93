"""Recovery of relay logs: the changes that a replica had received but not applied when it stopped.

The replica may have acknowledged these commits, and starting any replication thread deletes them. They are therefore applied
from the files first, with their GTIDs.
"""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fauna.cluster.chain.stamp import stamps_in
from fauna.cluster.failover.gtid import furthest, position_of
from fauna.cluster.mariadb.process import ServerProcess
from fauna.cluster.mariadb.run_as import client_environment
from fauna.cluster.mariadb.sequence_replay import with_merged_sequence_rows
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql

_INDEX: Final = "relay.index"
_GTID_HEADER: Final = re.compile(rb"#\d{6} [^\t]* end_log_pos [^\t]*\tGTID (\d+-\d+-\d+)")
_PACKET_BYTES_MAX: Final = 1 << 30
# The error that mariadb-binlog reports for files that end before the start position.
_NOTHING_NEW: Final = b"never reached expected GTID state"
# What it prints for an incident, in order to stop the client. Replicas skip incidents too (see `settings.options`).
_INCIDENT: Final = b"RELOAD DATABASE; # Shall generate syntax error\n"


def apply_relay_logs(process: ServerProcess, sql: ServerSql) -> None:
    """Apply the relay logs. The server must be running, with both replication threads stopped."""
    data = process.place.data
    if not sql.replication() or not (data / _INDEX).exists():
        return
    logged, applied = sql.positions()
    position = furthest(logged, applied)
    apply_logs(process, position, (data / _INDEX).read_text().split())
    logged, after = sql.positions()
    if position_of(logged) > position_of(after):
        sql.run(f"SET GLOBAL gtid_slave_pos = '{logged}'")


def apply_logs(process: ServerProcess, position: str, files: Sequence[str], *options: str) -> str:
    """Apply log files from a GTID on, and return the last GTID that was applied, or `position` if there was none.

    `files` are paths as the server's programs see them; `options` go to mariadb-binlog."""
    # mariadb-binlog turns all row events of a statement into one BINLOG statement, which may exceed the clients' packet limit.
    sql = ServerSql(lambda: process.socket)
    configured = sql.run("SELECT @@GLOBAL.max_allowed_packet AS size")[0]["size"]
    sql.run(f"SET GLOBAL max_allowed_packet = {_PACKET_BYTES_MAX}")
    reached = _replay(process, position, files, options)
    sql.run(f"SET GLOBAL max_allowed_packet = {configured}")
    return reached


def _replay(process: ServerProcess, position: str, files: Sequence[str], options: Sequence[str]) -> str:
    reached = position
    start = [f"--start-position={position}"] if position else []
    with tempfile.TemporaryFile() as errors:
        read = subprocess.Popen(
            process.run_as.command("mariadb-binlog", "--no-defaults", *options, *start, *files), cwd=process.place.data,
            stdout=subprocess.PIPE, stderr=errors, env={**os.environ, "TZ": "UTC"},
        )  # fmt: skip
        apply = subprocess.Popen(
            process.run_as.command("mariadb", "--no-defaults", "--socket=socket", "--user=root", "--binary-mode",
                                   f"--max-allowed-packet={_PACKET_BYTES_MAX}"),
            cwd=process.place.data, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=errors, env=client_environment(),
        )  # fmt: skip
        assert read.stdout is not None and apply.stdin is not None
        with contextlib.suppress(BrokenPipeError), read.stdout, apply.stdin:  # the client's exit status reports a failure
            for line in with_merged_sequence_rows(_replayed(read.stdout)):
                if header := _GTID_HEADER.match(line):
                    reached = header[1].decode()
                apply.stdin.write(line)
        unread, unapplied = read.wait(), apply.wait()
        errors.seek(0)
        trouble = errors.read()
    if unapplied or (unread and _NOTHING_NEW not in trouble):
        raise ServerFailed(f"the received changes cannot be applied: {trouble[-400:].decode('utf-8', 'replace').strip()}")
    return reached


def _replayed(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the output of mariadb-binlog for the client. A stamp in an annotation, which is not replayed, becomes a savepoint."""
    savepoints: list[bytes] = []
    follows_header = False
    for line in lines:
        if follows_header:
            savepoints += [f"{stamp.savepoint()}/*!*/;\n".encode() for stamp in stamps_in(line.removeprefix(b"#Q> "))]
        elif line.startswith(b"START TRANSACTION"):
            savepoints = []
        elif line.startswith((b"COMMIT", b"SAVEPOINT ")):
            yield from savepoints
            savepoints = []
        follows_header = line.endswith(b"\tAnnotate_rows:\n") and not line.startswith(b"#Q>")
        if line != _INCIDENT:
            yield line
