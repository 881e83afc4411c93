"""The connection limit of a MariaDB server, with connections reserved for the agent, replicas and backups.

All clients share one account, which `max_user_connections` limits. `max_connections` is higher by the reserve, so no number of
clients can lock the agent out.
"""

from __future__ import annotations

import logging
from typing import Final

from fauna.cluster.mariadb.sql import ServerSql

log = logging.getLogger("fauna")
RESERVED: Final = 100  # a login occupies a connection until it is refused
_FILES_PER_CLIENT: Final = 3  # its socket, its binlog cache, and a share of the tables and sort files


def reserve_connections(sql: ServerSql) -> None:
    """Give the configured connections to clients and add the reserve. Call this once after the server has started."""
    [row] = sql.run("SELECT LEAST(@@max_connections, @@GLOBAL.max_user_connections) AS wanted, @@open_files_limit AS files")
    wanted, files = int(row["wanted"]), int(row["files"])
    clients = min(wanted, files // _FILES_PER_CLIENT)
    if clients < wanted:
        log.warning(
            "the limit of %d open files allows the MariaDB server only %d client connections; raise it (LimitNOFILE, ulimit -n)",
            files, clients,
        )  # fmt: skip
    sql.run(f"SET GLOBAL max_user_connections = {clients}, GLOBAL max_connections = {clients + RESERVED}")
