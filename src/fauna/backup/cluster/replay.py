"""Replay of a backup's binlogs, through mariadb-binlog and the mariadb client."""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Final

from fauna.cluster.mariadb.process import ServerProcess
from fauna.cluster.mariadb.run_as import client_environment
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql

_GTID_HEADER: Final = re.compile(rb"#\d{6} [^\t]* end_log_pos [^\t]*\tGTID (\d+-\d+-\d+)")
_PACKET_BYTES_MAX: Final = 1 << 30
# The error that mariadb-binlog reports for files that end before the start position.
_NOTHING_NEW: Final = b"never reached expected GTID state"
# What it prints for an incident, in order to stop the client. Replicas skip incidents too (see `settings.options`).
_INCIDENT: Final = b"RELOAD DATABASE; # Shall generate syntax error\n"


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
            for line in read.stdout:
                if header := _GTID_HEADER.match(line):
                    reached = header[1].decode()
                if line != _INCIDENT:
                    apply.stdin.write(line)
        unread, unapplied = read.wait(), apply.wait()
        errors.seek(0)
        trouble = errors.read()
    if unapplied or (unread and _NOTHING_NEW not in trouble):
        raise ServerFailed(f"the binlogs cannot be applied: {trouble[-400:].decode('utf-8', 'replace').strip()}")
    return reached
