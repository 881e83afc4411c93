"""The proxy's handling of KILL.

MariaDB's own KILL ends a commit's wait for a replica, and the client gets OK for a commit that only one server has. A waiting
commit is therefore not killed, and the result of any other killed statement is withheld until a later commit is acknowledged.
"""

from __future__ import annotations

import re
from typing import Final

from fauna.cluster.mariadb.sql import ServerSql

_KILL: Final = re.compile(rb"\s*KILL\s+(?:(?:HARD|SOFT)\s+)?(CONNECTION\s+|QUERY\s+)?(\d{1,18})\s*;?\s*", re.IGNORECASE)
_WAITING: Final = "Waiting for semi-sync ACK from slave"
_ACKNOWLEDGED_S_MAX: Final = 10.0


def killed_by(text: bytes) -> tuple[int, bool] | None:
    """Parse a KILL statement into the connection id and whether to close that connection. Return None for other statements."""
    found = _KILL.fullmatch(text)
    return (int(found[2]), not (found[1] or b"").upper().startswith(b"QUERY")) if found is not None else None


def end_statement(sql: ServerSql, connection: int) -> None:
    """Kill the connection's statement. On return its result can be trusted; otherwise ServerFailed is raised."""
    rows = sql.run(f"SELECT STATE FROM information_schema.PROCESSLIST WHERE ID = {connection}")
    if rows and rows[0]["STATE"] != _WAITING:
        sql.run(f"KILL QUERY {connection}")
        sql.commit_pulse(_ACKNOWLEDGED_S_MAX)
