"""`python -m tests.router.query_node GROUP_FILE DATA PORT CERTIFICATES`: a query node for the group in that file; "": without TLS."""

from __future__ import annotations

import sys
from pathlib import Path

from fauna.cluster.tls import client_context
from fauna.router.metadata import ddl
from fauna.server.query_node import serve
from fauna.session.ddl.table_expressions import unlisted_expressions
from fauna.settings import load
from tests.harness import statement_log
from tests.router.group_file import GroupFile

if __name__ == "__main__":
    group, data, port, certificates = sys.argv[1:5]
    statement_log.install()
    # See `tests.router.cluster.INHERITED`.
    ddl.unlisted_expressions = lambda session, table: () if table.comment == "inherited" else unlisted_expressions(session, table)
    settings = load({"data": data, "port": port, "http_port": "0", "max_connections": "2100"})
    tls = client_context(Path(certificates)) if certificates else None
    raise SystemExit(serve(settings, GroupFile(Path(group)), Path(data).name, tls))
