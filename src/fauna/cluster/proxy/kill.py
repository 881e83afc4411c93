"""KILL through the door.

MariaDB's own ends the wait of a commit for its replica, and the client is told OK for what one server alone has.  So a
commit that waits is left alone, and whatever else is killed has its answer only when a later commit is acknowledged.
"""

from __future__ import annotations

import re
from typing import Final

from fauna.cluster.mariadb.sql import ServerSql

_KILL: Final = re.compile(rb"\s*KILL\s+(?:(?:HARD|SOFT)\s+)?(CONNECTION\s+|QUERY\s+)?(\d{1,18})\s*;?\s*", re.IGNORECASE)
_WAITING: Final = "Waiting for semi-sync ACK from slave"
_ACKNOWLEDGED_S_MAX: Final = 10.0


def killed_by(text: bytes) -> tuple[int, bool] | None:
    """Of a statement that is a KILL: the connection, and whether that is to end, too."""
    found = _KILL.fullmatch(text)
    return (int(found[2]), not (found[1] or b"").upper().startswith(b"QUERY")) if found is not None else None


def end_statement(sql: ServerSql, connection: int) -> None:
    """End what runs there; on return its answer can be believed.  ServerFailed: it cannot."""
    rows = sql.run(f"SELECT STATE FROM information_schema.PROCESSLIST WHERE ID = {connection}")
    if rows and rows[0]["STATE"] != _WAITING:
        sql.run(f"KILL QUERY {connection}")
        sql.commit_pulse(_ACKNOWLEDGED_S_MAX)
