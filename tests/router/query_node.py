"""`python -m tests.router.query_node GROUP_FILE DATA PORT CERTIFICATES`: a query node for the group in that file; "": without TLS."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from fauna.cluster.tls import client_context
from fauna.router.backend.pool import Pool
from fauna.router.metadata.connection import ControlConnection
from fauna.server.query_node import serve
from fauna.settings import load
from tests.harness import statement_log
from tests.router.group_file import GroupFile


def follow_stored_version() -> None:
    """Make the node check catalog versions from the start, and reload by reading only the stored version."""
    create = ControlConnection.__init__

    def created(control: ControlConnection, pool: Pool) -> None:
        async def reload() -> None:
            pool.catalog.loaded = int((await control.ask("SELECT version FROM fauna_cluster.catalog_version"))[0][0] or 0)

        create(control, pool)
        pool.catalog.loaded, pool.catalog.reload = 0, reload

    ControlConnection.__init__ = created  # type: ignore[method-assign, assignment]


if __name__ == "__main__":
    group, data, port, certificates = sys.argv[1:5]
    statement_log.install()
    if os.environ.get("FOLLOW_STORED_VERSION"):
        follow_stored_version()
    settings = load({"data": data, "port": port, "http_port": "0", "max_connections": "2100"})
    tls = client_context(Path(certificates)) if certificates else None
    raise SystemExit(serve(settings, GroupFile(Path(group)), Path(data).name, tls))
