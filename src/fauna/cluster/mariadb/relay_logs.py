"""What a replica has received and not applied when it ended.

Other servers may have been told that it has these commits, and the start of any replication thread deletes them: so they are
applied from the files first, with their GTIDs.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Sequence
from typing import Final

from fauna.cluster.failover.gtid import furthest, position_of
from fauna.cluster.mariadb.process import ServerProcess
from fauna.cluster.mariadb.run_as import client_environment
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql

_INDEX: Final = "relay.index"
_PACKET_BYTES_MAX: Final = 1 << 30
# What mariadb-binlog says, as an error, of files that end before the position where it is to begin.
_NOTHING_NEW: Final = b"never reached expected GTID state"


def apply_relay_logs(process: ServerProcess, sql: ServerSql) -> None:
    """The server runs, and neither of its replication threads."""
    data = process.place.data
    if not sql.replication() or not (data / _INDEX).exists():
        return
    logged, applied = sql.positions()
    position = furthest(logged, applied)
    apply_logs(process, position, (data / _INDEX).read_text().split())
    logged, after = sql.positions()
    if position_of(logged) > position_of(after):
        sql.run(f"SET GLOBAL gtid_slave_pos = '{logged}'")


def apply_logs(process: ServerProcess, position: str, files: Sequence[str], *options: str) -> None:
    """Do what files of a log say, from that GTID on.  files: as the server's programs see them; options: mariadb-binlog's own."""
    start = [f"--start-position={position}"] if position else []
    read = subprocess.Popen(
        process.run_as.command("mariadb-binlog", "--no-defaults", *options, *start, *files), cwd=process.place.data,
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, env={**os.environ, "TZ": "UTC"},
    )  # fmt: skip
    done = subprocess.run(
        process.run_as.command("mariadb", "--no-defaults", "--socket=socket", "--user=root", "--binary-mode",
                               f"--max-allowed-packet={_PACKET_BYTES_MAX}"),
        cwd=process.place.data, stdin=read.stdout, capture_output=True, check=False, env=client_environment(),
    )  # fmt: skip
    assert read.stderr is not None
    trouble = read.stderr.read()
    if done.returncode or (read.wait() and _NOTHING_NEW not in trouble):
        raise ServerFailed(
            f"what was received cannot be applied: {(trouble + done.stderr)[-400:].decode('utf-8', 'replace').strip()}"
        )
